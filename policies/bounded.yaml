# For a first installation: the values and findings of resilient, with few refusals. It refuses only a server that can't work,
# a new one that it can't bound, an update that loses its data, and a governing Service with a cluster IP where Pods' names are used.
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicy
metadata:
  name: bounded
spec:
  extends: resilient
  priority: 35
  onRecovery: warn
  # From here on written from the rules by `make bless`
  rules:
    memory-request-missing: {action: mutate, otherwise: warn}
    eviction-drops-data: warn
    governing-service-missing: warn
    cluster-not-reachable-by-pod: warn
    cluster-bus-port-blocked: warn
    exposed-outside: {action: warn, severities: {info: audit}}
    too-few-sentinels: warn
    servers-share-claim: warn
    servers-split-data: warn
    replication-cannot-authenticate: warn
    renamed-command-breaks-failover: warn
    sentinel-monitors-service: warn
    storage-ephemeral: warn
    dir-off-volume: warn
    empty-master-wipes-replicas: warn
    data-on-memory-volume: warn
    queue-not-durable: warn
    auth-missing: warn
    dragonfly-auth-missing: warn
    dragonfly-exposed-outside: {action: warn, severities: {info: audit}}
