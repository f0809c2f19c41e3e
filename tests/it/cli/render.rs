//! `check` builds overlays and charts with the real kubectl and Helm, and points at the user's files.

use crate::support::control_plane::tool;
use crate::support::left_out::left_out;
use crate::support::repository::{REDIS, Repository};

/// The rule for a maxmemory that is too high. It points at the maxmemory.
pub(super) const TOO_HIGH: &str = "maxmemory-above-ratio";

const BASE: [(&str, &str); 2] = [("base/kustomization.yaml", "resources: [cache.yaml]\n"), ("base/cache.yaml", REDIS)];

const PATCH: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache}
spec:
  template:
    spec:
      containers:
        - name: redis
          image: redis:7.4.6
          args: [--maxmemory, 4gb]
";

const TEMPLATE: &str = "\
{{- range $role := .Values.roles }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $.Release.Name }}-{{ $role }}}
spec:
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec:
      containers:
        - name: redis
          image: redis:7.4.6
          args: [--maxmemory, {{ (index $.Values $role).maxmemory }}]
          resources:
            requests:
              memory: 128Mi
            limits:
              memory: 256Mi
{{- end }}
";

/// A chart in the folder `chart`, with a workload for each role.
pub(super) const CHART: [(&str, &str); 3] = [
    ("chart/Chart.yaml", "apiVersion: v2\nname: redis\nversion: 1.0.0\n"),
    ("chart/values.yaml", "roles: [master]\nmaster:\n  maxmemory: 96mb\nreplica:\n  maxmemory: 96mb\n"),
    ("chart/templates/redis.yaml", TEMPLATE),
];

#[test]
fn each_overlay_is_judged_once_and_findings_point_at_its_files() {
    let Some(repository) = Repository::with_helm_and_kubectl("render::overlays", &BASE) else { return };
    repository.write("base/cache.yaml", &REDIS.replace("192mb", "152mb"));
    let overlay = |name: &str, rest: &str| {
        repository
            .write(&format!("{name}/kustomization.yaml"), &format!("namespace: {name}\nresources: [../base]\n{rest}"));
    };
    overlay("fine", "");
    overlay("merge", "namePrefix: a-\npatches: [{path: patch.yaml}]\n");
    repository.write("merge/patch.yaml", PATCH);
    let operation = "op: replace\n        path: /spec/template/spec/containers/0";
    let inline = "patches:\n  - target: {kind: Deployment}\n    patch: |-\n      -";
    overlay("json", &format!("{inline} {operation}/args/7\n        value: 2gb\n"));
    overlay("small", &format!("{inline} {operation}/resources/limits/memory\n        value: 64Mi\n"));
    assert_eq!(
        repository.places(".", TOO_HIGH),
        ["json/cache json/kustomization.yaml:8", "merge/a-cache merge/patch.yaml:10", "small/cache base/cache.yaml:12"]
    );
    let report = repository.check(". -o json").json();
    assert_eq!(report["summary"]["workloads"], 4);
    assert!(report["findings"].as_array().unwrap().iter().all(|found| found["fix"]["edits"][0].is_null()));
    assert_eq!(repository.places("merge/patch.yaml", TOO_HIGH), ["merge/a-cache merge/patch.yaml:10"]);
    assert_eq!(repository.places(". --exclude json --exclude ./small", TOO_HIGH).len(), 1);
    assert_eq!(repository.places("--changed json/kustomization.yaml", TOO_HIGH).len(), 1);
    assert_eq!(repository.places("--changed base/cache.yaml", TOO_HIGH).len(), 3);
}

