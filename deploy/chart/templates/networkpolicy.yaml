{{- if .Values.networkPolicy.enabled }}
{{- range $app, $suffix := include "plimsoll.apps" . | fromYaml }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "plimsoll.metadata" (list $ $app $suffix) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: {{ $app }}}
  {{- if dig "egress" "enabled" false $.Values.networkPolicy }}
  policyTypes: [Ingress, Egress]
  egress: {{ toJson $.Values.networkPolicy.egress.rules }}
  {{- else }}
  policyTypes: [Ingress]
  {{- end }}
  ingress:
    {{- if eq $app "plimsoll" }}
    - ports: [{port: webhook, protocol: TCP}]
      {{- with $.Values.networkPolicy.webhookFrom }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
    - ports: [{port: metrics, protocol: TCP}]
      {{- with $.Values.networkPolicy.metricsFrom }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
{{- end }}
