# docs/install.md describes installing, upgrading and uninstalling.

# observe: log and count findings. warn: also warn users. enforce: patch and deny as the policies say.
# Under enforce, creates and updates of Redis workloads are refused while no replica answers. Otherwise only rollouts of
# workloads that hold Plimsoll's values are. "" is observe, but stops an upgrade of a webhook that warns or enforces.
mode: ""
# Enforce only in the namespaces with this label, such as plimsoll.dev/mode=enforce. The others keep the mode above, which must be
# observe or warn.
enforceLabel: ""
# The profile for workloads that no RedisPolicy matches: baseline, bounded, production, resilient or cache.
profile: bounded
# The memory limit of a new server that names no memory, such as 1Gi, or none. With "", the profile decides (docs/policies.md).
defaultMemory: ""
# Pins the rules to a version, such as "0.13", so that a newer rule only warns. Without a pin, the newest rules apply.
ruleset: ""
# Where the profile writes its fixes: into the workload, or into its pods, which Argo CD does not take for drift (docs/tools.md).
# A RedisPolicy inherits the profile, the ruleset and writeTo unless it names its own.
writeTo: workload
# Images in your own registry that are copies of public ones. Without an entry, such a server needs its own memory limit,
# and may get no maxmemory.
#   - {match: registry.example.com/docker/redis, like: redis}
images: []
# RedisPolicyExceptions in the release's namespace count under the profile and under every policy (docs/policies.md).
# Whoever may create one there can lift a denial.
exceptions:
  enabled: true
# Under writeTo: pods, a MutatingAdmissionPolicy that gives new Pods their maxmemory and request while no webhook answers
# (docs/reference/plans.md). Needs Kubernetes 1.36, or 1.34 with the feature gate.
planPolicy:
  enabled: false
# Namespaces that the webhook never sees, besides kube-system and the release's own.
excludedNamespaces: []
# RedisPolicy objects, as name: spec (docs/policies.md). They are deleted with the release.
#   payments: {extends: production, priority: 100, match: {namespaces: [payments]}, rules: {too-few-sentinels: "off"}}
policies: {}

image:
  repository: plimsoll
  # Defaults to the chart's appVersion.
  tag: ""
  # sha256:…; takes precedence over the tag.
  digest: ""
  # Always, IfNotPresent or Never. With "", Kubernetes chooses.
  pullPolicy: ""
  # Names of Secrets in the release's namespace.
  pullSecrets: []

webhook:
  # false removes the webhook and leaves the audit.
  enabled: true
# Fixes and warnings become Events if a service account sent the request (docs/reference/events.md). false drops the right too.
events:
  enabled: true
replicas: 2
resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 128Mi}
# Under enforce or enforceLabel, a drain leaves one replica running. On a single node it would wait for ever: set false there.
podDisruptionBudget:
  enabled: true
# For clusters whose API server can't reach Pod addresses. Needs free ports, a node for each replica, and a namespace at
# Pod Security level privileged.
hostNetwork: false
ports:
  webhook: 9443
  metrics: 8080
# More options of `plimsoll serve` (docs/reference/serve.md), such as --log-level=debug.
extraArgs: []

certificates:
  # self-managed: Plimsoll issues and renews them. cert-manager: cert-manager does. secret: you do.
  source: self-managed
  certManager:
    # Your issuer, as {kind: ClusterIssuer, name: …}. It must put ca.crt into the Secret. With {}, the chart adds one.
    issuerRef: {}
  secret:
    # An existing Secret with tls.crt and tls.key.
    name: ""
    # The issuing CA as PEM: --set-file certificates.secret.caBundle=ca.crt
    caBundle: ""

crds:
  # Install and upgrade the definitions of RedisPolicy and RedisPolicyException.
  install: true
  # false makes `helm uninstall` delete them, and with them every policy and exception.
  keep: true

# The continuous audit (docs/continuous-audit.md).
audit:
  enabled: false
  replicas: 2
  resources:
    requests: {cpu: 50m, memory: 256Mi}
    limits: {memory: 256Mi}
  # Install the definition of openreports.io's Report. Set false if another tool has installed it, or PolicyReport.
  installReportDefinition: true
  # Also query the running servers (docs/audit.md). This grants pods/portforward, which reaches every port of every Pod.
  live:
    enabled: false
    # An existing Secret, mounted at /etc/plimsoll/live. Its key credentials.yaml holds the servers' passwords.
    credentialsSecret: ""
  # More options of `plimsoll audit --watch`, such as --live-interval=5m.
  extraArgs: []

# These apply to all Pods of the chart.
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
podLabels: {}
podAnnotations: {}
# For every object of the chart, Pods included. They change no selector, and replace none of the chart's own keys.
commonLabels: {}
commonAnnotations: {}
# No user id is set: the image's is 65532, and OpenShift assigns its own.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
# For the webhook's Pods. With [], they are spread over nodes where possible.
topologySpreadConstraints: []

# Restricts ingress to Plimsoll's Pods. Each list holds NetworkPolicy peers; [] admits everybody to that port.
networkPolicy:
  enabled: false
  # The API servers, such as [{ipBlock: {cidr: 192.0.2.10/32}}].
  webhookFrom: []
  metricsFrom: []
  # Also restricts egress, or allows it where a default denies it. It covers the Pods of `helm test` and of the cleanup too.
  egress:
    enabled: false
    # NetworkPolicy egress rules. The Pods need only the API server, and DNS where it is given by name.
    rules:
      - ports: [{port: 443, protocol: TCP}, {port: 6443, protocol: TCP}, {port: 8443, protocol: TCP}]
      - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]

metrics:
  service:
    enabled: true
  # Needs the Prometheus Operator.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
# A PrometheusRule with the alerts for the webhook itself. Needs the Prometheus Operator.
alerts:
  enabled: false
  labels: {}
# A ConfigMap with the webhook's dashboard, for Grafana's sidecar.
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}
