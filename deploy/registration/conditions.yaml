# The tests by which the API server decides whether to ask Plimsoll. `webhooks.yaml` beside this file assigns them to webhooks,
# and `make bless` writes deploy/manifests/webhooks.yaml from both.
#
# `$name` stands for another entry, in parentheses where `!`, `&&` or `||` needs them. In the entries for a part of an object, `c` is
# a container, `a` an argument, `e` a variable, and `length` the number of characters in all arguments.
#
# A condition may cost 1,000,000 units. Above that the API server refuses the object, or skips a webhook that fails open. So a
# search first bounds the totals over all containers, and sends a larger object to Plimsoll, by a webhook that fails open
# unless `shows-a-server` holds. The bounds are 2,000 arguments, ports and variables at about 100 units each, and 2,000,000
# characters of arguments. The longer these are, the coarser the search: patterns (7 units a character) up to 32,768 characters, seven
# `contains` (0.1 each) up to 700,000, and then three.
#
# The API server evaluates every condition of a webhook, even after one is false. So the built-in workloads have their long tests in
# one expression, behind `guard`.

# Requests

not-being-deleted:
  about: The object is not being deleted. Denying the removal of a finalizer would hang the deletion.
  cel: "!has(object.metadata.deletionTimestamp)"
argo-diff:
  about: The request is a dry run by which Argo CD compares.
  cel: request.?dryRun.orValue(false) && request.?options.?fieldManager.orValue('') == 'argocd-controller'
not-argo-diff:
  about: The request is no comparison by Argo CD, which takes a refused one for one without differences.
  cel: "!$argo-diff"
restored:
  about: Velero creates the object from a backup. It may do so before it has restored Plimsoll.
  cel: >-
    oldObject == null && 'velero.io/restore-name' in object.metadata.?labels.orValue({}) &&
    request.userInfo.?username.orValue('').matches('^system:serviceaccount:(velero|openshift-adp):velero')
keeps-spec-and-mark:
  about: The request is an update of owners, labels or finalizers, which starts no Pod.
  cel: oldObject != null && object.?spec.orValue(null) == oldObject.?spec.orValue(null) && $keeps-mark
keeps-mark:
  about: The object has the same mark as the stored one, or neither has one.
  cel: >-
    object.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('') ==
    oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('')
changes-spec-or-mark:
  about: The request creates the object other than from a backup, or changes its spec or Plimsoll's mark.
  cel: "!$keeps-spec-and-mark && !$restored"
has-mark:
  about: The object has Plimsoll's mark.
  cel: "'plimsoll.dev/applied' in object.metadata.?annotations.orValue({})"
had-mark:
  about: The stored object has Plimsoll's mark.
  cel: "'plimsoll.dev/applied' in oldObject.metadata.?annotations.orValue({})"
had-values:
  about: The stored mark lists a value that Plimsoll wrote. One that it still waits to write, or that only an earlier revision had, does not count.
  cel: >-
    oldObject.metadata.?annotations.orValue({})[?'plimsoll.dev/applied'].orValue('').matches(
    '^[{]"v":1(,"[^"]*":[{]"set":null[}])*,"[^"]*/[^"]*":[{]"(via|set":[^n])')
changes-template:
  about: The update changes the Pod template, or the spec of an operator's resource.
  cel: >-
    object.?spec.?template.orValue(object.?spec.orValue(null)) != oldObject.?spec.?template.orValue(oldObject.?spec.orValue(null))
may-have-missed-patch:
  about: The object is new and has no mark, or still has the stored mark.
  cel: oldObject == null && !$has-mark || oldObject != null && $has-mark && $keeps-mark
new-or-marked:
  about: The Pod is new, or is a bare Pod that Plimsoll has patched and whose manifest is applied again.
  cel: oldObject == null || $had-mark
has-plan:
  about: The Pod has a plan, which is applied whatever showed that its workload is a Redis.
  cel: "'plimsoll.dev/plan' in object.metadata.?annotations.orValue({})"
