# This server starts with a backup of unknown size, so it must not get the default limit.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: restored}
spec:
  replicas: 1
  selector:
    matchLabels: {app: restored}
  template:
    metadata:
      labels: {app: restored}
    spec:
      containers:
      - name: redis
        image: redis:7.4.11
        volumeMounts:
        - {name: data, mountPath: /data}
      initContainers:
      - name: restore
        image: amazon/aws-cli:2.17.0
        command: [sh, -c, '[ -f /data/dump.rdb ] || aws s3 cp s3://backups/redis/dump.rdb /data/dump.rdb']
        volumeMounts:
        - {name: data, mountPath: /data}
  serviceName: restored
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 8Gi}
