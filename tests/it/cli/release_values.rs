//! A release is rendered with the values that Flux or Argo CD would give it, or it is named as not judged.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use crate::support::control_plane::tool;
use crate::support::repository::{REDIS, Repository, answer};

const POD: &str = "\
apiVersion: v1
kind: Pod
metadata: {name: {{ .Release.Name }}, annotations: {host: '{{ tpl (.Values.host | default \"\") . }}'}}
spec:
  containers:
    - name: redis
      image: redis:7.4.6
      args: [--maxmemory, {{ .Values.size | default .Values.maxmemory | default \"9gb\" }}]
      resources: {limits: {memory: 64Mi}}
";

/// Every maxmemory is too high for it, so that a finding shows the value. Its name gives no sign of Redis.
const CHART: [(&str, &str); 6] = [
    ("chart/Chart.yaml", "apiVersion: v2\nname: cache\nversion: 1.0.0\n"),
    ("chart/values.yaml", "maxmemory: 1gb\n"),
    ("chart/templates/pod.yaml", POD),
    ("chart/envs/a.yaml", "maxmemory: 2gb\n"),
    ("chart/envs/b.yaml", "maxmemory: 3gb\n"),
    ("chart/empty.yaml", "other: 1\n"),
];

const MAPS: &str = "\
{apiVersion: v1, kind: ConfigMap, metadata: {name: one, namespace: shop}, data: {size: \"'4gb'\"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: all, namespace: shop}, data: {values.yaml: 'maxmemory: 5gb'}}
";

fn flux(chart: &str, spec: &str) -> String {
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: a, namespace: shop}}\nspec:\n  \
         chart: {{spec: {{chart: chart, sourceRef: {{kind: GitRepository, name: ours}}, {chart}}}}}\n  {spec}\n"
    )
}

fn argo(helm: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: a}}\n\
         spec: {{destination: {{namespace: shop}}, source: {{path: chart, helm: {{{helm}}}}}}}\n"
    )
}

fn argo_set(generator: &str, helm: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {{name: all}}\nspec:\n  goTemplate: true\n  \
         generators: [{generator}]\n  template:\n    metadata: {{name: '{{{{ .name }}}}'}}\n    \
         spec: {{destination: {{namespace: shop}}, source: {{path: chart, helm: {{{helm}}}}}}}\n"
    )
}

/// Returns `namespace/name maxmemory` for each workload.
#[track_caller]
fn judge(repository: &Repository, arguments: &str) -> Vec<String> {
    let report = repository.check(&format!("{arguments} -o json")).json();
    let mut judged = Vec::new();
    for found in report["findings"].as_array().unwrap().iter().filter(|it| it["rule"] == "maxmemory-above-ratio") {
        let size = found["message"].as_str().unwrap().split(' ').find(|word| word.ends_with("gb")).unwrap();
        let [namespace, name] = ["namespace", "name"].map(|key| found["workload"][key].as_str().unwrap());
        judged.push(format!("{namespace}/{name} {size}"));
    }
    judged
}

#[test]
fn flux_values_are_merged_as_flux_does() {
    let Some(repository) = Repository::with_tools("release_values::flux", &CHART) else { return };
    repository.write("maps.yaml", MAPS);
    repository.write("other/kustomization.yaml", "configMapGenerator: [{name: made, files: [values.yaml=b.yaml]}]\n");
    repository.write("other/b.yaml", "size: 6gb\n");
    let one = "{kind: ConfigMap, name: one, valuesKey: size, targetPath: maxmemory}";
    for (release, size) in [
        (flux("valuesFiles: [chart/empty.yaml]", ""), "9gb"),
        (flux("", &format!("valuesFrom: [{{kind: ConfigMap, name: all}}, {one}]")), "4gb"),
        (flux("", &format!("valuesFrom: [{one}, {{kind: ConfigMap, name: all}}]")), "5gb"),
        (flux("", "valuesFrom: [{kind: ConfigMap, name: made}]"), "6gb"),
    ] {
        repository.write("release.yaml", &release);
        assert_eq!(judge(&repository, "."), [format!("shop/a {size}")], "{release}");
    }
}