has-containers:
  about: The workload has containers. A Rollout may have no template, and an invalid workload gets the API server's own error.
  cel: object.?spec.?template.?spec.?containers.orValue(null) != null
belongs-to-nobody:
  about: Neither a Deployment nor a custom resource controls the object. Any other owner excuses nothing.
  cel: >-
    !object.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false) &&
    (o.kind == 'Deployment' || (o.apiVersion.contains('.') && !o.apiVersion.contains('.k8s.io/'))))
starts-pods:
  about: The number of replicas changes, and not to zero. A Scale does not say what runs, so this holds for any workload.
  cel: object.spec.?replicas.orValue(0) > 0 && object.spec.?replicas.orValue(0) != oldObject.spec.?replicas.orValue(0)
changes-its-size:
  about: The claim is new or asks for another size.
  cel: request.operation == 'CREATE' || object.spec.?resources.orValue({}) != oldObject.spec.?resources.orValue({})

# Workloads

guard:
  about: >-
    A cheap search finds a word of Redis, or the workload is too large for it. This holds whenever `mentions-redis` or
    `mentions-redis-beyond-clients` does, and spares other workloads their cost.
  cel: >-
    $too-many-labels || size($containers) > 8 || $label-names-redis ||
    (has($pod.initContainers) && (size($pod.initContainers) > 8 || $pod.initContainers.exists(c, has(c.restartPolicy)))) ||
    $containers.exists(c, $container-names-redis ||
    (has(c.image) && (size(c.image) > 256 || c.image.matches('$servers'))) ||
    (has(c.ports) && (size(c.ports) > 25 || c.ports.exists(p, p.containerPort in $ports))) ||
    [$arguments].exists(l, size(l) > 75 || l.exists(a, size(a) * size(l) > 16384 || $argument-names-redis)) ||
    (has(c.env) && (size(c.env) > 150 || $env-configures-server)))
mentions-redis:
  about: >-
    A label, or a running container's name, image, port, argument or variable points to Redis, or the workload is too large to search.
  cel: >-
    $too-many-labels || $label-names-redis || $too-many-containers ||
    [$running-containers].exists(running, running.map(c, $item-count).sum() > 2000 ||
    [running.map(c, $argument-length).sum()].exists(length, length > 2000000 ||
    running.exists(c, $image-too-long || $container-names-redis || $image-names-redis || $has-redis-port ||
    ($arguments).exists(a, $argument-names-redis && (length > 32768 || a.matches('$program|$file-stem[.](conf|sh)'))) ||
    $has-server-variable)))
mentions-redis-beyond-clients:
  about: This is `mentions-redis` without clients, exporters, proxies and scripts that wait for a Redis.
  cel: >-
    $too-many-labels || $too-many-containers ||
    [($running-containers).filter(c, !$runs-client && ($image-too-long || !$has-client-image)) ].exists(others, others != [] && (
    $label-names-server || others.map(c, $item-count).sum() > 2000 ||
    [others.map(c, $argument-length).sum()].exists(length, length > 2000000 ||
    others.exists(c, $image-too-long || ($container-names-redis && !c.name.matches('exporter|client|wait')) ||
    $image-names-redis || $has-redis-port || ($arguments).exists(a, $argument-starts-server) || $has-server-variable))))
shows-a-server:
  about: >-
    Plimsoll has patched the workload before, or a running container shows a server. A word in a label, or in a name such as redis-sync,
    is no reason to refuse a workload. Nor is its size: what is too large to search shows nothing.
  cel: >-
    (oldObject != null && $had-mark) ||
    [$pod.?initContainers.orValue(null)].map(l, l == null ? [] : l).exists(init, size($containers) + size(init) <= 500 &&
    [$containers + init.filter(c, $is-sidecar)].exists(running, running.exists(c, $has-server-name || $has-server-image) || (
    size(running) <= 64 &&
    running.map(c, [$nullable-arguments, c.?ports.orValue(null), c.?env.orValue(null)].map(l, l == null ? 0 : size(l)).sum()).sum() <= 2000 &&
    (running.exists(c, $has-nullable-redis-port) || (running.map(c, $nullable-argument-length).sum() <= 32768 &&
    running.exists(c, $has-server-argument || (c.?env.orValue(null) != null && $env-configures-server)))))))
