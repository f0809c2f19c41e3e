{{- if .Values.webhook.enabled }}
{{- $name := include "plimsoll.name" . }}
{{- $isSelfManaged := eq .Values.certificates.source "self-managed" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "") | nindent 2 }}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: {app.kubernetes.io/name: plimsoll}
  ports:
    - {name: webhook, port: 443, targetPort: webhook}
{{- if dig "enabled" true (default dict .Values.podDisruptionBudget) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "") | nindent 2 }}
spec:
  # Where nothing is enforced, hardly a request needs a replica.
  maxUnavailable: {{ include "plimsoll.enforces" . | empty | ternary "100%" 1 }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: plimsoll}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {app.kubernetes.io/name: plimsoll}
  strategy:
    {{- if .Values.hostNetwork }}
    # A new Pod may need the ports of an old one.
    rollingUpdate: {maxUnavailable: 1, maxSurge: 0}
    {{- else }}
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
    {{- end }}
  template:
    metadata:
      {{- include "plimsoll.podMetadata" (list . "plimsoll") | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}
      # More than the shutdown delay (5 s) and the longest drain (20 s).
      terminationGracePeriodSeconds: 40
      {{- include "plimsoll.pod" . | nindent 6 }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: plimsoll}
          matchLabelKeys: [pod-template-hash]
        {{- end }}
      containers:
        - {{ include "plimsoll.container" . | indent 10 | trim }}
          args:
            - serve
            - --mode={{ include "plimsoll.mode" . }}
            {{- with .Values.enforceLabel }}
            - --enforce-label={{ . }}
            {{- end }}
            {{- include "plimsoll.profileArgs" . | nindent 12 }}
            - --min-version={{ include "plimsoll.minVersion" . }}
            - --shutdown-delay=5
            - --log-format=json
            {{- if $isSelfManaged }}
            - --tls-secret={{ $name }}-tls
            - --tls-service={{ $name }}
            - --webhook-configuration={{ $name }}
            {{- else }}
            - --tls-cert=/etc/plimsoll/tls/tls.crt
            - --tls-key=/etc/plimsoll/tls/tls.key
            {{- end }}
            {{- if ne (int .Values.ports.webhook) 9443 }}
            - "--listen=[::]:{{ .Values.ports.webhook }}"
            {{- end }}
            {{- if ne (int .Values.ports.metrics) 8080 }}
            - "--metrics-listen=[::]:{{ .Values.ports.metrics }}"
            {{- end }}
            {{- if not (include "plimsoll.writesEvents" .) }}
            - --no-events
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: webhook, containerPort: {{ .Values.ports.webhook }}}
            - {name: metrics, containerPort: {{ .Values.ports.metrics }}}
          startupProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 1
            failureThreshold: 90
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            {{- default dict .Values.resources | toYaml | nindent 12 }}
      {{- if not $isSelfManaged }}
          volumeMounts:
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: {{ .Values.certificates.secret.name | default (print $name "-tls") | quote }}}
      {{- end }}
{{- end }}
