# A Redis whose only fault is a missing maxmemory, so that every profile patches it and none denies it.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: plimsoll-self-test}
spec:
  replicas: 0
  serviceName: plimsoll-self-test
  selector: {matchLabels: {app: plimsoll-self-test}}
  template:
    metadata: {labels: {app: plimsoll-self-test}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 999, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: redis
          image: redis:8.2.9
          args: [--maxmemory-policy, allkeys-lru, --save, "", --requirepass, $(REDISCLI_AUTH)]
          env:
            - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: plimsoll-self-test, key: password}}}
          ports: [{name: redis, containerPort: 6379}]
          resources: {requests: {cpu: 250m, memory: 1Gi}, limits: {memory: 1Gi}}
          livenessProbe: {tcpSocket: {port: 6379}, initialDelaySeconds: 30, timeoutSeconds: 5}
          readinessProbe:
            exec: {command: [sh, -c, "redis-cli ping | grep -q PONG"]}
            timeoutSeconds: 5
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
