{{- /* Mistakes that involve several values or need a reason; values.schema.json finds the others. */ -}}
{{- if not (regexMatch "^([0-9]{1,4}[.][0-9]{1,4}|latest)?$" (toString .Values.ruleset)) -}}
  {{- fail (printf "ruleset: write a number, such as %s, or leave it empty" (include "plimsoll.ruleset" .)) -}}
{{- end -}}
{{- $tag := regexSplit "[-_]" (toString .Values.image.tag) 2 | first -}}
{{- if and (not .Values.image.digest) (regexMatch "^v?(0|[1-9][0-9]{0,3})([.](0|[1-9][0-9]{0,3})){1,2}$" $tag) -}}
  {{- if semverCompare (print "<" (include "plimsoll.minVersion" .) ".0") $tag -}}
    {{- fail (print
      "image.tag names the version " $tag ", but this chart needs " (include "plimsoll.minVersion" .) " or later. Nothing was changed.\n"
      "To upgrade, build the new image and set image.tag to its tag. To go back to " $tag ", use the chart of that version.") -}}
  {{- end -}}
{{- end -}}
{{- $certificates := .Values.certificates -}}
{{- if eq $certificates.source "secret" -}}
  {{- if not $certificates.secret.name -}}
    {{- fail "certificates.source=secret needs certificates.secret.name: a Secret with tls.crt and tls.key" -}}
  {{- end -}}
  {{- if or (not (contains "BEGIN CERTIFICATE" $certificates.secret.caBundle)) (contains "PRIVATE KEY" $certificates.secret.caBundle) -}}
    {{- fail "certificates.secret.caBundle must hold certificates as PEM and no key: use --set-file certificates.secret.caBundle=ca.crt" -}}
  {{- end -}}
{{- else if or $certificates.secret.name $certificates.secret.caBundle -}}
  {{- fail "certificates.secret has no effect without certificates.source=secret" -}}
{{- end -}}
{{- if and $certificates.certManager.issuerRef (ne $certificates.source "cert-manager") -}}
  {{- fail "certificates.certManager has no effect without certificates.source=cert-manager" -}}
{{- end -}}
{{- if and .Values.metrics.serviceMonitor.enabled (not .Values.metrics.service.enabled) -}}
  {{- fail "metrics.serviceMonitor.enabled needs metrics.service.enabled" -}}
{{- end -}}
{{- if and .Values.audit.live.enabled (not .Values.audit.enabled) -}}
  {{- fail "audit.live.enabled needs audit.enabled" -}}
{{- end -}}
{{- if and .Values.audit.live.credentialsSecret (not .Values.audit.live.enabled) -}}
  {{- fail "audit.live.credentialsSecret needs audit.live.enabled" -}}
{{- end -}}
{{- if and (dig "egress" "enabled" false .Values.networkPolicy) (not .Values.networkPolicy.enabled) -}}
  {{- fail "networkPolicy.egress.enabled needs networkPolicy.enabled" -}}
{{- end -}}
{{- if eq (int .Values.ports.webhook) (int .Values.ports.metrics) -}}
  {{- fail "ports.webhook and ports.metrics must differ" -}}
{{- end -}}
{{- with .Values.enforceLabel -}}
  {{- $part := "[a-z0-9]([-a-z0-9]*[a-z0-9])?" -}}
  {{- $word := "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?" -}}
  {{- if not (regexMatch (printf "^(%s([.]%s)*/)?%s=%s$" $part $part $word $word) .) -}}
    {{- fail "enforceLabel: write one label as KEY=VALUE, such as plimsoll.dev/mode=enforce" -}}
  {{- else if and (hasPrefix "plimsoll.dev/mode=" .) (ne . "plimsoll.dev/mode=enforce") -}}
    {{- fail "enforceLabel: the value of plimsoll.dev/mode names a mode; write plimsoll.dev/mode=enforce" -}}
  {{- else if eq $.Values.mode "enforce" -}}
    {{- fail "enforceLabel needs mode=observe or mode=warn for the other namespaces; to enforce in all, add --set enforceLabel=" -}}
  {{- end -}}
{{- end -}}
{{- /* An upgrade with --set or -f drops the earlier values. Keeping only the mode would enforce without the exclusions and policies. */ -}}
{{- if and .Values.webhook.enabled (not .Values.mode) -}}
  {{- $deployment := lookup "apps/v1" "Deployment" .Release.Namespace (include "plimsoll.name" .) -}}
  {{- /* Flux always gives all values, and reverting the commit that enforced must work. */ -}}
  {{- if not (dig "metadata" "labels" "helm.toolkit.fluxcd.io/name" "" $deployment) -}}
    {{- range dig "spec" "template" "spec" "containers" list $deployment -}}
      {{- range .args -}}
        {{- if or (has . (list "--mode=warn" "--mode=enforce")) (and (hasPrefix "--enforce-label=" .) (not $.Values.enforceLabel)) -}}
          {{- fail (print
            "The webhook runs with " . ", which these values would end, and they name no mode. Nothing was changed.\n"
            "To keep your earlier values, add --reset-then-reuse-values. To go back to observe, add --set mode=observe.") -}}
        {{- end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- range .Values.extraArgs -}}
  {{- if regexMatch "^--(mode|enforce-label|profile|ruleset|write-to|listen|metrics-listen|tls-[a-z]+|webhook-configuration|min-version|shutdown-delay|log-format)($|=)" . -}}
    {{- fail (printf "extraArgs: %s is set by the chart; only the values mode, enforceLabel, profile, ruleset, ports and certificates change its arguments" .) -}}
  {{- end -}}
{{- end -}}
{{- range .Values.audit.extraArgs -}}
  {{- if regexMatch "^(-A|--(profile|ruleset|write-to|watch|all-namespaces|metrics-listen|log-format|lease-namespace|live))($|=)" . -}}
    {{- fail (printf "audit.extraArgs: %s is set by the chart; only the values profile, ruleset and audit.live change its arguments" .) -}}
  {{- end -}}
{{- end -}}
