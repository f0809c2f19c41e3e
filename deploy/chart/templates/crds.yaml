{{- /* Templates rather than a crds/ folder, which Helm never upgrades. */ -}}
{{- if .Values.crds.install }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- $definition := $.Files.Get $path | fromYaml }}
{{- if $.Values.crds.keep }}
{{- $_ := set $definition.metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
{{- end }}
---
{{ toYaml $definition }}
{{- end }}
{{- end }}
{{- if and .Values.audit.enabled .Values.audit.installReportDefinition }}
{{- range .Files.Get "files/reports/openreports.yaml" | splitList "\n---" }}
{{- $definition := fromYaml . }}
{{- /* Always kept: other tools may have begun to write their reports. */}}
{{- $_ := merge $definition.metadata (dict "annotations" (dict "helm.sh/resource-policy" "keep")) }}
---
{{ toYaml $definition }}
{{- end }}
{{- end }}
