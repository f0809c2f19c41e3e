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
    cpu-request-low: warn
    governing-service-missing: deny
    governing-service-not-headless: {action: warn, severities: {high: {action: mutate, otherwise: deny}}}
    network-policy-missing: {action: warn, params: {required: true}}
    too-few-sentinels: deny
    pdb-missing: warn
    servers-share-claim: deny
    storage-ephemeral: {action: deny, severities: {low: warn}, params: {evenByDefault: true}}
    dir-off-volume: deny
    volume-too-small: warn
    volume-not-ssd: warn
    backup-missing: warn
    exporter-missing: {action: warn, params: {required: true}}
    monitor-missing: warn
    alerts-missing: warn
    client-bypasses-sentinel: warn
    client-single-node-of-cluster: warn
