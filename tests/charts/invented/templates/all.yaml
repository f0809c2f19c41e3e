apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}}
data:
  redis.conf: {{ prepend .Values.pool.lines "dir /data" | join "\n" | printf "%s\n" | toJson }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ .Release.Name }}, labels: {helm.sh/chart: tidepool-1.0.0}}
spec:
  replicas: {{ .Values.pool.copies }}
  selector: {matchLabels: {app: tidepool}}
  template:
    metadata: {labels: {app: tidepool}}
    spec:
      containers:
        - name: redis
          image: redis:8.2.9
          args: [/conf/redis.conf]
          livenessProbe:
            exec: {command: [redis-cli, ping]}
            initialDelaySeconds: 10
            timeoutSeconds: {{ .Values.pool.checks.livenessProbe.timeoutSeconds }}
          resources: {{ toJson .Values.pool.sizes }}
          volumeMounts: [{name: conf, mountPath: /conf}]
        {{- if .Values.pool.watched }}
        - {name: metrics, image: "oliver006/redis_exporter:v1.62.0"}
        {{- end }}
      volumes: [{name: conf, configMap: {name: {{ .Release.Name }}}}]
