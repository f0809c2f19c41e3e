# The table of the webhooks, before a mode is applied. `make bless` writes deploy/manifests/webhooks.yaml and the tables of
# docs/reference/webhooks.md from it.
#
# A webhook is asked if all its conditions hold. Each is an entry of `conditions.yaml`, or `NAME: EXPRESSION` over such entries.
# `operations` defaults to CREATE and UPDATE; DELETE is never intercepted.
#
# Conditions can't choose a failure policy, so a webhook that fails closed has an `-open` one beside it. That one gets the requests
# that must pass while Plimsoll is down: its last test is the negation of the other's last ones.

# Resources by group and version. A rule for a kind that is not installed matches nothing.
resources:
  workloads:
    apps/v1: [statefulsets, deployments, daemonsets]
  custom-workloads:
    argoproj.io/*: [rollouts]
    apps.kruise.io/*: [statefulsets, clonesets]
    apps.openshift.io/*: [deploymentconfigs]
  controllers:
    apps/v1: [replicasets]
    v1: [replicationcontrollers]
  # Without `/status`, which carries a blanked spec.
  resources:
    redis.redis.opstreelabs.in/v1beta2: [redis, redisreplications, redissentinels, redisclusters]
    databases.spotahome.com/v1: [redisfailovers]
    valkey.io/v1alpha1: [valkeyclusters]
  dragonfly:
    dragonflydb.io/v1alpha1: [dragonflies]
  scale:
    apps/v1: [statefulsets/scale, deployments/scale]
    argoproj.io/*: [rollouts/scale]
    apps.kruise.io/*: [statefulsets/scale, clonesets/scale]
    apps.openshift.io/*: [deploymentconfigs/scale]
  configmaps:
    v1: [configmaps]
  services:
    v1: [services]
  pods:
    v1: [pods]
  resize:
    v1: [pods/resize]
  claims:
    v1: [persistentvolumeclaims]
  policies:
    plimsoll.dev/*: [redispolicies, redispolicyexceptions]

# A webhook's name begins with that of its resources, and `also` names further ones. Unless it is asked `once`, a mutating webhook is
# asked again if a later one changes the object, so that an added sidecar or limit is judged too.
mutating:
  - name: workloads.mutate
    about: Patches workloads.
    failurePolicy: Ignore
    conditions:
      - not-being-deleted
      - may-be-redis: $guard && $mentions-redis
  - name: workloads.retry
    about: >-
      Asks again if the first call left no trace, since it may have met a dead replica. An update then fails here, before values that
      Plimsoll wrote earlier can make it invalid.
    failurePolicy: Fail
    once: true
    conditions:
      - not-being-deleted
      - has-containers
      - may-be-redis: $may-have-missed-patch && $workload-fails-closed
      - not-argo-diff
  # It mutates, because a validating webhook comes too late: the API server may already have called the update invalid, and Flux
  # with `force` then deletes the workload. A changed mark does not excuse it, since a manifest may bring an old one along.
  - name: workloads.retry-unenforced
    about: >-
      Outside enforced namespaces, keeps a rollout from dropping what Plimsoll wrote. It also covers custom workloads and operators'
      resources.
    also: [custom-workloads, resources]
    failurePolicy: Fail
    operations: [UPDATE]
    once: true
    conditions:
      - not-being-deleted
      - had-values
      - changes-template
      - not-argo-diff
  # The open webhook comes first: after the other's patch an update may look unchanged, and would be sent twice.
  - name: custom-workloads.mutate-open
    about: Patches custom workloads where no server would start.
    failurePolicy: Ignore
    conditions:
      - not-being-deleted
      - has-containers
      - may-be-redis: $custom-workload-mentions-redis
      - may-fail-open: $argo-diff || $starts-no-server
  - name: custom-workloads.mutate
    about: Patches custom workloads that may start a server.
    failurePolicy: Fail
    conditions:
      - not-being-deleted
      - has-containers
      - may-be-redis: $custom-workload-mentions-redis
      - not-argo-diff
      - changes-spec-or-mark
      - shows-a-server
  - name: resources.mutate-open
    about: Patches operators' resources where no server would start.
    failurePolicy: Ignore
    conditions:
      - not-being-deleted
      - may-fail-open: $argo-diff || $keeps-spec-and-mark || $restored
  - name: resources.mutate
    about: Patches operators' resources that are new or changed.
    failurePolicy: Fail
    conditions:
      - not-being-deleted
      - not-argo-diff
      - changes-spec-or-mark
  - name: services.mutate
    about: Makes a new governing Service headless.
    failurePolicy: Ignore
    operations: [CREATE]
    conditions:
      - not-being-deleted
      - may-be-redis: $named-after-redis || $leads-to-redis
  - name: pods.mutate
    about: Patches bare Pods, and applies plans.
    failurePolicy: Ignore
    conditions:
      - new-or-marked
      - not-being-deleted
      - may-be-redis: $has-plan || $pod-mentions-redis
  - name: resize.mutate
    about: Keeps the limit that maxmemory needs when an autoscaler resizes a Pod.
    failurePolicy: Ignore
    operations: [UPDATE]
    conditions:
      - not-being-deleted
      - may-be-redis: $pod-mentions-redis
  - name: configmaps.mutate
    about: Writes maxmemory if a policy's `delivery` is `configmap`.
    failurePolicy: Ignore
    conditions:
      - not-being-deleted
      - may-be-redis: $named-after-redis || $holds-configuration

validating:
  - name: workloads.validate
    about: Judges workloads that may start a server, and refuses an update that would drop what Plimsoll wrote.
    failurePolicy: Fail
    writesEvents: true
    conditions:
      - not-being-deleted
      - may-be-redis: $workload-fails-closed
      - not-argo-diff
  - name: workloads.validate-open
    about: Judges the other workloads that mention Redis, and Dragonfly.
    failurePolicy: Ignore
    writesEvents: true
    conditions:
      - not-being-deleted
      - may-be-redis: $workload-fails-open
      - not-argo-diff
  - name: custom-workloads.validate
    about: Judges custom workloads that may start a server.
    failurePolicy: Fail
    writesEvents: true
    conditions:
      - not-being-deleted
      - has-containers
      - may-be-redis: $custom-workload-mentions-redis
      - not-argo-diff
      - changes-spec-or-mark
      - shows-a-server
  - name: custom-workloads.validate-open
    about: Judges the other custom workloads that mention Redis.
    failurePolicy: Ignore
    writesEvents: true
    conditions:
      - not-being-deleted
      - has-containers
      - may-be-redis: $custom-workload-mentions-redis
      - not-argo-diff
      - may-fail-open: $starts-no-server
  - name: controllers.validate
    about: Judges the controllers that somebody applies, and that may start a server.
    failurePolicy: Fail
    writesEvents: true
    conditions:
      - not-being-deleted
      - belongs-to-nobody
      - may-be-redis: $workload-fails-closed
      - not-argo-diff
  - name: controllers.validate-open
    about: Judges the other such controllers that mention Redis.
    failurePolicy: Ignore
    writesEvents: true
    conditions:
      - not-being-deleted
      - belongs-to-nobody
      - may-be-redis: $workload-fails-open
      - not-argo-diff
  - name: resources.validate
    about: Judges operators' resources that are new or changed.
    failurePolicy: Fail
    writesEvents: true
    conditions:
      - not-being-deleted
      - not-argo-diff
      - changes-spec-or-mark
  - name: resources.validate-open
    about: Judges the other updates of operators' resources.
    failurePolicy: Ignore
    writesEvents: true
    conditions:
      - not-being-deleted
      - not-argo-diff
      - may-fail-open: $keeps-spec-and-mark || $restored
  - name: dragonfly.validate
    about: Judges Dragonfly resources. Nothing patches them, so nothing is lost while Plimsoll is down.
    failurePolicy: Ignore
    writesEvents: true
    conditions:
      - not-being-deleted
      - not-argo-diff
  - name: scale.validate
    about: Judges a new number of replicas.
    failurePolicy: Ignore
    operations: [UPDATE]
    conditions:
      - not-being-deleted
      - starts-pods
      - not-argo-diff
  - name: configmaps.validate
    about: Judges a ConfigMap with the workloads that read it.
    failurePolicy: Ignore
    writesEvents: true
    conditions:
      - not-being-deleted
      - may-be-redis: $named-after-redis || $holds-configuration || $held-maxmemory
      - not-argo-diff
  - name: services.validate
    about: Judges a Service with the workloads behind it.
    failurePolicy: Ignore
    writesEvents: true
    conditions:
      - not-being-deleted
      - may-be-redis: $named-after-redis || $is-external || $leads-to-redis
      - not-argo-diff
  - name: pods.validate
    about: Judges new Pods.
    failurePolicy: Ignore
    operations: [CREATE]
    writesEvents: true
    conditions:
      - not-being-deleted
      - may-be-redis: $pod-mentions-redis
      - not-argo-diff
  - name: resize.validate
    about: Judges new resources for a running Pod.
    failurePolicy: Ignore
    operations: [UPDATE]
    conditions:
      - not-being-deleted
      - may-be-redis: $pod-mentions-redis
      - not-argo-diff
  - name: claims.validate
    about: Judges a claim with the workloads that mount it.
    failurePolicy: Ignore
    conditions:
      - not-being-deleted
      - may-be-redis: $claim-named-after-redis
      - changes-its-size
      - not-argo-diff
  - name: policies.validate
    about: Checks policies and exceptions in every namespace. One that is stored unchecked shows its errors in its status.
    failurePolicy: Ignore
    everywhere: true
    conditions:
      - not-argo-diff
