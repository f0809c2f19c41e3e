//! On a whole repository, `check` says each thing once, in its place, and ends with what to run next.

use crate::support::repository::{REDIS, Repository, answer};

const RELEASE: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: cache}
spec: {chart: {spec: {chart: redis, sourceRef: {kind: HelmRepository, name: charts}}}}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts}
spec: {url: 'https://charts.example'}
";

const LINKED: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: conf}
data: {master.conf: "maxmemory 2gb\n", replica.conf: "maxmemory 2gb\nreplicaof cache-0 6379\n"}
---
apiVersion: v1
kind: Pod
metadata: {name: cache}
spec:
  initContainers:
    - name: select
      image: redis:7.4.6
      command: [bash, -c]
      args:
        - |
          case "$(hostname)" in
            *-0) ln --force --symbolic /conf/master.conf /run/redis/redis.conf ;;
            *) ln -sf ../../conf/replica.conf /run/redis/redis.conf ;;
          esac
      volumeMounts: &mounts [{name: conf, mountPath: /conf}, {name: run, mountPath: /run/redis}]
  containers:
    - name: redis
      image: redis:8
      args: [/run/redis/redis.conf]
      resources: {limits: {memory: 1Gi}}
      volumeMounts: *mounts
  volumes: [{name: conf, configMap: {name: conf}}, {name: run, emptyDir: {}}]
"#;

fn with_overlays(test: &str, base: &str) -> Option<Repository> {
    let files = [("base/cache.yaml", base), ("base/kustomization.yaml", "resources: [cache.yaml]")];
    let repository = Repository::with_tools(test, &files)?;
    for name in ["dev", "prod", "qa"] {
        repository.write(&format!("{name}/kustomization.yaml"), &format!("namespace: {name}\nresources: [../base]"));
    }
    Some(repository)
}

#[test]
fn unknown_facts_are_merged_over_overlays_and_come_with_advice() {
    let start = REDIS.split("          args").next().unwrap();
    let private = start.replace("redis:7.4.6", "registry.example/team/redis-ha:3");
    let unmounted = format!(
        "{start}          args: [/conf/redis.conf]\n          volumeMounts: [{{name: conf, mountPath: /conf}}]\n      \
         volumes: [{{name: conf, configMap: {{name: conf}}}}]\n"
    );
    for (base, advice) in [(private, "like = \"redis\""), (unmounted, "Add a missing object")] {
        let Some(repository) = with_overlays("unknown_facts_are_merged", &base) else { return };
        let out = repository.check(".").out;
        let section = out.split("Not determined").nth(1).unwrap();
        for once in ["cannot determine", "in 3 overlays: dev, prod, qa", advice, "1 unknown"] {
            assert_eq!(section.matches(once).count(), 1, "{once}: {out}");
        }
        assert_eq!(repository.places(".", "unknown-fact").len(), 3);
    }
}

#[test]
fn notes_are_merged_over_overlays() {
    let Some(repository) = with_overlays("notes_are_merged", &REDIS.replace("apps/v1", "apps/v1beta2")) else { return };
    let err = repository.check(".").err;
    assert!(err.lines().count() == 1 && err.contains("likewise in ./prod/kustomization.yaml, ./qa/"), "{err}");
    assert_eq!(repository.check(". --all").err.lines().count(), 3);
}

#[test]
fn unrendered_client_charts_are_summarized_as_a_count() {
    let Some(repository) = Repository::with_tools("charts_of_clients", &[]) else { return };
    for (name, values) in
        [("web", "url: redis://a"), ("api", "url: redis://a"), ("wiki", "app: {redis: {enabled: true}}")]
    {
        let dependency = "[{name: app, version: 1.0.0, repository: 'https://charts.example'}]";
        let chart = format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\ndependencies: {dependency}\n");
        repository.write(&format!("{name}/Chart.yaml"), &chart);
        repository.write(&format!("{name}/values.yaml"), values);
    }
    let err = repository.check(".").err;
    assert!(err.contains("wiki/") && err.contains("2 overlays, charts or") && !err.contains("web/"), "{err}");
    assert!(repository.check(". --all").err.contains("web/"));
    assert_eq!(repository.check(". -o json").json()["summary"]["notJudged"], 1);
}

#[test]
fn the_summary_agrees_with_fix() {
    let manifest = REDIS.replacen("256Mi", "200Mi", 1);
    let Some(repository) = with_overlays("the_summary_agrees", &manifest) else { return };
    repository.write("plimsoll.toml", "threshold = \"low\"\n[[purpose]]\nvalue = \"cache\"\n");
    repository.write("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n");
    repository.write("shop/templates/cache.yaml", &manifest);
    for command in ["fix .", "fix . --suggested"] {
        let out = repository.check(".").out;
        let (_, promise) = out.split_once(&format!("`plimsoll {command}` repairs ")).expect(&out);
        let (count, _) = promise.split_once(' ').unwrap();
        let fixed = repository.plimsoll(command).out;
        assert!(fixed.contains(&format!("Fixed {count} finding")), "{out}{fixed}");
    }
    assert!(!repository.check(".").out.contains("` repairs "));
}

