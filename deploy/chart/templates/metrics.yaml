{{- range $app, $suffix := include "plimsoll.apps" . | fromYaml }}
{{- if $.Values.metrics.service.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "plimsoll.metadata" (list $ $app (print $suffix "-metrics") (dict "labels" (dict "app.kubernetes.io/component" "metrics"))) | nindent 2 }}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: {app.kubernetes.io/name: {{ $app }}}
  ports:
    - {name: metrics, port: 8080, targetPort: metrics}
{{- end }}
{{- if $.Values.metrics.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "plimsoll.metadata" (list $ $app $suffix (dict "labels" $.Values.metrics.serviceMonitor.labels)) | nindent 2 }}
spec:
  # The alerts and the dashboard select job="plimsoll".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $app }}, app.kubernetes.io/component: metrics}
  endpoints:
    - port: metrics
      interval: {{ $.Values.metrics.serviceMonitor.interval }}
      # Keeps the `namespace` of a finding, which would otherwise be replaced by Plimsoll's own.
      honorLabels: true
{{- end }}
{{- end }}