#[test]
fn argo_cd_values_are_merged_as_argo_cd_does() {
    let Some(repository) = Repository::with_tools("release_values::argo", &CHART) else { return };
    let own =
        "{list: {elements: [{name: b}], template: {spec: {source: {path: '', helm: {valueFiles: [envs/b.yaml]}}}}}}";
    for (release, expected) in [
        (argo("valueFiles: ['envs/*.yaml']"), "shop/a 3gb"),
        (argo("valueFiles: ['envs/$ARGOCD_APP_NAME.yaml'], ignoreMissingValueFiles: true"), "shop/a 2gb"),
        (argo("namespace: other"), "other/a 1gb"),
        (argo_set(own, ""), "shop/b 3gb"),
        (argo_set("{clusters: {}}", "values: 'host: {{ .name }}.example'"), "shop/all 1gb"),
        (argo_set("{clusters: {}}", "valueFiles: ['envs/{{ .name }}.yaml']"), "shop/a 2gb, shop/b 3gb"),
    ] {
        repository.write("release.yaml", &release);
        assert_eq!(judge(&repository, ".").join(", "), expected, "{release}");
    }
    let folders = "{git: {directories: [{path: 'ch*'}]}}";
    let by_folder = argo_set(folders, "valueFiles: [envs/b.yaml]").replace("path: chart", "path: '{{ .path.path }}'");
    repository.write("release.yaml", &by_folder.replace(".name", ".path.basename"));
    assert_eq!(judge(&repository, "."), ["shop/chart 3gb"]);
    repository.write("release.yaml", &argo(""));
    repository.write("chart/.argocd-source.yaml", "helm: {parameters: [{name: maxmemory, value: 7gb}]}");
    assert_eq!(judge(&repository, "."), ["shop/a 7gb"]);
}

#[test]
fn release_with_unknown_values_is_reported_and_not_judged_by_defaults() {
    let Some(repository) = Repository::with_tools("release_values::unknown", &CHART) else { return };
    let secret = "---\n{apiVersion: v1, kind: Secret, metadata: {name: extra}}\n";
    for (release, reason) in [
        (flux("", "valuesFrom: [{kind: Secret, name: extra, optional: true}]") + secret, "Secret extra"),
        (argo("fileParameters: [{name: a, path: a}]"), "helm.fileParameters"),
        (argo("valueFiles: ['absent/*.yaml']"), "absent/*.yaml"),
        (argo_set("{clusters: {}}", "values: '{{ toYaml .values }}'"), "filled in by Argo CD"),
    ] {
        repository.write("release.yaml", &release);
        let answer = repository.check(". --strict -o json");
        assert!(answer.code == 1 && answer.err.contains(reason), "{release}: {}", answer.err);
        assert_eq!(answer.json()["summary"]["workloads"], 0, "{release}");
    }
}

#[test]
fn kube_version_and_api_versions_reach_helm_and_errors_name_the_option() {
    let Some(repository) = Repository::with_tools("release_values::cluster", &CHART[..3]) else { return };
    repository.write("chart/Chart.yaml", &format!("{}kubeVersion: 1.19.x\n", CHART[0].1));
    let needs = "{{ if not (.Capabilities.APIVersions.Has \"a.example/v1\") }}{{ fail \"no operator\" }}{{ end }}";
    repository.write("chart/templates/pod.yaml", &format!("{needs}\n{POD}"));
    for (arguments, option) in [(".", "--kube-version"), (". --kube-version 1.19.0", "--set KEY=VALUE")] {
        let answer = repository.check(arguments);
        assert!(answer.code == 1 && answer.err.contains(option), "{}", answer.err);
    }
    assert_eq!(repository.check(". --kube-version new").code, 2);
    let options = "--kube-version 1.19.0 --api-versions a.example/v1";
    assert_eq!(judge(&repository, &format!(". {options}")), ["default/cache 1gb"]);
    repository.write(
        "overlay/kustomization.yaml",
        "helmGlobals: {chartHome: ..}\nhelmCharts: [{name: chart, releaseName: b}]\nnamespace: b",
    );
    assert_eq!(judge(&repository, &format!("overlay {options}")).len(), 1);
    repository
        .write("own.toml", "[[chart]]\npath = 'chart'\nkube-version = '1.19.0'\napi-versions = ['a.example/v1']\n");
    assert_eq!(judge(&repository, "chart --config own.toml"), ["default/cache 1gb"]);
    repository.write("release.yaml", &argo("kubeVersion: 1.19.0, apiVersions: [a.example/v1]"));
    assert_eq!(judge(&repository, "release.yaml --kube-version 1.30.0"), ["shop/a 1gb"]);
}

