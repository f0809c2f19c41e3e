//! `fix` prints only values that work, writes a limit with its maxmemory, and never contradicts the owner.

use serde_json::json;

use crate::support::command::root;
use crate::support::repository::Repository;
use crate::support::statefulset::statefulset;

/// `fix` holds nothing back from a cache that evicts, so that `check` can call its fixes safe.
const AS_CACHE: &str = "[[purpose]]\nvalue = 'cache'\n";

fn with_charts(command: &str) -> String {
    format!("{command} --charts {}", root().join("tests/charts/shapes").display())
}

fn release(chart: &str, values: &str) -> String {
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: pages, namespace: web}}
spec:
  chart:
    spec: {{chart: {chart}, version: 0.11.0, sourceRef: {{kind: HelmRepository, name: charts}}}}
  values:
{values}"
    )
}

#[test]
fn a_directive_under_an_ignored_key_is_left_alone_with_its_finding() {
    for (directive, contradiction) in [("maxmemory-policy allkeys-lru", "noeviction"), ("maxmemory 300mb", "481mb")] {
        let values =
            format!("    resources:\n      limits: {{memory: 1Gi}}\n    commonConfiguration: |\n      {directive}\n");
        let Some(repository) = Repository::with_tools("fix::ignored_key", &[("a.yaml", &release("valkey", &values))])
        else {
            return;
        };
        let fixed = repository.plimsoll(&with_charts("fix . --suggested --new"));
        assert!(fixed.out.contains("move its directives to `valkeyConfig`"), "{}", fixed.out);
        let written = std::fs::read_to_string(repository.root().join("a.yaml")).unwrap();
        assert!(!written.contains(contradiction), "{written}");
        assert!(repository.plimsoll(&with_charts("check .")).out.contains("helm-value-ignored"));
    }
}

#[test]
fn an_umbrella_chart_gets_the_limit_with_its_maxmemory_or_neither() {
    for (fields, is_written) in [("", true), ("home: https://forum.example.com\n", false)] {
        let chart = format!(
            "apiVersion: v2\nname: forum\nversion: 1.0.0\n{fields}\
             dependencies: [{{name: redis, version: 23.1.1, repository: 'oci://registry.example.com/charts'}}]\n"
        );
        let files = [("Chart.yaml", chart.as_str()), ("values.yaml", "redis:\n  architecture: standalone\n")];
        let Some(repository) = Repository::with_tools("fix::umbrella", &files) else { return };
        repository.write("plimsoll.toml", AS_CACHE);
        let checked = repository.plimsoll(&with_charts("check .")).out;
        assert_eq!(checked.contains("fix (safe): set `maxmemory"), is_written, "{checked}");
        let said = repository.plimsoll(&with_charts("fix . --suggested --new")).out;
        let values = std::fs::read_to_string(repository.root().join("values.yaml")).unwrap();
        assert_eq!([values.contains("192Mi"), values.contains("85mb")], [is_written; 2], "{values}{said}");
        assert!(is_written || (said.contains("192Mi") && said.contains("85mb")), "{said}");
    }
}

#[test]
fn a_guessed_key_is_not_printed_and_its_fix_is_not_called_safe() {
    let template = "apiVersion: apps/v1
kind: Deployment
metadata: {name: notes}
spec:
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
        - name: redis
          image: redis:8.8.0
          command: [sh, -c, exec redis-server --maxmemory-policy allkeys-lru]
          resources:
            {{- toYaml .Values.redis.resources | nindent 12 }}
";
    let values = "redis:\n  external:\n    connectionString: {value: \"\"}
  resources:\n    requests: {memory: 256Mi}\n    limits: {memory: 512Mi}\n";
    let files = [
        ("Chart.yaml", "apiVersion: v2\nname: notes\nversion: 1.0.0\n"),
        ("values.yaml", values),
        ("templates/a.yaml", template),
    ];
    let Some(repository) = Repository::with_tools("fix::guessed_key", &files) else { return };
    repository.write("plimsoll.toml", AS_CACHE);
    let checked = repository.check(".").out;
    assert!(
        checked.contains("to fix it: raise the request") && checked.contains("fix (safe): add `--maxmemory"),
        "{checked}"
    );
    let printed = repository.plimsoll("fix . --suggested --new").out;
    assert!(
        !printed.contains("Paste") && printed.contains("(client-output-buffer-limit replica 128mb 0 0)"),
        "{printed}"
    );
    assert!(repository.plimsoll("inspect .").out.contains("238mb"));
}

#[test]
fn a_chart_that_needs_a_download_is_the_first_step() {
    let application = "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: rank, namespace: argocd}
spec:
  source: {repoURL: 'https://charts.example.com', chart: redis, targetRevision: 0.34.18}
  destination: {namespace: rank}
";
    let Some(repository) = Repository::with_tools("fix::download", &[("a.yaml", application)]) else { return };
    let failed = repository.plimsoll("fix . --workload rank/rank-redis --memory 512Mi");
    assert!(failed.code == 2 && failed.err.lines().all(|line| line.contains("--allow-download")), "{}", failed.err);
    let steps = repository.plimsoll("init --webhook").out;
    assert!(steps.contains("Next steps\n  plimsoll check . --allow-download\n"), "{steps}");
}

#[test]
fn a_release_that_switches_a_server_on_is_named_and_fails() {
    let file = release("boards", "    global: {valkeyEnabled: true}\n");
    let Some(repository) = Repository::with_tools("fix::switched_on", &[("a.yaml", &file)]) else { return };
    let answer = repository.check(".");
    assert!(answer.code == 1 && answer.err.contains("may run Redis and is not judged"), "{}", answer.err);
}

#[test]
fn repeated_labels_share_one_note() {
    let service = |name| {
        format!("apiVersion: v1\nkind: Service\nmetadata:\n  name: {name}\n  labels: {{a: b, a: b, c: d, c: d}}\n")
    };
    let repository = Repository::new(&[("a.yaml", &service("redis")), ("b.yaml", &service("valkey"))]);
    let notes = repository.check(".").err;
    assert_eq!(notes.lines().filter(|line| line.contains("duplicated")).count(), 1, "{notes}");
}

#[test]
fn init_asks_for_prune_last_where_a_generated_config_map_is_pruned() {
    let server = statefulset("cart").args(&["/etc/redis/redis.conf"]);
    let server = server.volume("config", "/etc/redis", json!({"configMap": {"name": "config"}})).build().to_string();
    for (policy, is_asked) in [
        ("{automated: {prune: true}}", true),
        ("{automated: {prune: true}, syncOptions: [PruneLast=true]}", false),
        ("{automated: {}}", false),
    ] {
        let application = format!(
            "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: shop, namespace: argocd}}
spec:\n  source: {{repoURL: 'https://git.example.com/a.git', path: cart}}\n  destination: {{namespace: shop}}\n  syncPolicy: {policy}\n"
        );
        let kustomization = "resources: [redis.yaml]\nconfigMapGenerator: [{name: config, files: [redis.conf]}]\n";
        let files = [
            ("application.yaml", application.as_str()),
            ("cart/kustomization.yaml", kustomization),
            ("cart/redis.yaml", &server),
            ("cart/redis.conf", "maxmemory 400mb\n"),
        ];
        let Some(repository) = Repository::with_tools("init::prune_last", &files) else { return };
        let said = repository.plimsoll("init --webhook").out;
        assert_eq!(said.contains("Add `PruneLast=true`"), is_asked, "{policy}: {said}");
    }
}
