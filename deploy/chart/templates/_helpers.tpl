{{/* The name of the release's objects. It starts with a letter, as a Service's must, and leaves room for suffixes. */}}
{{- define "plimsoll.name" -}}
{{- $name := .Release.Name | replace "." "-" -}}
{{- ternary $name (print "plimsoll-" $name) (hasPrefix "plimsoll" $name) | trunc 48 | trimAll "-" -}}
{{- end -}}

{{/* The newest ruleset. */}}
{{- define "plimsoll.ruleset" -}}0.13{{- end -}}

{{/* The standard labels. Takes (list $ APP). Selectors use only APP, as the plain manifests do: they are immutable. */}}
{{- define "plimsoll.labels" -}}
{{- $ := first . -}}
app.kubernetes.io/name: {{ last . }}
app.kubernetes.io/instance: {{ $.Release.Name | quote }}
app.kubernetes.io/version: {{ $.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ $.Release.Service }}
{{- end -}}

{{/* The labels and annotations of an object. Takes (list $ APP OWN). OWN may have `labels` and `annotations`, which win over the common ones. */}}
{{- define "plimsoll.labelsAndAnnotations" -}}
{{- $ := first . -}}
{{- $own := last . -}}
{{- $standard := include "plimsoll.labels" (initial .) | fromYaml -}}
labels:
  {{- merge dict (default dict $own.labels) $standard (default dict $.Values.commonLabels) | toYaml | nindent 2 }}
{{- with merge dict (default dict $own.annotations) (default dict $.Values.commonAnnotations) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The metadata of a cluster-scoped object. Takes (list $ APP SUFFIX), and OWN as above if it has any. */}}
{{- define "plimsoll.clusterMetadata" -}}
name: {{ include "plimsoll.name" (first .) }}{{ index . 2 }}
{{ include "plimsoll.labelsAndAnnotations" (list (first .) (index . 1) (index (append . dict) 3)) }}
{{- end -}}

{{/* The same with the release's namespace. */}}
{{- define "plimsoll.metadata" -}}
namespace: {{ (first .).Release.Namespace | quote }}
{{ include "plimsoll.clusterMetadata" . }}
{{- end -}}

{{/* The body of a binding. Takes (list $ KIND ROLE-SUFFIX ACCOUNT-SUFFIX). */}}
{{- define "plimsoll.binding" -}}
{{- $ := first . -}}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ index . 1 }}
  name: {{ include "plimsoll.name" $ }}{{ index . 2 }}
subjects:
  - kind: ServiceAccount
    name: {{ include "plimsoll.name" $ }}{{ index . 3 }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end -}}

{{/* The rules of a role in a file of plain manifests. Takes (list $ FILE KIND). */}}
{{- define "plimsoll.rules" -}}
{{- $kind := last . -}}
{{- range (first .).Files.Get (index . 1) | splitList "\n---" -}}
{{- $object := fromYaml . -}}
{{- if eq $object.kind $kind }}{{ pick $object "rules" | toYaml }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The metadata of a Pod. Takes (list $ APP). */}}
{{- define "plimsoll.podMetadata" -}}
{{- $ := first . -}}
{{- $labels := merge (include "plimsoll.labels" . | fromYaml) (default dict $.Values.podLabels) -}}
{{ include "plimsoll.labelsAndAnnotations" (append . (dict "labels" $labels "annotations" $.Values.podAnnotations)) }}
{{- end -}}

