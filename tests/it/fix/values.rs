//! The values of other people's charts: in Flux and Argo CD releases, in values files, and in an umbrella chart.

use super::edits_marked;
use crate::support::repository::Repository;

/// A chart with the labels and keys of Bitnami's `redis`: a preset that `resources` replace, and a random password.
pub(super) const TEMPLATE: &str = "\
apiVersion: v1
kind: Secret
metadata: {name: redis}
stringData: {password: {{ randAlphaNum 12 | quote }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: redis-configuration}
data:
  master.conf: {{ printf \"dir /data\\n%s\" .Values.master.configuration | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: redis-master
  labels: {helm.sh/chart: {{ .Chart.Name }}-20.3.0, app.kubernetes.io/component: master}
spec:
  template:
    metadata:
      annotations: {checksum/config: {{ sha256sum .Values.master.configuration | quote }}}
    spec:
      containers:
        - name: redis
          image: bitnami/redis:8.2.1
          command: [redis-server, /conf/master.conf]
          volumeMounts: [{name: conf, mountPath: /conf}]
          {{- if .Values.master.resources }}
          resources: {{ toJson .Values.master.resources }}
          {{- else }}
          resources: {limits: {memory: 192Mi}, requests: {cpu: 100m, memory: 128Mi}}
          {{- end }}
      volumes: [{name: conf, configMap: {name: redis-configuration}}]
";
pub(super) const CHART: &str = "apiVersion: v2\nname: redis\nversion: 20.3.0\n";
pub(super) const DEFAULTS: &str = "master: {configuration: '', resources: {}}\n";
const STORE: [(&str, &str); 3] = [
    ("store/redis/Chart.yaml", CHART),
    ("store/redis/values.yaml", DEFAULTS),
    ("store/redis/templates/all.yaml", TEMPLATE),
];

/// The values that fix the chart's defaults, at an indentation.
fn fixing(indent: usize) -> String {
    let lines = "master:\n  configuration: |\n    maxmemory 144mb\n  resources:\n    limits:\n      memory: 192Mi\n    \
                 requests:\n      cpu: 100m\n      memory: 192Mi";
    lines.lines().map(|line| [" ".repeat(indent).as_str(), line, "\n"].concat()).collect()
}

fn application(kind: &str, name: &str, helm: &str) -> String {
    let spec = if kind == "ApplicationSet" { "  generators: [{clusters: {}}]\n  template:\n   spec:\n" } else { "" };
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec:\n{spec}    source:\n      \
         repoURL: https://charts.example\n      chart: redis\n      targetRevision: 20.3.0\n{helm}"
    )
}

fn release(name: &str, rest: &str) -> String {
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata:\n  name: {name}\nspec:\n  chart:\n    \
         spec: {{chart: redis, version: 20.3.0, sourceRef: {{kind: HelmRepository, name: charts}}}}\n{rest}"
    )
}

#[track_caller]
fn fixes(test: &str, files: &[(&str, &str)]) -> Option<String> {
    Some(edits_marked(test, ". --charts store", &[files, &STORE].concat())?.out)
}

#[test]
fn a_release_gets_values_and_keeps_the_rest_of_its_preset() {
    let file = release("redis", &format!("«¦  values:\n{}»", fixing(4)));
    let Some(out) = fixes("fix::a_release_gets_values", &[("redis.yaml", &file)]) else { return };
    assert!(out.contains("Fixed 2 findings in 1 file.") && !out.contains("not fixed"), "{out}");
}

#[test]
fn nothing_is_derived_from_the_preset_of_another_version() {
    let file = release("redis", "").replace("20.3.0", "17.3.7");
    let Some(out) = fixes("fix::nothing_is_derived_from_the_preset", &[("redis.yaml", &file)]) else { return };
    assert!(out.contains("Nothing was fixed.") && out.contains("20.3.0"), "{out}");
}

#[test]
fn inline_values_string_keeps_its_comments_and_placeholders() {
    let helm = "      helm:
        values: |
          master:
            # Sized by us.
            resources:
              requests: {memory: «512Mi¦1Gi»}
              limits: {memory: 1Gi}
«¦            configuration: |
              maxmemory 768mb
»
          host: {{ name }}
";
    fixes("fix::a_text_of_values", &[("redis.yaml", &application("ApplicationSet", "redis", helm))]);
}

#[test]
fn shared_values_get_only_fixes_that_fit_every_release() {
    let shared = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shared}\ndata:\n  values.yaml: |\n    master:\n      \
                  resources: {requests: {memory: «128Mi¦256Mi»}, limits: {memory: 256Mi}}\n";
    let from = "  valuesFrom: [{kind: ConfigMap, name: shared}]\n";
    let large = "  values:\n    master:\n      resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}\n      \
                 configuration: |\n        appendonly no\n«¦        maxmemory 768mb\n»";
    let files = [release("a-large", &format!("{from}{large}")), release("b-small", from)];
    let shared = format!("{shared}«¦      configuration: |\n        maxmemory 192mb\n»");
    fixes("fix::shared_values", &[("shared.yaml", &shared), ("a.yaml", &files[0]), ("b.yaml", &files[1])]);
}

