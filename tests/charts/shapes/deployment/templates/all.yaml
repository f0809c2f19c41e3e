{{- $name := printf "%s-valkey" .Release.Name }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}-init-scripts}
data:
  valkey.conf: {{ printf "dir /data\n%s" .Values.valkeyConfig | toJson }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }}, labels: {helm.sh/chart: valkey-0.11.0}}
spec:
  strategy: {type: {{ .Values.deploymentStrategy }}}
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata: {labels: {app: {{ $name }}}, annotations: {{ toJson .Values.podAnnotations }}}
    spec:
      containers:
        - name: valkey
          image: valkey/valkey:9.1.5
          {{- if .Values.auth.enabled }}
          args: [/data/conf/valkey.conf, --requirepass, $(PASSWORD)]
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: {{ .Values.auth.usersExistingSecret }}, key: {{ .Values.auth.aclUsers.default.passwordKey }}}}
          {{- else }}
          args: [/data/conf/valkey.conf]
          {{- end }}
          {{- $ping := dict "exec" (dict "command" (list "valkey-cli" "ping")) }}
          livenessProbe: {{ merge (omit .Values.livenessProbe "enabled") $ping | toJson }}
          {{- if .Values.readinessProbe.enabled }}
          readinessProbe: {{ merge (omit .Values.readinessProbe "enabled") $ping | toJson }}
          {{- end }}
          resources: {{ toJson .Values.resources }}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /data/conf}]
        {{- if .Values.metrics.enabled }}
        - name: metrics
          image: oliver006/redis_exporter:v1.62.0
          {{- if .Values.auth.enabled }}
          env:
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ .Values.auth.usersExistingSecret }}, key: {{ .Values.auth.aclUsers.default.passwordKey }}}}
          {{- end }}
        {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}-init-scripts}}
{{- if not .Values.dataStorage.enabled }}
        - {name: data, emptyDir: {}}
{{- else }}
        - {name: data, persistentVolumeClaim: {claimName: {{ $name }}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: {{ $name }}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: {{ required "a size" .Values.dataStorage.requestedSize }}}}}
{{- end }}
{{- with .Values.networkPolicy.ingress }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: {{ $name }}}
spec: {podSelector: {matchLabels: {app: {{ $name }}}}, ingress: {{ toJson . }}}
{{- end }}
