{{- if .Values.webhook.enabled }}
{{- $name := include "plimsoll.name" . }}
{{- /* Without the release's namespace, a webhook that is down could refuse its own repair. */}}
{{- $excluded := concat (list "kube-system" .Release.Namespace) (default list .Values.excludedNamespaces) | uniq }}
{{- $hasTokens := and (eq .Values.certificates.source "self-managed") (not (include "plimsoll.keepsPlainPaths" .)) }}
{{- $wave := "argocd.argoproj.io/sync-wave" }}
{{- range .Files.Get "files/manifests/webhooks.yaml" | splitList "\n---" }}
{{- $configuration := fromYaml . }}
{{- $stored := dig "webhooks" list (lookup $configuration.apiVersion $configuration.kind "" $name) }}
{{- $webhooks := list }}
{{- $unenforcedRetry := dict }}
{{- range $configuration.webhooks }}
  {{- if eq .name "workloads.retry-unenforced.plimsoll.dev" }}{{ $unenforcedRetry = deepCopy . }}{{ end }}
{{- end }}
{{- range $webhook := $configuration.webhooks }}
  {{- $_ := set $webhook.clientConfig.service "name" $name }}
  {{- $_ = set $webhook.clientConfig.service "namespace" $.Release.Namespace }}
  {{- /* Otherwise Plimsoll or cert-manager writes caBundle. Helm leaves a field alone that it never rendered. */}}
  {{- with $.Values.certificates.secret.caBundle }}
    {{- $_ = set $webhook.clientConfig "caBundle" (b64enc .) }}
  {{- end }}
  {{- if $hasTokens }}{{ $_ = unset $webhook.clientConfig.service "path" }}{{ end }}
  {{- /* An added webhook lacks its caBundle and path for a moment. So each that fails closed is registered in every mode. */}}
  {{- $isRetry := eq $webhook.name "workloads.retry.plimsoll.dev" }}
  {{- $isUnenforcedRetry := eq $webhook.name "workloads.retry-unenforced.plimsoll.dev" }}
  {{- if $isUnenforcedRetry }}
    {{- if not $.Values.enforceLabel }}
      {{- $_ = set $webhook "failurePolicy" "Ignore" }}
      {{- $_ = unset $webhook "rules" }}
    {{- end }}
  {{- else if not (include "plimsoll.enforces" $) }}
    {{- if $isRetry }}
      {{- $_ = set $webhook "rules" $unenforcedRetry.rules }}
      {{- $_ = set $webhook "matchConditions" $unenforcedRetry.matchConditions }}
    {{- else }}
      {{- $_ = set $webhook "failurePolicy" "Ignore" }}
    {{- end }}
  {{- end }}
  {{- range dig "namespaceSelector" "matchExpressions" list $webhook }}
    {{- if eq .key "kubernetes.io/metadata.name" }}{{ $_ = set . "values" $excluded }}{{ end }}
  {{- end }}
  {{- $webhooks = append $webhooks $webhook }}
  {{- /* It fails closed only in the labelled namespaces. A copy that fails open gets the same requests of the others. */}}
  {{- if and $.Values.enforceLabel (eq $webhook.failurePolicy "Fail") }}
    {{- if not (or $isRetry $isUnenforcedRetry) }}
      {{- $copy := deepCopy $webhook }}
      {{- $_ = set $copy "name" (replace ".plimsoll.dev" "-unenforced.plimsoll.dev" $webhook.name) }}
      {{- $_ = set $copy "failurePolicy" "Ignore" }}
      {{- include "plimsoll.selectNamespaces" (list $copy "NotIn" $.Values.enforceLabel) }}
      {{- $webhooks = append $webhooks $copy }}
    {{- end }}
    {{- include "plimsoll.selectNamespaces" (list $webhook (ternary "NotIn" "In" $isUnenforcedRetry) $.Values.enforceLabel) }}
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
  {{- $_ := set $annotations $wave (get (default dict $.Values.commonAnnotations) $wave | atoi | add1 | toString) }}
  {{- if eq $.Values.certificates.source "cert-manager" }}
  {{- $_ := set $annotations "cert-manager.io/inject-ca-from" (printf "%s/%s-tls" $.Release.Namespace $name) }}
  {{- end }}
  {{- include "plimsoll.clusterMetadata" (list $ "plimsoll" "" (dict "annotations" $annotations)) | nindent 2 }}
{{ dict "webhooks" $webhooks | toYaml }}
{{- end }}
{{- /*
Helm 3 would delete the Service first, and the configurations last. It deletes a hook's object before and after the hook, so these
remove them in time, without a Pod. Helm 4 and Argo CD keep the right order, and would take the hooks for duplicates.
*/}}
{{- if and (include "plimsoll.seesCluster" .) (hasPrefix "v3" .Capabilities.HelmVersion.Version) }}
{{- range $weight, $kind := list "ValidatingWebhookConfiguration" "MutatingWebhookConfiguration" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- include "plimsoll.clusterMetadata" (list $ "plimsoll" "" (dict "annotations" (include "plimsoll.hook" (list "pre-delete" $weight) | fromYaml))) | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