workload-fails-closed:
  about: The request may start a Redis server.
  cel: $guard && $mentions-redis-beyond-clients && $changes-spec-or-mark && $shows-a-server
workload-fails-open:
  about: The workload is a Dragonfly, or it mentions Redis and `workload-fails-closed` does not hold.
  cel: $runs-dragonfly || $guard && $mentions-redis-beyond-clients && $starts-no-server
starts-no-server:
  about: The request is a restore or changes neither the spec nor the mark, or the workload shows no server.
  cel: $keeps-spec-and-mark || $restored || !$shows-a-server
runs-dragonfly:
  about: >-
    A container runs Dragonfly, and does not look like a Redis. A webhook of its own would make the API server convert every workload
    once more.
  cel: >-
    $containers.exists(c, has(c.image) && c.image.contains('dragonflydb/dragonfly') &&
    !c.name.contains('redis') && !c.?ports.orValue([]).exists(p, p.containerPort == 6379))
custom-workload-mentions-redis:
  about: A container's name, image, port or program points to a server, or the workload is too large to search.
  cel: >-
    size($containers) > 64 ||
    $containers.map(c, [$nullable-arguments, c.?ports.orValue(null)].map(l, l == null ? 0 : size(l)).sum()).sum() > 2000 ||
    $containers.map(c, $nullable-argument-length).sum() > 400000 ||
    $containers.exists(c, [c.?name.orValue(null), c.?image.orValue(null)].exists(t, t != null && (size(t) > 256 ||
    (t.matches('$servers') && !t.matches('$clients|wait|-proxy|-operator')))) || $has-nullable-redis-port ||
    [$nullable-arguments].exists(l, l != null && l.exists(a, a != null && string(a).contains('-se') && $argument-names-program)))
too-many-containers:
  about: The workload has too many containers to search.
  cel: size($containers) + size($pod.?initContainers.orValue([])) > 64

# Other objects

pod-mentions-redis:
  about: >-
    A label, or a container's name, image, port or program points to Redis, or the Pod is too large to search. Other arguments don't
    count, since many Pods name a Redis that they talk to.
  cel: >-
    $too-many-labels || $label-names-redis ||
    size(object.spec.containers) + size(object.spec.?initContainers.orValue([])) > 64 ||
    (object.spec.containers + object.spec.?initContainers.orValue([])).exists(c,
    $argument-count > 100 || size(c.?ports.orValue([])) > 100 || c.name.matches('$servers') || $image-names-redis || $has-redis-port ||
    ($arguments).exists(a, (a.contains('-server') || a.contains('-sentinel')) && $argument-names-program))
named-after-redis:
  about: The object's name or a label points to Redis or Sentinel, or there are too many labels to search.
  cel: $object-name.matches('$servers|sentinel') || $too-many-labels || $label-names-redis
claim-named-after-redis:
  about: The claim's name or a label points to Redis, or there are too many labels to search.
  cel: $object-name.matches('$servers') || $too-many-labels || $label-names-redis
holds-configuration:
  about: A key or a value of the ConfigMap looks like a configuration of Redis, or there are too many to search.
  cel: >-
    size(object.?data.orValue({})) > 1000 ||
    object.?data.orValue({}).exists(k, k.matches('$servers|sentinel|AOF_ENABLED') || (k.endsWith('.conf') && !object.data[k].contains('{')) ||
    object.data[k].contains('maxmemory') || object.data[k].contains('appendonly'))
