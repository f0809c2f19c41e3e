{{- if .Values.webhook.enabled }}
{{- $name := include "plimsoll.name" . }}
{{- /* Without the release's namespace, a webhook that is down could refuse its own repair. */}}
{{- $excluded := concat (list "kube-system" .Release.Namespace) (default list .Values.excludedNamespaces) | uniq }}
{{- $hasTokens := and (eq .Values.certificates.source "self-managed") (not (include "plimsoll.keepsPlainPaths" .)) }}
{{- if $hasTokens }}{{ include "plimsoll.requireReplicasThatKnowTokens" . }}{{ end }}
{{- range .Files.Get "files/manifests/webhooks.yaml" | splitList "\n---" }}
{{- $configuration := fromYaml . }}
{{- $stored := dig "webhooks" list (lookup $configuration.apiVersion $configuration.kind "" $name) }}
{{- $webhooks := list }}
{{- range $webhook := $configuration.webhooks }}
  {{- $_ := set $webhook.clientConfig.service "name" $name }}
  {{- $_ = set $webhook.clientConfig.service "namespace" $.Release.Namespace }}
  {{- /* Otherwise Plimsoll or cert-manager writes caBundle. Helm leaves a field alone that it never rendered. */}}
  {{- with $.Values.certificates.secret.caBundle }}
    {{- $_ = set $webhook.clientConfig "caBundle" (b64enc .) }}
  {{- end }}
  {{- if $hasTokens }}{{ $_ = unset $webhook.clientConfig.service "path" }}{{ end }}
  {{- if not (include "plimsoll.enforces" $) }}
    {{- $_ = set $webhook "failurePolicy" "Ignore" }}
    {{- /* It stays registered, so that it has its caBundle when the mode changes. */}}
    {{- if eq $webhook.name "workloads.retry.plimsoll.dev" }}{{ $_ = unset $webhook "rules" }}{{ end }}
  {{- end }}
  {{- range dig "namespaceSelector" "matchExpressions" list $webhook }}
    {{- if eq .key "kubernetes.io/metadata.name" }}{{ $_ = set . "values" $excluded }}{{ end }}
  {{- end }}
  {{- $webhooks = append $webhooks $webhook }}
  {{- /* It fails closed only in the labelled namespaces. A copy that fails open gets the same requests of the others. */}}
  {{- if and $.Values.enforceLabel (eq $webhook.failurePolicy "Fail") }}
    {{- if ne $webhook.name "workloads.retry.plimsoll.dev" }}
      {{- $copy := deepCopy $webhook }}
      {{- $_ = set $copy "name" (replace ".plimsoll.dev" "-unenforced.plimsoll.dev" $webhook.name) }}
      {{- $_ = set $copy "failurePolicy" "Ignore" }}
      {{- include "plimsoll.selectNamespaces" (list $copy "NotIn" $.Values.enforceLabel) }}
      {{- $webhooks = append $webhooks $copy }}
    {{- end }}
    {{- include "plimsoll.selectNamespaces" (list $webhook "In" $.Values.enforceLabel) }}
  {{- end }}
{{- end }}
{{- /* What AKS has added stays: a server-side apply that removed it would conflict. */}}
{{- range $webhook := $webhooks }}
  {{- range $stored }}
    {{- if and (eq .name $webhook.name) $webhook.namespaceSelector }}
      {{- range dig "namespaceSelector" "matchExpressions" list . }}
        {{- if has .key (list "control-plane" "kubernetes.azure.com/managedby") }}
          {{- $_ := set $webhook.namespaceSelector "matchExpressions" (append $webhook.namespaceSelector.matchExpressions .) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
---
apiVersion: {{ $configuration.apiVersion }}
kind: {{ $configuration.kind }}
metadata:
  {{- $annotations := $configuration.metadata.annotations }}
  {{- if eq $.Values.certificates.source "cert-manager" }}
  {{- $_ := set $annotations "cert-manager.io/inject-ca-from" (printf "%s/%s-tls" $.Release.Namespace $name) }}
  {{- end }}
  {{- include "plimsoll.clusterMetadata" (list $ "plimsoll" "" (dict "annotations" $annotations)) | nindent 2 }}
{{ dict "webhooks" $webhooks | toYaml }}
{{- end }}
{{- end }}
