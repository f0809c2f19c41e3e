# The default settings, for the benchmarks that run in process.
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicy
metadata: {name: benchmarks}
spec:
  extends: bounded