#[test]
fn a_missing_dependency_is_left_out_and_fails_the_run_only_if_it_is_a_redis() {
    let Some(repository) = Repository::with_tools("release_values::dependency", &CHART) else { return };
    for (name, is_on, code, is_named) in
        [("mailer", true, 14, true), ("redis", false, 14, false), ("redis", true, 1, true)]
    {
        let dependency =
            format!("{{name: {name}, version: 2.0.0, repository: 'https://charts.example', condition: wanted}}");
        repository.write("chart/Chart.yaml", &format!("{}dependencies: [{dependency}]\n", CHART[0].1));
        let answer = repository.check(&format!(". --set wanted={is_on} -o json"));
        assert_eq!((answer.code, answer.err.contains(&format!("{name} 2.0.0"))), (code, is_named), "{}", answer.err);
        assert_eq!(answer.json()["summary"]["workloads"], 1);
    }
}

/// Returns a file that gets a line for each run of Helm.
fn log_helm(repository: &mut Repository) -> PathBuf {
    let (log, helm) = (repository.root().join("../helm.log"), repository.root().join("../bin/helm"));
    let script = format!("#!/bin/sh\necho >>{}\nexec {} \"$@\"\n", log.display(), tool("helm").unwrap().display());
    repository.write("../bin/helm", &script);
    fs::set_permissions(&helm, fs::Permissions::from_mode(0o755)).unwrap();
    repository.path = helm.parent().unwrap().display().to_string();
    log
}

#[test]
fn chart_with_dependencies_is_rendered_only_if_it_may_run_or_use_redis() {
    let Some(mut repository) = Repository::with_tools("release_values::dependencies", &[]) else { return };
    let log = log_helm(&mut repository);
    let write_chart = |name: &str, dependency: &str| {
        let fields = format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\ndependencies: [{dependency}]\n");
        repository.write(&format!("{name}/Chart.yaml"), &fields);
    };
    write_chart("shop", "{name: middle, version: 1.0.0, repository: 'file://../middle'}");
    write_chart("middle", "{name: deep, version: 1.0.0, repository: 'file://../deep'}");
    write_chart("deep", "");
    write_chart("ingress", "{name: proxy, version: 1.0.0, repository: 'https://charts.example'}");
    let told = repository.check("shop ingress");
    assert!(told.code == 0 && told.err.contains("skipped: chart proxy 1.0.0 must be downloaded"), "{}", told.err);
    let server = "metadata: {name: a, labels: {a: b}}\nspec: {containers: [{name: a, image: redis}]}";
    for (name, may_be_client) in [("redis", false), ("cache", true)] {
        let service = format!("metadata: {{name: {name}}}\nspec: {{selector: {{a: b}}, ports: [port: 6379]}}");
        let text = format!("apiVersion: v1\nkind: Pod\n{server}\n---\napiVersion: v1\nkind: Service\n{service}\n");
        repository.write("server.yaml", &text);
        repository.check("shop ingress server.yaml");
        assert_eq!(log.exists(), may_be_client);
    }
    repository.write("deep/templates/pod.yaml", POD);
    assert_eq!(judge(&repository, "shop ingress"), ["default/shop 9gb"]);
}

