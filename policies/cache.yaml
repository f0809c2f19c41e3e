# For caches whose loss is acceptable: memory as strict as baseline, topology only warns.
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicy
metadata:
  name: cache
spec:
  extends: baseline
  priority: 20
  maxmemory: {existing: atRollout}
  # From here on written from the rules by `make bless`
  rules:
    maxmemory-policy-missing: {action: mutate, otherwise: warn, params: {default: allkeys-lru}}
    maxmemory-policy-unfit: {action: deny, severities: {info: audit}, params: {purpose: cache}}
    autoscaler-fights-memory: warn
    cpu-limit-below-one-core: warn
    io-threads-exceed-cpu: warn
    liveness-fails-while-loading: warn
    liveness-depends-on-others: warn
    not-ready-addresses-hidden: warn
    exposed-outside: {action: deny, severities: {info: audit}}
    quorum-not-majority: warn
    servers-split-data: deny
    no-promotable-replica: audit
    storage-ephemeral: off
    volume-too-small: off
    volume-not-ssd: off
    stop-signal-lost: audit
    rename-hides-aof-command: audit
    password-in-plain-text: warn
    image-gone: warn
    dragonfly-password-in-plain-text: warn
    dragonfly-exposed-outside: {action: deny, severities: {info: audit}}