held-maxmemory:
  about: A value of the stored ConfigMap mentions maxmemory, which the update may take out of a start script.
  cel: >-
    oldObject != null && size(oldObject.?data.orValue({})) <= 1000 &&
    oldObject.?data.orValue({}).exists(k, oldObject.data[k].contains('maxmemory'))
leads-to-redis:
  about: The Service's selector or a port points to Redis, or there are too many to search.
  cel: >-
    size(object.spec.?selector.orValue({})) > 500 || size(object.spec.?ports.orValue([])) > 500 ||
    object.spec.?selector.orValue({}).exists(k, object.spec.selector[k].matches('$servers')) ||
    object.spec.?ports.orValue([]).exists(p, p.port in $service-ports || p.?targetPort.orValue(0) in $service-ports)
is-external:
  about: The Service can be reached from outside the cluster.
  cel: object.spec.?type.orValue('') in ['LoadBalancer', 'NodePort'] || size(object.spec.?externalIPs.orValue([])) > 0

# Labels

too-many-labels:
  about: The object has too many labels to search.
  cel: size($labels) > 500
label-names-redis:
  about: The value of a label names Redis.
  cel: $labels.exists(k, object.metadata.labels[k].matches('$servers'))
label-names-server:
  about: The value of a label names Redis, and none of its clients.
  cel: $labels.exists(k, object.metadata.labels[k].matches('$servers') && !object.metadata.labels[k].matches('$clients'))

# One container. The fields of a custom workload get no defaults and may be null, which the `nullable` entries allow for.

is-sidecar:
  about: The init container keeps running.
  cel: c.?restartPolicy.orValue('') == 'Always'
container-names-redis:
  about: The container's name mentions Redis or Sentinel.
  cel: c.name.matches('$servers|sentinel')
has-server-name:
  about: The container's whole name is that of a server.
  cel: c.?name.orValue('') in ['redis', 'valkey', 'keydb', 'sentinel', 'redis-server', 'redis-master']
image-too-long:
  about: The image's name is too long to search.
  cel: size(c.?image.orValue('')) > 256
image-names-redis:
  about: The image mentions Redis.
  cel: c.?image.orValue('').matches('$servers')
has-server-image:
  about: The image is named as servers are, unlike redis-sync.
  cel: >-
    [c.?image.orValue(null)].exists(t, t != null && size(t) <= 256 && t.matches(
    '($servers)($|[^-_]|.([0-9]|server|sentinel|cluster|stack|bundle|extensions|master|replica|cache|alpine|fips))'))
has-client-image:
  about: The image is that of an exporter, a proxy or a known tool.
  cel: >-
    c.?image.orValue('').matches(
    '(exporter[^/]*|redisinsight[^/]*|(-proxy|(^|/)(redis-(commander|operator|shake)|envoy|haproxy|twemproxy))([:@][^/]*)?)$')
runs-client:
  about: The container's program is a client, an exporter or `sleep`.
  cel: >-
    ($arguments + [''])[0] in
    ['redis-cli', 'valkey-cli', 'keydb-cli', 'redis-benchmark', 'valkey-benchmark', 'redis_exporter', '/redis_exporter', 'sleep']
has-redis-port:
  about: The container declares the port of Redis or Sentinel.
  cel: c.?ports.orValue([]).exists(p, p.containerPort in $ports)
has-nullable-redis-port:
  about: This is `has-redis-port` for ports that may be null.
  cel: c.?ports.orValue(null) != null && c.ports.exists(p, p.?containerPort.orValue(0) in $ports)
has-server-argument:
  about: An argument is a server's program, file or option, a start script, or any script that may be mounted.
  cel: >-
    [$nullable-arguments].exists(l, l != null && l.exists(a, a != null && (
    string(a).matches('$program($|[^:.])|$file-stem[.](conf|sh)($|[^a-z])') ||
    string(a).matches('^--(maxmemory|appendonly|replicaof)|/(start|run)([.]sh)?$') ||
    (has(c.volumeMounts) && string(a).contains('.sh')))))
