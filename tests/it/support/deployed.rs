//! The charts and the folder that the examples of the rules on releases deploy.

use super::repository::{REDIS, Repository};

/// A chart that is recognised as valkey-helm, and reads some of its keys.
const VALKEY: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Release.Name }}, labels: {helm.sh/chart: {{ .Chart.Name }}-0.11.0}}
spec:
  template:
    metadata: {annotations: {signs: valkey-init-scripts /data/conf/valkey.conf}}
    spec:
      containers:
        - name: valkey
          image: valkey/valkey:9.0.1
          resources: {{ toJson .Values.resources }}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes:
        - name: data
          {{ if .Values.dataStorage.enabled }}persistentVolumeClaim: {claimName: data}{{ else }}emptyDir: {}{{ end }}
";

const SECRET: &str = "\
apiVersion: v1
kind: Secret
metadata: {name: cache}
stringData:
  password: {{ .Values.password | default (randAlpha 20) }}
  postgres-password: {{ randAlpha 20 }}
";

/// Makes a repository with `charts/valkey-helm`, `charts/cache`, whose password is random, and `apps/cache`.
pub(crate) fn repository(test: &str) -> Option<Repository> {
    let cache = REDIS.replace("{name: cache, key", "{name: {{ .Values.existingSecret | default \"cache\" }}, key");
    Repository::with_tools(
        test,
        &[
            ("charts/valkey-helm/Chart.yaml", "apiVersion: v2\nname: valkey\nversion: 0.11.0\n"),
            ("charts/valkey-helm/values.yaml", "dataStorage: {enabled: false}\nresources: {}\n"),
            ("charts/valkey-helm/templates/server.yaml", VALKEY),
            ("charts/cache/Chart.yaml", "apiVersion: v2\nname: cache\nversion: 1.0.0\n"),
            ("charts/cache/templates/server.yaml", &cache),
            ("charts/cache/templates/secret.yaml", SECRET),
            ("apps/cache/cache.yaml", &REDIS.replace("192mb", "'${MAXMEMORY}'")),
        ],
    )
}

/// Returns the example under a heading of a rule's page.
pub(crate) fn example(rule: &str, heading: &str) -> String {
    let page = plimsoll::rules::entry(rule).unwrap().info.page.replace("\n ", "\n");
    page.split_once(&format!("## {heading}\n```yaml\n")).unwrap().1.split("```").next().unwrap().to_owned()
}
