# This replica must be asked for its own limit, because its master's size is unknown.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: copy}
spec:
  replicas: 1
  selector:
    matchLabels: {app: copy}
  template:
    metadata:
      labels: {app: copy}
    spec:
      containers:
      - name: redis
        image: redis:7.4.11
        args: [--replicaof, old-redis.legacy.svc, '6379']
        volumeMounts:
        - {name: data, mountPath: /data}
  serviceName: copy
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 8Gi}
