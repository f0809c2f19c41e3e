//! One line is one finding for people, and a finding points at the line that its reader would change.

use crate::support::repository::{REDIS, Repository};

const CHART: (&str, &str) = ("Chart.yaml", "apiVersion: v2\nname: shop\nversion: 0.1.0\n");

const TEMPLATE: &str = "\
{{- if .Values.service }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-cache
spec:
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec:
      containers:
        - name: {{ .Chart.Name }}
          image: redis:8.6.6
          resources:
            {{- toYaml .Values.redis.resources | nindent 12 }}
---
apiVersion: v1
kind: Service
metadata: {name: cache}
spec:
  type: NodePort
  selector: {app: cache}
  ports: [{port: 6379}]
{{- end }}
";

const VALUES: &str = "\
service:
  type: NodePort
redis:
  resources:
    requests: {memory: 64Mi}
    limits: {memory: 256Mi}
";

#[test]
fn finding_shared_by_three_overlays_is_shown_once() {
    let bad = REDIS.replace("192mb", "4gb");
    let files = [("base/kustomization.yaml", "resources: [cache.yaml]\n"), ("base/cache.yaml", bad.as_str())];
    let Some(repository) = Repository::with_tools("repeated::overlays", &files) else { return };
    for name in ["a", "b", "c"] {
        repository.write(&format!("{name}/kustomization.yaml"), &format!("namespace: {name}\nresources: [../base]\n"));
    }
    for format in ["text", "markdown", "github", "gitlab"] {
        let out = repository.check(&format!(". -o {format}")).out;
        let lines: Vec<&str> = out.lines().filter(|line| line.contains("is too high for the limit")).collect();
        assert!(lines.len() == 1 && out.contains("in 3 overlays: a, b, c"), "{out}");
    }
    assert_eq!(repository.places(".", "maxmemory-above-ratio").len(), 3);
    repository.check(". -o json=saved.json");
    assert_eq!(repository.check(". --baseline saved.json").code, 0);
    repository.write("d/kustomization.yaml", "namespace: d\nresources: [../base]\n");
    let new = repository.check(". --baseline saved.json");
    assert!(new.code == 14 && new.out.contains("Deployment d/cache") && !new.out.contains("overlays"), "{}", new.out);
}

#[test]
fn a_suppressed_line_under_two_overlays_is_shown_once() {
    let bad = REDIS.replace("192mb", "4gb");
    let ignore = "commonAnnotations: {plimsoll.dev/ignore: maxmemory-above-ratio}\n";
    let files = [("base/kustomization.yaml", "resources: [cache.yaml]\n"), ("base/cache.yaml", bad.as_str())];
    let Some(repository) = Repository::with_tools("repeated::suppressed", &files) else { return };
    for (name, more) in [("a", ignore), ("b", ignore), ("c", "")] {
        repository
            .write(&format!("{name}/kustomization.yaml"), &format!("namespace: {name}\nresources: [../base]\n{more}"));
    }
    let out = repository.check(".").out;
    let (counted, suppressed) = out.split_once("\nSuppressed\n").unwrap();
    assert!(counted.contains("Deployment c/cache") && counted.contains("maxmemory-above-ratio"), "{out}");
    assert_eq!(suppressed.matches("maxmemory-above-ratio").count(), 1, "{out}");
    assert!(suppressed.contains("in 2 overlays: a, b"), "{out}");
}

#[test]
fn a_finding_in_a_chart_points_at_its_own_template_or_value() {
    let files = [CHART, ("templates/redis.yaml", TEMPLATE), ("values.yaml", VALUES)];
    let Some(repository) = Repository::with_tools("repeated::template", &files) else { return };
    let place = |rule: &str| repository.places(".", rule).concat().replace("default/shop-cache ", "");
    assert_eq!(place("exposed-outside"), "templates/redis.yaml:21");
    assert_eq!(place("maxmemory-missing"), "templates/redis.yaml:12");
    assert_eq!(place("memory-request-below-limit"), "values.yaml:5");
    assert_eq!(repository.check(". -o json").json()["workloads"][0]["file"], "./Chart.yaml");
    repository
        .write("templates/redis.yaml", &TEMPLATE.replace("NodePort", "{{ .Values.open | default \"NodePort\" }}"));
    assert_eq!(place("exposed-outside"), "templates/redis.yaml:21");
    repository.write("values.yaml", &format!("{VALUES}open: NodePort\n"));
    assert_eq!(place("exposed-outside"), "values.yaml:7");
}

#[test]
fn a_finding_in_a_dependency_points_at_its_section_of_the_values() {
    let release = "\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: shop}
spec:
  source:
    path: shop
    helm:
      valuesObject:
        resources: {limits: {memory: 1Gi}}
        redis:
          master: {count: 1}
";
    let template = REDIS.replace("{name: cache}", "{name: shop-master}").replace(", --maxmemory, 192mb", "");
    let files = [
        ("application.yaml", release),
        ("shop/Chart.yaml", CHART.1),
        ("shop/charts/redis/Chart.yaml", "apiVersion: v2\nname: redis\nversion: 1.0.0\n"),
        ("shop/charts/redis/templates/master.yaml", template.as_str()),
    ];
    let Some(repository) = Repository::with_tools("repeated::section", &files) else { return };
    assert_eq!(repository.places(".", "maxmemory-missing"), ["default/shop-master application.yaml:11"]);
}
