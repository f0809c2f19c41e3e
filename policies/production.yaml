# For data sets that must survive: what can't be fixed safely is refused.
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicy
metadata:
  name: production
spec:
  extends: baseline
  priority: 30
  maxmemory: {existing: raise}
  onBudget: deny
  # From here on written from the rules by `make bless`
  rules:
    memory-quantity-invalid: deny
    memory-limit-missing: {action: mutate, otherwise: deny}
    memory-request-missing: {action: mutate, otherwise: deny}
    memory-request-below-limit: {action: mutate, otherwise: deny}
    maxmemory-missing: {action: mutate, otherwise: deny}
    maxmemory-policy-missing: warn
    maxmemory-above-ratio: deny
    memory-limit-below-data: {action: warn, severities: {high: deny}}
    maxmemory-policy-unfit: {action: warn, params: {purpose: store}}
    fork-headroom-thin: {action: warn, severities: {info: audit}, params: {critical: true}}
    burst-exceeds-headroom: warn
    autoscaler-fights-memory: warn
    eviction-drops-data: deny
    cpu-request-low: warn
    cpu-limit-below-one-core: warn
    io-threads-exceed-cpu: warn
    probe-missing: warn
    probe-cannot-pass: deny
    liveness-fails-while-loading: {action: mutate, otherwise: warn}
    liveness-depends-on-others: warn
    readiness-ignores-sync: warn
    termination-grace-short: warn
    governing-service-missing: deny
    governing-service-not-headless: {action: warn, severities: {high: {action: mutate, otherwise: deny}}}
    not-ready-addresses-hidden: warn
    unreachable-by-clients: {action: warn, severities: {high: deny}}
    cluster-not-reachable-by-pod: deny
    cluster-bus-port-blocked: {action: warn, severities: {high: deny}}
    exposed-outside: {action: deny, severities: {info: audit}}
    network-policy-missing: {action: warn, params: {required: true}}
    too-few-sentinels: deny
    pdb-missing: warn
    servers-share-claim: deny
    spread-missing: warn
    pdb-allows-quorum-loss: warn
    pdb-blocks-drain: warn
    no-failover: warn
    servers-split-data: deny
    parallel-start: warn
    replication-cannot-authenticate: deny
    min-replicas-unreachable: deny
    renamed-command-breaks-failover: deny
    sentinel-monitors-service: deny
    sentinel-identity-lost: warn
    no-handover-on-stop: warn
    storage-ephemeral: {action: deny, severities: {low: warn}, params: {evenByDefault: true}}
    dir-off-volume: deny
    volume-too-small: warn
    volume-not-ssd: warn
    backup-missing: warn
    empty-master-wipes-replicas: deny
    persistence-off: warn
    data-on-memory-volume: deny
    aof-enabled-over-rdb: deny
    snapshot-not-kept: off
    queue-not-durable: {action: warn, severities: {high: deny}}
    file-missing: deny
    image-cannot-read-data: {action: warn, severities: {high: deny}}
    auth-missing: deny
    password-in-plain-text: warn
    dangerous-commands-open: warn
    image-tag-mutable: warn
    image-gone: warn
    image-known-rce: warn
    exporter-missing: {action: warn, params: {required: true}}
    monitor-missing: warn
    alerts-missing: warn
    client-bypasses-sentinel: warn
    client-single-node-of-cluster: warn
    data-left-behind: deny
    operator-refuses-resource: deny
    dragonfly-cannot-start: {action: warn, severities: {high: deny}}
    dragonfly-limit-missing: deny
    dragonfly-maxmemory-near-limit: {action: warn, severities: {high: deny}}
    dragonfly-probe-unfit: warn
    dragonfly-auth-missing: deny
    dragonfly-password-in-plain-text: warn
    dragonfly-exposed-outside: {action: deny, severities: {info: audit}}
