//! A Redis that no rendering holds is named, with the command that judges it, and fails a run.

use crate::support::command::{Answer, conforms};
use crate::support::repository::{REDIS, Repository, answer};

const NAMESPACE: (&str, &str) = ("namespace.yaml", "apiVersion: v1\nkind: Namespace\nmetadata: {name: queue}\n");
const CHART: (&str, &str) = ("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 0.1.0\n");
const VALUES: &str = "architecture: standalone\ncommonConfiguration: maxmemory 2gb\nmaster:\n  resources: {}\n";

/// Returns the entries of `notJudged`, each as `file:line why`. All must be on standard error too.
#[track_caller]
fn list_named(repository: &Repository) -> Vec<String> {
    let (report, text) = (repository.check(". -o json").json(), repository.check("."));
    conforms(&report, "check.schema.json");
    let mut named = Vec::new();
    for entry in report["notJudged"].as_array().into_iter().flatten() {
        let why = entry["why"].as_str().unwrap();
        assert!(text.err.contains(why), "{why}: {}", text.err);
        named.push(format!("{}:{} {why}", entry["file"].as_str().unwrap().trim_start_matches("./"), entry["line"]));
    }
    named
}

#[track_caller]
fn names(repository: &Repository, expected: &[(&str, &str)]) {
    let named = list_named(repository);
    assert_eq!(named.len(), expected.len(), "{named:#?}");
    for (line, (place, part)) in named.iter().zip(expected) {
        assert!(line.starts_with(&format!("{place} ")) && line.contains(part), "{line}");
    }
}

/// Runs the command of the first message in a shell.
fn follow_advice(repository: &Repository) -> Answer {
    let named = list_named(repository);
    let command = named[0].split('`').nth(1).unwrap().replace("plimsoll", env!("CARGO_BIN_EXE_plimsoll"));
    answer(repository.command("/bin/sh").args(["-c", &command]))
}

fn release(chart: &str, values: &str) -> String {
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: app}}\nspec:\n  \
         chart: {{spec: {{chart: {chart}, sourceRef: {{kind: HelmRepository, name: charts}}}}}}\n  values: {values}\n"
    )
}

#[test]
fn helmfile_release_fails_a_run() {
    let helmfile = "releases:\n  - name: queue\n    chart: example/redis\n    values: [queue-values.yaml]\n";
    let repository = Repository::new(&[NAMESPACE, ("helmfile.yaml", helmfile), ("queue-values.yaml", VALUES)]);
    names(&repository, &[("helmfile.yaml:2", "the repository example is not among the files")]);
    let out = repository.check(".").out;
    assert!(out.contains("in 1 object: 1 not judged\n"), "{out}");
    assert!(out.contains("Failed: 1 input that may run Redis was not judged."), "{out}");
    for (flags, code) in [
        ("", 1),
        ("--no-exit-codes", 0),
        ("--exclude helmfile.yaml --exclude queue-values.yaml", 0),
        ("--changed namespace.yaml", 0),
    ] {
        let path = if flags.contains("--changed") { "" } else { "." };
        assert_eq!(repository.check(&format!("{path} {flags}")).code, code, "{flags}");
    }
}

