{{- /* Templates rather than a crds/ folder, which Helm never upgrades. */ -}}
{{- $common := dict }}
{{- with .Values.commonLabels }}{{ $_ := set $common "labels" . }}{{ end }}
{{- with .Values.commonAnnotations }}{{ $_ := set $common "annotations" . }}{{ end }}
{{- if .Values.crds.install }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- $definition := $.Files.Get $path | fromYaml }}
{{- if $.Values.crds.keep }}
{{- $_ := set $definition.metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
{{- end }}
{{- $_ := merge $definition.metadata $common }}
---
{{ toYaml $definition }}
{{- end }}
{{- end }}
{{- /*
The definitions of reports are always kept: other tools may have begun to write theirs. But Helm 3 can't roll back to a revision
with an object that exists and is missing from the current one. So they are part of every revision from the install on, or of none.
*/}}
{{- if .Values.audit.installReportDefinition }}
{{- range .Files.Get "files/reports/openreports.yaml" | splitList "\n---" }}
{{- $definition := fromYaml . }}
{{- $stored := lookup $definition.apiVersion $definition.kind "" $definition.metadata.name }}
{{- $annotations := dict }}
{{- $isAddedLater := and $.Release.IsUpgrade (include "plimsoll.seesCluster" $) }}
{{- if or (and $.Values.audit.enabled (not $isAddedLater)) (include "plimsoll.owns" (list $ $stored)) }}
  {{- $annotations = dict "helm.sh/resource-policy" "keep" }}
{{- else if and $.Values.audit.enabled (not $stored) }}
  {{- $annotations = dict "helm.sh/hook" "pre-upgrade" }}
{{- end }}
{{- if $annotations }}
{{- $_ := merge $definition.metadata (dict "annotations" $annotations) }}
{{- $_ := merge $definition.metadata $common }}
---
{{ toYaml $definition }}
{{- end }}
{{- end }}
{{- end }}
