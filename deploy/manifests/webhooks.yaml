# What the API server asks Plimsoll under `enforce`. `plimsoll generate manifests` prints it for each mode, with `caBundle`.
#
# Where Plimsoll can't be reached, a Redis workload is refused, so none is created without its patch. Validation also refuses an
# update that would drop what Plimsoll wrote.
# A namespace labelled `plimsoll.dev/mode: off` is never asked about, even while Plimsoll is dead.
# The matchConditions keep away what can't be Redis, so that it costs nothing; what they let through Plimsoll decides.
# A condition may cost 1,000,000 units. Above that the API server refuses the object, or skips a webhook that fails open. So the
# conditions of workloads first bound the totals over all containers, and send a larger object to Plimsoll: 2,000 arguments, ports
# and variables at about 100 units each, and 2,000,000 characters of arguments. The longer these are, the coarser the search:
# patterns (7 units a character) up to 32,768 characters, seven `contains` (0.1 each) up to 700,000, and then three.
# The API server evaluates every condition, even after one is false. So the built-in workloads have their long tests in one
# expression, behind a guard. The guard is a cheaper search for the same words, and holds whenever the full search does: it gives
# up on any object whose containers could exceed a bound together.
# Conditions can't choose a failure policy, so a webhook that fails closed has an `-open` one beside it. That one gets the requests
# that must pass while Plimsoll is down: its last test is the negation of the other's last ones.
# A validation may lead to Events, but not in a dry run.
# DELETE is never intercepted.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: plimsoll
  labels: {app.kubernetes.io/name: plimsoll}
  # AKS would edit each namespaceSelector, and the next server-side apply would conflict with that.
  annotations: {admissions.enforcer/disabled: "true"}
