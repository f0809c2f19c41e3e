{{- if .Values.webhook.enabled }}
{{- /* One name for all: `helm test --logs` takes every hook for a Pod. The hash keeps the namespace from being one that exists. */}}
{{- $test := print "plimsoll-self-test-" (print .Release.Namespace "/" .Release.Name | sha256sum | trunc 10) }}
{{- include "plimsoll.selfTest" (list . $test (include "plimsoll.mode" .) dict) }}
{{- $label := splitList "=" (default "" .Values.enforceLabel) }}
{{- /* No second namespace can have the label that holds a namespace's name. */}}
{{- if and .Values.enforceLabel (ne (first $label) "kubernetes.io/metadata.name") }}
{{- include "plimsoll.selfTest" (list . (print $test "-enforced") "enforce" (dict (first $label) (last $label))) }}
{{- end }}
{{- end }}

{{- /* The test of one namespace. Takes (list $ NAME MODE NAMESPACE-LABELS). */}}
{{- define "plimsoll.selfTest" }}
{{- $test := index . 1 }}
{{- $mode := index . 2 }}
{{- $namespaceLabels := last . }}
{{- with first . }}
---
# The dry runs need a namespace that the webhook sees, and the right to create there. Both exist only during the test.
apiVersion: v1
kind: Namespace
metadata:
  name: {{ $test }}
  {{- include "plimsoll.labelsAndAnnotations" (list . "plimsoll-test" (dict "labels" $namespaceLabels "annotations" (include "plimsoll.hook" (list "test" 0) | fromYaml))) | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $test }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "plimsoll.labelsAndAnnotations" (list . "plimsoll-test" (dict "annotations" (include "plimsoll.hook" (list "test" 1) | fromYaml))) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $test }}
  namespace: {{ $test }}
  {{- include "plimsoll.labelsAndAnnotations" (list . "plimsoll-test" (dict "annotations" (include "plimsoll.hook" (list "test" 1) | fromYaml))) | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [create]
  - apiGroups: [plimsoll.dev]
    resources: [redispolicyexceptions]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $test }}
  namespace: {{ $test }}
  {{- include "plimsoll.labelsAndAnnotations" (list . "plimsoll-test" (dict "annotations" (include "plimsoll.hook" (list "test" 2) | fromYaml))) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $test }}}
subjects:
  - {kind: ServiceAccount, name: {{ $test }}, namespace: {{ .Release.Namespace | quote }}}
{{- if dig "egress" "enabled" false .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $test }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "plimsoll.labelsAndAnnotations" (list . "plimsoll-test" (dict "annotations" (include "plimsoll.hook" (list "test" 1) | fromYaml))) | nindent 2 }}
spec:
  {{- include "plimsoll.hookEgress" (list . "plimsoll-test") | nindent 2 }}
{{- end }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $test }}
  namespace: {{ .Release.Namespace | quote }}
  {{- $annotations := merge dict (default dict .Values.podAnnotations) (include "plimsoll.hook" (list "test" 3) | fromYaml) }}
  {{- $_ := set $annotations "helm.sh/hook-output-log-policy" "hook-succeeded,hook-failed" }}
  {{- include "plimsoll.labelsAndAnnotations" (list . "plimsoll-test" (dict "labels" .Values.podLabels "annotations" $annotations)) | nindent 2 }}
spec:
  serviceAccountName: {{ $test }}
  restartPolicy: Never
  {{- include "plimsoll.pod" . | nindent 2 }}
  containers:
    - {{ include "plimsoll.container" . | indent 6 | trim }}
      args: [self-test, --wait=90, --mode={{ $mode }}, --namespace={{ $test }}]
      resources:
        {{- default dict .Values.resources | toYaml | nindent 8 }}
{{- end }}
{{- end }}