#[test]
fn a_generated_config_map_is_traced_to_its_file_and_stays_in_its_overlay() {
    let start = REDIS.find("          args").unwrap();
    let workload = format!(
        "{}          args: [/conf/redis.conf]\n          resources: {{limits: {{memory: 256Mi}}}}\n          \
         volumeMounts: [{{name: conf, mountPath: /conf}}]\n      volumes: [{{name: conf, configMap: {{name: conf}}}}]\n",
        &REDIS[..start]
    );
    let overlay = "resources: [../cache.yaml]\ngeneratorOptions: {disableNameSuffixHash: true}\n\
                   configMapGenerator: [{name: conf, files: [redis.conf]}]\n";
    let files = [
        ("cache.yaml", workload.as_str()),
        ("a/kustomization.yaml", overlay),
        ("a/redis.conf", "port 6379\nmaxmemory 4gb\n"),
        ("b/kustomization.yaml", overlay),
        ("b/redis.conf", "port 6379\nmaxmemory 64mb\n"),
    ];
    let Some(repository) = Repository::with_tools("render::generator", &files) else { return };
    assert_eq!(repository.places(".", TOO_HIGH), ["/cache a/redis.conf:2"]);
}

#[test]
fn a_chart_is_rendered_with_the_users_values_by_helm_3_and_4() {
    let Some(mut repository) = Repository::with_tools("render::chart", &CHART) else { return };
    repository.write("prod.yaml", "roles: [master, replica]\nmaster:\n  maxmemory: 4gb\nreplica:\n  maxmemory: 4gb\n");
    let helm_4 = tool("helm4").inspect_err(|why| left_out("render::chart", why)).ok().map(|helm| {
        let folder = repository.root().join(".bin");
        std::fs::create_dir(&folder).unwrap();
        std::os::unix::fs::symlink(helm, folder.join("helm")).unwrap();
        folder.display().to_string()
    });
    for path in [Some(repository.path.clone()), helm_4].into_iter().flatten() {
        repository.path = path;
        assert_eq!(repository.places("chart", TOO_HIGH), [""; 0]);
        let in_template = ["default/redis-master chart/templates/redis.yaml:17"];
        assert_eq!(repository.places("chart", "memory-request-below-limit"), in_template);
        let in_values = ["a/b-master prod.yaml:3", "a/b-replica prod.yaml:5"];
        assert_eq!(repository.places(". --values prod.yaml -n a --release-name b", TOO_HIGH), in_values);
        let at_action = ["default/redis-master chart/templates/redis.yaml:14"];
        assert_eq!(repository.places("chart --set master.maxmemory=4gb", TOO_HIGH), at_action);
    }
    let sarif = repository.check("chart --set master.maxmemory=4gb -o sarif").out;
    assert!(sarif.contains("chart/templates/redis.yaml") && !sarif.contains("stdin"), "{sarif}");
}

#[test]
fn a_generic_chart_is_rendered_if_only_its_values_name_redis() {
    let Some(repository) = Repository::with_tools("render::generic", &[]) else { return };
    let template =
        "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: [{name: a, image: {{ .Values.run }} }]}";
    repository.write("app/Chart.yaml", "apiVersion: v2\nname: app\nversion: 1.0.0\n");
    repository.write("app/templates/pod.yaml", template);
    assert_eq!(repository.check("app --set run=redis:7.4.6 -o json").json()["summary"]["workloads"], 1);
}

#[test]
fn a_dependency_on_disk_is_rendered_only_with_its_parent() {
    let Some(repository) = Repository::with_tools("render::dependency", &CHART) else { return };
    let dependency = "dependencies: [{name: redis, version: 1.0.0, repository: 'file://../chart'}]";
    repository.write("shop/Chart.yaml", &format!("apiVersion: v2\nname: shop\nversion: 1.0.0\n{dependency}\n"));
    repository.write("shop/values.yaml", "redis:\n  master:\n    maxmemory: 4gb\n");
    assert_eq!(repository.places(".", TOO_HIGH), ["default/shop-master shop/values.yaml:3"]);
    assert_eq!(repository.check(". -o json").json()["summary"]["workloads"], 1);
    assert!(!repository.root().join("shop/charts").exists());
}

