# Valid by its schema, but the rule does not exist. Only the webhook knows that, and it says so in every mode.
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicyException
metadata: {name: plimsoll-self-test}
spec:
  workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: default, name: plimsoll-self-test}
  rules: [Not a rule]
  reason: self-test
  expires: "2000-01-01"
