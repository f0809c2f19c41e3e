apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: redispolicies.plimsoll.dev
spec:
  group: plimsoll.dev
  names:
    kind: RedisPolicy
    listKind: RedisPolicyList
    plural: redispolicies
    singular: redispolicy
    shortNames:
    - rp
    categories:
    - plimsoll
  scope: Cluster
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Mode
      type: string
      jsonPath: .status.mode
    - name: Extends
      type: string
      jsonPath: .spec.extends
    - name: Priority
      type: integer
      jsonPath: .spec.priority
    - name: Accepted
      type: string
      jsonPath: .status.conditions[?(@.type=="Accepted")].status
    - name: Active
      type: string
      jsonPath: .status.conditions[?(@.type=="Active")].status
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        type: object
        required:
        - spec
        properties:
          spec:
            description: >-
              What is wanted of the Redis workloads that this policy matches. The highest
              matching policy wins whole; where none matches, the profile holds that the webhook
              was started with.
            type: object
            properties:
              extends:
                description: "The shipped profile that this policy starts from. What is written here goes over it, rule by rule. Unset: the installation's profile, or baseline if that is cache. baseline: For everybody: it kills nothing that works. production: For data sets that must survive. cache: For caches whose loss is acceptable. resilient: As production, with `derive: resilient`. bounded: As resilient, but it refuses only a server that can't work or can't be bounded."
                type: string
                enum:
                - baseline
                - production
                - cache
                - resilient
                - bounded
              priority:
                description: >-
                  Of all policies that match a workload the one with the highest priority holds,
                  alone. No two policies may have the same.
                type: integer
                format: int32
                default: 0
              match:
                description: "Which workloads this policy is for: those that meet all of what is written. Empty: all."
                type: object
                properties:
                  namespaces:
                    description: "Namespaces by name; empty: all."
                    type: array
                    items:
                      type: string
                  namespaceSelector:
                    description: The labels of the namespace.
                    type: object
                    properties:
                      matchLabels:
                        description: Labels with exactly these values.
                        type: object
                        additionalProperties:
                          type: string
                      matchExpressions:
                        description: Conditions on single labels.
                        type: array
                        items:
                          description: A condition on one label.
                          type: object
                          properties:
                            key:
                              description: The key of the label.
                              type: string
                              minLength: 1
                            operator:
                              description: "What has to hold of it. In: It has one of the values. NotIn: It has none of the values, or is not there. Exists: It is there. DoesNotExist: It is not there."
                              type: string
                              enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                            values:
                              description: The values for In and NotIn; none for Exists and DoesNotExist.
                              type: array
                              items:
                                type: string
                          required:
                          - key
                          - operator
                  selector:
                    description: The labels of the workload object.
                    type: object
                    properties:
                      matchLabels:
                        description: Labels with exactly these values.
                        type: object
                        additionalProperties:
                          type: string
                      matchExpressions:
                        description: Conditions on single labels.
                        type: array
                        items:
                          description: A condition on one label.
                          type: object
                          properties:
                            key:
                              description: The key of the label.
                              type: string
                              minLength: 1
                            operator:
                              description: "What has to hold of it. In: It has one of the values. NotIn: It has none of the values, or is not there. Exists: It is there. DoesNotExist: It is not there."
                              type: string
                              enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                            values:
                              description: The values for In and NotIn; none for Exists and DoesNotExist.
                              type: array
                              items:
                                type: string
                          required:
                          - key
                          - operator
                  flavours:
                    description: "Who made the manifest; empty: all."
                    type: array
                    items:
                      description: "Who made a manifest. dragonfly: Dragonfly, which only the rules of the group `dragonfly` judge. bitnami: The chart bitnami/redis or bitnami/valkey. bitnami-cluster: The chart bitnami/redis-cluster or bitnami/valkey-cluster. official: An official image, with or without arguments. script: A shell command or start script of somebody's own. plain: Anything else that runs a Redis server."
                      type: string
                      enum:
                      - dragonfly
                      - bitnami
                      - bitnami-cluster
                      - official
                      - script
                      - plain
                  topologies:
                    description: "How the servers belong together; empty: all."
                    type: array
                    items:
                      description: "How the servers belong together. standalone: One server, or several that know nothing of each other. replication: A master and replicas without Sentinels. sentinel: Sentinels watch a master. cluster: Redis Cluster. unknown: Could not be determined."
                      type: string
                      enum:
                      - standalone
                      - replication
                      - sentinel
                      - cluster
                      - unknown
              mode:
                description: "How far this policy may go. observe: Everything is audited, and nothing new is patched. warn: Mutate and deny become warn, and nothing new is patched. enforce: As written."
                type: string
                enum:
                - observe
                - warn
                - enforce
              maxmemory:
                description: How maxmemory is derived from the memory limit.
                type: object
                properties:
                  derive:
                    description: "The way it is derived. `resilient` gives (limit - 12Mi) / 2.1, or / 1.6 where the server never forks, and limits the buffers of replicas and clients with it. ratio: The ratio of the memory limit. headroom: What is left of the memory limit after fragmentation, a fork and the replica buffers, never above the ratio. resilient: What leaves room for a fork under any writes, never above the ratio. The buffers of replicas and clients are limited with it."
                    type: string
                    enum:
                    - ratio
                    - headroom
                    - resilient
                  ratio:
                    description: "The share of the memory limit that maxmemory may take at most: above 0, up to 1. Profiles say 0.75."
                    type: number
                    minimum: 0
                    exclusiveMinimum: true
                    maximum: 1
                  writesPerSecond:
                    description: "Writes a second to expect while a snapshot runs, 200 where unset: what `headroom` leaves room for."
                    type: integer
                    minimum: 0
                    maximum: 4294967295
                  snapshotSeconds:
                    description: >-
                      Seconds that a snapshot takes. Where unset, maxmemory at 100 MB/s, and slower
                      under a CPU limit below one core.
                    type: integer
                    minimum: 0
                    maximum: 4294967295
                  override:
                    description: Whether a maxmemory of the user's above the ratio is lowered to it.
                    type: boolean
                  existing:
                    description: "What becomes of servers that run without a maxmemory of Plimsoll's, at a rollout that their user makes anyway. The annotation `plimsoll.dev/adopt: \"true\"` on a workload is `atRollout` for that one. keep: A server without maxmemory gets none, and no request is raised. raise: A maxmemory that is taken away is replaced. Without one before, nothing is derived. No request is raised. atRollout: maxmemory is derived and the memory request is raised, as for a new server."
                    type: string
                    enum:
                    - keep
                    - raise
                    - atRollout
              ruleset:
                description: "The version, such as 0.13, to which the rules are pinned: a newer rule only warns. Unset: the installation's."
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches('^([0-9]{1,4}[.][0-9]{1,4}|latest)?$')
                  message: write a number, such as 0.13, or latest
              purpose:
                description: "The purpose of the servers. A workload's annotation `plimsoll.dev/purpose` can only make it stricter. cache: It evicts keys when it is full, and may be empty after a restart. store: It holds sessions, locks or data. It refuses writes when it is full, and drops nothing. queue: It holds jobs. It refuses writes when it is full, and keeps its jobs through a restart."
                type: string
                enum:
                - cache
                - store
                - queue
              delivery:
                description: "How a derived maxmemory gets to the server. auto: Where it takes effect: arguments, environment, the operator's field or an overlay of the configuration. configmap: In the mounted ConfigMap. deny: Not at all: the finding follows `otherwise`."
                type: string
                enum:
                - auto
                - configmap
                - deny
              writeTo:
                description: "Where the fixes of a workload are written: into the `workload`, or into its `pods`, which Argo CD does not take for drift. Unset: the installation's. workload: Into its Pod template. pods: Into an annotation of its Pod template, and from there into each Pod that is created."
                type: string
                enum:
                - workload
                - pods
              replaces:
                description: "What happens where a Safe fix would replace a value that the user wrote. mutate: It is replaced. deny: The object is refused, with the fix shown: for manifests that a GitOps tool would put back."
                type: string
                enum:
                - mutate
                - deny
              onError:
                description: "What happens to a request when its review fails by an internal error of Plimsoll. allow: It passes, with a warning. deny: It is refused."
                type: string
                enum:
                - allow
                - deny
              onBudget:
                description: "What happens to a request whose object takes more memory or time than one review may. warn: It passes unchecked, with a warning. deny: It is refused, unless what is stored takes too much as well or the Pods stay as they are."
                type: string
                enum:
                - warn
                - deny
              onRecovery:
                description: "The strongest answer to a workload that is created again over its own claim or Pods. Unset: the profile's, which is `warn` for bounded. warn: It is never refused. deny: It is refused like a new one, except for a fix that is held back to protect its data."
                type: string
                enum:
                - warn
                - deny
              rules:
                description: "What is done about the findings of each rule, by the rule's id: an action (`deny`), or an action with more (`{action: mutate, otherwise: warn, severities: {high: deny}, params: {…}}`). `plimsoll rules` lists them all."
                type: object
                properties:
                  memory-quantity-invalid:
                    description: A memory request or limit is not an amount of memory
                    x-kubernetes-preserve-unknown-fields: true
                  memory-limit-missing:
                    description: A Redis server has no memory limit
                    x-kubernetes-preserve-unknown-fields: true
                  memory-request-missing:
                    description: A Redis container has no memory request
                    x-kubernetes-preserve-unknown-fields: true
                  memory-request-below-limit:
                    description: The memory request of a Redis container is not its limit
                    x-kubernetes-preserve-unknown-fields: true
                  maxmemory-missing:
                    description: A Redis server has no maxmemory
                    x-kubernetes-preserve-unknown-fields: true
                  maxmemory-policy-missing:
                    description: A Redis server has no maxmemory-policy
                    x-kubernetes-preserve-unknown-fields: true
                  maxmemory-above-ratio:
                    description: maxmemory leaves too little of the memory limit
                    x-kubernetes-preserve-unknown-fields: true
                  maxmemory-fixed-while-limit-changes:
                    description: An update changes the memory limit and leaves maxmemory as it was
                    x-kubernetes-preserve-unknown-fields: true
                  memory-limit-below-data:
                    description: >-
                      An update lowers the memory limit below the data that the server may have to
                      load
                    x-kubernetes-preserve-unknown-fields: true
                  config-not-accepted:
                    description: redis-server refuses this configuration
                    x-kubernetes-preserve-unknown-fields: true
                  maxmemory-far-below-limit:
                    description: maxmemory leaves most of the memory limit unused
                    x-kubernetes-preserve-unknown-fields: true
                  maxmemory-policy-unfit:
                    description: The eviction policy does not fit the server's purpose
                    x-kubernetes-preserve-unknown-fields: true
                  fork-headroom-thin:
                    description: The memory limit is below the server's estimated peak
                    x-kubernetes-preserve-unknown-fields: true
                  burst-exceeds-headroom:
                    description: One slow reader or a snapshot can get a full server killed
                    x-kubernetes-preserve-unknown-fields: true
                  autoscaler-fights-memory:
                    description: An autoscaler may take away memory or Sentinels that Redis needs
                    x-kubernetes-preserve-unknown-fields: true
                  replica-smaller-than-master:
                    description: A replica's memory limit can't hold its master's data set
                    x-kubernetes-preserve-unknown-fields: true
                  replica-buffer-not-sized:
                    description: A replica's output buffer is not sized to the memory limit
                    x-kubernetes-preserve-unknown-fields: true
                  subscriber-buffer-not-sized:
                    description: A subscriber's output buffer is not sized to a small memory limit
                    x-kubernetes-preserve-unknown-fields: true
                  cache-never-evicts:
                    description: A cache has no eviction policy
                    x-kubernetes-preserve-unknown-fields: true
                  eviction-drops-data:
                    description: A queue or store evicts keys
                    x-kubernetes-preserve-unknown-fields: true
                  cpu-request-low:
                    description: A server requests too little CPU
                    x-kubernetes-preserve-unknown-fields: true
                  cpu-limit-below-one-core:
                    description: The CPU limit of a server is below one core
                    x-kubernetes-preserve-unknown-fields: true
                  io-threads-exceed-cpu:
                    description: A server runs more threads than its CPU limit has cores
                    x-kubernetes-preserve-unknown-fields: true
                  probe-timeout-short:
                    description: A probe times out before a busy Redis can answer
                    x-kubernetes-preserve-unknown-fields: true
                  probe-delay-short:
                    description: A liveness probe starts before Redis could
                    x-kubernetes-preserve-unknown-fields: true
                  probe-missing:
                    description: A server has no readiness probe
                    x-kubernetes-preserve-unknown-fields: true
                  probe-cannot-pass:
                    description: A probe can never pass
                    x-kubernetes-preserve-unknown-fields: true
                  liveness-fails-while-loading:
                    description: The liveness probe restarts a server that is still loading
                    x-kubernetes-preserve-unknown-fields: true
                  liveness-depends-on-others:
                    description: The liveness probe fails when another server does
                    x-kubernetes-preserve-unknown-fields: true
                  readiness-ignores-sync:
                    description: A replica is ready before it has the master's data
                    x-kubernetes-preserve-unknown-fields: true
                  termination-grace-short:
                    description: The grace period ends before the server has stopped
                    x-kubernetes-preserve-unknown-fields: true
                  password-mismatch:
                    description: The server gets another password than its probe sends
                    x-kubernetes-preserve-unknown-fields: true
                  governing-service-missing:
                    description: A StatefulSet has no governing Service
                    x-kubernetes-preserve-unknown-fields: true
                  governing-service-not-headless:
                    description: The governing Service of a StatefulSet has a cluster IP
                    x-kubernetes-preserve-unknown-fields: true
                  governing-service-selects-others:
                    description: The governing Service does not select the StatefulSet's Pods
                    x-kubernetes-preserve-unknown-fields: true
                  not-ready-addresses-hidden:
                    description: The governing Service hides the peers that a Pod needs to get ready
                    x-kubernetes-preserve-unknown-fields: true
                  unreachable-by-clients:
                    description: Clients in other Pods can't reach the server
                    x-kubernetes-preserve-unknown-fields: true
                  service-mixes-roles:
                    description: A Service selects the master and its replicas alike
                    x-kubernetes-preserve-unknown-fields: true
                  service-selects-other-pods:
                    description: A Service for Redis also selects Pods that run no server
                    x-kubernetes-preserve-unknown-fields: true
                  cluster-not-reachable-by-pod:
                    description: Cluster clients are redirected to addresses that they can't reach
                    x-kubernetes-preserve-unknown-fields: true
                  cluster-bus-port-blocked:
                    description: NetworkPolicies block the port on which peers talk
                    x-kubernetes-preserve-unknown-fields: true
                  master-unreachable:
                    description: A replica or Sentinel can't reach the master
                    x-kubernetes-preserve-unknown-fields: true
                  mesh-breaks-sentinel:
                    description: A mesh's proxy hides the Pods' addresses from Sentinel
                    x-kubernetes-preserve-unknown-fields: true
                  exposed-outside:
                    description: A Redis port is open outside the cluster without a password or TLS
                    x-kubernetes-preserve-unknown-fields: true
                  network-policy-missing:
                    description: No NetworkPolicy limits who may connect
                    x-kubernetes-preserve-unknown-fields: true
                  tls-off:
                    description: A server or Sentinel has no TLS port
                    x-kubernetes-preserve-unknown-fields: true
                  too-few-sentinels:
                    description: Too few Sentinels to agree on a failover
                    x-kubernetes-preserve-unknown-fields: true
                  quorum-not-majority:
                    description: The quorum of the Sentinels is not their majority
                    x-kubernetes-preserve-unknown-fields: true
                  pdb-missing:
                    description: No PodDisruptionBudget covers the Pods of a workload
                    x-kubernetes-preserve-unknown-fields: true
                  deployment-shares-claim:
                    description: A Deployment's rollout puts two servers on one claim
                    x-kubernetes-preserve-unknown-fields: true
                  servers-share-claim:
                    description: All replicas write their data to one claim
                    x-kubernetes-preserve-unknown-fields: true
                  spread-missing:
                    description: Nothing keeps the Pods of a workload on different nodes
                    x-kubernetes-preserve-unknown-fields: true
                  pdb-allows-quorum-loss:
                    description: A PodDisruptionBudget allows more evictions than Redis survives
                    x-kubernetes-preserve-unknown-fields: true
                  pdb-blocks-drain:
                    description: A PodDisruptionBudget never allows an eviction
                    x-kubernetes-preserve-unknown-fields: true
                  cluster-too-small:
                    description: A Cluster has fewer than three masters
                    x-kubernetes-preserve-unknown-fields: true
                  no-failover:
                    description: Nothing takes over when the master fails
                    x-kubernetes-preserve-unknown-fields: true
                  servers-split-data:
                    description: One Service spreads clients over unrelated data sets
                    x-kubernetes-preserve-unknown-fields: true
                  parallel-start:
                    description: Pods that elect their master by script start in parallel
                    x-kubernetes-preserve-unknown-fields: true
                  ordered-start-deadlocks:
                    description: The first Pod waits for Pods that start only after it
                    x-kubernetes-preserve-unknown-fields: true
                  replication-cannot-authenticate:
                    description: A replica or Sentinel can't log in to the master
                    x-kubernetes-preserve-unknown-fields: true
                  cluster-loses-peers:
                    description: Cluster nodes lose each other when their Pods are replaced
                    x-kubernetes-preserve-unknown-fields: true
                  min-replicas-unreachable:
                    description: The master demands more replicas than it can have
                    x-kubernetes-preserve-unknown-fields: true
                  no-promotable-replica:
                    description: Every replica has priority 0, so Sentinel promotes none
                    x-kubernetes-preserve-unknown-fields: true
                  renamed-command-breaks-failover:
                    description: A command that the failover depends on is renamed
                    x-kubernetes-preserve-unknown-fields: true
                  sentinel-monitors-service:
                    description: Sentinel monitors a Service that leads to several Pods
                    x-kubernetes-preserve-unknown-fields: true
                  sentinel-monitors-pod-ip:
                    description: Sentinel monitors the IP address of a Pod
                    x-kubernetes-preserve-unknown-fields: true
                  sentinel-identity-lost:
                    description: Each new Pod is a new Sentinel to the others
                    x-kubernetes-preserve-unknown-fields: true
                  no-handover-on-stop:
                    description: The master does not hand over before it stops
                    x-kubernetes-preserve-unknown-fields: true
                  storage-ephemeral:
                    description: Persistent data is on storage that is deleted with its Pod
                    x-kubernetes-preserve-unknown-fields: true
                  dir-off-volume:
                    description: The data directory is outside every mounted volume
                    x-kubernetes-preserve-unknown-fields: true
                  volume-too-small:
                    description: The volume is too small for the copies of the data set that a save needs
                    x-kubernetes-preserve-unknown-fields: true
                  save-cannot-write:
                    description: The server can't write to its data directory
                    x-kubernetes-preserve-unknown-fields: true
                  volume-not-ssd:
                    description: The data files are on slow storage
                    x-kubernetes-preserve-unknown-fields: true
                  backup-missing:
                    description: Nothing copies the data away
                    x-kubernetes-preserve-unknown-fields: true
                  empty-master-wipes-replicas:
                    description: A master without persistence empties its replicas when it restarts
                    x-kubernetes-preserve-unknown-fields: true
                  persistence-off:
                    description: The server writes neither snapshots nor an append-only file
                    x-kubernetes-preserve-unknown-fields: true
                  data-on-memory-volume:
                    description: The data files are in memory and count against the limit
                    x-kubernetes-preserve-unknown-fields: true
                  aof-never-rewritten:
                    description: The append-only file is never rewritten
                    x-kubernetes-preserve-unknown-fields: true
                  aof-enabled-over-rdb:
                    description: Turning the append-only file on by a restart loses the data set
                    x-kubernetes-preserve-unknown-fields: true
                  snapshot-not-kept:
                    description: The server makes default snapshots that no volume keeps
                    x-kubernetes-preserve-unknown-fields: true
                  queue-not-durable:
                    description: A queue loses its jobs at a restart
                    x-kubernetes-preserve-unknown-fields: true
                  claim-not-written:
                    description: The server has a claim, and saves nothing to it
                    x-kubernetes-preserve-unknown-fields: true
                  server-leaves-container:
                    description: "`daemonize yes` makes the container exit"
                    x-kubernetes-preserve-unknown-fields: true
                  sentinel-config-read-only:
                    description: A Sentinel's configuration file is read-only
                    x-kubernetes-preserve-unknown-fields: true
                  root-cannot-start:
                    description: The image starts as root, and the security context stops it
                    x-kubernetes-preserve-unknown-fields: true
                  pod-cannot-start:
                    description: Kubernetes does not start the Pod
                    x-kubernetes-preserve-unknown-fields: true
                  file-missing:
                    description: A program, file or folder that the server needs is not there
                    x-kubernetes-preserve-unknown-fields: true
                  stop-signal-lost:
                    description: The stop signal does not reach the server
                    x-kubernetes-preserve-unknown-fields: true
                  modules-not-loaded:
                    description: The command skips the modules that the image was chosen for
                    x-kubernetes-preserve-unknown-fields: true
                  config-file-not-read:
                    description: A mounted redis.conf is never read
                    x-kubernetes-preserve-unknown-fields: true
                  image-cannot-read-data:
                    description: An update changes to an image that can't read the stored data
                    x-kubernetes-preserve-unknown-fields: true
                  rename-hides-aof-command:
                    description: An update renames a command that the append-only file may hold
                    x-kubernetes-preserve-unknown-fields: true
                  purpose-not-readable:
                    description: The webhook can't read the declared purpose
                    x-kubernetes-preserve-unknown-fields: true
                  auth-missing:
                    description: A server requires no password
                    x-kubernetes-preserve-unknown-fields: true
                  password-in-plain-text:
                    description: A password is written in plain text
                    x-kubernetes-preserve-unknown-fields: true
                  dangerous-commands-open:
                    description: DEBUG, MODULE or protected settings are open to every client
                    x-kubernetes-preserve-unknown-fields: true
                  image-tag-mutable:
                    description: The image's tag names no single release
                    x-kubernetes-preserve-unknown-fields: true
                  image-gone:
                    description: The registry no longer serves the image
                    x-kubernetes-preserve-unknown-fields: true
                  image-known-rce:
                    description: The release has a known flaw that allows remote code execution
                    x-kubernetes-preserve-unknown-fields: true
                  exporter-missing:
                    description: No exporter publishes the metrics of a server
                    x-kubernetes-preserve-unknown-fields: true
                  monitor-missing:
                    description: Nothing scrapes the exporter
                    x-kubernetes-preserve-unknown-fields: true
                  alerts-missing:
                    description: No alert uses the metrics of Redis
                    x-kubernetes-preserve-unknown-fields: true
                  client-bypasses-sentinel:
                    description: A client connects to a server instead of asking Sentinel
                    x-kubernetes-preserve-unknown-fields: true
                  client-single-node-of-cluster:
                    description: A client knows only one node of a Cluster
                    x-kubernetes-preserve-unknown-fields: true
                  client-misses-server:
                    description: A client has a wrong Service name, port or Secret key, or no password
                    x-kubernetes-preserve-unknown-fields: true
                  helm-value-ignored:
                    description: A Helm value has no effect
                    x-kubernetes-preserve-unknown-fields: true
                  password-regenerated:
                    description: The password changes whenever Argo CD renders the chart
                    x-kubernetes-preserve-unknown-fields: true
                  flux-variable-undefined:
                    description: Flux has no value for a variable
                    x-kubernetes-preserve-unknown-fields: true
                  immutable-field-changed:
                    description: A change touches a field that the API server won't change
                    x-kubernetes-preserve-unknown-fields: true
                  data-left-behind:
                    description: A change leaves the server's data behind
                    x-kubernetes-preserve-unknown-fields: true
                  cluster-loses-slots:
                    description: A Cluster loses nodes, and nothing moves their slots first
                    x-kubernetes-preserve-unknown-fields: true
                  clients-cut-off:
                    description: A change cuts clients off from their server
                    x-kubernetes-preserve-unknown-fields: true
                  operator-refuses-resource:
                    description: The operator makes no workloads of a resource, or rolls out no change
                    x-kubernetes-preserve-unknown-fields: true
                  operator-field-ignored:
                    description: A field of an operator's resource has no effect
                    x-kubernetes-preserve-unknown-fields: true
                  dragonfly-cannot-start:
                    description: Dragonfly exits at its start
                    x-kubernetes-preserve-unknown-fields: true
                  dragonfly-limit-missing:
                    description: Dragonfly has no memory limit
                    x-kubernetes-preserve-unknown-fields: true
                  dragonfly-request-below-limit:
                    description: Dragonfly's memory request is below its limit
                    x-kubernetes-preserve-unknown-fields: true
                  dragonfly-maxmemory-near-limit:
                    description: Dragonfly's maxmemory leaves no room below the memory limit
                    x-kubernetes-preserve-unknown-fields: true
                  dragonfly-probe-unfit:
                    description: Dragonfly's probes are missing, or restart a healthy server
                    x-kubernetes-preserve-unknown-fields: true
                  dragonfly-auth-missing:
                    description: Dragonfly requires no password
                    x-kubernetes-preserve-unknown-fields: true
                  dragonfly-password-in-plain-text:
                    description: Dragonfly's password is written in plain text
                    x-kubernetes-preserve-unknown-fields: true
                  dragonfly-exposed-outside:
                    description: Dragonfly's port is open outside the cluster without a password or TLS
                    x-kubernetes-preserve-unknown-fields: true
                  live-maxmemory-differs:
                    description: A running server has another maxmemory than it ought to
                    x-kubernetes-preserve-unknown-fields: true
                  live-config-differs:
                    description: A running server has other directives than its configuration
                    x-kubernetes-preserve-unknown-fields: true
                  live-memory-near-limit:
                    description: A running server is close to its container's memory limit
                    x-kubernetes-preserve-unknown-fields: true
                  live-memory-above-80:
                    description: A running server uses more than 80% of its maxmemory
                    x-kubernetes-preserve-unknown-fields: true
                  live-evicting:
                    description: A running server evicts keys
                    x-kubernetes-preserve-unknown-fields: true
                  live-hit-ratio-below-90:
                    description: The cache hit ratio of a running server is below 90%
                    x-kubernetes-preserve-unknown-fields: true
                  live-fragmented:
                    description: A running server holds far more memory than its data take
                    x-kubernetes-preserve-unknown-fields: true
                  live-paused:
                    description: A running server was blocked for a second or longer
                    x-kubernetes-preserve-unknown-fields: true
                  live-clients-spike:
                    description: A running server has almost as many clients as it takes
                    x-kubernetes-preserve-unknown-fields: true
                  live-save-failing:
                    description: A running server fails to save its data
                    x-kubernetes-preserve-unknown-fields: true
                  live-replication-lag:
                    description: A running replica is behind its master
                    x-kubernetes-preserve-unknown-fields: true
                  live-quorum-unreachable:
                    description: Running Sentinels could not agree on a failover
                    x-kubernetes-preserve-unknown-fields: true
                  live-slots-uncovered:
                    description: Slots of a running Redis Cluster have no working master
                    x-kubernetes-preserve-unknown-fields: true
                  live-cluster-not-ok:
                    description: A running node says that its Redis Cluster is down
                    x-kubernetes-preserve-unknown-fields: true
                  live-queue-filling:
                    description: A running queue uses more than half of its maxmemory
                    x-kubernetes-preserve-unknown-fields: true
                  live-writes-refused:
                    description: A running server has refused writes because it was full
                    x-kubernetes-preserve-unknown-fields: true
                  deployment-splits-data:
                    description: Another name for servers-split-data
                    x-kubernetes-preserve-unknown-fields: true
                  total-buffer-not-sized:
                    description: A deleted rule, which has no effect
                    x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-preserve-unknown-fields: true
              customRules:
                description: Rules of your own, in CEL over the model of a workload.
                type: array
                items:
                  description: A custom rule as it is written.
                  type: object
                  properties:
                    name:
                      description: "Its name within the policy, in kebab-case: it names what is wrong."
                      type: string
                    expression:
                      description: "What must hold: a CEL expression over `workload`."
                      type: string
                    message:
                      description: What is wrong where it does not hold, on one line.
                      type: string
                    messageExpression:
                      description: A CEL expression that makes a better message; where it fails, `message` is used.
                      type: string
                    severity:
                      description: "How bad it is: medium where unset. info: Worth knowing. low: Costs you when something else breaks. medium: An outage under load, failover or repair. high: An outage or data loss is a matter of time."
                      type: string
                      enum:
                      - info
                      - low
                      - medium
                      - high
                    action:
                      description: "deny, warn, audit or off: warn where unset. There is no fix, so there is no mutate."
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                  - name
                  - expression
                  - message
              images:
                description: >-
                  Private images and mirrors, each with the public image that it behaves as. The
                  first match counts. Images that Plimsoll knows are always read as themselves.
                type: array
                items:
                  description: A private image or a mirror, and the public image that it behaves as.
                  type: object
                  properties:
                    match:
                      description: "The image as manifests write it, with or without its tag; `*` matches any text: `registry.example.com/team/redis*`."
                      type: string
                      minLength: 1
                      maxLength: 512
                    like:
                      description: >-
                        The public image whose entrypoint and configuration it has, such as `redis`,
                        `valkey/valkey` or `bitnami/redis`. Without a tag, the private image's tag is taken
                        for the version.
                      type: string
                      minLength: 1
                      maxLength: 512
                  required:
                  - match
                  - like
                maxItems: 64
              exceptions:
                description: Whose RedisPolicyExceptions are honoured.
                type: object
                properties:
                  namespaces:
                    description: "The namespaces in which a RedisPolicyException counts; empty: none. Who may write there may exempt workloads."
                    type: array
                    items:
                      type: string
                  maxDays:
                    description: >-
                      The most days, from its creation, that an exception holds, whatever it says
                      itself.
                    type: integer
                    minimum: 1
                    maximum: 3650
                    default: 90
              exemptUsers:
                description: "Users whose requests are neither patched nor denied nor warned of under this policy: exact names, or with a `*` at the end all that start alike, such as `system:serviceaccount:platform:*`."
                type: array
                items:
                  type: string
          status:
            type: object
            description: What Plimsoll makes of it. Written by the webhook.
            properties:
              mode:
                type: string
                enum:
                - observe
                - warn
                - enforce
                description: "The mode that holds: the lower of spec.mode and --mode."
              conditions:
                type: array
                description: "Accepted: it is valid. Active: it is in force."
                items:
                  type: object
                  required:
                  - type
                  - status
                  - reason
                  - message
                  - lastTransitionTime
                  properties:
                    type:
                      type: string
                      description: Accepted or Active.
                    status:
                      type: string
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      description: Whether it is so.
                    reason:
                      type: string
                      description: Why, in one word.
                    message:
                      type: string
                      description: "Why, in full: every error with its place."
                    observedGeneration:
                      type: integer
                      format: int64
                      description: The generation of the object that this speaks of.
                    lastTransitionTime:
                      type: string
                      format: date-time
                      description: Since when the status is as it is.
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - type
