# This server names neither a size nor a purpose, so it must not begin to evict at a size that Plimsoll chose.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: logins}
spec:
  replicas: 1
  selector:
    matchLabels: {app: logins}
  template:
    metadata:
      labels: {app: logins}
    spec:
      containers:
      - name: redis
        image: redis:7.4.11
        args: [--maxmemory-policy, allkeys-lru]
        volumeMounts:
        - {name: data, mountPath: /data}
  serviceName: logins
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 8Gi}
