{{- /*
Helm can't create an object in the step that defines its kind. So a hook creates the policies of the first install, with the
annotations by which the next upgrade takes them into the release. Argo CD needs no hook for that.
*/ -}}
{{- $creating := "post-install,post-upgrade,post-rollback" }}
{{- $isDefined := .Capabilities.APIVersions.Has "plimsoll.dev/v1alpha1/RedisPolicy" }}
{{- $checksums := dict }}
{{- range $name, $spec := .Values.policies }}
{{- if kindIs "map" $spec }}
  {{- with $spec.ruleset }}
    {{- $_ := set $spec "ruleset" (toString .) }}
  {{- end }}
  {{- $_ := set $checksums $name (toJson $spec | sha256sum) }}
  {{- if or $isDefined (not (include "plimsoll.seesCluster" $)) }}
    {{- include "plimsoll.policy" (list $ $name $spec dict) }}
  {{- else }}
    {{- $annotations := dict "helm.sh/hook" $creating "checksum/spec" (get $checksums $name) }}
    {{- $_ = set $annotations "meta.helm.sh/release-name" $.Release.Name }}
    {{- $_ = set $annotations "meta.helm.sh/release-namespace" $.Release.Namespace }}
    {{- include "plimsoll.policy" (list $ $name $spec $annotations) }}
    {{- if $.Values.crds.keep }}
      {{- include "plimsoll.policy" (list $ $name $spec (include "plimsoll.hook" (list "post-delete" 0) | fromYaml)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- /*
Helm neither deletes what a hook has created, nor (Helm 3) changes it while taking it over or rolls back over it. In these cases
another hook removes the policy first: Helm deletes a hook's object before and after it runs.
*/}}
{{- if $isDefined }}
{{- range $stored := (lookup "plimsoll.dev/v1alpha1" "RedisPolicy" "" "").items }}
{{- $annotations := default dict $stored.metadata.annotations }}
{{- if and (include "plimsoll.owns" (list $ $stored)) (eq (get $annotations "helm.sh/hook") $creating) }}
  {{- $isUnchanged := eq (get $annotations "checksum/spec") (get $checksums $stored.metadata.name) }}
  {{- $events := ternary "pre-rollback" "pre-install,pre-upgrade,pre-rollback" $isUnchanged }}
  {{- include "plimsoll.policy" (list $ $stored.metadata.name $stored.spec (include "plimsoll.hook" (list $events 0) | fromYaml)) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* A RedisPolicy. Takes (list $ NAME SPEC ANNOTATIONS). */}}
{{- define "plimsoll.policy" }}
---
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicy
metadata:
  name: {{ index . 1 | quote }}
  {{- include "plimsoll.labelsAndAnnotations" (list (first .) "plimsoll" (dict "annotations" (last .))) | nindent 2 }}
spec:
  {{- index . 2 | toYaml | nindent 2 }}
{{- end }}
