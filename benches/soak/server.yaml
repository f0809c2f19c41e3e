apiVersion: apps/v1
kind: StatefulSet
metadata: {name: NAME, namespace: TEAM}
spec:
  replicas: 1
  selector: {matchLabels: {app: NAME}}
  serviceName: redis
  template:
    metadata: {labels: {app: NAME}}
    spec:
      containers:
        - name: redis
          image: redis:7.4.2
          command: [/bin/bash, /files/start.sh]
          args: [--port, "6379"]
          env:
            - {name: RELEASE, value: NAME}
            - {name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: redis, key: password}}}
          ports: [{name: redis, containerPort: 6379}]
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: LIMIT}
          volumeMounts:
            - {name: files, mountPath: /files}
            - {name: data, mountPath: /data}
      volumes:
        - {name: files, configMap: {name: redis-files}}
        - {name: data, emptyDir: {}}
