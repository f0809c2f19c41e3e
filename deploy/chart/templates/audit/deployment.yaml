{{- if .Values.audit.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll-audit" "-audit") | nindent 2 }}
spec:
  replicas: {{ .Values.audit.replicas }}
  selector:
    matchLabels: {app.kubernetes.io/name: plimsoll-audit}
  template:
    metadata:
      {{- include "plimsoll.podMetadata" (list . "plimsoll-audit") | nindent 6 }}
    spec:
      serviceAccountName: {{ include "plimsoll.name" . }}-audit
      {{- include "plimsoll.pod" . | nindent 6 }}
      containers:
        - {{ include "plimsoll.container" . | indent 10 | trim }}
          args:
            - audit
            {{- include "plimsoll.profileArgs" . | nindent 12 }}
            - --watch
            - --all-namespaces
            - "--metrics-listen=[::]:8080"
            - --log-format=json
            - --lease-namespace={{ .Release.Namespace }}
            {{- if .Values.audit.live.enabled }}
            - --live
            {{- end }}
            {{- if .Values.audit.live.credentialsSecret }}
            - --live-credentials=/etc/plimsoll/live/credentials.yaml
            {{- end }}
            {{- range .Values.audit.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            {{- default dict .Values.audit.resources | toYaml | nindent 12 }}
      {{- with .Values.audit.live.credentialsSecret }}
          volumeMounts:
            - {name: live, mountPath: /etc/plimsoll/live, readOnly: true}
      volumes:
        - name: live
          secret: {secretName: {{ quote . }}}
      {{- end }}
{{- /* Argo CD manages no Leases. There the audit creates it, and it is deleted with the audit's ServiceAccount. */}}
{{- if include "plimsoll.seesCluster" . }}
---
# Helm 3 can't roll back to a revision with this Lease if the audit has created it since.
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: plimsoll-audit
  namespace: {{ .Release.Namespace | quote }}
  {{- include "plimsoll.labelsAndAnnotations" (list . "plimsoll-audit" dict) | nindent 2 }}
{{- end }}
{{- end }}