{{/* The fields that all Pods share. */}}
{{- define "plimsoll.pod" -}}
securityContext:
  {{- default dict .Values.podSecurityContext | toYaml | nindent 2 }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
{{- if $value }}
{{ dict $field $value | toYaml }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* The fields that all containers share. */}}
{{- define "plimsoll.container" -}}
{{- $image := .Values.image -}}
{{- /* Helm reads a number in a values file as a float. */ -}}
{{- $tag := kindIs "string" $image.tag | ternary $image.tag (int64 $image.tag | toString) | default .Chart.AppVersion -}}
name: plimsoll
image: {{ print $image.repository (empty $image.digest | ternary (print ":" $tag) (print "@" $image.digest)) | quote }}
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
env:
  # The allocator returns memory at once and takes no huge pages, which halves the peak.
  - {name: MIMALLOC_PURGE_DELAY, value: "0"}
  - {name: MIMALLOC_ALLOW_THP, value: "0"}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* The options that choose the profile. */}}
{{- define "plimsoll.profileArgs" -}}
- --profile={{ .Values.profile }}
{{- with .Values.ruleset }}
- --ruleset={{ . }}
{{- end }}
{{- with .Values.defaultMemory }}
- --default-memory={{ . }}
{{- end }}
{{- if eq (.Values.writeTo | default "workload") "pods" }}
- --write-to=pods
{{- end }}
{{- range .Values.images }}
- {{ printf "--image-like=%s=%s" .match .like | quote }}
{{- end }}
{{- /* The option may be given only once. */}}
{{- $isNamed := contains "--exceptions-in" (toJson (list .Values.extraArgs .Values.audit.extraArgs)) }}
{{- if and (dig "enabled" false (default dict .Values.exceptions)) (not $isNamed) }}
- --exceptions-in={{ .Release.Namespace }}
{{- end }}
{{- end -}}

{{/* The mode. Its value is empty by default, so that checks.yaml can tell a chosen observe from a forgotten mode. */}}
{{- define "plimsoll.mode" -}}
{{- .Values.mode | default "observe" -}}
{{- end -}}

{{/* Not empty if any namespace can be enforced. */}}
{{- define "plimsoll.enforces" -}}
{{- if or (eq .Values.mode "enforce") .Values.enforceLabel }}true{{ end -}}
{{- end -}}

{{/* Adds a requirement on a label to a webhook's namespaceSelector. Takes (list WEBHOOK OPERATOR KEY=VALUE). */}}
{{- define "plimsoll.selectNamespaces" -}}
{{- $selector := (first .).namespaceSelector -}}
{{- $label := splitList "=" (last .) -}}
{{- $requirement := dict "key" (first $label) "operator" (index . 1) "values" (rest $label) -}}
{{- $_ := set $selector "matchExpressions" (append $selector.matchExpressions $requirement) -}}
{{- end -}}

{{/* Not empty if the webhook writes Events. `helm upgrade --reuse-values` may leave the value out. */}}
{{- define "plimsoll.writesEvents" -}}
{{- if dig "enabled" true (default dict .Values.events) }}true{{ end -}}
{{- end -}}

{{/* The annotations of a hook's object, which exists only while the hook runs. Takes (list EVENT WEIGHT). */}}
{{- define "plimsoll.hook" -}}
helm.sh/hook: {{ first . }}
helm.sh/hook-weight: {{ last . | quote }}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded{{ if eq (first .) "test" }},hook-failed{{ end }}
{{- end -}}

{{/* Not empty if `lookup` sees a cluster. It sees none under `helm template`, with which Argo CD renders a chart. */}}
{{- define "plimsoll.seesCluster" -}}
{{- if lookup "v1" "Namespace" "" "kube-system" }}true{{ end -}}
{{- end -}}

{{/* Not empty if an object that was looked up belongs to this release. Takes (list $ OBJECT). */}}
{{- define "plimsoll.owns" -}}
{{- $release := (first .).Release -}}
{{- $annotations := dig "metadata" "annotations" dict (last .) -}}
{{- $owner := print (get $annotations "meta.helm.sh/release-namespace") "/" (get $annotations "meta.helm.sh/release-name") -}}
{{- if eq $owner (print $release.Namespace "/" $release.Name) }}true{{ end -}}
{{- end -}}

{{/* The spec of a NetworkPolicy that lets a hook's Pod out. Takes (list $ APP). */}}
{{- define "plimsoll.hookEgress" -}}
podSelector:
  matchLabels: {app.kubernetes.io/name: {{ last . }}}
policyTypes: [Egress]
egress: {{ toJson (first .).Values.networkPolicy.egress.rules }}
{{- end -}}

{{/* The apps of the release that serve metrics, with the suffixes of their objects. */}}
{{- define "plimsoll.apps" -}}
{{- if .Values.webhook.enabled }}
plimsoll: ""
{{- end }}
{{- if .Values.audit.enabled }}
plimsoll-audit: -audit
{{- end }}
{{- end -}}
