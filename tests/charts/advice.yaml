# The releases on which advice.py follows the advice, and what it tolerates.

# Words that leave a choice to the user, and the choice.
phrases:
  a size: 8Gi
  the same amount: 512Mi
  a Secret with `requirepass` and `masterauth`: passwords
rewordings:
  " and choose config.maxMemoryPolicy": " and config.maxMemoryPolicy to noeviction"
  ", with existingSecret": " and existingSecret to password"
  ", with the user default in auth.aclUsers": " and auth.aclUsers to `{default: {permissions: ~* &* +@all, password: s3cret}}`"
  "webui.redis.password or webui.redis.existingSecret": webui.redis.password to s3cret

# Findings that can be made only once the advice for a rule is followed.
next findings:
  # An info on the peak of any server whose maxmemory is known, and at the ratio.
  maxmemory-missing: [fork-headroom-thin]
  # The advice to raise a master's limit says that its replicas need as much.
  maxmemory-above-ratio: [fork-headroom-thin, replica-smaller-than-master]
  # A larger data set takes longer to save.
  burst-exceeds-headroom: [replica-smaller-than-master, termination-grace-short]
  fork-headroom-thin: [replica-smaller-than-master]
  # The final save matters only once it is kept.
  storage-ephemeral: [stop-signal-lost, termination-grace-short]
  # The copy in bitnamilegacy is the same image, and the advice says that it gets no updates.
  image-gone: [image-known-rce]

# The parts of a rendering that the advice for a rule is meant to remove.
losses:
  any: [/annotations/checksum, "^Secret/[^/]+/data/"]
  move: [/resources/]
  auth-missing: [protected-mode, ALLOW_EMPTY_PASSWORD, CONFIG_FILE=, export REDISCLI_AUTH]
  pdb-allows-quorum-loss: [/minAvailable]
  persistence-off: &no-snapshots [/volumes/, 'save ""']
  empty-master-wipes-replicas: *no-snapshots
  image-gone: ["/image: docker.io/bitnami/"]
  liveness-depends-on-others: [ping_liveness_local_and_]
  probe-timeout-short: ["Probe/timeoutSeconds: ", 'Probe/exec/command/-: .* 1$']
  quorum-not-majority: [sentinel monitor, seq 0, QUORUM=]
  storage-ephemeral: [/volumes/]
  too-few-sentinels: [seq 0]

# Keys of docs/reference/helm-values.md, with the reason.
without proof:
  Bitnami redis, 14 to 16.2:
    pdb.create: &old-api 14.0.2 writes policy/v1beta1, which is no longer served
    pdb.minAvailable: *old-api
    pdb.maxUnavailable: *old-api
    sentinel.quorum: &no-quorum the quorum is unknown in this version, so no finding rests on it
  Bitnami redis, 10 to 13:
    usePassword: a missing password is not seen in this version
  Bitnami keydb:
    master.configuration: &own-line it is named only for a line that the user has put there
    replica.configuration: *own-line
  Falcosidekick:
    webui.redis.password: &secret-arguments the chart moves the arguments to a Secret, so the configuration becomes unknown
    webui.redis.existingSecret: *secret-arguments
  Bitnami valkey, up to 2.2:
    sentinel.quorum: *no-quorum
    primary.configuration: &renamed no release of 2.0 to 2.2 is tried; the key is proved on 4.0.2
    primary.extraFlags: *renamed
    primary.livenessProbe: *renamed
    primary.pdb.create: *renamed
    primary.persistence.enabled: *renamed
    primary.persistence.size: *renamed
    primary.resources: *renamed
  Sourcegraph:
    redisCache.resources: &baked its image hides the server, so no finding has advice; only `size` writes the key
    redisCache.storageSize: *baked
    redisStore.resources: *baked
    redisStore.storageSize: *baked
  groundhog2k redis:
    extraSecretRedisConfigs: &unread the Secret's lines come last, so the configuration becomes unknown
  groundhog2k valkey:
    extraSecretValkeyConfigs: *unread
  Enapter keydb:
    configExtraArgs: &hidden its configuration is in a Secret, so no finding rests on it
    persistentVolume.enabled: *hidden
    persistentVolume.size: *hidden
    podDisruptionBudget.enabled: *hidden

shared:
  - &gib {requests: {memory: 1Gi, cpu: 250m}, limits: {memory: 1Gi}}
  - &small {requests: {memory: 128Mi, cpu: 50m}, limits: {memory: 256Mi, cpu: 500m}}
  - &hasty {enabled: true, initialDelaySeconds: 0, timeoutSeconds: 1}
  - &too-much "maxmemory 2gb"
  - &flags [--maxmemory, 2gb]

