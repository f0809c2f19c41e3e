# What the continuous audit reads and writes, and nothing else; `plimsoll generate rbac --watch` prints the roles. No Secrets.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: plimsoll-audit
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll-audit}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: plimsoll-continuous-audit
  labels: {app.kubernetes.io/name: plimsoll-audit}
rules:
  # Redis workloads and what stands around them.
  - apiGroups: [""]
    resources:
      - limitranges
      - namespaces
      - persistentvolumeclaims
      - pods
      - replicationcontrollers
      - resourcequotas
      - services
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [daemonsets, deployments, replicasets, statefulsets]
    verbs: [list, watch]
  - apiGroups: [argoproj.io]
    resources: [rollouts]
    verbs: [list, watch]
  - apiGroups: [apps.kruise.io]
    resources: [clonesets, statefulsets]
    verbs: [list, watch]
  - apiGroups: [apps.openshift.io]
    resources: [deploymentconfigs]
    verbs: [list, watch]
  - apiGroups: [redis.redis.opstreelabs.in]
    resources: [redis, redisclusters, redisreplications, redissentinels]
    verbs: [list, watch]
  - apiGroups: [databases.spotahome.com]
    resources: [redisfailovers]
    verbs: [list, watch]
  - apiGroups: [valkey.io]
    resources: [valkeyclusters]
    verbs: [list, watch]
  - apiGroups: [dragonflydb.io]
    resources: [dragonflies]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list, watch]
  - apiGroups: [autoscaling.k8s.io]
    resources: [verticalpodautoscalers]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [list, watch]
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list, watch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots]
    verbs: [list, watch]
  - apiGroups: [velero.io]
    resources: [schedules]
    verbs: [list, watch]
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, prometheusrules, servicemonitors]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    verbs: [list, watch]
  - apiGroups: [plimsoll.dev]
    resources: [redispolicies, redispolicyexceptions]
    verbs: [list, watch]
  # Those that a Redis workload names are read whole, of all others their names and versions.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, watch]
  # The namespaces that the webhook gets.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    verbs: [list, watch]
  # The reports.
  - apiGroups: [openreports.io]
    resources: [reports]
    verbs: [create, delete, list, patch, watch]
  - apiGroups: [wgpolicyk8s.io]
    resources: [policyreports]
    verbs: [create, delete, list, patch, watch]
  # The reason why a workload lacks ready Pods.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # An Event for each new finding of high severity, and for each outage.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: plimsoll-continuous-audit
  labels: {app.kubernetes.io/name: plimsoll-audit}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: plimsoll-continuous-audit
subjects:
  - kind: ServiceAccount
    name: plimsoll-audit
    namespace: plimsoll-system
---
# One replica writes: the one that holds the Lease.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: plimsoll-continuous-audit
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll-audit}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create, get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: plimsoll-continuous-audit
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll-audit}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: plimsoll-continuous-audit
subjects:
  - kind: ServiceAccount
    name: plimsoll-audit
    namespace: plimsoll-system
