shop: {replicas: 1}
redis:
  resources: {limits: {memory: 256Mi}}
  replica: {replicaCount: 1}
  master: {persistence: {enabled: false}}
