# For self-managed certificates: an empty Secret that Plimsoll fills, the Lease of the replica that does it, and the right to
# write `caBundle` and the paths. `plimsoll generate manifests` includes this file unless --ca-bundle or --cert-manager is given.
apiVersion: v1
kind: Secret
metadata:
  name: plimsoll-tls
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: plimsoll-tls
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [plimsoll-tls]
    verbs: [get, list, watch, patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [plimsoll-tls]
    verbs: [get, update]
  # `create` can't be restricted by name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: plimsoll-tls
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: plimsoll-tls
subjects:
  - kind: ServiceAccount
    name: plimsoll
    namespace: plimsoll-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: plimsoll-tls
  labels: {app.kubernetes.io/name: plimsoll}
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
    resourceNames: [plimsoll]
    verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: plimsoll-tls
  labels: {app.kubernetes.io/name: plimsoll}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: plimsoll-tls
subjects:
  - kind: ServiceAccount
    name: plimsoll
    namespace: plimsoll-system