#[test]
fn a_chart_is_rendered_again_only_if_a_server_reads_its_secret() {
    let Some(mut repository) = Repository::with_tools("release_values::secrets", &CHART) else { return };
    let log = log_helm(&mut repository);
    repository.write("release.yaml", &argo(""));
    repository.write("chart/templates/secret.yaml", "apiVersion: v1\nkind: Secret\nmetadata: {name: ours}\n");
    for (secret, runs) in [("theirs", 1), ("ours", 2)] {
        repository.write("chart/templates/pod.yaml", &format!("{POD}      envFrom: [secretRef: {{name: {secret}}}]\n"));
        assert_eq!(judge(&repository, "."), ["shop/a 1gb"]);
        assert_eq!(fs::read_to_string(&log).unwrap().lines().count(), runs);
        fs::remove_file(&log).unwrap();
    }
}

#[test]
fn helm_runs_once_for_equal_releases_and_never_with_unused_defaults() {
    let Some(mut repository) = Repository::with_tools("release_values::once", &CHART) else { return };
    repository.write("apps/Chart.yaml", "apiVersion: v2\nname: apps\nversion: 1.0.0\n");
    let release = argo("valueFiles: [envs/a.yaml], releaseName: a");
    repository
        .write("apps/templates/apps.yaml", &format!("{release}---\n{}", release.replace("{name: a}", "{name: b}")));
    let log = log_helm(&mut repository);
    let mut judged = judge(&repository, ".");
    judged.dedup();
    assert_eq!(judged, ["shop/a 2gb"]);
    assert_eq!(fs::read_to_string(log).unwrap().lines().count(), 2);
    assert_eq!(repository.check(". -o json").json()["workloads"][0]["file"], "./chart/Chart.yaml");
}

#[test]
fn try_renders_as_check_does() {
    let Some(repository) = Repository::with_tools("release_values::try", &CHART) else { return };
    repository.write("release.yaml", &argo("valueFiles: [envs/a.yaml]"));
    let told = answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["try", "."]));
    assert!(told.code == 0 && told.out.contains("pod/a ") && told.out.contains("2gb"), "{}{}", told.out, told.err);
}

#[test]
fn flux_target_path_precedence_matches_flux() {
    let Some(repository) = Repository::with_tools("release_values::target", &CHART) else { return };
    repository.write("chart/templates/pod.yaml", &POD.replace(".Values.size", "(.Values.redis).size"));
    repository.write("maps.yaml", &MAPS.replace("maxmemory: 5gb", "redis: {a: b}"));
    let target = |path: &str| format!("{{kind: ConfigMap, name: one, valuesKey: size, targetPath: {path}}}");
    for (references, values, size) in [
        (target("redis.size"), "redis: {size: 2gb}", "4gb"),
        (target("maxmemory"), "maxmemory: 2gb", "2gb"),
        (format!("{{kind: ConfigMap, name: all}}, {}", target("redis.size")), "redis: {size: 2gb}", "2gb"),
    ] {
        repository.write("release.yaml", &flux("", &format!("valuesFrom: [{references}]\n  values: {{{values}}}")));
        assert_eq!(judge(&repository, "."), [format!("shop/a {size}")], "{references}");
    }
    repository.write("maps.yaml", &MAPS.replace("'4gb'", "{a,b,c}"));
    repository.write("chart/templates/pod.yaml", &POD.replace(".Values.size", "printf \"%dgb\" (len .Values.size)"));
    repository.write("release.yaml", &flux("", &format!("valuesFrom: [{}]", target("size, literal: true"))));
    assert_eq!(judge(&repository, "."), ["shop/a 7gb"]);
}