#[test]
fn missing_render_tool_is_reported_once_and_fails_only_for_redis() {
    let repository = Repository::new(&BASE);
    repository.write("a/kustomization.yaml", "resources: [../base]\n");
    repository.write("b/kustomization.yaml", "resources: [../base]\n");
    let answer = repository.check(".");
    let line = "plimsoll: ./a/kustomization.yaml:1:1: the overlay (and 1 more) may run Redis and is not judged: \
                kustomize or kubectl was not found on PATH; install it\n";
    assert_eq!((answer.code, answer.err.as_str()), (1, line));
    assert_eq!(repository.check(". --no-render -o json").json()["summary"]["workloads"], 1);
    assert_eq!(Repository::new(&CHART).check(".").code, 1);

    let unrelated = Repository::new(&[
        ("web/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("web/templates/web.yaml", "{{ broken"),
        ("site/kustomization.yaml", "resources: [missing.yaml]\n"),
    ]);
    let answer = unrelated.check(". --strict");
    assert_eq!((answer.code, answer.err.as_str()), (0, ""));
}

#[test]
fn a_failed_rendering_of_redis_fails_the_run_and_quotes_no_secret() {
    let Some(repository) = Repository::with_tools("render::failure", &[BASE.as_slice(), &CHART].concat()) else {
        return;
    };
    repository.write("chart/templates/redis.yaml", &format!("{{{{ fail \"set a host\" }}}}\n{TEMPLATE}"));
    let generator = "secretGenerator: [{name: a, literals: [password=hunter2, broken]}]";
    repository.write("base/kustomization.yaml", &format!("resources: [cache.yaml]\n{generator}\n"));
    let answer = repository.check(".");
    assert_eq!((answer.code, answer.err.lines().count()), (1, 2), "{}", answer.err);
    assert!(answer.err.contains("set a host") && !answer.err.contains("hunter2"), "{}", answer.err);
}

#[test]
fn a_syntax_error_in_a_rendering_is_not_blamed_on_the_chart_file() {
    let Some(repository) = Repository::with_tools("render::syntax_error", &CHART) else { return };
    // Helm accepts a comment without a space before it, although YAML does not.
    let config_map =
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: sql}\ndata:\n  init.sql: |#first\n    SELECT 1;\n";
    repository.write("chart/templates/sql.yaml", config_map);
    let stderr = repository.check("chart").err;
    assert!(stderr.contains("chart/Chart.yaml:1:1: in the rendered output: comments must be separated"), "{stderr}");
}

#[test]
fn a_broken_kustomization_is_not_replaced_by_its_base() {
    for text in ["resources: [../base\n", "resource: [../base]\n", "resources: [../redis]\n"] {
        let Some(repository) = Repository::with_tools("render::broken", &BASE) else { return };
        repository.write("prod/kustomization.yaml", text);
        let answer = repository.check(".");
        assert!(answer.code == 1 && answer.err.contains("prod/kustomization.yaml"), "{text}: {}", answer.err);
    }
}

#[test]
fn a_plugin_is_never_run() {
    let Some(repository) = Repository::with_tools("render::plugin", &BASE) else { return };
    repository.write("base/kustomization.yaml", "resources: [cache.yaml]\ngenerators: [plugin.yaml]\n");
    repository.write("base/plugin.yaml", "apiVersion: example.com/v1\nkind: Sidecars\nmetadata: {name: a}\n");
    let answer = repository.check(". --allow-download");
    assert!(answer.code == 1 && answer.err.contains("it uses the plugin Sidecars"), "{}", answer.err);
}

#[test]
fn git_ignored_folders_are_skipped_unless_given_as_paths() {
    let bad = REDIS.replace("192mb", "4gb");
    let repository = Repository::new(&[
        (".gitignore", "build/\n*.out.yaml\n"),
        ("apps/.gitignore", "/tmp\n"),
        ("apps/tmp/a.yaml", &bad),
        ("apps/build/a.yaml", &bad),
        ("apps/a.out.yaml", &bad),
    ]);
    assert_eq!(repository.places(".", TOO_HIGH), ["/cache apps/a.out.yaml:12"]);
    assert_eq!(repository.places("apps", TOO_HIGH).len(), 1);
    assert_eq!(repository.places("apps/build", TOO_HIGH), ["/cache apps/build/a.yaml:12"]);
}
