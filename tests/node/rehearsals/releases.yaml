# Releases of public charts with Sentinels, by their folders in PLIMSOLL_CHARTS. Plimsoll reads and edits `values`. Only Helm gets
# `standIns`: the node's images, and shorter waits.
groundhog2k-redis-2.4.4:
  sentinels: store-redis:26379
  master: redisha
  # Pods that start together each become a master. So can one that starts before the Service leads to the first.
  splitBy: podManagementPolicy=Parallel
  values:
    haMode: {enabled: true}
    storage: {requestedSize: 2Gi}
  standIns:
    image: {repository: library/redis, tag: "7.4"}
    # Its Sentinels get new ids, so the first election of a rollout may fail. The next comes after twice `failoverTimeout`.
    haMode: {downAfterMilliseconds: 8000, failoverTimeout: 15000, failoverWait: 10}
    startupProbe: &soon {initialDelaySeconds: 1, periodSeconds: 3, timeoutSeconds: 15, failureThreshold: 40, successThreshold: 1}
    readinessProbe: &synced {initialDelaySeconds: 6, periodSeconds: 3, timeoutSeconds: 15, failureThreshold: 40, successThreshold: 1}
    metrics:
      exporter: {image: {tag: v1.62.0}, startupProbe: *soon, readinessProbe: *soon}
redis-ha-4.39.0:
  sentinels: store-redis-ha:26379
  master: mymaster
  values:
    replicas: 3
    hardAntiAffinity: false
  standIns:
    image: {repository: redis, tag: "7.4"}
    # The official image turns protected mode off, and the node's does not.
    redis: {config: {protected-mode: "no", repl-diskless-sync-delay: 0}, startupProbe: *soon, readinessProbe: *synced}
    sentinel: {startupProbe: *soon, readinessProbe: *soon}
    splitBrainDetection: {readinessProbe: *soon}
    exporter: {image: oliver006/redis_exporter, tag: v1.62.0, readinessProbe: *soon}
cloudpirates-redis-0.34.18:
  sentinels: store-redis-sentinel:26379
  master: mymaster
  values:
    architecture: replication
    sentinel: {enabled: true}
    auth: {enabled: false}
  standIns:
    image: &redis {tag: "7.4", pullPolicy: IfNotPresent}
    sentinel: {image: *redis, downAfterMilliseconds: 8000}
    metrics: {image: {tag: v1.62.0, pullPolicy: IfNotPresent}}
    extraFlags: [--protected-mode, "no"]
    # The chart would make a password up, and the application logs in only to the servers.
    auth: {password: a-password-of-the-tests, sentinel: false}
