# For data sets that must survive a snapshot under writes, a stalled replica or a slow subscriber:
# production, with a lower maxmemory and limits on output buffers.
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicy
metadata:
  name: resilient
spec:
  extends: production
  priority: 40
  maxmemory: {derive: resilient}