env-configures-server:
  about: A variable of a container that has some configures a server.
  cel: c.env.exists(e, size(e.name) < 30 && $is-server-variable)
has-server-variable:
  about: This is `env-configures-server` for any container, and cheaper for many variables.
  cel: >-
    c.?env.orValue([]).exists(e, size(e.name) < 30 &&
    (e.name.startsWith('REDIS_') || e.name.startsWith('VALKEY_') || e.name.startsWith('KEYDB_')) && $is-server-variable)

# One argument or variable

argument-names-redis:
  about: The argument mentions Redis or Sentinel.
  cel: a.contains('redis') || a.contains('valkey') || a.contains('keydb') || a.contains('sentinel')
argument-names-program:
  about: The argument contains the name of a server's program.
  cel: "['redis', 'valkey', 'keydb'].exists(n, a.contains(n + '-server') || a.contains(n + '-sentinel'))"
argument-starts-server:
  about: The argument names a server's program, configuration or script. A host of that name, or a script that waits, does not count.
  cel: >-
    (length > 700000 || $argument-names-redis) && (
    (a.contains('-se') && (length > 32768 || a.matches('$program($|[^:.])'))) ||
    (a.contains('.conf') && (length > 32768 || a.matches('$file-stem[.]conf($|[^a-z])'))) ||
    (a.contains('.sh') && (length > 32768 || (a.matches('$file-stem[.]sh($|[^a-z])') &&
    (!a.matches('(wait|check|ping|ready)[^ /]*[.]sh') || a.matches('(start|run)[-_]($servers|sentinel)'))))))
is-server-variable:
  about: The variable is one that only a server's image reads.
  cel: e.name.matches('^(REDIS|VALKEY|KEYDB)_(ARGS|EXTRA_FLAGS|AOF_ENABLED|DATA_DIR|CONF_FILE|REPLICATION_MODE)$')

# Values

object-name:
  about: The object's name and its `generateName`.
  cel: (object.metadata.?name.orValue('') + ' ' + object.metadata.?generateName.orValue(''))
labels:
  about: The object's labels.
  cel: object.metadata.?labels.orValue({})
pod:
  about: The spec of a workload's Pods.
  cel: object.spec.template.spec
containers:
  about: A workload's containers.
  cel: $pod.containers
running-containers:
  about: A workload's containers and sidecars.
  cel: $containers + $pod.?initContainers.orValue([]).filter(c, $is-sidecar)
arguments:
  about: A container's command and arguments, as one list.
  cel: c.?command.orValue([]) + c.?args.orValue([])
nullable-arguments:
  about: A container's command and its arguments, as two items of a list.
  cel: c.?command.orValue(null), c.?args.orValue(null)
argument-count:
  about: The number of a container's arguments.
  cel: size(c.?command.orValue([])) + size(c.?args.orValue([]))
item-count:
  about: The number of a container's arguments, ports and variables.
  cel: $argument-count + size(c.?ports.orValue([])) + size(c.?env.orValue([]))
argument-length:
  about: The number of characters in a container's arguments.
  cel: ($arguments).map(a, size(a)).sum()
nullable-argument-length:
  about: The same for arguments that may be null.
  cel: "[$nullable-arguments].map(l, l == null ? 0 : l.map(a, a == null ? 0 : size(string(a))).sum()).sum()"
ports:
  about: The ports of Redis and Sentinel.
  cel: "[6379, 26379]"
service-ports:
  about: The ports of Redis, Sentinel and the Cluster bus.
  cel: "[6379, 26379, 16379]"

# Parts of regular expressions

servers:
  about: The names of Redis and its forks.
  cel: redis|valkey|keydb
clients:
  about: The words in the names of clients.
  cel: exporter|client|commander|insight
program:
  about: The program of a server or a Sentinel.
  cel: ($servers)-(server|sentinel)
file-stem:
  about: A path that mentions Redis or Sentinel, up to its extension.
  cel: ($servers|sentinel)[^ ]*
