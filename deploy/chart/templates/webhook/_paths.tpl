{{/*
With the self-managed certificate, the chart leaves the webhooks' paths out, and Plimsoll writes them with a secret token.
Replicas before 0.12.0, and those with certificate files, answer only the plain paths. These helpers keep them from meeting a token.
*/}}

{{/* The oldest version that may run under this chart, as MAJOR.MINOR. */}}
{{- define "plimsoll.minVersion" -}}
{{- with semver .Chart.AppVersion }}{{ .Major }}.{{ .Minor }}{{ end -}}
{{- end -}}

{{/* The webhook's Pods that may not know tokens. An older program rejects --min-version, so a Pod with it is never ready without them. */}}
{{- define "plimsoll.unprovenPods" -}}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items -}}
  {{- $isWebhook := eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) "plimsoll" -}}
  {{- $hasEnded := has (dig "status" "phase" "" .) (list "Succeeded" "Failed") -}}
  {{- $containers := toJson .spec.containers -}}
  {{- $isProven := and (contains "--min-version=" $containers) (contains "--tls-secret=" $containers) -}}
  {{- if and $isWebhook (not $hasEnded) (not $isProven) }} pod/{{ .metadata.name }}{{ end -}}
{{- end -}}
{{- end -}}

{{/*
Not empty if the paths stay plain until the next upgrade: an unproven Pod runs, or Helm is taking the installation over, and can
remove only a field that it has rendered before. Replicas that have written every token have given their proof too.
*/}}
{{- define "plimsoll.keepsPlainPaths" -}}
{{- if and .Values.webhook.enabled (eq .Values.certificates.source "self-managed") -}}
  {{- $name := include "plimsoll.name" . -}}
  {{- $paths := list -}}
  {{- range list "MutatingWebhookConfiguration" "ValidatingWebhookConfiguration" -}}
    {{- range dig "webhooks" list (lookup "admissionregistration.k8s.io/v1" . "" $name) -}}
      {{- $paths = append $paths (dig "clientConfig" "service" "path" "" .) -}}
    {{- end -}}
  {{- end -}}
  {{- $hasPlainPath := or (has "/mutate" $paths) (has "/validate" $paths) -}}
  {{- $hasTokens := and (compact $paths) (not $hasPlainPath) -}}
  {{- $isTakeover := and $hasPlainPath (not (include "plimsoll.owns" (list . (lookup "apps/v1" "Deployment" .Release.Namespace $name)))) -}}
  {{- if or $isTakeover (and (not $hasTokens) (include "plimsoll.unprovenPods" .)) }}true{{ end -}}
{{- end -}}
{{- end -}}
