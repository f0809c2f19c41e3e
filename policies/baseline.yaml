# For everybody: it kills nothing that works. What can be fixed safely is fixed, the rest warns;
# only what can't start, or can never fail over, is refused.
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicy
metadata:
  name: baseline
spec:
  priority: 10
  mode: enforce
  maxmemory: {derive: ratio, ratio: 0.75, override: false, existing: keep}
  replaces: mutate
  onError: allow
  onBudget: warn
  # From here on written from the rules by `make bless`
  rules:
    memory-quantity-invalid: warn
    memory-limit-missing: {action: mutate, otherwise: warn}
    memory-request-missing: {action: mutate, otherwise: warn}
    memory-request-below-limit: {action: mutate, otherwise: warn}
    maxmemory-missing: {action: mutate, otherwise: warn}
    maxmemory-policy-missing: audit
    maxmemory-above-ratio: warn
    maxmemory-fixed-while-limit-changes: {action: mutate, otherwise: warn}
    memory-limit-below-data: warn
    config-not-accepted: deny
    maxmemory-far-below-limit: audit
    maxmemory-policy-unfit: audit
    fork-headroom-thin: audit
    burst-exceeds-headroom: audit
    autoscaler-fights-memory: audit
    replica-smaller-than-master: warn
    replica-buffer-not-sized: off
    subscriber-buffer-not-sized: {action: mutate, otherwise: warn}
    cache-never-evicts: {action: mutate, otherwise: warn}
    eviction-drops-data: warn
    cpu-request-low: audit
    cpu-limit-below-one-core: audit
    io-threads-exceed-cpu: audit
    probe-timeout-short: {action: mutate, otherwise: warn}
    probe-delay-short: {action: mutate, otherwise: warn}
    probe-missing: audit
    probe-cannot-pass: warn
    liveness-fails-while-loading: audit
    liveness-depends-on-others: audit
    readiness-ignores-sync: audit
    termination-grace-short: audit
    password-mismatch: warn
    governing-service-missing: warn
    governing-service-not-headless: {action: warn, severities: {high: {action: mutate, otherwise: warn}}}
    governing-service-selects-others: warn
    not-ready-addresses-hidden: audit
    unreachable-by-clients: warn
    service-mixes-roles: warn
    service-selects-other-pods: warn
    cluster-not-reachable-by-pod: warn
    cluster-bus-port-blocked: warn
    master-unreachable: warn
    mesh-breaks-sentinel: warn
    exposed-outside: warn
    network-policy-missing: audit
    tls-off: off
    too-few-sentinels: warn
    quorum-not-majority: {action: warn, severities: {high: deny}}
    pdb-missing: audit
    deployment-shares-claim: warn
    servers-share-claim: warn
    spread-missing: audit
    pdb-allows-quorum-loss: audit
    pdb-blocks-drain: audit
    cluster-too-small: warn
    no-failover: off
    servers-split-data: warn
    parallel-start: audit
    ordered-start-deadlocks: warn
    replication-cannot-authenticate: warn
    cluster-loses-peers: warn
    min-replicas-unreachable: warn
    no-promotable-replica: warn
    renamed-command-breaks-failover: warn
    sentinel-monitors-service: warn
    sentinel-monitors-pod-ip: warn
    sentinel-identity-lost: audit
    no-handover-on-stop: audit
    storage-ephemeral: warn
    dir-off-volume: warn
    volume-too-small: audit
    save-cannot-write: warn
    volume-not-ssd: audit
    backup-missing: off
    empty-master-wipes-replicas: audit
    persistence-off: off
    data-on-memory-volume: warn
    aof-never-rewritten: warn
    aof-enabled-over-rdb: warn
    snapshot-not-kept: {action: mutate, otherwise: warn, severities: {info: audit}}
    queue-not-durable: {action: warn, severities: {info: audit}}
    claim-not-written: warn
    server-leaves-container: deny
    sentinel-config-read-only: deny
    root-cannot-start: warn
    pod-cannot-start: warn
    file-missing: warn
    stop-signal-lost: warn
    modules-not-loaded: warn
    config-file-not-read: warn
    image-cannot-read-data: warn
    rename-hides-aof-command: warn
    purpose-not-readable: warn
    auth-missing: warn
    password-in-plain-text: audit
    dangerous-commands-open: audit
    image-tag-mutable: audit
    image-gone: audit
    image-known-rce: audit
    exporter-missing: audit
    monitor-missing: audit
    alerts-missing: audit
    client-bypasses-sentinel: audit
    client-single-node-of-cluster: audit
    client-misses-server: warn
    helm-value-ignored: warn
    password-regenerated: warn
    flux-variable-undefined: warn
    immutable-field-changed: warn
    data-left-behind: warn
    cluster-loses-slots: warn
    clients-cut-off: warn
    operator-refuses-resource: warn
    operator-field-ignored: warn
    dragonfly-cannot-start: warn
    dragonfly-limit-missing: warn
    dragonfly-request-below-limit: warn
    dragonfly-maxmemory-near-limit: warn
    dragonfly-probe-unfit: audit
    dragonfly-auth-missing: warn
    dragonfly-password-in-plain-text: audit
    dragonfly-exposed-outside: warn
    live-maxmemory-differs: audit
    live-config-differs: audit
    live-memory-near-limit: audit
    live-memory-above-80: audit
    live-evicting: audit
    live-hit-ratio-below-90: audit
    live-fragmented: audit
    live-paused: audit
    live-clients-spike: audit
    live-save-failing: audit
    live-replication-lag: audit
    live-quorum-unreachable: audit
    live-slots-uncovered: audit
    live-cluster-not-ok: audit
    live-queue-filling: audit
    live-writes-refused: audit
