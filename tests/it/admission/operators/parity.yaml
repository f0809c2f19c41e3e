# The table of parity.rs, under the profile production. An answer is the stored request and the owned maxmemory, then the
# kinds of message.
subjects:
  plain:
    resources: /spec/template/spec/containers/0/resources
    replicas: /spec/replicas
    manifest:
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: cart, namespace: shop}
      spec:
        replicas: 3
        selector: {matchLabels: {app: cart}}
        template:
          metadata: {labels: {app: cart}}
          spec:
            containers: [{name: redis, image: "redis:7.4.11", args: [--save, ""], resources: {}}]
  spotahome:
    resources: /spec/redis/resources
    replicas: /spec/redis/replicas
    manifest:
      apiVersion: databases.spotahome.com/v1
      kind: RedisFailover
      metadata: {name: cart, namespace: shop}
      spec:
        redis: {replicas: 3, resources: {}}
        sentinel: {replicas: 3, resources: {requests: {memory: 64Mi}, limits: {memory: 64Mi}}}
  opstree:
    resources: /spec/kubernetesConfig/resources
    replicas: /spec/clusterSize
    manifest:
      apiVersion: redis.redis.opstreelabs.in/v1beta2
      kind: RedisReplication
      metadata: {name: cart, namespace: shop}
      spec:
        clusterSize: 3
        kubernetesConfig: {image: "quay.io/opstree/redis:v7.0.15", resources: {}}
  valkey:
    resources: /spec/resources
    replicas: /spec/shards
    manifest:
      apiVersion: valkey.io/v1alpha1
      kind: ValkeyCluster
      metadata: {name: cart, namespace: shop}
      spec: {shards: 3, resources: {}}

cases:
- name: create
  steps: [&create {memory: [256Mi, 1Gi]}]
  answer: 1Gi 768mb, fix:maxmemory-missing, fix:memory-request-below-limit
- name: create under Argo CD
  steps: [{memory: [256Mi, 1Gi], annotations: {argocd.argoproj.io/tracking-id: shop}}]
  answer: 1Gi 768mb, fix:maxmemory-missing, fix:memory-request-below-limit, gitops
- name: create under warn
  policy: "mode: warn"
  steps: [*create]
  answer: 256Mi -, warn:maxmemory-missing, warn:memory-request-below-limit
- name: create past the mutating webhook
  steps: [{memory: [256Mi, 1Gi], skipsMutation: true}]
  answer: 256Mi -, deny:try again, unanswered
- name: create in a small quota
  steps:
  - memory: [256Mi, 1Gi]
    beside:
    - &quota
      apiVersion: v1
      kind: ResourceQuota
      metadata: {name: team, namespace: shop}
      spec: {hard: {requests.memory: 4Gi}}
      status: {hard: {requests.memory: 4Gi}, used: {requests.memory: 3Gi}}
  answer: 256Mi 768mb, fix:maxmemory-missing, no-room, warn:memory-request-below-limit
- name: apply again
  steps: [*create, *create]
  answer: 1Gi 768mb
- name: apply again past the mutating webhook
  steps: [*create, {memory: [256Mi, 1Gi], skipsMutation: true}]
  answer: 256Mi -, deny:try again, unanswered
- name: apply another low request
  steps: [*create, {memory: [512Mi, 1Gi]}]
  answer: 1Gi 768mb, fix:memory-request-below-limit, way-back
- name: edit the request back
  steps: [*create, {memory: [256Mi], edits: true}]
  answer: 1Gi 768mb, overridden, way-back
- name: opt out
  profile: baseline
  steps: [*create, &out {edits: true, annotations: {plimsoll.dev/opt-out: "true"}}]
  answer: 256Mi -, lost, warn:maxmemory-missing, warn:memory-request-below-limit
  # OpsTree copies the annotation into its Pod template.
  except: {opstree: "256Mi -, copied, lost, warn:maxmemory-missing, warn:memory-request-below-limit"}
- name: opt out of what the policy demands
  steps: [*create, *out]
  answer: 1Gi 768mb, demanded
  except: {opstree: "1Gi 768mb, copied, demanded"}
- name: scale over the quota
  steps: [*create, {replicas: 9, edits: true, beside: [*quota]}]
  answer: 1Gi 768mb, quota
- name: scale within the quota
  steps: [*create, {replicas: 4, edits: true, beside: [*quota]}]
  answer: 1Gi 768mb
- name: remove the limit
  steps: [{memory: [1Gi, 1Gi]}, {memory: [1Gi]}]
  answer: 1Gi 768mb, deny:memory-limit-missing
  except: {plain: "1Gi 768mb, fix:memory-limit-missing, kept"}
- name: remove the limit in a dry run
  steps: [{memory: [1Gi, 1Gi]}, {memory: [1Gi], dryRun: true}]
  answer: 1Gi 768mb, deny:memory-limit-missing
  except: {plain: "1Gi 768mb, fix:memory-limit-missing, kept"}
- name: a dry run whose denial depends on a LimitRange
  policy: "replaces: deny"
  steps:
  - memory: [256Mi]
    dryRun: true
    beside:
    - apiVersion: v1
      kind: LimitRange
      metadata: {name: all, namespace: shop}
      spec: {limits: [{type: Container, default: {memory: 1Gi}}]}
  answer: 256Mi 768mb, deferred, warn:memory-request-below-limit
- name: lower the limit
  steps: [*create, &lower {memory: [256Mi, 512Mi]}]
  answer: 512Mi 384mb, falls, fix:maxmemory-missing, fix:memory-request-below-limit
- name: go back to the higher limit
  steps: [*create, *lower, *create]
  answer: 1Gi 768mb, fix:maxmemory-missing, fix:memory-request-below-limit
  # These operators send the higher maxmemory to the old Pods.
  except:
    opstree: &early 1Gi 768mb, early, fix:maxmemory-missing, fix:memory-request-below-limit
    valkey: *early
- name: "delivery: deny"
  policy: "delivery: deny"
  steps: [*create]
  answer: 1Gi -, deny:maxmemory-missing
- name: "delivery: configmap"
  policy: "delivery: configmap"
  steps: [*create]
  answer: 1Gi -, deny:maxmemory-missing
- name: "create under replaces: deny"
  policy: "replaces: deny"
  steps: [*create]
  answer: 256Mi 768mb, deny:memory-request-below-limit
- name: "lower the request under replaces: deny"
  policy: "replaces: deny"
  steps: [{memory: [1Gi, 1Gi]}, {memory: [512Mi, 1Gi]}]
  answer: 512Mi 768mb, deny:memory-request-below-limit
- name: "the same under baseline"
  profile: baseline
  policy: "replaces: deny"
  steps: [{memory: [1Gi, 1Gi]}, {memory: [512Mi, 1Gi]}]
  answer: 512Mi 768mb, warn:memory-request-below-limit
  # A running resource's request is withheld before `replaces` is asked, so the rule's `otherwise` holds.
  except: {plain: "512Mi 768mb, deny:memory-request-below-limit"}
