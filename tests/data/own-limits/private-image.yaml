# This server has an unknown image, so it must not be admitted without a memory limit.
apiVersion: apps/v1
kind: Deployment
metadata: {name: tokens}
spec:
  selector: {matchLabels: {app: tokens}}
  template:
    metadata: {labels: {app: tokens}}
    spec:
      containers:
      - name: redis
        image: registry.example.com/platform/slim-valkey:9.1
        ports: [{name: redis, containerPort: 6379}]
        readinessProbe: {exec: {command: [redis-cli, ping]}, timeoutSeconds: 5}
