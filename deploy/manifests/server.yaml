apiVersion: v1
kind: Service
metadata:
  name: plimsoll
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll}
spec:
  ipFamilyPolicy: PreferDualStack
  selector: {app.kubernetes.io/name: plimsoll}
  ports:
    - {name: webhook, port: 443, targetPort: webhook}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: plimsoll
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: plimsoll}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: plimsoll
  namespace: plimsoll-system
  labels: {app.kubernetes.io/name: plimsoll}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: plimsoll}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  template:
    metadata:
      labels: {app.kubernetes.io/name: plimsoll}
    spec:
      serviceAccountName: plimsoll
      # More than the shutdown delay (5 s) and the longest drain (20 s): nothing in flight is cut off.
      terminationGracePeriodSeconds: 40
      # No user id is set: the image's is 65532, and OpenShift assigns its own.
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: plimsoll}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: plimsoll
          image: plimsoll:0.13.0
          args:
            # The RedisPolicy objects of the cluster hold, and where none matches the profile bounded.
            - serve
            - --exceptions-in=plimsoll-system
            # An older image never becomes ready, so the running replicas stay.
            - --min-version=0.13
            # Readiness ends first; Services need some seconds to notice.
            - --shutdown-delay=5
            - --log-format=json
            - --tls-cert=/etc/plimsoll/tls/tls.crt
            - --tls-key=/etc/plimsoll/tls/tls.key
          env:
            # The allocator gives memory back at once and takes no huge pages: a peak is half as high.
            - {name: MIMALLOC_PURGE_DELAY, value: "0"}
            - {name: MIMALLOC_ALLOW_THP, value: "0"}
          ports:
            - {name: webhook, containerPort: 9443}
            - {name: metrics, containerPort: 8080}
          startupProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 1
            failureThreshold: 90
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            # A replica that is slow for a moment stays in the Service: without endpoints every workload is refused.
            timeoutSeconds: 3
            failureThreshold: 3
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tls, mountPath: /etc/plimsoll/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: plimsoll-tls}