/// Returns a declared cache, which `fix` may restart.
fn cache_with_small_request() -> String {
    REDIS
        .replacen("256Mi", "200Mi", 1)
        .replace("{name: cache}\n", "{name: cache, annotations: {plimsoll.dev/purpose: cache}}\n")
}

#[test]
fn the_summary_counts_what_fix_repairs_beside_test_data() {
    let small_step = cache_with_small_request();
    let Some(repository) = with_overlays("the_summary_counts_what_fix_repairs", &small_step) else { return };
    repository.write("large.yaml", &REDIS.replace("limits: {memory: 256Mi}", "limits: {memory: 2Gi}"));
    repository.write("tests/cache.yaml", &small_step);
    repository.write("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n");
    repository.write("shop/templates/cache.yaml", &small_step);
    let out = repository.check(".").out;
    assert!(out.contains("`plimsoll fix .` repairs 4 findings."), "{out}");
    let fixed = answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["fix", "."])).out;
    assert!(fixed.contains("Fixed 4 findings"), "{fixed}");
    let out = repository.check(".").out;
    assert!(out.contains("fix (unsafe)") && !out.contains("` repairs "), "{out}");
}

#[test]
fn summary_suggests_allow_download_and_redacts_set_values() {
    let files = [("my apps/cache.yaml", RELEASE), ("my apps/web/Chart.yaml", "name: web")];
    let Some(repository) = Repository::with_tools("the_last_line", &files) else { return };
    let arguments = ["check", "my apps", "--set", "password=hunter2"];
    let out = answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(arguments)).out;
    assert!(out.ends_with("`plimsoll check 'my apps' --set password=VALUE --allow-download`.\n"), "{out}");
    repository.write("my apps/cache.yaml", &RELEASE.replace("redis", "nginx"));
    assert!(!repository.check(".").out.contains("download"));
}

#[test]
fn unjudged_release_is_located_in_its_own_file() {
    let top = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: apps}\nspec:\n  \
        path: ./apps\n  sourceRef: {kind: GitRepository, name: flux-system}\n  postBuild: {substitute: {APP: cache}}\n  \
        patches:\n  - target: {kind: HelmRelease}\n    patch: |\n      apiVersion: helm.toolkit.fluxcd.io/v2\n      \
        kind: HelmRelease\n      metadata: {name: _}\n      spec: {interval: 1h}\n";
    for release in [RELEASE.to_owned(), RELEASE.replace("name: cache", "name: '${APP}'")] {
        let files = [("flux/top.yaml", top), ("apps/cache.yaml", &release)];
        let Some(repository) = Repository::with_tools("a_release_is_placed", &files) else { return };
        assert_eq!(repository.check(". -o json").json()["notJudged"][0]["file"], "./apps/cache.yaml", "{release}");
    }
}

#[test]
fn floating_tag_is_not_flagged_for_a_bug_of_an_old_patch_release() {
    for (tag, is_refused) in [("7-alpine", false), ("7.0.0", true)] {
        let manifest = REDIS.replace("7.4.6", tag).replace("--save, ''", "--save, 900 1");
        let out = Repository::new(&[("cache.yaml", &manifest)]).check(".").out;
        assert!(!out.contains("may refuse") && out.contains("config-not-accepted") == is_refused, "{out}");
    }
}

#[test]
fn symlinked_config_is_read_and_fails_the_run() {
    let repository = Repository::new(&[("cache.yaml", LINKED)]);
    assert_eq!(repository.places(".", "maxmemory-above-ratio").len(), 1);
    assert_eq!(repository.check(". --threshold high").code, 14);
    repository.write("cache.yaml", &LINKED.replacen("2gb", "100mb", 1));
    assert!(repository.check(".").out.contains("cannot determine maxmemory"));
}

#[test]
fn a_generated_copy_is_listed_with_its_source() {
    let source = cache_with_small_request();
    let copy = format!("# This file is generated.\n{source}");
    let repository = Repository::new(&[("release/all.yaml", &copy), ("src/cache.yaml", &source)]);
    let out = repository.check(".").out;
    assert!(out.contains("cache (src/cache.yaml), cache (release/all.yaml)") && out.contains(": 1 high"), "{out}");
    assert!(out.contains("`plimsoll fix .` repairs 2 findings"), "{out}");
    repository.write("release/all.yaml", &copy.replace("200Mi", "100Mi"));
    assert!(repository.check(".").out.contains(": 2 high"));
}

#[test]
fn a_finding_is_placed_in_its_own_object_of_a_template() {
    let server = REDIS.replacen("{name: cache}", "{name: '{{ .Values.b }}'}", 1).replace(", --maxmemory, 192mb", "");
    let web = server.split("- name: redis").next().unwrap().replace(".b", ".a");
    let template = format!("{web}- {{name: web, image: web}}\n---\n{server}");
    let files = [("Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"), ("templates/all.yaml", &template)];
    let Some(repository) = Repository::with_tools("a_finding_is_placed", &files) else { return };
    assert_eq!(
        repository.places(". --set a=web,b=cache", "maxmemory-missing"),
        ["default/cache templates/all.yaml:21"]
    );
}
