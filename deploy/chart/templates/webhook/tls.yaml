{{- if and .Values.webhook.enabled (eq .Values.certificates.source "self-managed") }}
{{- $name := include "plimsoll.name" . }}
# Plimsoll fills it. Without `data` and `type`, an upgrade, a rollback or a takeover leaves both as they are.
apiVersion: v1
kind: Secret
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "-tls") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "-tls") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $name }}-tls]
    verbs: [get, list, watch, patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $name }}-tls]
    verbs: [get, update]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "plimsoll.metadata" (list . "plimsoll" "-tls") | nindent 2 }}
{{ include "plimsoll.binding" (list . "Role" "-tls" "") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "plimsoll.clusterMetadata" (list . "plimsoll" "-tls") | nindent 2 }}
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
    resourceNames: [{{ $name }}]
    verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "plimsoll.clusterMetadata" (list . "plimsoll" "-tls") | nindent 2 }}
{{ include "plimsoll.binding" (list . "ClusterRole" "-tls" "") }}
{{- end }}
