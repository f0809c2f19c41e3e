# The ConfigMap of one namespace. Its name makes the script one that no other namespace has.
apiVersion: v1
kind: ConfigMap
metadata: {name: redis-files, namespace: TEAM}
data:
  redis.conf: |
    appendonly yes
    maxmemory-policy noeviction
  start.sh: |
    #!/bin/bash
    set -e
    full_name() {
        echo "$1.redis.TEAM.svc.cluster.local"
    }
    cp /files/redis.conf /data/redis.conf
    for setting in "replica-announce-port 6379" "dbfilename TEAM.rdb"; do
        echo "$setting" >> /data/redis.conf
    done
    options=(--dir /data --replica-announce-ip "$(full_name "$RELEASE")")
    if [[ -n "$REDIS_PASSWORD" ]]; then
        options+=(--requirepass "$REDIS_PASSWORD")
    fi
    exec redis-server /data/redis.conf "${options[@]}" "$@"
