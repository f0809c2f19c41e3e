{{- if dig "enabled" false (default dict .Values.planPolicy) }}
{{- $group := "admissionregistration.k8s.io" }}
{{- $version := "v1" }}
{{- if not (.Capabilities.APIVersions.Has (print $group "/v1/MutatingAdmissionPolicy")) }}
  {{- if .Capabilities.APIVersions.Has (print $group "/v1beta1/MutatingAdmissionPolicy") }}
    {{- $version = "v1beta1" }}
  {{- else if include "plimsoll.seesCluster" . }}
    {{- fail "planPolicy.enabled needs MutatingAdmissionPolicy, which this cluster does not serve: Kubernetes 1.36 does, and 1.34 behind a feature gate" }}
  {{- else if semverCompare "<1.36.0-0" .Capabilities.KubeVersion.Version }}
    {{- $version = "v1beta1" }}
  {{- end }}
{{- end }}
{{- range .Files.Get "files/plan/policy.yaml" | splitList "\n---" }}
{{- $object := fromYaml . }}
{{- if $object.spec.policyName }}{{ $_ := set $object.spec "policyName" (print (include "plimsoll.name" $) "-plan") }}{{ end }}
---
apiVersion: {{ $group }}/{{ $version }}
kind: {{ $object.kind }}
metadata:
  {{- include "plimsoll.clusterMetadata" (list $ "plimsoll" "-plan") | nindent 2 }}
{{ pick $object "spec" | toYaml }}
{{- end }}
{{- end }}
