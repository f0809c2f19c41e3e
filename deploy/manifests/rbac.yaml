# Plimsoll reads what a review names, in the reviewed object's own namespace, and follows policies, exceptions, quotas,
# nodes and the labels of namespaces. It writes Events, the statuses of its own kinds and nothing else. No Secrets.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: plimsoll
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: plimsoll
  labels: {app.kubernetes.io/name: plimsoll}
rules:
  # The workload behind a scale; those that read a ConfigMap, are governed by a Service, mount a claim or add Sentinels.
  # They are found through a watch. Without that verb each such review lists its namespace.
  - apiGroups: [apps]
    resources: [statefulsets, deployments, daemonsets]
    verbs: [get, list, watch]
  - apiGroups: [argoproj.io]
    resources: [rollouts]
    verbs: [get, list, watch]
  - apiGroups: [apps.kruise.io]
    resources: [clonesets, statefulsets]
    verbs: [get, list, watch]
  - apiGroups: [apps.openshift.io]
    resources: [deploymentconfigs]
    verbs: [get, list, watch]
  # The Deployment behind a Pod is the owner of its owner. These also tell what a deleted workload ran with.
  - apiGroups: [apps]
    resources: [replicasets, controllerrevisions]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [replicationcontrollers]
    verbs: [get]
  # What a workload names: its configuration, its governing Service, the claim that holds its data.
  - apiGroups: [""]
    resources: [configmaps, services, persistentvolumeclaims]
    verbs: [get]
  # The Services that may open a server without a password outside the cluster. Without this right, only such a Service that is
  # written after its workload is warned of.
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch]
  # Whether Pods of a new workload already run: that of a StatefulSet by its name. And what is free on a node.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  # The limits that a namespace gives by default.
  - apiGroups: [""]
    resources: [limitranges]
    verbs: [list]
  # What a namespace may ask for: no memory request is raised above that.
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list, watch]
  # Optional: no memory request is raised above what the nodes have, nor where an autoscaler sets it.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  - apiGroups: [autoscaling.k8s.io]
    resources: [verticalpodautoscalers]
    verbs: [list]
  # The resource behind the Pods that a Service opens outside the cluster: only it tells whether they have a password.
  - apiGroups: [redis.redis.opstreelabs.in]
    resources: [redis, redisclusters, redisreplications, redissentinels]
    verbs: [get]
  - apiGroups: [databases.spotahome.com]
    resources: [redisfailovers]
    verbs: [get]
  - apiGroups: [valkey.io]
    resources: [valkeyclusters]
    verbs: [get]
  - apiGroups: [dragonflydb.io]
    resources: [dragonflies]
    verbs: [get]
  # The overhead of a workload's RuntimeClass, which a quota and a node count.
  - apiGroups: [node.k8s.io]
    resources: [runtimeclasses]
    verbs: [get]
  # Policies and exceptions are followed, and told what became of them.
  - apiGroups: [plimsoll.dev]
    resources: [redispolicies, redispolicyexceptions]
    verbs: [list, watch]
  - apiGroups: [plimsoll.dev]
    resources: [redispolicies/status, redispolicyexceptions/status]
    verbs: [patch]
  # Policies select namespaces by their labels.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # Optional: the fixes and warnings of a service account's request become Events.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: plimsoll
  labels: {app.kubernetes.io/name: plimsoll}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: plimsoll
subjects:
  - kind: ServiceAccount
    name: plimsoll
    namespace: plimsoll-system