releases:
  bitnami-redis-23.1.1:
    - {}
    - &faults
      auth.enabled: false
      volumePermissions.enabled: true
      master: &flagged {resources: *gib, extraFlags: *flags, livenessProbe: *hasty, persistence.size: 1Gi, pdb.create: false}
      replica: *flagged
    - &ephemeral
      master: &lossy {resources: *gib, persistence.enabled: false}
      replica: *lossy
      commonConfiguration: "appendonly yes\nmaxmemory 2gb"
    - &sentinel
      sentinel: {enabled: true, quorum: 1, livenessProbe: *hasty}
      replica: {pdb.create: false, livenessProbe: *hasty}
    - &few {sentinel.enabled: true, replica.replicaCount: 2, only: [too-few-sentinels, quorum-not-majority]}
    - &two-masters
      master: &two {count: 2, replicaCount: 2, pdb.create: false}
      primary: *two
      replica: *two
      only: [pdb-missing]
    - {sentinel.enabled: true, master.resources: *gib, rendered by check: true, only: [maxmemory-missing]}
  bitnami-redis-17.9.4: &sized
    - &own {master.resources: *small, replica.resources: *small}
    - *faults
    - *ephemeral
    - {<<: *sentinel, replica.resources: *small, sentinel.resources: *small}
    - *few
  bitnami-redis-16.13.2:
    - {only: [liveness-depends-on-others]}
  bitnami-redis-14.0.2: *sized
  bitnami-redis-12.10.1:
    - {master.resources: *small, slave.resources: *small}
    - {usePassword: false, volumePermissions.enabled: true, master: *flagged, slave: *flagged}
    - {master: *lossy, slave: *lossy, configmap: "appendonly yes\nmaxmemory 2gb"}
  bitnami-valkey-4.0.2:
    - {}
    - {<<: *faults, primary: *flagged}
    - {<<: *ephemeral, primary: *lossy}
    - *sentinel
    - *few
    - *two-masters
  bitnami-valkey-0.3.17: [{}, *faults, *ephemeral, *sentinel, *few, *two-masters]
  bitnami-keydb-0.5.23:
    - {architecture: replication, tls: {enabled: true, autoGenerated.enabled: false, existingCASecret: ca, master: &tls {existingSecret: tls}, replica: *tls}}
    - {<<: *faults, architecture: replication, commonConfiguration: "appendonly yes\nmaxmemory 700mb"}
    - {<<: *ephemeral, architecture: replication}
    - {<<: *two-masters, architecture: replication, replica.activeReplica: true}
  bitnami-redis-cluster-13.0.5:
    - {}
    - &cluster-faults
      usePassword: false
      volumePermissions.enabled: true
      persistence.size: 100Mi
      pdb.create: false
      redis: &probed {resources: *gib, livenessProbe: *hasty, configmap: maxmemory 700mb}
      valkey: *probed
    - &masters {persistence.enabled: false, cluster: {nodes: 3, replicas: 0}}
    - {resources: *gib, rendered by check: true, only: [maxmemory-missing]}
  bitnami-valkey-cluster-3.0.24: [{}, *cluster-faults, *masters]
  redis-ha-4.39.0:
    - {redis: {resources: *small, livenessProbe: *hasty}, sentinel: {resources: *small, livenessProbe: *hasty, quorum: 1}}
    - {redis: {resources: *gib, config.maxmemory: 700mb}, persistentVolume.size: 100Mi, replicas: 2}
    - {redis: {resources: *gib, config.maxmemory: 2gb}, persistentVolume.enabled: false}
  cloudpirates-redis-0.34.18:
    - &pirates {resources: *small, livenessProbe: *hasty, auth.enabled: false, persistence.size: 100Mi}
    - {resources: *gib, extraFlags: *flags, persistence.enabled: false}
    - &pirates-sentinel
      architecture: replication
      resources: *small
      sentinel: {enabled: true, quorum: 1, resources: *small, livenessProbe: *hasty}
    - &pirates-few {architecture: replication, sentinel.enabled: true, replicaCount: 2, only: [too-few-sentinels]}
    - {architecture: replication, sentinel.enabled: true, pdb.enabled: true, only: [pdb-allows-quorum-loss]}
  cloudpirates-valkey-0.25.5:
    - *pirates
    - {resources: *gib, config.maxMemory: 2gb, persistence.enabled: false}
    - *pirates-sentinel
    - *pirates-few
  groundhog2k-redis-2.4.4: &groundhog
    - {resources: *small, livenessProbe: *hasty}
    - {resources: *gib, args: *flags, storage.requestedSize: 100Mi}
    - {resources: *small, sentinelResources: *small, haMode: {enabled: true, quorum: 1}}
    - {haMode: {enabled: true, replicas: 2}, only: [too-few-sentinels]}
  groundhog2k-valkey-2.3.3: *groundhog
  valkey-helm-0.11.0:
    - {resources: *small, livenessProbe: *hasty}
    - {resources: *gib, valkeyConfig: *too-much, dataStorage: {enabled: true, requestedSize: 100Mi}}
    - {resources: *small, replica: {enabled: true, persistence.size: 100Mi}}
  pascaliske-redis-2.1.0:
    - {resources: *small}
    - {resources: *gib, extraArgs: *flags, persistentVolumeClaim.size: 100Mi}
  enapter-keydb-0.48.0:
    - {resources: *small, livenessProbe: *hasty}
  argo-cd-10.1.1:
    - {redis: {resources: *small, livenessProbe: *hasty}}
    - {redis-ha: {enabled: true, redis.resources: *small}, rendered by check: true, only: [maxmemory-missing]}
  harbor-1.4.0-dev:
    - &harbor {expose.tls.enabled: false, core.secretName: token, redis.internal.resources: *small}
    - {<<: *harbor, redis.internal.livenessProbe: *hasty, persistence.persistentVolumeClaim.redis.size: 100Mi}
    - {<<: *harbor, persistence.enabled: false}
  apache-airflow-1.15.1:
    # The copy in lislema/ecdp-helm-charts has an image of its own, and writes the requests as limits too.
    - {images.redis: &official {repository: redis, tag: 7.2-bookworm}, redis: {resources: *small, persistence.size: 100Mi}, only: [cpu-request-low, volume-too-small]}
    - {images.redis: *official, redis: {resources: *gib, persistence.enabled: false}, only: [storage-ephemeral]}
  falcosidekick-0.14.0:
    - {webui: {enabled: true, redis: {resources: *small, storageSize: 100Mi}}}
    - {webui: {enabled: true, redis: {resources: *gib, storageEnabled: false, storageSize: 4Gi}}}
