auth: true
sentinel:
  auth: false
  resources: {limits: {memory: 128Mi}}
redis:
  resources:
    requests: {memory: 1Gi}
    limits: {memory: 1Gi}
