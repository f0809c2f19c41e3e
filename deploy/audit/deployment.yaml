# The continuous audit (docs/continuous-audit.md), from the image of the webhook and beside it: neither needs the other. Of its
# replicas one works and the other waits to take over.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: plimsoll-audit
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll-audit}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: plimsoll-audit}
  template:
    metadata:
      labels: {app.kubernetes.io/name: plimsoll-audit}
    spec:
      serviceAccountName: plimsoll-audit
      # No user id is set: the image's is 65532, and OpenShift assigns its own.
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: plimsoll
          image: plimsoll:0.13.0
          args:
            # The RedisPolicy objects of the cluster hold, and where none matches the profile bounded.
            - audit
            - --exceptions-in=plimsoll-system
            - --watch
            - --all-namespaces
            - "--metrics-listen=[::]:8080"
            - --log-format=json
            - --lease-namespace=plimsoll-system
          env:
            # The allocator gives memory back at once and takes no huge pages: a peak is half as high.
            - {name: MIMALLOC_PURGE_DELAY, value: "0"}
            - {name: MIMALLOC_ALLOW_THP, value: "0"}
          ports:
            - {name: metrics, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 50m, memory: 256Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
