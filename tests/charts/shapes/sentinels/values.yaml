# The keys of redis-ha: a map of directives, and a Sentinel beside each server.
replicas: 3
affinity: {}
podDisruptionBudget: {}
exporter: {enabled: false}
persistentVolume: {enabled: true, size: 10Gi}
redis:
  config: {save: "900 1"}
  resources: {}
  podAnnotations: {}
  terminationGracePeriodSeconds: 60
sentinel: {quorum: 2, resources: {}}
networkPolicy: {enabled: false}
