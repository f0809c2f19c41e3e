//! Charts of Applications with a values file for each environment, and overlays whose Secrets come from a plugin.

use super::render::TOO_HIGH;
use crate::support::command::root;
use crate::support::repository::{REDIS, Repository, answer};

const APPLICATION: &str = "\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: login}
spec:
  destination: {namespace: '{{ .Values.team }}{{ .Values.name }}'}
  source: {path: login, helm: {valueFiles: ['values-{{ .Values.name }}.yaml']}}
";

fn repository(test: &str) -> Option<Repository> {
    Repository::with_tools(
        test,
        &[
            ("root/Chart.yaml", "apiVersion: v2\nname: root\nversion: 1.0.0\n"),
            ("root/values.yaml", "name: ''\n"),
            ("root/templates/login.yaml", APPLICATION),
            ("login/Chart.yaml", "apiVersion: v2\nname: login\nversion: 1.0.0\n"),
            ("login/templates/redis.yaml", &REDIS.replace("192mb", "{{ .Values.size }}")),
            ("login/values-dev.yaml", "size: 2gb\n"),
            ("login/values-prod.yaml", "size: 4gb\n"),
        ],
    )
}

#[test]
fn environment_values_are_judged_and_fail_the_run() {
    let Some(repository) = repository("environments::files") else { return };
    repository.write("root/values-common.yaml", "team: a-\n");
    repository.write("root/values-dev.yaml", "name: dev\n");
    repository.write("root/envs/prod.yaml", "name: prod\n");
    let expected = ["a-dev/cache login/values-dev.yaml:1", "a-prod/cache login/values-prod.yaml:1"];
    assert_eq!(repository.places(".", TOO_HIGH), expected);
    let answer = repository.check(".");
    assert!(answer.code == 14 && !answer.err.contains("not judged"), "{}", answer.err);
}

#[test]
fn environments_are_followed_behind_a_bootstrap_chart_without_values() {
    let Some(repository) = repository("environments::bootstrap") else { return };
    repository.write("root/values-prod.yaml", "name: prod\n");
    repository.write("bootstrap/Chart.yaml", "apiVersion: v2\nname: bootstrap\nversion: 1.0.0\n");
    repository.write("bootstrap/templates/root.yaml", &APPLICATION.replace("login", "root"));
    assert_eq!(repository.places(".", TOO_HIGH), ["prod/cache login/values-prod.yaml:1"]);
}

#[test]
fn suggested_settings_entry_renders_values_from_another_folder() {
    let Some(repository) = repository("environments::entry") else { return };
    repository.write("sites/a.yaml", "name: prod\n");
    let said = repository.check(".").err;
    assert!(!said.contains("off by default"), "{said}");
    let lines: Vec<&str> =
        said.split_once("write the lines").unwrap().1.split('`').skip(1).step_by(2).take(3).collect();
    repository.write("plimsoll.toml", &lines.join("\n").replace("FILE", "sites/a.yaml"));
    assert_eq!(repository.places(".", TOO_HIGH), ["prod/cache login/values-prod.yaml:1"]);
}

#[test]
fn an_overlay_is_judged_and_fixed_without_its_plugin_for_secrets() {
    let cache = REDIS.replace(", --maxmemory, 192mb", "");
    let files = [
        ("kustomization.yaml", "resources: [cache.yaml]\ngenerators: [secrets.yaml]\n"),
        ("secrets.yaml", "{apiVersion: viaduct.ai/v1, kind: ksops, metadata: {name: a}, files: [a.enc.yaml]}"),
        ("cache.yaml", &cache),
    ];
    let Some(repository) = Repository::with_tools("environments::plugin", &files) else { return };
    let checked = repository.check(".");
    assert!(
        checked.out.contains("maxmemory-missing") && checked.err.contains("without the Secrets of the plugin ksops"),
        "{}",
        checked.err
    );
    answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["fix", ".", "--new"]));
    assert!(std::fs::read_to_string(repository.root().join("cache.yaml")).unwrap().contains("152mb"));
}

#[test]
fn ignored_denial_does_not_fail_a_same_named_workload_in_another_overlay() {
    let Some(repository) = Repository::with_tools("environments::namesakes", &[]) else { return };
    for overlays in ["dev", "prod", "dev prod", "prod dev"] {
        let arguments = format!("check {overlays} --profile production --policy policy.yaml --fail-on deny -o junit");
        let mut command = repository.command(env!("CARGO_BIN_EXE_plimsoll"));
        let checked =
            answer(command.current_dir(root().join("tests/fixtures/two-environments")).args(arguments.split(' ')));
        assert_eq!(checked.code, 0, "{overlays}: {}", checked.err);
        assert!(checked.out.contains("auth-missing") && !checked.out.contains("<failure"), "{}", checked.out);
    }
}
