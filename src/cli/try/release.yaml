# A release as it is often written: two Redis with a Sentinel beside each, so that one can take over from the other.
# It looks reasonable, starts, and loses its data: `plimsoll try` shows why.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cart
  namespace: shop
data:
  redis.conf: |
    appendonly yes
    maxmemory-policy allkeys-lru
  sentinel.conf: |
    sentinel resolve-hostnames yes
    sentinel announce-hostnames yes
    sentinel monitor cart cart-0.cart 6379 2
    sentinel down-after-milliseconds cart 5000
---
apiVersion: v1
kind: Service
metadata:
  name: cart
  namespace: shop
spec:
  type: ClusterIP
  publishNotReadyAddresses: true
  selector:
    app: cart
  ports:
    - name: redis
      port: 6379
    - name: sentinel
      port: 26379
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cart
  namespace: shop
spec:
  replicas: 2
  serviceName: cart
  selector:
    matchLabels:
      app: cart
  template:
    metadata:
      labels:
        app: cart
    spec:
      containers:
        - name: redis
          image: redis:7.4
          args:
            - /etc/redis/redis.conf
            - --requirepass
            - $(REDISCLI_AUTH)
            - --masterauth
            - $(REDISCLI_AUTH)
            - --dir
            - /data
          env:
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: {name: cart, key: password}
          ports:
            - name: redis
              containerPort: 6379
          resources:
            requests:
              memory: 256Mi
            limits:
              memory: 1Gi
          livenessProbe:
            exec:
              command: [redis-cli, ping]
            initialDelaySeconds: 20
            timeoutSeconds: 1
          readinessProbe:
            exec:
              command: [redis-cli, ping]
            timeoutSeconds: 1
          lifecycle:
            postStart:
              exec:
                command:
                  - sh
                  - -c
                  - until redis-cli ping; do sleep 1; done; [ "${HOSTNAME##*-}" = 0 ] || redis-cli replicaof cart-0.cart 6379
          volumeMounts:
            - name: config
              mountPath: /etc/redis
            - name: data
              mountPath: /data
        - name: sentinel
          image: redis:7.4
          command: [sh, -c]
          args:
            - |
              cp /etc/redis/sentinel.conf /tmp/sentinel.conf
              echo "sentinel auth-pass cart $REDISCLI_AUTH" >> /tmp/sentinel.conf
              exec redis-sentinel /tmp/sentinel.conf --requirepass "$REDISCLI_AUTH"
          env:
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: {name: cart, key: password}
          ports:
            - name: sentinel
              containerPort: 26379
          resources:
            requests:
              memory: 64Mi
            limits:
              memory: 128Mi
          volumeMounts:
            - name: config
              mountPath: /etc/redis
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