#[test]
fn flux_shortens_a_release_name_and_adds_common_metadata() {
    let Some(repository) = Repository::with_tools("release_values::metadata", &CHART) else { return };
    repository.write("release.yaml", &flux("", &format!("targetNamespace: {}", "a".repeat(60))));
    assert!(judge(&repository, ".")[0].ends_with("aaa-d6c0c4d92e03 1gb"));
    repository.write("release.yaml", &flux("", "commonMetadata: {annotations: {plimsoll.dev/ignore: '*'}}"));
    assert_eq!(repository.check(". --require-workloads").code, 0);
}

#[test]
fn application_set_generators_expand_as_in_argo_cd() {
    let Some(repository) = Repository::with_tools("release_values::generators", &CHART) else { return };
    repository.write("sites/a.yaml", "{name: a, size: 2gb}");
    repository.write("sites/eu/b.yaml", "{name: b, size: 3gb}");
    let files = "git: {files: [{path: sites/*.yaml}]}";
    let by_region = "{list: {elements: [{region: eu}]}}, {git: {files: [{path: 'sites/{{ .region }}/*'}]}}";
    let larger = "{list: {elementsYaml: '[{name: b, size: 4gb}, {name: c}]'}}";
    for (generator, expected) in [
        (files.to_owned(), "shop/a 2gb, shop/b 3gb"),
        (format!("{files}, selector: {{matchLabels: {{path.basename: eu}}}}"), "shop/b 3gb"),
        (
            format!("{files}, selector: {{matchExpressions: [{{key: name, operator: NotIn, values: [b]}}]}}"),
            "shop/a 2gb",
        ),
        (format!("matrix: {{generators: [{by_region}]}}"), "shop/b 3gb"),
        (format!("merge: {{mergeKeys: [name], generators: [{{{files}}}, {larger}]}}"), "shop/a 2gb, shop/b 4gb"),
    ] {
        repository.write("release.yaml", &argo_set(&format!("{{{generator}}}"), "values: 'size: {{ .size }}'"));
        assert_eq!(judge(&repository, ".").join(", "), expected, "{generator}");
    }
    let clusters = "{clusters: {values: {size: 5gb}}, selector: {matchLabels: {name: a}}}";
    repository.write("release.yaml", &argo_set(clusters, "values: 'size: {{ .values.size }}'"));
    assert_eq!(judge(&repository, "."), ["shop/all 5gb"]);
}

#[test]
fn a_hydrators_release_fails_a_run() {
    let Some(repository) = Repository::with_tools("release_values::hydrator", &CHART) else { return };
    for (helm, code) in [("valueFiles: [absent.yaml]}", 1), ("valueFiles: [envs/a.yaml]}", 14)] {
        repository.write("release.yaml", &argo(helm).replace("source:", "sourceHydrator: {drySource:"));
        assert_eq!(repository.check("release.yaml").code, code);
    }
    assert_eq!(judge(&repository, "."), ["shop/a 2gb"]);
}

#[test]
fn unsupported_deployer_field_is_reported_and_fails_the_run() {
    let Some(repository) = Repository::with_tools("release_values::fields", &CHART) else { return };
    repository.write("plain/cache.yaml", REDIS);
    let sync = "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: a}, \
                spec: {path: plain, interval: 1h, postBuild: {new: 1}}}";
    for (object, field) in [
        (flux("", "upgrade: {force: true, preserveValues: true}"), "spec.upgrade.preserveValues"),
        (argo("skipCrds: true, valuesFiles: [a]"), "spec.source.helm.valuesFiles"),
        (argo_set("{matrix: {generators: [{clusters: {}}, {oci: {a: b}}]}}", ""), "generators.oci"),
        (
            argo_set("{clusters: {}}", "images: [a]").replace("chart, helm", "plain, kustomize"),
            "spec.source.kustomize.images",
        ),
        (sync.to_owned(), "spec.postBuild.new"),
        (sync.replace("path: plain", "sourceRef: {name: flux-system}"), "spec.postBuild.new"),
    ] {
        repository.write("release.yaml", &object);
        let answer = repository.check(".");
        assert!(answer.code == 1 && answer.err.contains(&format!("not applied: {field};")), "{field}: {}", answer.err);
    }
}
