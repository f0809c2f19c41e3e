# Gives a Pod the maxmemory and the memory request of its plan inside the API server, so also while Plimsoll is down, switched off
# or gone (docs/reference/plans.md). On Kubernetes 1.34 and 1.35, change both `apiVersion`s to v1beta1.
#
# Each line of the annotation `plimsoll.dev/plan-memory` has these fields (src/patch/plan/memory.rs):
#   0 container, 1 limit in bytes, 2 checksum, 3 the user's request, 4 request, 5 maxmemory, 6 via, 7 place, 8 detail.
# Anybody can write the annotation, so it yields only a maxmemory and a request within the limit. After any error the Pod is
# admitted as it is.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: plimsoll-plan
  labels: {app.kubernetes.io/name: plimsoll}
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE], scope: Namespaced}
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
  matchConditions:
    # The manifest of a bare Pod could not be applied again.
    - name: planned-by-its-owner
      expression: >-
        has(object.metadata.annotations) && 'plimsoll.dev/plan-memory' in object.metadata.annotations &&
        'plimsoll.dev/plan' in object.metadata.annotations &&
        object.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false))
  variables:
    - name: lines
      expression: object.metadata.annotations['plimsoll.dev/plan-memory'].split('\n').map(line, line.split('|'))
    # The containers that have the planned limit, each with its line `f`, its `path`, and what the line's place names.
    - name: limited
      expression: >-
        object.spec.containers.filter(c, c.?resources.?limits.?memory.hasValue() && variables.lines.exists_one(f, f[0] == c.name)).map(c,
        variables.lines.filter(f, f[0] == c.name).map(f, {
        'c': dyn(c), 'f': dyn(f), 'path': dyn('/spec/containers/' + string(object.spec.containers.map(o, o.name).indexOf(c.name))),
        'env': dyn(c.?env.orValue([]).filter(e, e.name == f[7])),
        'mounts': dyn(c.?volumeMounts.orValue([]).filter(m, m.mountPath == f[7]))})[0]).filter(t,
        quantity(t.c.resources.limits.memory).compareTo(quantity(t.f[1])) == 0)
    # Those that also start as they did when the plan was made.
    - name: targets
      expression: >-
        variables.limited.filter(t, [
        ([t.c.image.find('[^/]*$').find('^[^:@]*')] + t.c.?command.orValue([]) + t.c.?args.orValue([]) +
        t.c.?envFrom.orValue([]).map(s, s.?configMapRef.?name.orValue('') + s.?secretRef.?name.orValue('')) +
        t.env.map(e, e.?value.orValue('')) +
        t.mounts.map(m, object.spec.volumes.filter(v, v.name == m.name).map(v,
        v.name + v.?configMap.?name.orValue('') + m.?subPath.orValue('')).join(' '))).join(' ')].exists(text,
        ['abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 '].exists(counted,
        (size(text) + counted.split('').map(one, (size(text.split(one)) * 1009 + (text.indexOf(one) + 1) * 31 + text.lastIndexOf(one) + 1) *
        (counted.indexOf(one) + 1) * (counted.indexOf(one) + 1)).sum()) % 1000003 == int(t.f[2]))))
    # A Pod's own `resources` are defaulted from its containers before this policy runs.
    - name: requests
      expression: >-
        variables.targets.filter(t, t.f[4] != '' && !has(object.spec.resources) && t.c.resources.?requests.?memory.hasValue() &&
        quantity(t.c.resources.requests.memory).compareTo(quantity(t.f[3])) == 0 &&
        quantity(t.f[4]).isGreaterThan(quantity(t.f[3])) && !quantity(t.f[4]).isGreaterThan(quantity(t.f[1])))
    - name: servers
      expression: >-
        variables.targets.filter(t, t.f[5].matches('^[1-9][0-9]{0,8}mb$') && int(t.f[5].replace('mb', '')) * 1048576 <= int(t.f[1]))
    - name: args
      expression: variables.servers.filter(t, t.f[6] == 'args')
    - name: env
      expression: >-
        variables.servers.filter(t, t.f[6] == 'env' && t.f[7].matches('^[A-Z][A-Z0-9_]*_(ARGS|FLAGS)$') &&
        size(t.env) <= 1 && t.env.all(e, !has(e.valueFrom)))
    - name: scripts
      expression: variables.servers.filter(t, t.f[6] == 'script' && t.f[7].matches('^(command|args)/[0-9]+$'))
    # A Pod has one annotation for the winning file, and so one overlay.
    - name: overlays
      expression: >-
        variables.servers.filter(t, t.f[6] == 'overlay' && variables.lines.exists_one(f, f[6] == 'overlay') && size(t.mounts) == 1 &&
        t.f[8].matches('^[A-Za-z0-9_][-A-Za-z0-9_.]{0,252},[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$') &&
        !object.spec.volumes.exists(v, v.name == t.f[8].split(',')[1]) &&
        object.spec.volumes.exists(v, v.name == t.mounts[0].name && has(v.configMap) && !has(v.configMap.items))).map(t, {
        'key': dyn(t.f[8].split(',')[0]), 'name': dyn(t.f[8].split(',')[1]),
        'source': dyn(object.spec.volumes.filter(v, v.name == t.mounts[0].name)[0].configMap),
        'mount': dyn(t.path + '/volumeMounts/' + string(t.c.volumeMounts.map(m, m.mountPath).indexOf(t.f[7]))),
        'text': dyn('include ' + t.f[7].find('^.*[^/]') + '/plimsoll/' + t.f[8].split(',')[0] + '\nmaxmemory ' + t.f[5] + '\n')})
  # One mutation, since the variables of a second one would see the changed Pod.
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          variables.requests.map(t, JSONPatch{op: 'add', path: t.path + '/resources/requests/memory', value: t.f[4]}) +
          variables.args.map(t, JSONPatch{op: 'add', path: t.path + '/args', value: t.c.?args.orValue([]) + ['--maxmemory', string(t.f[5])]}) +
          variables.env.filter(t, !has(t.c.env)).map(t, JSONPatch{op: 'add', path: t.path + '/env', value: []}) +
          variables.env.map(t, size(t.env) == 0 ?
          JSONPatch{op: 'add', path: t.path + '/env/-', value: {'name': string(t.f[7]), 'value': '--maxmemory ' + string(t.f[5])}} :
          JSONPatch{op: 'add', path: t.path + '/env/' + string(t.c.env.map(e, e.name).indexOf(t.f[7])) + '/value',
          value: (t.env[0].?value.orValue('').trim() + ' --maxmemory ' + t.f[5]).trim()}) +
          variables.scripts.map(t, JSONPatch{op: 'replace', path: t.path + '/' + t.f[7], value: t.f[8].split(',').map(span,
          t.c[t.f[7].split('/')[0]][int(t.f[7].split('/')[1])].substring(int(span.split('-')[0]), int(span.split('-')[1]))
          ).join(' --maxmemory ' + t.f[5])}) +
          variables.overlays.map(o, JSONPatch{op: 'add', path: '/metadata/annotations/plimsoll.dev~1maxmemory-conf', value: o.text}) +
          variables.overlays.map(o, JSONPatch{op: 'add', path: o.mount + '/name', value: o.name}) +
          variables.overlays.map(o, JSONPatch{op: 'add', path: '/spec/volumes/-', value: {'name': o.name, 'projected': dyn({
          'defaultMode': o.source.defaultMode, 'sources': dyn([
          dyn({'configMap': {'name': o.source.name, ?'optional': o.source.?optional}}),
          dyn({'configMap': {'name': o.source.name, ?'optional': o.source.?optional,
          'items': dyn([{'key': string(o.key), 'path': 'plimsoll/' + string(o.key)}])}}),
          dyn({'downwardAPI': {'items': [{'path': o.key,
          'fieldRef': dyn({'apiVersion': 'v1', 'fieldPath': "metadata.annotations['plimsoll.dev/maxmemory-conf']"})}]}})])})}}) +
          (size(variables.requests) + size(variables.args) + size(variables.env) + size(variables.scripts) + size(variables.overlays) > 0 ?
          [JSONPatch{op: 'add', path: '/metadata/annotations/plimsoll.dev~1plan-applied', value: 'policy'}] : [])
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: plimsoll-plan
  labels: {app.kubernetes.io/name: plimsoll}
spec:
  policyName: plimsoll-plan