#[test]
fn overlay_specific_values_are_written_to_the_helm_release_patch() {
    let base = "  values:\n    master:\n      resources: {requests: {memory: «64Mi¦256Mi»}, limits: {memory: 256Mi}}\n\
                «¦      configuration: |\n        maxmemory 192mb\n»";
    let patch = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: redis}\nspec:\n  values:\n    \
                 master:\n      resources: {limits: {memory: 4Gi}«¦, requests: {memory: 4Gi}»}\n\
                 «¦      configuration: |\n        maxmemory 3072mb\n»";
    let base = release("redis", base);
    let files = [
        ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
        ("base/redis.yaml", &base),
        ("dev/kustomization.yaml", "resources: [../base]\n"),
        ("prod/kustomization.yaml", "resources: [../base]\npatches: [{path: large.yaml}]\n"),
        ("prod/large.yaml", patch),
    ];
    edits_marked("fix::a_patch_of_a_release", ". --charts store --memory 4Gi", &[&files[..], &STORE].concat());
}

#[test]
fn fixes_are_written_to_the_values_file_of_an_argo_cd_application() {
    let file = application("Application", "redis", "      helm: {valueFiles: [$values/prod.yaml]}\n");
    let values = format!("# Production.\narchitecture: standalone\n«¦{}»", fixing(0));
    fixes("fix::a_values_file_of", &[("redis.yaml", &file), ("prod.yaml", &values)]);
}

#[test]
fn a_manifest_and_a_release_in_one_file_are_both_fixed() {
    let plain = super::CACHE.replace("512Mi", "«512Mi¦1Gi»").replace("\"\"]", "\"\"«¦, --maxmemory, 768mb»]");
    let file = format!("{}---\n{plain}", release("redis", &format!("«¦  values:\n{}»", fixing(4))));
    fixes("fix::a_manifest_and_a_release", &[("all.yaml", &file)]);
}

#[test]
fn the_values_for_a_generated_release_are_printed() {
    let file = format!("# Code generated by a script. DO NOT EDIT.\n{}", release("redis", ""));
    let Some(out) = fixes("fix::the_values_for_a_generated", &[("redis.yaml", &file)]) else { return };
    assert!(out.contains(&fixing(4)) && out.contains("it is generated"), "{out}");
}

#[test]
fn umbrella_chart_gets_prefixed_values_and_its_subchart_is_unchanged() {
    for key in ["redis", "cache"] {
        let dependency = format!("{{name: redis, version: 20.3.0, alias: {key}}}");
        let umbrella = format!("apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies: [{dependency}]\n");
        let values = format!("{key}:\n  enabled: true\n«¦{}»", fixing(2));
        let mut files = vec![("Chart.yaml", umbrella.as_str()), ("charts/redis/templates/all.yaml", TEMPLATE)];
        files.extend([("charts/redis/Chart.yaml", CHART), ("charts/redis/values.yaml", DEFAULTS)]);
        let Some(repository) = Repository::with_tools("fix::an_umbrella", &files) else { return };
        if key == "redis" {
            let advice = repository.check(".").out;
            assert!(
                advice.contains("`maxmemory 85mb` in redis.master.configuration (Helm values of shop)"),
                "{advice}"
            );
            assert!(advice.contains("redis.master.resources.requests.memory and redis.master.resources.l"), "{advice}");
        }
        files.push(("values.yaml", &values));
        edits_marked("fix::an_umbrella", ".", &files);
    }
}

