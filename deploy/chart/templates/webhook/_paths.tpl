{{/*
With the self-managed certificate, the chart leaves the webhooks' paths out, and Plimsoll writes them with a secret token.
Replicas before 0.12.0, and those with certificate files, answer only the plain paths. These helpers keep them from meeting a token.
*/}}

{{/* Not empty if the installed registration has a plain path. */}}
{{- define "plimsoll.storesPlainPaths" -}}
{{- range list "MutatingWebhookConfiguration" "ValidatingWebhookConfiguration" -}}
  {{- range dig "webhooks" list (lookup "admissionregistration.k8s.io/v1" . "" (include "plimsoll.name" $)) -}}
    {{- if has (dig "clientConfig" "service" "path" "" .) (list "/mutate" "/validate") }}true{{ end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Not empty if the plain paths stay until the next upgrade: the running replicas read certificate files, or Helm is taking
the installation over, and can remove only a field that it has rendered before.
*/}}
{{- define "plimsoll.keepsPlainPaths" -}}
{{- if and .Values.webhook.enabled (eq .Values.certificates.source "self-managed") (include "plimsoll.storesPlainPaths" .) -}}
  {{- $deployment := lookup "apps/v1" "Deployment" .Release.Namespace (include "plimsoll.name" .) -}}
  {{- $readsFiles := dig "spec" "template" "spec" "containers" list $deployment | toJson | contains "--tls-cert=" -}}
  {{- if or $readsFiles (not (include "plimsoll.owns" (list . $deployment))) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* Fails while a replica may run that would answer a token with 404. */}}
{{- define "plimsoll.requireReplicasThatKnowTokens" -}}
{{- $name := include "plimsoll.name" . -}}
{{- $before := "v?0[.]([0-9]|1[01])[.][0-9]+$" -}}
{{- with $deployment := lookup "apps/v1" "Deployment" .Release.Namespace $name -}}
  {{- /* The version counts too, since the off switch may have deleted the registration. */ -}}
  {{- $version := dig "metadata" "labels" "app.kubernetes.io/version" "" $deployment -}}
  {{- if or (include "plimsoll.storesPlainPaths" $) (regexMatch (print "^" $before) $version) -}}
    {{- $image := (include "plimsoll.container" $ | fromYaml).image -}}
    {{- if regexMatch (print ":" $before) $image -}}
      {{- fail (printf "this chart needs the image of 0.12.0 or later, but image.tag names %s; add --set image.tag=" $image) -}}
    {{- end -}}
    {{- $hasImage := false -}}
    {{- range .spec.template.spec.containers }}{{ if eq .image $image }}{{ $hasImage = true }}{{ end }}{{ end -}}
    {{- $isObserved := eq (int (dig "status" "observedGeneration" 0 .)) (int .metadata.generation) -}}
    {{- $isRolledOut := and $isObserved (eq (int (dig "status" "replicas" 0 .)) (int (dig "status" "updatedReplicas" 0 .))) -}}
    {{- if or (not $hasImage) (and (dig "status" "readyReplicas" 0 .) (not $isRolledOut)) -}}
      {{- $kubectl := print "\n  kubectl -n " $.Release.Namespace -}}
      {{- fail (print
        "The webhook's paths get a secret token, which the running replicas would answer with 404. Nothing was changed.\n"
        "Roll out the new image first, and then repeat this command:\n"
        $kubectl " set image deployment/" $name " plimsoll=" $image " --field-manager=helm"
        $kubectl " rollout status deployment/" $name "\n") -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The JSON patch that removes what that `kubectl set image` left in managedFields, if Helm applies on the server. */}}
{{- define "plimsoll.patchForSecondImageOwner" -}}
{{- $entries := dig "metadata" "managedFields" list (lookup "apps/v1" "Deployment" .Release.Namespace (include "plimsoll.name" .)) -}}
{{- $isApplied := false -}}
{{- range $index, $entry := $entries -}}
  {{- /* Entries of applies come first. */ -}}
  {{- if and (eq (get $entry "manager") "helm") (eq .operation "Apply") -}}
    {{- $isApplied = true -}}
  {{- else if and (eq (get $entry "manager") "helm") $isApplied -}}
    {{- $path := print "/metadata/managedFields/" $index -}}
    {{- list (dict "op" "test" "path" (print $path "/manager") "value" "helm") (dict "op" "remove" "path" $path) | toJson -}}
  {{- end -}}
{{- end -}}
{{- end -}}
