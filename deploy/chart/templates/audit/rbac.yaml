{{- if .Values.audit.enabled }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll-audit" "-audit") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "plimsoll.clusterMetadata" (list . "plimsoll-audit" "-continuous-audit") | nindent 2 }}
{{ include "plimsoll.rules" (list . "files/audit/rbac.yaml" "ClusterRole") }}
{{- if .Values.audit.live.enabled }}
- apiGroups: [""]
  resources: [pods/portforward]
  verbs: [create, get]
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "plimsoll.clusterMetadata" (list . "plimsoll-audit" "-continuous-audit") | nindent 2 }}
{{ include "plimsoll.binding" (list . "ClusterRole" "-continuous-audit" "-audit") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll-audit" "-continuous-audit") | nindent 2 }}
{{ include "plimsoll.rules" (list . "files/audit/rbac.yaml" "Role") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll-audit" "-continuous-audit") | nindent 2 }}
{{ include "plimsoll.binding" (list . "Role" "-continuous-audit" "-audit") }}
{{- end }}
