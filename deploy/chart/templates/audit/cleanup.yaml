{{- $event := "post-delete" }}
{{- if not .Values.audit.enabled }}
  {{- /* Only an upgrade that removes the audit cleans up. `lookup` adds a hook, and changes none of the release's objects. */}}
  {{- $audit := lookup "apps/v1" "Deployment" .Release.Namespace (print (include "plimsoll.name" .) "-audit") }}
  {{- $mayHaveReports := include "plimsoll.owns" (list . $audit) }}
  {{- if not (include "plimsoll.seesCluster" .) }}
    {{- /* Argo CD tells only the cluster's kinds. It runs the hook after each sync. */}}
    {{- $kinds := .Capabilities.APIVersions }}
    {{- $hasOtherKind := and (not .Values.audit.installReportDefinition) ($kinds.Has "wgpolicyk8s.io/v1alpha2/PolicyReport") }}
    {{- $mayHaveReports = or ($kinds.Has "openreports.io/v1alpha1/Report") $hasOtherKind }}
  {{- end }}
  {{- $event = empty $mayHaveReports | ternary "" "post-upgrade" }}
{{- end }}
{{- if $event }}
# Deletes the reports once the audit is gone. It runs last, so its failure can't keep a webhook configuration in place.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll-cleanup" "-cleanup" (dict "annotations" (include "plimsoll.hook" (list $event 0) | fromYaml))) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "plimsoll.clusterMetadata" (list . "plimsoll-cleanup" "-cleanup" (dict "annotations" (include "plimsoll.hook" (list $event 0) | fromYaml))) | nindent 2 }}
rules:
  - apiGroups: [openreports.io]
    resources: [reports]
    verbs: [list, delete]
  - apiGroups: [wgpolicyk8s.io]
    resources: [policyreports]
    verbs: [list, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "plimsoll.clusterMetadata" (list . "plimsoll-cleanup" "-cleanup" (dict "annotations" (include "plimsoll.hook" (list $event 1) | fromYaml))) | nindent 2 }}
{{ include "plimsoll.binding" (list . "ClusterRole" "-cleanup" "-cleanup") }}
{{- if dig "egress" "enabled" false .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll-cleanup" "-cleanup" (dict "annotations" (include "plimsoll.hook" (list $event 0) | fromYaml))) | nindent 2 }}
spec:
  {{- include "plimsoll.hookEgress" (list . "plimsoll-cleanup") | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll-cleanup" "-cleanup" (dict "annotations" (include "plimsoll.hook" (list $event 2) | fromYaml))) | nindent 2 }}
spec:
  backoffLimit: 3
  # Below Helm's timeout, so that a Job that can't start fails and Helm removes its rights.
  activeDeadlineSeconds: 180
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      {{- include "plimsoll.podMetadata" (list . "plimsoll-cleanup") | nindent 6 }}
    spec:
      serviceAccountName: {{ include "plimsoll.name" . }}-cleanup
      restartPolicy: Never
      {{- include "plimsoll.pod" . | nindent 6 }}
      containers:
        - {{ include "plimsoll.container" . | indent 10 | trim }}
          args: [report, delete, --all-namespaces]
          resources:
            {{- default dict .Values.audit.resources | toYaml | nindent 12 }}
{{- end }}
