# One Redis as it is often written. It looks reasonable, and is killed once its data outgrows the limit.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cart
  namespace: shop
data:
  redis.conf: |
    maxmemory-policy noeviction
---
apiVersion: v1
kind: Service
metadata:
  name: cart-headless
  namespace: shop
spec:
  selector:
    app.kubernetes.io/name: redis
    app.kubernetes.io/instance: cart
  ports:
    - name: redis
      port: 6379
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cart
  namespace: shop
spec:
  replicas: 1
  serviceName: cart-headless
  selector:
    matchLabels:
      app.kubernetes.io/name: redis
      app.kubernetes.io/instance: cart
  template:
    metadata:
      labels:
        app.kubernetes.io/name: redis
        app.kubernetes.io/instance: cart
    spec:
      containers:
        - name: redis
          image: redis:7.4.11
          args:
            - /etc/redis/redis.conf
            - --requirepass
            - $(REDISCLI_AUTH)
          env:
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: {name: cart, key: password}
          ports:
            - name: redis
              containerPort: 6379
          resources:
            requests:
              cpu: "1"
              memory: 256Mi
            limits:
              memory: 1Gi
          livenessProbe:
            tcpSocket: {port: redis}
            initialDelaySeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [sh, -c, redis-cli ping | grep -q PONG]
            timeoutSeconds: 1
          volumeMounts:
            - name: config
              mountPath: /etc/redis
            - name: data
              mountPath: /data
      volumes:
        - name: config
          configMap:
            name: cart
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 4Gi