#[test]
fn releases_in_templated_and_nested_helmfiles_are_reported() {
    let main = "\
environments:
  staging: {}
  production: {}
helmfiles: [{path: parts/*.gotmpl}]
---
templates:
  default: &default
    values: [\"env/{{`{{ .Environment.Name }}`}}/{{`{{ .Release.Name }}`}}.yaml.gotmpl\"]
releases:
{{- if .Values.shop }}
  - {name: shop, chart: example/shop, <<: *default}
{{- end }}
  - {name: web, chart: example/shop, <<: *default}
  - {name: old, chart: example/redis, installed: false}
  - {name: metrics, chart: example/prometheus-redis-exporter}
";
    let repository = Repository::new(&[
        ("helmfile.yaml.gotmpl", main),
        ("env/production/shop.yaml.gotmpl", "host: {{ .Values.host }}\nredis:\n  enabled: true\n"),
        ("env/production/web.yaml.gotmpl", "redis:\n  host: {{ .Values.host }}\n"),
        ("parts/cd.yaml.gotmpl", "releases:\n  - name: cd\n    chart: https://charts.example/argo-cd-9.1.9.tgz\n"),
        (
            "other/helmfile.d/10.yaml",
            "releases:\n  - name: {{ .Values.name }}\n    chart: oci://charts.example/valkey\n",
        ),
    ]);
    names(
        &repository,
        &[
            ("helmfile.yaml.gotmpl:11", "-f helmfile.yaml.gotmpl -e production -l name=shop template"),
            ("other/helmfile.d/10.yaml:2", "-f other/helmfile.d/10.yaml template"),
            ("parts/cd.yaml.gotmpl:2", "-f helmfile.yaml.gotmpl -e production -l name=cd template"),
        ],
    );
}

#[test]
fn terraform_releases_are_named() {
    let main = r#"
resource "helm_release" "queue" {
  name       = "queue"
  repository = "https://charts.example"
  chart      = var.chart
  version    = "20.6.3" # pinned
  values     = [file("${path.module}/queue.yaml")]
}
resource "helm_release" "shop" {
  name      = "shop"
  chart     = "shop"
  namespace = kubernetes_namespace.shop.metadata[0].name
  set {
    name  = "redis.enabled"
    value = "true"
  }
}
resource "helm_release" "encoded" {
  name  = "encoded"
  chart = "shop"
  values = [yamlencode({
    valkey = { enabled = true }
  })]
}
resource "helm_release" "client" {
  name  = "client"
  chart = "shop"
  values = [<<-EOT
    redis: {enabled: false, host: redis.example}
  EOT
  ]
}
resource "kubernetes_namespace" "shop" {
  metadata {
    name = "sales"
  }
}
resource "aws_elasticache_cluster" "redis" {
  engine = "redis"
}
"#;
    let variables = "variable \"chart\" {\n  default = \"redis\"\n}\n";
    let repository =
        Repository::new(&[("tf/main.tf", main), ("tf/variables.tf", variables), ("tf/queue.yaml", VALUES)]);
    let template =
        "helm template queue redis --repo https://charts.example --version 20.6.3 -f tf/queue.yaml -n default";
    let expected = [
        ("tf/main.tf:2", template),
        ("tf/main.tf:9", "helm get manifest shop -n sales | plimsoll check -"),
        ("tf/main.tf:18", "helm_release.encoded may run Redis"),
    ];
    names(&repository, &expected);
}

#[test]
fn redis_values_file_is_reported_if_the_terraform_chart_is_unknown() {
    let main = "resource \"helm_release\" \"this\" {\n  chart = each.key\n  values = [file(\"queue.yaml\")]\n}\n";
    names(&Repository::new(&[("main.tf", main), ("queue.yaml", VALUES)]), &[("queue.yaml:1", "may run Redis")]);
}

#[test]
fn suggested_command_checks_a_terraform_release() {
    let main = "resource \"helm_release\" \"a\" {\n  name = \"a\"\n  chart = \"${path.module}/../shop\"\n  \
                values = [file(\"my values.yaml\")]\n}\n";
    let template = REDIS.replace("192mb", "{{ .Values.max | default \"1mb\" }}");
    let files = [
        CHART,
        ("shop/templates/a.yaml", template.as_str()),
        ("tf/main.tf", main),
        ("tf/my values.yaml", "max: 4gb\n"),
    ];
    let Some(repository) = Repository::with_tools("silent::terraform", &files) else { return };
    let judged = follow_advice(&repository);
    assert!(judged.out.contains("maxmemory 4gb"), "{}{}", judged.out, judged.err);
}

#[test]
fn standalone_redis_values_file_is_reported_but_client_config_is_not() {
    for (file, text, is_named) in [
        ("deploy/queue.yaml", VALUES, true),
        ("helm/redis/values.yaml", "auth: {enabled: false}\n", true),
        ("helm/shop-values.yaml", "redis: {enabled: true}\n", true),
        ("helm/harbor/values.yaml", "expose: {type: ingress}\n", true),
        ("helm/harbor/values.yaml", "redis: {type: external}\n", false),
        ("helm/shop-values.yaml", "redis: {enabled: true, host: cache.example, master: mymaster}\n", false),
        ("helm/shop-values.yaml", "redis: {enabled: false}\nexternalRedis: {host: a}\nresources: {}\n", false),
        ("helm/redis-exporter/values.yaml", "resources: {}\n", false),
        ("helm/postgres-values.yaml", "architecture: replication\nprimary: {resources: {}}\n", false),
        ("config/redis.yml", "master: {host: a}\nsentinel: {enabled: true}\n", false),
        ("config/application.yml", "redis: {enabled: true}\n", false),
        ("redis/compose.override.yaml", "services: {redis: {image: 'redis:8', command: --maxmemory 1gb}}\n", false),
    ] {
        let chart = if file == "deploy/queue.yaml" { "vendor/bitnami/redis" } else { "CHART" };
        let (place, command) = (format!("{file}:1"), format!("plimsoll check {chart} --values {file}"));
        let expected = is_named.then_some((place.as_str(), command.as_str()));
        names(&Repository::new(&[NAMESPACE, (file, text)]), expected.as_slice());
    }
}

#[test]
fn chart_with_redis_disabled_reports_the_value_that_enables_it() {
    let template = format!("{{{{ if .Values.redis.enabled }}}}\n{REDIS}{{{{ end }}}}\n");
    let files = [
        CHART,
        NAMESPACE,
        ("shop/templates/cache.yaml", template.as_str()),
        ("shop/values.yaml", "redis: {enabled: false}\n"),
    ];
    let Some(repository) = Repository::with_tools("silent::off", &files) else { return };
    names(&repository, &[("shop/Chart.yaml:1", "`plimsoll check shop --set redis.enabled=true`")]);
    assert!(follow_advice(&repository).out.contains("1 Redis workload in"));
    repository.write("shop/values-full.yaml", "redis: {enabled: true}\n");
    repository.write("shop/values-dev.yaml", "replicas: 1\n");
    names(&repository, &[("shop/Chart.yaml:1", ": values-full.yaml turns it on; run")]);
    assert!(follow_advice(&repository).out.contains("1 Redis workload in"));
    assert_eq!(repository.check(".").code, 1);
    repository.write("plimsoll.toml", "[[chart]]\npath = \"shop\"\nvalues = [\"shop/values-dev.yaml\"]\n");
    assert_eq!(repository.check(".").code, 0);
}

#[test]
fn a_chart_that_only_switches_on_a_client_is_not_named() {
    let template = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec:\n  template:\n    spec:\n      \
                    containers:\n        - name: web\n          image: web:1\n{{- if .Values.redis.enabled }}\n          \
                    env: [{name: REDIS_HOST, value: cache}]\n{{- end }}\n";
    let files = [
        CHART,
        ("shop/templates/web.yaml", template),
        ("shop/values.yaml", "redis: {enabled: false}\n"),
        ("shop/values-prod.yaml", "redis: {enabled: true}\n"),
    ];
    let Some(repository) = Repository::with_tools("silent::client", &files) else { return };
    names(&repository, &[]);
}

#[test]
fn a_release_is_named_if_its_chart_bundles_redis() {
    for (chart, values, is_named) in [
        ("redis", "{}", true),
        ("argo-cd", "{}", true),
        ("shop", "{redis: {deploy: true}}", true),
        ("shop", "{redis: {auth: {enabled: false}}}", true),
        ("argo-cd", "{externalRedis: {host: a}}", false),
        ("gitlab", "{redis: {install: false}}", false),
        ("shop", "{session: {redis: {enabled: true, host: a}}}", false),
        ("shop", "{redis: {host: a, auth: {existingSecret: b}}}", false),
    ] {
        let repository = Repository::new(&[("release.yaml", &release(chart, values))]);
        assert_eq!(repository.check(".").code, i32::from(is_named), "{chart} {values}");
        assert_eq!(list_named(&repository).len(), usize::from(is_named), "{chart} {values}");
    }
}

#[test]
fn unrelated_notices_are_summarized_and_redis_notices_are_all_shown() {
    let Some(repository) = Repository::with_tools("silent::noise", &[]) else { return };
    let overlay = |name: &str, rest: &str| {
        format!("helmCharts: [{{name: {name}, repo: 'https://charts.example', version: 1.0.0{rest}}}]\n")
    };
    for number in 10..32 {
        repository.write(&format!("tool-{number}/kustomization.yaml"), &overlay("tool", ""));
        repository.write(
            &format!("cache-{number}/release.yaml"),
            &release("redis", "{}").replace("app", &format!("c{number}")),
        );
        repository.write(&format!("web/{number}.yaml"), "apiVersion: v1\nkind: Service\nmetadata: {name: web}\n");
    }
    repository.write("zz-queue/kustomization.yaml", &overlay("forge", ", valuesFile: values.yaml"));
    repository.write("zz-queue/values.yaml", "valkey: {enabled: true}\n");
    let err = repository.check(".").err;
    assert_eq!((err.lines().count(), err.matches("may run Redis").count()), (25, 23), "{err}");
    for said in [
        "22 overlays, charts or releases",
        "21 notes are about objects that no Redis uses",
        "zz-queue/kustomization.yaml",
    ] {
        assert!(err.contains(said), "{said}: {err}");
    }
    assert!(repository.check(". --all").err.contains("tool-31/kustomization.yaml"));
}

#[test]
fn library_chart_does_not_count_as_a_mention_of_redis() {
    let repository = Repository::new(&[
        NAMESPACE,
        (
            "shop/Chart.yaml",
            "apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies: [{name: common, repository: 'file://../common'}]\n",
        ),
        ("common/Chart.yaml", "apiVersion: v2\nname: common\nversion: 1.0.0\ntype: library\n"),
        ("common/templates/_validations.tpl", "{{- define \"common.redis.passwords\" }}{{ end }}\n"),
    ]);
    assert_eq!(repository.check(".").err, "");
    repository.write("shop/values.yaml", "url: redis://cache\n");
    let err = repository.check(".").err;
    assert!(err.contains("shop/Chart.yaml:1:1: the chart mentions Redis"), "{err}");
}

#[test]
fn standalone_values_file_is_paired_with_the_only_matching_chart() {
    let Some(repository) = Repository::with_tools("silent::lone", &[("redis-values.yaml", "auth: {}\n")]) else {
        return;
    };
    let add_chart = |name: &str, version: &str, defaults: &str| {
        let folder = format!("store/{name}-{version}");
        repository
            .write(&format!("{folder}/Chart.yaml"), &format!("apiVersion: v2\nname: {name}\nversion: {version}\n"));
        repository.write(&format!("{folder}/values.yaml"), defaults);
        repository.write(&format!("{folder}/templates/redis.yaml"), REDIS);
    };
    add_chart("redis", "9.0.0", "auth: {}\n");
    add_chart("redis", "10.0.0", "auth: {}\n");
    add_chart("web", "1.0.0", "ingress: {}\n");
    let advised = "store/redis-10.0.0 --values redis-values.yaml";
    let err = repository.check("redis-values.yaml --charts store").err;
    assert!(err.contains(&format!("`plimsoll check {advised}`")), "{err}");
    assert!(repository.check(advised).out.contains("1 Redis workload in"));

    add_chart("valkey", "1.0.0", "auth: {}\n");
    let err = repository.check("redis-values.yaml --charts store").err;
    assert!(err.contains("`plimsoll check CHART --values redis-values.yaml`"), "{err}");
}
