{{- $name := printf "%s-redis-ha" .Release.Name }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}}
data:
  redis.conf: |
    dir /data
    {{- range $directive, $value := .Values.redis.config }}
    {{ $directive }} {{ $value }}
    {{- end }}
  sentinel.conf: |
    sentinel resolve-hostnames yes
    sentinel monitor main {{ $name }}-0.{{ $name }} 6379 {{ .Values.sentinel.quorum }}
  peers.sh: seq 0 {{ sub .Values.replicas 1 }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}}
spec: {clusterIP: None, selector: {app: {{ $name }}}, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}, labels: {chart: redis-ha-4.39.0}}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata: {labels: {app: {{ $name }}}, annotations: {{ toJson .Values.redis.podAnnotations }}}
    spec:
      affinity: {{ toJson .Values.affinity }}
      terminationGracePeriodSeconds: {{ .Values.redis.terminationGracePeriodSeconds }}
      containers:
        - name: redis
          image: redis:8.2.9
          args: [/readonly-config/redis.conf]
          readinessProbe: {exec: {command: [redis-cli, ping]}, timeoutSeconds: 15}
          resources: {{ toJson .Values.redis.resources }}
          volumeMounts: &mounts [{name: config, mountPath: /readonly-config}, {name: data, mountPath: /data}]
        - name: sentinel
          image: redis:8.2.9
          command: [sh, -c, cp /readonly-config/sentinel.conf /data/sentinel.conf && exec redis-sentinel /data/sentinel.conf]
          resources: {{ toJson .Values.sentinel.resources }}
          volumeMounts: *mounts
        {{- if .Values.exporter.enabled }}
        - {name: exporter, image: "oliver006/redis_exporter:v1.62.0"}
        {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}}}
  {{- if not .Values.persistentVolume.enabled }}
        - {name: data, emptyDir: {}}
  {{- else }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: {{ .Values.persistentVolume.size }}}}}
  {{- end }}
{{- with .Values.podDisruptionBudget.maxUnavailable }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}}
spec: {maxUnavailable: {{ . }}, selector: {matchLabels: {app: {{ $name }}}}}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: {{ $name }}}
spec:
  podSelector: {matchLabels: {app: {{ $name }}}}
  ingress:
    {{- range .Values.networkPolicy.ingressRules }}
    - {from: {{ toJson .selectors }}, ports: {{ .ports | default list | toJson }}}
    {{- end }}
{{- end }}