webhooks:
  - name: workloads.mutate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules:
      - apiGroups: [apps]
        apiVersions: [v1]
        resources: [statefulsets, deployments, daemonsets]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    # A sidecar or a limit that another webhook adds later is judged too; patching twice equals patching once.
    reinvocationPolicy: IfNeeded
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      # The guard, and the search.
      - name: may-be-redis
        expression: >-
          (size(object.metadata.?labels.orValue({})) > 500 || size(object.spec.template.spec.containers) > 8 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          (has(object.spec.template.spec.initContainers) && (size(object.spec.template.spec.initContainers) > 8 ||
          object.spec.template.spec.initContainers.exists(c, has(c.restartPolicy)))) ||
          object.spec.template.spec.containers.exists(c, c.name.matches('redis|valkey|keydb|sentinel') ||
          (has(c.image) && (size(c.image) > 256 || c.image.matches('redis|valkey|keydb'))) ||
          (has(c.ports) && (size(c.ports) > 25 || c.ports.exists(p, p.containerPort in [6379, 26379]))) ||
          [c.?command.orValue([]) + c.?args.orValue([])].exists(l, size(l) > 75 || l.exists(a, size(a) * size(l) > 16384 ||
          a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel'))) ||
          (has(c.env) && (size(c.env) > 150 || c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$'))))))
          &&
          (size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          size(object.spec.template.spec.containers) + size(object.spec.template.spec.?initContainers.orValue([])) > 64 ||
          [object.spec.template.spec.containers +
          object.spec.template.spec.?initContainers.orValue([]).filter(c, c.?restartPolicy.orValue('') == 'Always')].exists(running,
          running.map(c, size(c.?command.orValue([])) + size(c.?args.orValue([])) +
          size(c.?ports.orValue([])) + size(c.?env.orValue([]))).sum() > 2000 ||
          [running.map(c, (c.?command.orValue([]) + c.?args.orValue([])).map(a, size(a)).sum()).sum()].exists(length,
          length > 2000000 || running.exists(c, size(c.?image.orValue('')) > 256 ||
          c.name.matches('redis|valkey|keydb|sentinel') || c.?image.orValue('').matches('redis|valkey|keydb') ||
          c.?ports.orValue([]).exists(p, p.containerPort in [6379, 26379]) ||
          (c.?command.orValue([]) + c.?args.orValue([])).exists(a,
          (a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel')) && (length > 32768 ||
          a.matches('(redis|valkey|keydb)-(server|sentinel)|(redis|valkey|keydb|sentinel)[^ ]*[.](conf|sh)'))) ||
          c.?env.orValue([]).exists(e, size(e.name) < 30 &&
          (e.name.startsWith('REDIS_') || e.name.startsWith('VALKEY_') || e.name.startsWith('KEYDB_')) &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$'))))))
  # A new workload without the mark was missed by the webhook above, which may have met a dead replica. This one asks again and
  # fails closed, for the same objects as `workloads.validate`. In `observe` and `warn` it has no rules.
  - name: workloads.retry.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules:
      - apiGroups: [apps]
        apiVersions: [v1]
        resources: [statefulsets, deployments, daemonsets]
        operations: [CREATE]
        scope: Namespaced
    failurePolicy: Fail
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # The object is not validated yet. Without containers, it gets the API server's own error.
      - name: has-containers
        expression: "object.?spec.?template.?spec.?containers.orValue(null) != null"
      # No mark, the guard, and the search and the signs of a server as in `workloads.validate`.
      - name: may-be-redis
        expression: >-
          !('plimsoll.dev/applied' in object.metadata.?annotations.orValue({}))
          &&
          (size(object.metadata.?labels.orValue({})) > 500 || size(object.spec.template.spec.containers) > 8 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          (has(object.spec.template.spec.initContainers) && (size(object.spec.template.spec.initContainers) > 8 ||
          object.spec.template.spec.initContainers.exists(c, has(c.restartPolicy)))) ||
          object.spec.template.spec.containers.exists(c, c.name.matches('redis|valkey|keydb|sentinel') ||
          (has(c.image) && (size(c.image) > 256 || c.image.matches('redis|valkey|keydb'))) ||
          (has(c.ports) && (size(c.ports) > 25 || c.ports.exists(p, p.containerPort in [6379, 26379]))) ||
          [c.?command.orValue([]) + c.?args.orValue([])].exists(l, size(l) > 75 || l.exists(a, size(a) * size(l) > 16384 ||
          a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel'))) ||
          (has(c.env) && (size(c.env) > 150 || c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$'))))))
          &&
          (size(object.metadata.?labels.orValue({})) > 500 ||
          size(object.spec.template.spec.containers) + size(object.spec.template.spec.?initContainers.orValue([])) > 64 ||
          [(object.spec.template.spec.containers +
          object.spec.template.spec.?initContainers.orValue([]).filter(c, c.?restartPolicy.orValue('') == 'Always')).filter(c,
          !((c.?command.orValue([]) + c.?args.orValue([]) + [''])[0] in
          ['redis-cli', 'valkey-cli', 'keydb-cli', 'redis-benchmark', 'valkey-benchmark', 'redis_exporter', '/redis_exporter', 'sleep']) &&
          (size(c.?image.orValue('')) > 256 || !c.?image.orValue('').matches(
          '(exporter[^/]*|redisinsight[^/]*|(-proxy|(^|/)(redis-(commander|operator|shake)|envoy|haproxy|twemproxy))([:@][^/]*)?)$')))
          ].exists(others, others != [] && (
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb') &&
          !object.metadata.labels[k].matches('exporter|client|commander|insight')) ||
          others.map(c, size(c.?command.orValue([])) + size(c.?args.orValue([])) +
          size(c.?ports.orValue([])) + size(c.?env.orValue([]))).sum() > 2000 ||
          [others.map(c, (c.?command.orValue([]) + c.?args.orValue([])).map(a, size(a)).sum()).sum()].exists(length,
          length > 2000000 || others.exists(c, size(c.?image.orValue('')) > 256 ||
          (c.name.matches('redis|valkey|keydb|sentinel') && !c.name.matches('exporter|client|wait')) ||
          c.?image.orValue('').matches('redis|valkey|keydb') ||
          c.?ports.orValue([]).exists(p, p.containerPort in [6379, 26379]) ||
          (c.?command.orValue([]) + c.?args.orValue([])).exists(a,
          (length > 700000 || a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel')) && (
          (a.contains('-se') && (length > 32768 || a.matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])'))) ||
          (a.contains('.conf') && (length > 32768 || a.matches('(redis|valkey|keydb|sentinel)[^ ]*[.]conf($|[^a-z])'))) ||
          (a.contains('.sh') && (length > 32768 || (a.matches('(redis|valkey|keydb|sentinel)[^ ]*[.]sh($|[^a-z])') &&
          (!a.matches('(wait|check|ping|ready)[^ /]*[.]sh') || a.matches('(start|run)[-_](redis|valkey|keydb|sentinel)'))))))) ||
          c.?env.orValue([]).exists(e, size(e.name) < 30 &&
          (e.name.startsWith('REDIS_') || e.name.startsWith('VALKEY_') || e.name.startsWith('KEYDB_')) &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$')))))))
          &&
          ((oldObject != null && 'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})) ||
          [object.spec.template.spec.?initContainers.orValue(null)].map(l, l == null ? [] : l).exists(init,
          size(object.spec.template.spec.containers) + size(init) > 64 ||
          [object.spec.template.spec.containers + init.filter(c, c.?restartPolicy.orValue('') == 'Always')].exists(running,
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null), c.?env.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 32768 ||
          running.exists(c, c.?name.orValue('') in ['redis', 'valkey', 'keydb', 'sentinel', 'redis-server', 'redis-master'] ||
          [c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 || t.matches(
          '(redis|valkey|keydb)($|[^-_]|.([0-9]|server|sentinel|cluster|stack|bundle|extensions|master|replica|cache|alpine|fips))'))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null && l.exists(a, a != null && (
          string(a).matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])|(redis|valkey|keydb|sentinel)[^ ]*[.](conf|sh)($|[^a-z])') ||
          string(a).matches('^--(maxmemory|appendonly|replicaof)|/(start|run)([.]sh)?$') ||
          (has(c.volumeMounts) && string(a).contains('.sh'))))) ||
          (c.?env.orValue(null) != null && c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$')))))))
      # Argo CD takes a comparison that failed for one without differences. A dry run stores nothing.
      - &not-argo-diff
        name: not-argo-diff
        expression: >-
          !(request.?dryRun.orValue(false) && request.?options.?fieldManager.orValue('') == 'argocd-controller')
  # Workloads that only some clusters have. Their fields get no defaults and may be null, and a Rollout may have no template.
  # The open webhook comes first: after the other's patch an update may look unchanged, and would be sent twice.
  - name: custom-workloads.mutate-open.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules: &custom-workloads
      - apiGroups: [argoproj.io]
        apiVersions: ["*"]
        resources: [rollouts]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [apps.kruise.io]
        apiVersions: ["*"]
        resources: [statefulsets, clonesets]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [apps.openshift.io]
        apiVersions: ["*"]
        resources: [deploymentconfigs]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    reinvocationPolicy: IfNeeded
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: has-containers
        expression: "object.?spec.?template.?spec.?containers.orValue(null) != null"
      - &may-be-redis
        name: may-be-redis
        expression: >-
          size(object.spec.template.spec.containers) > 64 ||
          object.spec.template.spec.containers.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          object.spec.template.spec.containers.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 400000 ||
          object.spec.template.spec.containers.exists(c,
          [c.?name.orValue(null), c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 ||
          (t.matches('redis|valkey|keydb') && !t.matches('exporter|client|commander|insight|wait|-proxy|-operator')))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null &&
          l.exists(a, a != null && string(a).contains('-se') &&
          ['redis', 'valkey', 'keydb'].exists(n, a.contains(n + '-server') || a.contains(n + '-sentinel')))))
      - name: may-fail-open
        expression: >-
          (request.?dryRun.orValue(false) && request.?options.?fieldManager.orValue('') == 'argocd-controller') ||
          (oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) &&
          object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
          oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('')) ||
          !((oldObject != null && 'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})) ||
          [object.spec.template.spec.?initContainers.orValue(null)].map(l, l == null ? [] : l).exists(init,
          size(object.spec.template.spec.containers) + size(init) > 64 ||
          [object.spec.template.spec.containers + init.filter(c, c.?restartPolicy.orValue('') == 'Always')].exists(running,
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null), c.?env.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 32768 ||
          running.exists(c, c.?name.orValue('') in ['redis', 'valkey', 'keydb', 'sentinel', 'redis-server', 'redis-master'] ||
          [c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 || t.matches(
          '(redis|valkey|keydb)($|[^-_]|.([0-9]|server|sentinel|cluster|stack|bundle|extensions|master|replica|cache|alpine|fips))'))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null && l.exists(a, a != null && (
          string(a).matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])|(redis|valkey|keydb|sentinel)[^ ]*[.](conf|sh)($|[^a-z])') ||
          string(a).matches('^--(maxmemory|appendonly|replicaof)|/(start|run)([.]sh)?$') ||
          (has(c.volumeMounts) && string(a).contains('.sh'))))) ||
          (c.?env.orValue(null) != null && c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$')))))))
  - name: custom-workloads.mutate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules: *custom-workloads
    failurePolicy: Fail
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    reinvocationPolicy: IfNeeded
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: has-containers
        expression: "object.?spec.?template.?spec.?containers.orValue(null) != null"
      - *may-be-redis
      - *not-argo-diff
      # An update of owners, labels or finalizers starts no Pod.
      - &changes-spec-or-mark
        name: changes-spec-or-mark
        expression: >-
          !(oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) &&
          object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
          oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue(''))
      # A word in a label, or in a name such as redis-sync, is no reason to refuse a workload.
      - name: shows-a-server
        expression: >-
          (oldObject != null && 'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})) ||
          [object.spec.template.spec.?initContainers.orValue(null)].map(l, l == null ? [] : l).exists(init,
          size(object.spec.template.spec.containers) + size(init) > 64 ||
          [object.spec.template.spec.containers + init.filter(c, c.?restartPolicy.orValue('') == 'Always')].exists(running,
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null), c.?env.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 32768 ||
          running.exists(c, c.?name.orValue('') in ['redis', 'valkey', 'keydb', 'sentinel', 'redis-server', 'redis-master'] ||
          [c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 || t.matches(
          '(redis|valkey|keydb)($|[^-_]|.([0-9]|server|sentinel|cluster|stack|bundle|extensions|master|replica|cache|alpine|fips))'))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null && l.exists(a, a != null && (
          string(a).matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])|(redis|valkey|keydb|sentinel)[^ ]*[.](conf|sh)($|[^a-z])') ||
          string(a).matches('^--(maxmemory|appendonly|replicaof)|/(start|run)([.]sh)?$') ||
          (has(c.volumeMounts) && string(a).contains('.sh'))))) ||
          (c.?env.orValue(null) != null && c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$'))))))
  # Operators' resources. A rule for a kind that is not installed matches nothing. `/status` carries a blanked spec.
  - name: resources.mutate-open.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules: &resources
      - apiGroups: [redis.redis.opstreelabs.in]
        apiVersions: [v1beta2]
        resources: [redis, redisreplications, redissentinels, redisclusters]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [databases.spotahome.com]
        apiVersions: [v1]
        resources: [redisfailovers]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [valkey.io]
        apiVersions: [v1alpha1]
        resources: [valkeyclusters]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    reinvocationPolicy: IfNeeded
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: may-fail-open
        expression: >-
          (request.?dryRun.orValue(false) && request.?options.?fieldManager.orValue('') == 'argocd-controller') ||
          (oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) &&
          object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
          oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue(''))
  - name: resources.mutate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules: *resources
    failurePolicy: Fail
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    reinvocationPolicy: IfNeeded
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - *not-argo-diff
      - *changes-spec-or-mark
  - name: services.mutate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [services]
        operations: [CREATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    # A sidecar or a limit that another webhook adds later is judged too; patching twice equals patching once.
    reinvocationPolicy: IfNeeded
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: may-be-redis
        expression: >-
          (object.metadata.?name.orValue('') + ' ' + object.metadata.?generateName.orValue('')).matches('redis|valkey|keydb|sentinel') ||
          size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          size(object.spec.?selector.orValue({})) > 500 || size(object.spec.?ports.orValue([])) > 500 ||
          object.spec.?selector.orValue({}).exists(k, object.spec.selector[k].matches('redis|valkey|keydb')) ||
          object.spec.?ports.orValue([]).exists(p, p.port in [6379, 26379, 16379] || p.?targetPort.orValue(0) in [6379, 26379, 16379])
  - name: pods.mutate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    # A sidecar or a limit that another webhook adds later is judged too; patching twice equals patching once.
    reinvocationPolicy: IfNeeded
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # A bare Pod gets Plimsoll's values back when its manifest is applied again. A controller's Pods have no mark.
      - name: new-or-marked
        expression: "oldObject == null || 'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})"
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      # Of command and args only the names of the programs: too many harmless Pods name a Redis that they talk to.
      # A plan is applied whatever showed that its workload is a Redis.
      - name: may-be-redis
        expression: >-
          'plimsoll.dev/plan' in object.metadata.?annotations.orValue({}) ||
          size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          size(object.spec.containers) + size(object.spec.?initContainers.orValue([])) > 64 ||
          (object.spec.containers + object.spec.?initContainers.orValue([])).exists(c,
          size(c.?command.orValue([])) + size(c.?args.orValue([])) > 100 || size(c.?ports.orValue([])) > 100 ||
          c.name.matches('redis|valkey|keydb') || c.?image.orValue('').matches('redis|valkey|keydb') ||
          c.?ports.orValue([]).exists(p, p.containerPort in [6379, 26379]) ||
          (c.?command.orValue([]) + c.?args.orValue([])).exists(a, (a.contains('-server') || a.contains('-sentinel')) &&
          ['redis', 'valkey', 'keydb'].exists(n, a.contains(n + '-server') || a.contains(n + '-sentinel'))))
  # Only where a policy says `delivery: configmap` is anything written.
  - name: configmaps.mutate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /mutate, port: 443}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [configmaps]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    # A sidecar or a limit that another webhook adds later is judged too; patching twice equals patching once.
    reinvocationPolicy: IfNeeded
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: may-be-redis
        expression: >-
          (object.metadata.?name.orValue('') + ' ' + object.metadata.?generateName.orValue('')).matches('redis|valkey|keydb|sentinel') ||
          size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          size(object.?data.orValue({})) > 1000 ||
          object.?data.orValue({}).exists(k, k.matches('redis|valkey|keydb|sentinel') ||
          (k.endsWith('.conf') && !object.data[k].contains('{')) ||
          object.data[k].contains('maxmemory') || object.data[k].contains('appendonly'))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: plimsoll
  labels: {app.kubernetes.io/name: plimsoll}
  # AKS would edit each namespaceSelector, and the next server-side apply would conflict with that.
  annotations: {admissions.enforcer/disabled: "true"}
webhooks:
  - name: workloads.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules: &workloads
      - apiGroups: [apps]
        apiVersions: [v1]
        resources: [statefulsets, deployments, daemonsets]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Fail
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      # The guard; the search, which leaves out clients, exporters, proxies and scripts that wait for a Redis; and the texts of
      # `changes-spec-or-mark` and `shows-a-server` below.
      - &may-be-redis
        name: may-be-redis
        expression: >-
          (size(object.metadata.?labels.orValue({})) > 500 || size(object.spec.template.spec.containers) > 8 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          (has(object.spec.template.spec.initContainers) && (size(object.spec.template.spec.initContainers) > 8 ||
          object.spec.template.spec.initContainers.exists(c, has(c.restartPolicy)))) ||
          object.spec.template.spec.containers.exists(c, c.name.matches('redis|valkey|keydb|sentinel') ||
          (has(c.image) && (size(c.image) > 256 || c.image.matches('redis|valkey|keydb'))) ||
          (has(c.ports) && (size(c.ports) > 25 || c.ports.exists(p, p.containerPort in [6379, 26379]))) ||
          [c.?command.orValue([]) + c.?args.orValue([])].exists(l, size(l) > 75 || l.exists(a, size(a) * size(l) > 16384 ||
          a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel'))) ||
          (has(c.env) && (size(c.env) > 150 || c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$'))))))
          &&
          (size(object.metadata.?labels.orValue({})) > 500 ||
          size(object.spec.template.spec.containers) + size(object.spec.template.spec.?initContainers.orValue([])) > 64 ||
          [(object.spec.template.spec.containers +
          object.spec.template.spec.?initContainers.orValue([]).filter(c, c.?restartPolicy.orValue('') == 'Always')).filter(c,
          !((c.?command.orValue([]) + c.?args.orValue([]) + [''])[0] in
          ['redis-cli', 'valkey-cli', 'keydb-cli', 'redis-benchmark', 'valkey-benchmark', 'redis_exporter', '/redis_exporter', 'sleep']) &&
          (size(c.?image.orValue('')) > 256 || !c.?image.orValue('').matches(
          '(exporter[^/]*|redisinsight[^/]*|(-proxy|(^|/)(redis-(commander|operator|shake)|envoy|haproxy|twemproxy))([:@][^/]*)?)$')))
          ].exists(others, others != [] && (
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb') &&
          !object.metadata.labels[k].matches('exporter|client|commander|insight')) ||
          others.map(c, size(c.?command.orValue([])) + size(c.?args.orValue([])) +
          size(c.?ports.orValue([])) + size(c.?env.orValue([]))).sum() > 2000 ||
          [others.map(c, (c.?command.orValue([]) + c.?args.orValue([])).map(a, size(a)).sum()).sum()].exists(length,
          length > 2000000 || others.exists(c, size(c.?image.orValue('')) > 256 ||
          (c.name.matches('redis|valkey|keydb|sentinel') && !c.name.matches('exporter|client|wait')) ||
          c.?image.orValue('').matches('redis|valkey|keydb') ||
          c.?ports.orValue([]).exists(p, p.containerPort in [6379, 26379]) ||
          (c.?command.orValue([]) + c.?args.orValue([])).exists(a,
          (length > 700000 || a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel')) && (
          (a.contains('-se') && (length > 32768 || a.matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])'))) ||
          (a.contains('.conf') && (length > 32768 || a.matches('(redis|valkey|keydb|sentinel)[^ ]*[.]conf($|[^a-z])'))) ||
          (a.contains('.sh') && (length > 32768 || (a.matches('(redis|valkey|keydb|sentinel)[^ ]*[.]sh($|[^a-z])') &&
          (!a.matches('(wait|check|ping|ready)[^ /]*[.]sh') || a.matches('(start|run)[-_](redis|valkey|keydb|sentinel)'))))))) ||
          c.?env.orValue([]).exists(e, size(e.name) < 30 &&
          (e.name.startsWith('REDIS_') || e.name.startsWith('VALKEY_') || e.name.startsWith('KEYDB_')) &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$')))))))
          &&
          !(oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) &&
          object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
          oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue(''))
          &&
          ((oldObject != null && 'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})) ||
          [object.spec.template.spec.?initContainers.orValue(null)].map(l, l == null ? [] : l).exists(init,
          size(object.spec.template.spec.containers) + size(init) > 64 ||
          [object.spec.template.spec.containers + init.filter(c, c.?restartPolicy.orValue('') == 'Always')].exists(running,
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null), c.?env.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 32768 ||
          running.exists(c, c.?name.orValue('') in ['redis', 'valkey', 'keydb', 'sentinel', 'redis-server', 'redis-master'] ||
          [c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 || t.matches(
          '(redis|valkey|keydb)($|[^-_]|.([0-9]|server|sentinel|cluster|stack|bundle|extensions|master|replica|cache|alpine|fips))'))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null && l.exists(a, a != null && (
          string(a).matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])|(redis|valkey|keydb|sentinel)[^ ]*[.](conf|sh)($|[^a-z])') ||
          string(a).matches('^--(maxmemory|appendonly|replicaof)|/(start|run)([.]sh)?$') ||
          (has(c.volumeMounts) && string(a).contains('.sh'))))) ||
          (c.?env.orValue(null) != null && c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$')))))))
      # Argo CD takes a comparison that failed for one without differences. A dry run stores nothing.
      - &not-argo-diff
        name: not-argo-diff
        expression: >-
          !(request.?dryRun.orValue(false) && request.?options.?fieldManager.orValue('') == 'argocd-controller')
  - name: workloads.validate-open.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules: *workloads
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      # A Dragonfly that the other does not get; or the same guard and search, and the text of `may-fail-open` below.
      # Each further webhook with conditions would make the API server convert every workload once more.
      - &may-be-redis-and-fail-open
        name: may-be-redis
        expression: >-
          object.spec.template.spec.containers.exists(c, has(c.image) && c.image.contains('dragonflydb/dragonfly') &&
          !c.name.contains('redis') && !c.?ports.orValue([]).exists(p, p.containerPort == 6379)) ||
          (size(object.metadata.?labels.orValue({})) > 500 || size(object.spec.template.spec.containers) > 8 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          (has(object.spec.template.spec.initContainers) && (size(object.spec.template.spec.initContainers) > 8 ||
          object.spec.template.spec.initContainers.exists(c, has(c.restartPolicy)))) ||
          object.spec.template.spec.containers.exists(c, c.name.matches('redis|valkey|keydb|sentinel') ||
          (has(c.image) && (size(c.image) > 256 || c.image.matches('redis|valkey|keydb'))) ||
          (has(c.ports) && (size(c.ports) > 25 || c.ports.exists(p, p.containerPort in [6379, 26379]))) ||
          [c.?command.orValue([]) + c.?args.orValue([])].exists(l, size(l) > 75 || l.exists(a, size(a) * size(l) > 16384 ||
          a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel'))) ||
          (has(c.env) && (size(c.env) > 150 || c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$'))))))
          &&
          (size(object.metadata.?labels.orValue({})) > 500 ||
          size(object.spec.template.spec.containers) + size(object.spec.template.spec.?initContainers.orValue([])) > 64 ||
          [(object.spec.template.spec.containers +
          object.spec.template.spec.?initContainers.orValue([]).filter(c, c.?restartPolicy.orValue('') == 'Always')).filter(c,
          !((c.?command.orValue([]) + c.?args.orValue([]) + [''])[0] in
          ['redis-cli', 'valkey-cli', 'keydb-cli', 'redis-benchmark', 'valkey-benchmark', 'redis_exporter', '/redis_exporter', 'sleep']) &&
          (size(c.?image.orValue('')) > 256 || !c.?image.orValue('').matches(
          '(exporter[^/]*|redisinsight[^/]*|(-proxy|(^|/)(redis-(commander|operator|shake)|envoy|haproxy|twemproxy))([:@][^/]*)?)$')))
          ].exists(others, others != [] && (
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb') &&
          !object.metadata.labels[k].matches('exporter|client|commander|insight')) ||
          others.map(c, size(c.?command.orValue([])) + size(c.?args.orValue([])) +
          size(c.?ports.orValue([])) + size(c.?env.orValue([]))).sum() > 2000 ||
          [others.map(c, (c.?command.orValue([]) + c.?args.orValue([])).map(a, size(a)).sum()).sum()].exists(length,
          length > 2000000 || others.exists(c, size(c.?image.orValue('')) > 256 ||
          (c.name.matches('redis|valkey|keydb|sentinel') && !c.name.matches('exporter|client|wait')) ||
          c.?image.orValue('').matches('redis|valkey|keydb') ||
          c.?ports.orValue([]).exists(p, p.containerPort in [6379, 26379]) ||
          (c.?command.orValue([]) + c.?args.orValue([])).exists(a,
          (length > 700000 || a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel')) && (
          (a.contains('-se') && (length > 32768 || a.matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])'))) ||
          (a.contains('.conf') && (length > 32768 || a.matches('(redis|valkey|keydb|sentinel)[^ ]*[.]conf($|[^a-z])'))) ||
          (a.contains('.sh') && (length > 32768 || (a.matches('(redis|valkey|keydb|sentinel)[^ ]*[.]sh($|[^a-z])') &&
          (!a.matches('(wait|check|ping|ready)[^ /]*[.]sh') || a.matches('(start|run)[-_](redis|valkey|keydb|sentinel)'))))))) ||
          c.?env.orValue([]).exists(e, size(e.name) < 30 &&
          (e.name.startsWith('REDIS_') || e.name.startsWith('VALKEY_') || e.name.startsWith('KEYDB_')) &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$')))))))
          &&
          ((oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) &&
          object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
          oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('')) ||
          !((oldObject != null && 'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})) ||
          [object.spec.template.spec.?initContainers.orValue(null)].map(l, l == null ? [] : l).exists(init,
          size(object.spec.template.spec.containers) + size(init) > 64 ||
          [object.spec.template.spec.containers + init.filter(c, c.?restartPolicy.orValue('') == 'Always')].exists(running,
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null), c.?env.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 32768 ||
          running.exists(c, c.?name.orValue('') in ['redis', 'valkey', 'keydb', 'sentinel', 'redis-server', 'redis-master'] ||
          [c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 || t.matches(
          '(redis|valkey|keydb)($|[^-_]|.([0-9]|server|sentinel|cluster|stack|bundle|extensions|master|replica|cache|alpine|fips))'))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null && l.exists(a, a != null && (
          string(a).matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])|(redis|valkey|keydb|sentinel)[^ ]*[.](conf|sh)($|[^a-z])') ||
          string(a).matches('^--(maxmemory|appendonly|replicaof)|/(start|run)([.]sh)?$') ||
          (has(c.volumeMounts) && string(a).contains('.sh'))))) ||
          (c.?env.orValue(null) != null && c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$'))))))))
      - *not-argo-diff
  # Workloads that only some clusters have. Their fields get no defaults and may be null, and a Rollout may have no template.
  - name: custom-workloads.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules: &custom-workloads
      - apiGroups: [argoproj.io]
        apiVersions: ["*"]
        resources: [rollouts]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [apps.kruise.io]
        apiVersions: ["*"]
        resources: [statefulsets, clonesets]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [apps.openshift.io]
        apiVersions: ["*"]
        resources: [deploymentconfigs]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Fail
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: has-containers
        expression: "object.?spec.?template.?spec.?containers.orValue(null) != null"
      - &custom-may-be-redis
        name: may-be-redis
        expression: >-
          size(object.spec.template.spec.containers) > 64 ||
          object.spec.template.spec.containers.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          object.spec.template.spec.containers.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 400000 ||
          object.spec.template.spec.containers.exists(c,
          [c.?name.orValue(null), c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 ||
          (t.matches('redis|valkey|keydb') && !t.matches('exporter|client|commander|insight|wait|-proxy|-operator')))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null &&
          l.exists(a, a != null && string(a).contains('-se') &&
          ['redis', 'valkey', 'keydb'].exists(n, a.contains(n + '-server') || a.contains(n + '-sentinel')))))
      - *not-argo-diff
      # An update of owners, labels or finalizers starts no Pod.
      - &changes-spec-or-mark
        name: changes-spec-or-mark
        expression: >-
          !(oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) &&
          object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
          oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue(''))
      # A word in a label, or in a name such as redis-sync, is no reason to refuse a workload.
      - name: shows-a-server
        expression: >-
          (oldObject != null && 'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})) ||
          [object.spec.template.spec.?initContainers.orValue(null)].map(l, l == null ? [] : l).exists(init,
          size(object.spec.template.spec.containers) + size(init) > 64 ||
          [object.spec.template.spec.containers + init.filter(c, c.?restartPolicy.orValue('') == 'Always')].exists(running,
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null), c.?env.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 32768 ||
          running.exists(c, c.?name.orValue('') in ['redis', 'valkey', 'keydb', 'sentinel', 'redis-server', 'redis-master'] ||
          [c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 || t.matches(
          '(redis|valkey|keydb)($|[^-_]|.([0-9]|server|sentinel|cluster|stack|bundle|extensions|master|replica|cache|alpine|fips))'))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null && l.exists(a, a != null && (
          string(a).matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])|(redis|valkey|keydb|sentinel)[^ ]*[.](conf|sh)($|[^a-z])') ||
          string(a).matches('^--(maxmemory|appendonly|replicaof)|/(start|run)([.]sh)?$') ||
          (has(c.volumeMounts) && string(a).contains('.sh'))))) ||
          (c.?env.orValue(null) != null && c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$'))))))
  - name: custom-workloads.validate-open.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules: *custom-workloads
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: has-containers
        expression: "object.?spec.?template.?spec.?containers.orValue(null) != null"
      - *custom-may-be-redis
      - *not-argo-diff
      - name: may-fail-open
        expression: >-
          (oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) &&
          object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
          oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('')) ||
          !((oldObject != null && 'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})) ||
          [object.spec.template.spec.?initContainers.orValue(null)].map(l, l == null ? [] : l).exists(init,
          size(object.spec.template.spec.containers) + size(init) > 64 ||
          [object.spec.template.spec.containers + init.filter(c, c.?restartPolicy.orValue('') == 'Always')].exists(running,
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null), c.?ports.orValue(null), c.?env.orValue(null)].map(l,
          l == null ? 0 : size(l)).sum()).sum() > 2000 ||
          running.map(c, [c.?command.orValue(null), c.?args.orValue(null)].map(l,
          l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()).sum() > 32768 ||
          running.exists(c, c.?name.orValue('') in ['redis', 'valkey', 'keydb', 'sentinel', 'redis-server', 'redis-master'] ||
          [c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 || t.matches(
          '(redis|valkey|keydb)($|[^-_]|.([0-9]|server|sentinel|cluster|stack|bundle|extensions|master|replica|cache|alpine|fips))'))) ||
          (c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in [6379, 26379])) ||
          [c.?command.orValue(null), c.?args.orValue(null)].exists(l, l != null && l.exists(a, a != null && (
          string(a).matches('(redis|valkey|keydb)-(server|sentinel)($|[^:.])|(redis|valkey|keydb|sentinel)[^ ]*[.](conf|sh)($|[^a-z])') ||
          string(a).matches('^--(maxmemory|appendonly|replicaof)|/(start|run)([.]sh)?$') ||
          (has(c.volumeMounts) && string(a).contains('.sh'))))) ||
          (c.?env.orValue(null) != null && c.env.exists(e, size(e.name) < 30 &&
          e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$')))))))
  # A ReplicaSet or ReplicationController that somebody applies starts Pods as a Deployment does.
  - name: controllers.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules: &controllers
      - apiGroups: [apps]
        apiVersions: [v1]
        resources: [replicasets]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [replicationcontrollers]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Fail
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      # Behind most of them a Deployment, or a custom resource, says all. Any other owner excuses nothing.
      - &belongs-to-nobody
        name: belongs-to-nobody
        expression: >-
          !object.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false) &&
          (o.kind == 'Deployment' || (o.apiVersion.contains('.') && !o.apiVersion.contains('.k8s.io/'))))
      - *may-be-redis
      - *not-argo-diff
  - name: controllers.validate-open.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules: *controllers
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - *belongs-to-nobody
      - *may-be-redis-and-fail-open
      - *not-argo-diff
  # Operators' resources. A rule for a kind that is not installed matches nothing. `/status` carries a blanked spec.
  - name: resources.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules: &resources
      - apiGroups: [redis.redis.opstreelabs.in]
        apiVersions: [v1beta2]
        resources: [redis, redisreplications, redissentinels, redisclusters]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [databases.spotahome.com]
        apiVersions: [v1]
        resources: [redisfailovers]
        operations: [CREATE, UPDATE]
        scope: Namespaced
      - apiGroups: [valkey.io]
        apiVersions: [v1alpha1]
        resources: [valkeyclusters]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Fail
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - *not-argo-diff
      - *changes-spec-or-mark
  - name: resources.validate-open.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules: *resources
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - *not-argo-diff
      - name: may-fail-open
        expression: >-
          (oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) &&
          object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
          oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue(''))
  # Nothing patches a Dragonfly, so nothing is lost while Plimsoll is down.
  - name: dragonfly.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules:
      - apiGroups: [dragonflydb.io]
        apiVersions: [v1alpha1]
        resources: [dragonflies]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - *not-argo-diff
  - name: scale.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules:
      - apiGroups: [apps]
        apiVersions: [v1]
        resources: [statefulsets/scale, deployments/scale]
        operations: [UPDATE]
        scope: Namespaced
      - apiGroups: [argoproj.io]
        apiVersions: ["*"]
        resources: [rollouts/scale]
        operations: [UPDATE]
        scope: Namespaced
      - apiGroups: [apps.kruise.io]
        apiVersions: ["*"]
        resources: [statefulsets/scale, clonesets/scale]
        operations: [UPDATE]
        scope: Namespaced
      - apiGroups: [apps.openshift.io]
        apiVersions: ["*"]
        resources: [deploymentconfigs/scale]
        operations: [UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      # Switching off always passes. A Scale does not say what runs, so a stranger's is asked about too.
      - name: starts-pods
        expression: >-
          object.spec.?replicas.orValue(0) > 0 && object.spec.?replicas.orValue(0) != oldObject.spec.?replicas.orValue(0)
      - *not-argo-diff
  - name: configmaps.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [configmaps]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: may-be-redis
        expression: >-
          (object.metadata.?name.orValue('') + ' ' + object.metadata.?generateName.orValue('')).matches('redis|valkey|keydb|sentinel') ||
          size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          size(object.?data.orValue({})) > 1000 ||
          object.?data.orValue({}).exists(k, k.matches('redis|valkey|keydb|sentinel') ||
          (k.endsWith('.conf') && !object.data[k].contains('{')) ||
          object.data[k].contains('maxmemory') || object.data[k].contains('appendonly'))
      - *not-argo-diff
  - name: services.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [services]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: may-be-redis
        expression: >-
          (object.metadata.?name.orValue('') + ' ' + object.metadata.?generateName.orValue('')).matches('redis|valkey|keydb|sentinel') ||
          size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          object.spec.?type.orValue('') in ['LoadBalancer', 'NodePort'] || size(object.spec.?externalIPs.orValue([])) > 0 ||
          size(object.spec.?selector.orValue({})) > 500 || size(object.spec.?ports.orValue([])) > 500 ||
          object.spec.?selector.orValue({}).exists(k, object.spec.selector[k].matches('redis|valkey|keydb')) ||
          object.spec.?ports.orValue([]).exists(p, p.port in [6379, 26379, 16379] || p.?targetPort.orValue(0) in [6379, 26379, 16379])
      - *not-argo-diff
  - name: pods.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods]
        operations: [CREATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: NoneOnDryRun
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      # Of command and args only the names of the programs: too many harmless Pods name a Redis that they talk to.
      - name: may-be-redis
        expression: >-
          size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          size(object.spec.containers) + size(object.spec.?initContainers.orValue([])) > 64 ||
          (object.spec.containers + object.spec.?initContainers.orValue([])).exists(c,
          size(c.?command.orValue([])) + size(c.?args.orValue([])) > 100 || size(c.?ports.orValue([])) > 100 ||
          c.name.matches('redis|valkey|keydb') || c.?image.orValue('').matches('redis|valkey|keydb') ||
          c.?ports.orValue([]).exists(p, p.containerPort in [6379, 26379]) ||
          (c.?command.orValue([]) + c.?args.orValue([])).exists(a, (a.contains('-server') || a.contains('-sentinel')) &&
          ['redis', 'valkey', 'keydb'].exists(n, a.contains(n + '-server') || a.contains(n + '-sentinel'))))
      - *not-argo-diff
  - name: resize.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods/resize]
        operations: [UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      # Of command and args only the names of the programs: too many harmless Pods name a Redis that they talk to.
      - name: may-be-redis
        expression: >-
          size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb')) ||
          size(object.spec.containers) + size(object.spec.?initContainers.orValue([])) > 64 ||
          (object.spec.containers + object.spec.?initContainers.orValue([])).exists(c,
          size(c.?command.orValue([])) + size(c.?args.orValue([])) > 100 || size(c.?ports.orValue([])) > 100 ||
          c.name.matches('redis|valkey|keydb') || c.?image.orValue('').matches('redis|valkey|keydb') ||
          c.?ports.orValue([]).exists(p, p.containerPort in [6379, 26379]) ||
          (c.?command.orValue([]) + c.?args.orValue([])).exists(a, (a.contains('-server') || a.contains('-sentinel')) &&
          ['redis', 'valkey', 'keydb'].exists(n, a.contains(n + '-server') || a.contains(n + '-sentinel'))))
      - *not-argo-diff
  # A claim that keeps its size can't get too small: binding it, or removing a finalizer, is nobody's business.
  - name: claims.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [persistentvolumeclaims]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, plimsoll-system]}
        - {key: plimsoll.dev/mode, operator: NotIn, values: ["off"]}
    matchConditions:
      # Denying the removal of a finalizer would hang the deletion.
      - name: not-being-deleted
        expression: "!has(object.metadata.deletionTimestamp)"
      - name: may-be-redis
        expression: >-
          (object.metadata.?name.orValue('') + ' ' + object.metadata.?generateName.orValue('')).matches('redis|valkey|keydb') ||
          size(object.metadata.?labels.orValue({})) > 500 ||
          object.metadata.?labels.orValue({}).exists(k, object.metadata.labels[k].matches('redis|valkey|keydb'))
      - name: changes-its-size
        expression: >-
          request.operation == 'CREATE' || object.spec.?resources.orValue({}) != oldObject.spec.?resources.orValue({})
      - *not-argo-diff
  # Our own kinds: an error is told to who makes it. One that slips in is told by its status, and changes nothing.
  - name: policies.validate.plimsoll.dev
    clientConfig:
      service: {namespace: plimsoll-system, name: plimsoll, path: /validate, port: 443}
    rules:
      - apiGroups: [plimsoll.dev]
        apiVersions: ["*"]
        resources: [redispolicies, redispolicyexceptions]
        operations: [CREATE, UPDATE]
        scope: "*"
    failurePolicy: Ignore
    timeoutSeconds: 3
    sideEffects: None
    admissionReviewVersions: [v1]
    matchPolicy: Equivalent
    matchConditions:
      - *not-argo-diff
