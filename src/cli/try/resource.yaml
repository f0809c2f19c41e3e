# An operator's resource. The operator would make three Redis and three Sentinels of it, and none has a maxmemory.
apiVersion: databases.spotahome.com/v1
kind: RedisFailover
metadata:
  name: sessions
  namespace: shop
spec:
  redis:
    resources:
      requests: {memory: 2Gi}
      limits: {memory: 2Gi}
    customConfig:
      - maxmemory-policy allkeys-lru
    storage:
      persistentVolumeClaim:
        metadata: {name: data}
        spec:
          accessModes: [ReadWriteOnce]
          resources: {requests: {storage: 8Gi}}
  sentinel:
    resources:
      requests: {memory: 128Mi}
      limits: {memory: 128Mi}
