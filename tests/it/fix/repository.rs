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
