# Releases of public charts with Sentinels, by their folders in PLIMSOLL_CHARTS. Plimsoll reads and edits `values`. Only Helm gets
# `standIns`: the node's images, and shorter waits.
groundhog2k-redis-2.4.4:
  sentinels: store-redis:26379
  master: redisha
  values:
    haMode: {enabled: true}
    storage: {requestedSize: 2Gi}
  standIns:
    image: {repository: library/redis, tag: "7.4"}
    haMode: {downAfterMilliseconds: 8000, failoverWait: 10}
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
