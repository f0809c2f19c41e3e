# Three servers, and Sentinels in a StatefulSet of their own. Their script asks the replicas for the master.
apiVersion: v1
kind: Service
metadata: {name: store}
spec: {clusterIP: None, selector: {app: store}, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store}
spec:
  serviceName: store
  replicas: 3
  selector: {matchLabels: {app: store}}
  template:
    metadata: {labels: {app: store}}
    spec:
      initContainers:
        - name: role
          image: redis:7.4
          command: [sh, -c]
          args:
            - |
              echo "appendonly yes" > /conf/redis.conf
              echo "protected-mode no" >> /conf/redis.conf
              if [ "$(hostname)" != store-0 ]; then echo "replicaof store-0.store 6379" >> /conf/redis.conf; fi
          volumeMounts: [{name: conf, mountPath: /conf}]
      containers:
        - name: redis
          image: redis:7.4
          command: [redis-server]
          args: [/conf/redis.conf]
          volumeMounts: [{name: conf, mountPath: /conf}, {name: data, mountPath: /data}]
      volumes: [{name: conf, emptyDir: {}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: watchers}
spec:
  serviceName: watchers
  replicas: 3
  selector: {matchLabels: {app: watchers}}
  template:
    metadata: {labels: {app: watchers}}
    spec:
      initContainers:
        - name: find
          image: redis:7.4
          command: [sh, -c]
          args:
            - |
              for peer in store-1.store store-2.store store-0.store; do
                LEADER=$(redis-cli -h $peer info replication | sed -n 's/^master_host://p' | tr -d '\r')
                if [ -n "$LEADER" ]; then break; fi
              done
              echo "port 5000" > /conf/sentinel.conf
              echo "sentinel resolve-hostnames yes" >> /conf/sentinel.conf
              echo "sentinel monitor main $LEADER 6379 2" >> /conf/sentinel.conf
          volumeMounts: [{name: conf, mountPath: /conf}]
      containers:
        - name: sentinel
          image: redis:7.4
          command: [redis-sentinel, /conf/sentinel.conf]
          volumeMounts: [{name: conf, mountPath: /conf}]
      volumes: [{name: conf, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: watch}
spec: {selector: {app: watchers}, ports: [{port: 5000}]}