#[test]
fn vendored_public_chart_is_unchanged_and_its_values_are_printed() {
    let Some(answer) = edits_marked("fix::a_copy_of_a_public_chart", ".", &STORE) else { return };
    assert!(answer.out.contains(&fixing(4)), "{}", answer.out);
}

#[test]
fn container_under_controllers_values_is_fixed_including_yaml_aliases() {
    let template = "\
{{- $main := .Values.controllers.cache.containers.app }}
{{- $container := omit $main \"probes\" | merge (dict \"name\" \"app\") }}
{{- range $kind, $probe := $main.probes }}{{ $_ := set $container (print $kind \"Probe\") $probe.spec }}{{ end }}
{{- $metadata := dict \"name\" \"cache\" \"labels\" (dict \"app.kubernetes.io/controller\" \"cache\") }}
{{- $spec := dict \"template\" (dict \"spec\" (dict \"containers\" (list $container))) }}
{{ toYaml (dict \"apiVersion\" \"apps/v1\" \"kind\" \"Deployment\" \"metadata\" $metadata \"spec\" $spec) }}
";
    let values = "  values:
    controllers:
      cache:
        containers:
          app:
            image: redis:8.6.6
            probes:
              liveness: &probe
                spec: {tcpSocket: {port: 6379}, initialDelaySeconds: 30«¦, timeoutSeconds: 5»}
              readiness: *probe
«¦            resources:
              limits:
                memory: 512Mi
              requests:
                memory: 512Mi
            args:
            - --maxmemory
            - 384mb
»";
    // A readiness probe needs no delay, so its alias is written out.
    let apart = "  values:
    controllers:
      cache:
        containers:
          app:
            image: redis:8.6.6
            args: [--maxmemory, 192mb]
            resources: {limits: {memory: 256Mi}}
            probes: {liveness: &probe {spec: {tcpSocket: {port: 1}, timeoutSeconds: 5«¦, initialDelaySeconds: 5»}}, \
                     readiness: «*probe¦{spec: {tcpSocket: {port: 1}, timeoutSeconds: 5}}»}
";
    for file in [release("redis", values), release("redis", apart)] {
        let files =
            [("store/redis/Chart.yaml", CHART), ("store/redis/templates/all.yaml", template), ("redis.yaml", &file)];
        edits_marked("fix::a_container_under_controllers", ". --charts store --memory 512Mi", &files);
    }
}

#[test]
fn resilient_profile_writes_maxmemory_and_all_buffer_limits_to_a_release() {
    let values = "  values:\n    master:\n      resources: {requests: {memory: 256Mi}, limits: {memory: 256Mi}}\n      \
                  configuration: |\n        hz 10\n«¦        maxmemory 116mb\n        \
                  client-output-buffer-limit pubsub 25mb 6400kb 60\n        \
                  client-output-buffer-limit replica 64mb 0 0\n»";
    let file = release("redis", values);
    let files = [&[("redis.yaml", file.as_str())][..], &STORE[..]].concat();
    super::fixes_marked("fix::a_release_gets_all_values", ". --charts store --new --profile resilient", &files);
}

/// Fixes a release of a chart that has the name and the keys of CloudPirates' valkey.
#[test]
fn maxmemory_value_does_not_activate_the_charts_default_eviction_policy() {
    let template = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: valkey}
data:
  valkey.conf: |
    dir /data
    {{- with .Values.config.maxMemory }}
    maxmemory {{ . }}
    maxmemory-policy {{ $.Values.config.maxMemoryPolicy }}
    {{- end }}
    {{- join "\n" .Values.config.extraConfig | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: valkey, labels: {helm.sh/chart: valkey-0.25.5}}
spec:
  template:
    spec:
      containers:
        - name: valkey
          image: valkey/valkey:9.0.1
          command: [sh, -c, 'CONFIG_FILE=/conf/valkey.conf; exec valkey-server "$CONFIG_FILE"']
          resources: {limits: {memory: 1Gi}}
          volumeMounts: [{name: conf, mountPath: /conf}]
      volumes: [{name: conf, configMap: {name: valkey}}]
"#;
    for config in [
        "{port: 1«¦, maxMemory: 768mb, maxMemoryPolicy: noeviction»}",
        "{maxMemoryPolicy: volatile-lru«¦, extraConfig: [maxmemory 768mb]»}",
    ] {
        let file = release("redis", &format!("  values:\n    config: {config}\n"));
        let defaults = "config: {maxMemory: '', maxMemoryPolicy: allkeys-lru, extraConfig: []}\n";
        let files = [STORE[0], (STORE[1].0, defaults), (STORE[2].0, template), ("redis.yaml", &file)];
        edits_marked("fix::a_key_for_maxmemory", ". --charts store", &files);
    }
}

#[test]
fn directive_is_written_only_if_side_effects_are_its_checksum_and_config_map() {
    let template = r"{{- $lines := .Values.master.configuration }}
{{- if $lines }}
apiVersion: v1
kind: ConfigMap
metadata: {name: extra}
data: {extra.conf: {{ quote $lines }} }
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: redis-master
  labels: {helm.sh/chart: redis-20.3.0, app.kubernetes.io/component: master}
spec:
  template:
    metadata:
      annotations: { {{ with $lines }}checksum/extra: {{ sha256sum . }}{{ end }} }
    spec:
      containers:
        - name: redis
          image: bitnami/redis:8.2.1
          resources: {limits: {memory: 1Gi}}
          command:
            - sh
            - -c
            - |
              echo 'dir /data' > /tmp/redis.conf
              {{- with $lines }}
              cat >> /tmp/redis.conf << EOF
              {{ . }}
              EOF
              {{- end }}
              exec redis-server /tmp/redis.conf
      {{- if $lines }}
          volumeMounts: [{name: extra, mountPath: /extra}]
      volumes: [{name: extra, configMap: {name: extra}}]
      {{- end }}
";
    for (template, added) in [
        (template.to_owned(), r#", configuration: "maxmemory 768mb\n""#),
        (template.replace("data: {", "data: {more.conf: appendonly no, "), ""),
        (template.replace("volumes: [", "volumes: [{name: more, emptyDir: {}}, "), ""),
        (template.replace("cat >>", "rm /data/dump.rdb; cat >>"), ""),
    ] {
        let file = release("redis", &format!("  values:\n    master: {{count: 1«¦{added}»}}\n"));
        let files = [STORE[0], STORE[1], (STORE[2].0, &template), ("redis.yaml", &file)];
        edits_marked("fix::the_first_directive_may_bring", ". --charts store", &files);
    }
}

#[test]
fn nothing_is_derived_from_a_preset_if_the_size_is_under_an_ignored_key() {
    let umbrella = "apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies: [{name: redis, version: 20.3.0}]\n";
    for (values, key, home) in [
        ("redis: {resourcesPreset: medium}\n", "redis.resourcesPreset", "resourcesPreset"),
        ("redis: {configuration: maxmemory 2gb}\n", "redis.configuration", "configuration"),
        ("valkey: {primary: {resources: {limits: {memory: 1Gi}}}}\n", "valkey.primary.resources", "resources"),
        ("master: {resources: {limits: {memory: 1Gi}}}\n", "master.resources", "resources"),
    ] {
        let files = [
            ("Chart.yaml", umbrella),
            ("values.yaml", values),
            ("charts/redis/Chart.yaml", CHART),
            ("charts/redis/values.yaml", DEFAULTS),
            ("charts/redis/templates/all.yaml", TEMPLATE),
        ];
        let Some(answer) = edits_marked("fix::nothing_is_derived_from_a_preset", ".", &files) else { return };
        let report = Repository::with_tools("fix::nothing_is_derived_from_a_preset", &files).unwrap().check(".").out;
        assert!(report.contains(&format!("the chart ignores your value `{key}`")), "{report}");
        let said = answer.out;
        assert!(said.contains(&format!("`{key}`; ")) && said.contains(&format!("to `redis.master.{home}`")), "{said}");
        assert!(!said.contains("144mb") && !said.contains("192Mi"), "{said}");
    }
}
