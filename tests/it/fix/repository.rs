//! Repositories with overlays, charts and settings.

use std::fs;

use super::{CACHE, fixed};
use crate::support::command::Answer;
use crate::support::repository::{Repository, answer};

/// It raises the limit. Taken for a workload, it would get a request and a maxmemory.
const PATCH: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache, namespace: shop}
spec: {template: {spec: {containers: [{name: redis, image: 'redis:7.4.6', resources: {limits: {memory: 4Gi}}}]}}}
";

const OVERLAYS: [(&str, &str); 3] = [
    ("base/kustomization.yaml", "resources: [cache.yaml]\n"),
    ("base/cache.yaml", CACHE),
    ("test/kustomization.yaml", "namespace: test\nnamePrefix: test-\nresources: [../base]\n"),
];

fn fix(repository: &Repository, arguments: &str) -> Answer {
    answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).arg("fix").args(arguments.split_whitespace()))
}

fn read(repository: &Repository, name: &str) -> String {
    fs::read_to_string(repository.root().join(name)).unwrap()
}

#[test]
fn a_base_is_fixed_if_it_is_named_and_no_overlay_changes_it() {
    let Some(repository) = Repository::with_tools("fix::a_base_is_fixed", &OVERLAYS) else { return };
    let answer = fix(&repository, "test");
    assert!(answer.out.contains("Deployment test/test-cache  not fixed: rendered from"), "{}", answer.out);
    assert_eq!(read(&repository, "base/cache.yaml"), CACHE);
    let answer = fix(&repository, ".");
    assert!(answer.code == 0 && !answer.out.contains("not fixed"), "{}{}", answer.out, answer.err);
    assert_eq!(read(&repository, "base/cache.yaml"), fixed(CACHE));
}

#[test]
fn a_patched_base_and_its_patch_stay() {
    let Some(repository) = Repository::with_tools("fix::a_patched_base", &OVERLAYS) else { return };
    repository.write("prod/kustomization.yaml", "resources: [../base]\npatches: [{path: large.yaml}]\n");
    repository.write("prod/large.yaml", PATCH);
    let answer = fix(&repository, ".");
    assert!(answer.out.contains("--maxmemory 3072mb") && answer.out.contains("--maxmemory 768mb"), "{}", answer.out);
    for arguments in ["prod/large.yaml", ". --no-render"] {
        fix(&repository, arguments);
    }
    assert_eq!([read(&repository, "base/cache.yaml"), read(&repository, "prod/large.yaml")], [CACHE, PATCH]);
}

#[test]
fn a_base_stays_if_its_overlays_cannot_be_built() {
    let repository = Repository::new(&OVERLAYS);
    let answer = fix(&repository, ".");
    assert_eq!((answer.code, read(&repository, "base/cache.yaml").as_str()), (1, CACHE), "{}", answer.err);
}

#[test]
fn the_fixes_of_a_chart_are_listed() {
    let template = CACHE.replace("1Gi", "{{ .Values.limit }} ");
    let files = [
        ("Chart.yaml", "apiVersion: v2\nname: redis\nversion: 1.0.0\n"),
        ("values.yaml", "limit: 1Gi\n"),
        ("templates/cache.yaml", template.as_str()),
    ];
    let Some(repository) = Repository::with_tools("fix::the_fixes_of_a_chart", &files) else { return };
    let answer = fix(&repository, ". --set limit=2Gi");
    assert!(answer.code == 0 && answer.out.contains("--maxmemory 1536mb"), "{}{}", answer.out, answer.err);
    for (name, text) in files {
        assert_eq!(read(&repository, name), text);
    }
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
fn a_workload_that_flux_or_argo_may_patch_stays() {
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
fn a_base_stays_if_flux_patches_its_overlay() {
    let Some(repository) = Repository::with_tools("fix::a_base_stays_if_flux", &OVERLAYS) else { return };
    for name in ["cache", "test-cache"] {
        repository.write("sync.yaml", &flux("./test", &format!("patches: [{{target: {{name: {name}}}}}]")));
        let answer = fix(&repository, ".");
        assert!(answer.out.contains("test/test-cache  not fixed: patched"), "{}{}", answer.out, answer.err);
        assert_eq!(read(&repository, "base/cache.yaml"), CACHE);
    }
}

#[test]
fn a_fix_that_the_base_cannot_take_is_listed() {
    let mounts = "args: [redis-server, /conf/redis.conf]\n          volumeMounts: [{name: conf, mountPath: /conf}]";
    let cache =
        CACHE.replace("args: [--save, \"\"]", mounts) + "      volumes: [{name: conf, configMap: {name: conf}}]\n";
    let generator =
        "namespace: shop\nresources: [cache.yaml]\nconfigMapGenerator: [{name: conf, files: [redis.conf]}]\n";
    let files = [("cache.yaml", cache.as_str()), ("kustomization.yaml", generator), ("redis.conf", "maxmemory 0\n")];
    let Some(repository) = Repository::with_tools("fix::a_fix_that_the_base", &files) else { return };
    let answer = fix(&repository, ".");
    let (_, left) = answer.out.split_once("not fixed: rendered from").expect(&answer.out);
    assert!(left.contains("maxmemory-missing") && !left.contains("memory-request-below-limit"), "{left}");
    assert_eq!(read(&repository, "cache.yaml"), cache.replace("256Mi", "1Gi"));
}

#[test]
fn a_redis_that_does_not_parse_is_not_called_sound() {
    let broken = CACHE.replace("\"\"]", "\"]");
    let answer = fix(&Repository::new(&[("cache.yaml", broken.as_str())]), "--diff .");
    assert!(answer.code == 1 && answer.err.ends_with("Nothing was fixed.\n"), "{}", answer.err);
}

#[test]
fn the_new_name_of_a_command_is_never_shown() {
    for (args, shown) in [
        ("--rename-command, CONFIG, hunter2", "CONFIG, (redacted)"),
        ("--rename-command CONFIG, hunter2", "CONFIG, (redacted)"),
        ("--rename-command CONFIG hunter2", "CONFIG (redacted)"),
        ("--rename-command, KEYS, '', --rename-command, CONFIG, hunter2", "KEYS, '', --rename-command"),
        ("'--rename-command KEYS \"\" --rename-command CONFIG hunter2'", "KEYS \"\" --rename-command"),
        ("--save, ''] # sentinel rename-command main CONFIG hunter2 [", "main CONFIG (redacted)"),
    ] {
        let cache = CACHE.replace("--save, \"\"", args);
        let answer = fix(&Repository::new(&[("cache.yaml", cache.as_str())]), "--diff .");
        assert!(answer.out.contains(shown) && !answer.out.contains("hunter2"), "{args}: {}{}", answer.out, answer.err);
    }
}
