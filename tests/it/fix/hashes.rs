//! A hash of the configuration is no obstacle, and `fix` reports only the values that the chart then renders.

use crate::support::repository::Repository;

const TEMPLATE: &str = r#"{{- $text := printf "save \"\"\nmaxmemory %s\nmaxmemory-policy allkeys-lru\n" .Values.size }}
{{- $hash := sha1sum $text }}
apiVersion: v1
kind: ConfigMap
metadata: {name: "pages<name>"}
data: {redis.conf: {{ quote $text }} }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: pages}
spec:
  selector: {matchLabels: {app: pages<selector> }}
  template:
    metadata: {labels: {app: pages<selector><label> }}
    spec:
      containers:
        - name: redis
          image: redis:7.4.6
          args: [/settings/redis.conf]
          env: [<variable>]
          resources: {{ toJson .Values.resources }}
          volumeMounts: [{name: settings, mountPath: /settings}]
      volumes: [{name: settings, configMap: {name: "pages<name>"}}]
"#;

/// Raises the limit of a chart that has `text` at `place`. Returns what `fix` said, and what Helm then renders.
fn raise(place: &str, text: &str) -> Option<(String, String)> {
    let mut template = TEMPLATE.replace(place, text);
    for unused in ["<name>", "<selector>", "<label>", "<variable>"] {
        template = template.replace(unused, "");
    }
    let files = [
        ("Chart.yaml", "apiVersion: v2\nname: pages\nversion: 1.0.0\n"),
        ("values.yaml", "size: 40mb\nresources: {requests: {memory: 50Mi}, limits: {memory: 50Mi}}\n"),
        ("templates/redis.yaml", &template),
    ];
    let repository = Repository::with_tools("fix::hashes", &files)?.committed();
    let said = repository.plimsoll("fix . --workload default/pages --memory 512Mi").out;
    Some((said, repository.shell("helm template .")))
}

#[test]
fn maxmemory_is_written_although_a_hash_follows_it() {
    for (place, text) in [
        ("<label>", ", settings: {{ quote $hash }}"),
        ("<label>", ", settings: v-{{ trunc 6 $hash }}"),
        ("<variable>", "{name: REVISION, value: {{ quote $hash }} }"),
        ("<name>", "-{{ trunc 8 $hash }}"),
    ] {
        let Some((said, rendered)) = raise(place, text) else { return };
        assert!(said.contains("set `maxmemory 312mb`") && rendered.contains("maxmemory 312mb"), "{text}\n{said}");
    }
}

#[test]
fn what_is_not_rendered_is_not_reported_as_fixed() {
    // A Deployment's selector is immutable.
    let Some((said, rendered)) = raise("<selector>", ", settings: {{ quote $hash }}") else { return };
    assert!(
        rendered.contains("maxmemory 40mb") && rendered.contains("512Mi") && rendered.contains("50Mi"),
        "{rendered}"
    );
    assert!(said.contains("Fixed 1 finding") && !said.contains("set `maxmemory"), "{said}");
    assert!(said.contains("--memory (maxmemory 312mb)") && !said.contains("and the request to"), "{said}");
}
