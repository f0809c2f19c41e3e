//! Repositories with overlays, charts and settings.

use std::fs;

use super::{CACHE, EDIT_ONLY, fixed};
use crate::support::command::Answer;
use crate::support::repository::{Repository, answer};

const OVERLAYS: [(&str, &str); 3] = [
    ("base/kustomization.yaml", "resources: [cache.yaml]\n"),
    ("base/cache.yaml", CACHE),
    ("test/kustomization.yaml", "namespace: test\nnamePrefix: test-\nresources: [../base]\n"),
];

fn fix(repository: &Repository, arguments: &str) -> Answer {
    answer(
        repository
            .command(env!("CARGO_BIN_EXE_plimsoll"))
            .arg("fix")
            .args(EDIT_ONLY)
            .args(arguments.split_whitespace()),
    )
}

fn read(repository: &Repository, name: &str) -> String {
    fs::read_to_string(repository.root().join(name)).unwrap()
}

#[test]
fn base_is_not_edited_if_its_overlays_cannot_be_built() {
    let repository = Repository::new(&OVERLAYS);
    let answer = fix(&repository, ".");
    assert_eq!((answer.code, read(&repository, "base/cache.yaml").as_str()), (1, CACHE), "{}", answer.err);
}

#[test]
fn test_data_is_fixed_only_if_it_is_named() {
    let data = ["tests/data/a.yaml", "pkg/testdata/a.yaml", "src/__fixtures__/a.yaml", "test/e2e/a.yaml"];
    let environments = ["deploy/test/a.yaml", "overlays/tests/a.yaml"];
    let files: Vec<_> = data.iter().chain(&environments).map(|name| (*name, CACHE)).collect();
    let repository = Repository::new(&files);
    let answer = fix(&repository, ".");
    assert!(answer.code == 0 && answer.err.contains("left out as test data"), "{}", answer.err);
    assert_eq!(data.map(|name| read(&repository, name)), [CACHE; 4]);
    assert_eq!(environments.map(|name| read(&repository, name)), [fixed(CACHE), fixed(CACHE)]);
    fix(&repository, "tests");
    assert_eq!(read(&repository, data[0]), fixed(CACHE));
}

#[test]
fn settings_and_excludes_are_heeded() {
    let settings = ("plimsoll.toml", "paths = [\"k8s\"]\nexclude = [\"b.yaml\"]\n");
    let names = ["k8s/a.yaml", "k8s/b.yaml", "k8s/c.yaml", "d.yaml"];
    let repository = Repository::new(&[&names.map(|name| (name, CACHE))[..], &[settings]].concat());
    let answer = fix(&repository, "--exclude c.yaml");
    assert_eq!(
        names.map(|name| read(&repository, name)),
        [fixed(CACHE).as_str(), CACHE, CACHE, CACHE],
        "{}",
        answer.err
    );
}

fn flux(path: &str, fields: &str) -> String {
    let head = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: app}";
    format!("{head}\nspec: {{path: '{path}', {fields}}}\n")
}

fn argo(path: &str, fields: &str) -> String {
    let head = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: app}";
    format!("{head}\nspec: {{source: {{path: '{path}', kustomize: {{{fields}}}}}}}\n")
}

#[test]
fn workload_that_flux_or_argo_may_patch_is_not_edited() {
    for (path, fields, is_patched) in [
        ("./app", "patches: [{target: {kind: Deployment, name: cache}}]", true),
        ("./", "patches: [{target: {name: 'ca.*'}}]", true),
        ("app", "patches: [{target: {name: '${NAME}', labelSelector: 'tier!=web'}}]", true),
        ("app", "patches: [{patch: '{kind: Deployment, metadata: {name: cache}}'}]", true),
        ("app", "components: [../large]", true),
        ("app", "patches: [{target: {kind: Ingress}}, {target: {name: cache-ui}}]", false),
        ("app", "patches: [{target: {labelSelector: tier=web}}]", false),
        ("app", "patches: [{patch: '{kind: Deployment, metadata: {name: web}}'}]", false),
        ("other", "patches: [{target: {kind: Deployment}}]", false),
    ] {
        for owner in [flux(path, fields), argo(path, fields)] {
            let files = [("app/cache.yaml", CACHE), ("other/empty.yaml", ""), ("sync.yaml", owner.as_str())];
            let repository = Repository::new(&files);
            let note = "may change Deployment shop/cache, and are not applied";
            assert_eq!(repository.check(".").err.contains(note), is_patched, "{owner}");
            let answer = fix(&repository, ".");
            assert_eq!(answer.out.contains("2 findings left to fix by hand"), is_patched, "{owner}{}", answer.out);
            let expected = if is_patched { CACHE.to_owned() } else { fixed(CACHE) };
            assert_eq!(read(&repository, "app/cache.yaml"), expected, "{owner}");
        }
    }
}

#[test]
fn diff_of_an_unparsable_redis_manifest_exits_1() {
    let broken = CACHE.replace("\"\"]", "\"]");
    let answer = fix(&Repository::new(&[("cache.yaml", broken.as_str())]), "--diff .");
    assert!(answer.code == 1 && answer.err.contains("Nothing was fixed.\n"), "{}", answer.err);
}

#[test]
fn rename_command_target_is_redacted_in_diffs() {
    for (args, shown) in [
        ("--rename-command, CONFIG, hunter2", "CONFIG, (redacted)"),
        ("--rename-command CONFIG, hunter2", "CONFIG, (redacted)"),
        ("--rename-command CONFIG hunter2", "CONFIG (redacted)"),
        ("--rename-command, KEYS, '', --rename-command, CONFIG, hunter2", "KEYS, '', --rename-command"),
        // This line gets no edit, so it is left out.
        ("'--rename-command KEYS \"\" --rename-command CONFIG hunter2'", "@@\n           resources:"),
        ("--save, ''] # sentinel rename-command main CONFIG hunter2 [", "main CONFIG (redacted)"),
    ] {
        let cache = CACHE.replace("--save, \"\"", args);
        let answer = fix(&Repository::new(&[("cache.yaml", cache.as_str())]), "--diff .");
        assert!(answer.out.contains(shown) && !answer.out.contains("hunter2"), "{args}: {}{}", answer.out, answer.err);
    }
}
