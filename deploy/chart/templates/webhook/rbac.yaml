{{- if .Values.webhook.enabled }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "plimsoll.clusterMetadata" (list . "plimsoll" "") | nindent 2 }}
{{- $rules := list }}
{{- range (include "plimsoll.rules" (list . "files/manifests/rbac.yaml" "ClusterRole") | fromYaml).rules }}
  {{- if or (include "plimsoll.writesEvents" $) (not (has "events" .resources)) }}{{ $rules = append $rules . }}{{ end }}
{{- end }}
{{ dict "rules" $rules | toYaml }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "plimsoll.clusterMetadata" (list . "plimsoll" "") | nindent 2 }}
{{ include "plimsoll.binding" (list . "ClusterRole" "" "") }}
{{- end }}
