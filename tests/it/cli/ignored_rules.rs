//! A rule is switched off, with a reason, in `plimsoll.toml` or on the object that deploys a Redis.

use std::fs;

use crate::support::repository::{REDIS, Repository, answer};

const RULE: &str = "memory-request-below-limit";
const ENTRY: &str = "[[ignore]]\nrule = 'memory-request-below-limit'\nreason = 'nodes are never full'\n";
const ANNOTATIONS: &str =
    "plimsoll.dev/ignore: memory-request-below-limit, plimsoll.dev/ignore-reason: nodes are never full";
const CHART: (&str, &str) = ("chart/Chart.yaml", "apiVersion: v2\nname: cache\nversion: 1.0.0\n");

fn faulty(namespace: &str) -> String {
    let named = REDIS.replace("metadata: {name: cache}", &format!("metadata: {{name: cache, namespace: {namespace}}}"));
    named.replace("requests: {memory: 256Mi}", "requests: {memory: 64Mi}")
}

fn flux(name: &str, annotations: &str) -> String {
    format!(
        "---\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
         metadata: {{name: {name}, namespace: {name}, annotations: {{{annotations}}}}}\n\
         spec: {{chart: {{spec: {{chart: chart, sourceRef: {{kind: GitRepository, name: ours}}}}}}}}\n"
    )
}

fn argo(name: &str, path: &str, annotations: &str) -> String {
    format!(
        "---\napiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {name}, annotations: {{{annotations}}}}}\n\
         spec: {{destination: {{namespace: {name}}}, source: {{path: {path}}}}}\n"
    )
}

/// Returns the namespaces in which the rule's finding counts.
#[track_caller]
fn counted(repository: &Repository) -> Vec<String> {
    repository.places(".", RULE).iter().map(|place| place.split('/').next().unwrap().to_owned()).collect()
}

#[test]
fn the_settings_suppress_a_rule_everywhere_or_in_some_paths() {
    let (first, second) = (faulty("a"), faulty("b"));
    let repository = Repository::new(&[("a/redis.yaml", first.as_str()), ("b/redis.yaml", second.as_str())]);
    repository.write("plimsoll.toml", ENTRY);
    let out = repository.check(".").out;
    assert!(counted(&repository).is_empty() && out.contains("2 suppressed"), "{out}");
    assert!(out.contains(&format!("high {RULE} by plimsoll.toml: nodes are never full")), "{out}");
    assert_eq!(repository.places(". --no-config", RULE).len(), 2);

    repository.write("plimsoll.toml", &format!("{ENTRY}paths = ['a']\n"));
    assert_eq!(counted(&repository), ["b"]);
    answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["fix", ".", "--new"]));
    assert!(fs::read_to_string(repository.root().join("a/redis.yaml")).unwrap().contains("requests: {memory: 64Mi}"));
    assert!(!fs::read_to_string(repository.root().join("b/redis.yaml")).unwrap().contains("64Mi"));
}

#[test]
fn try_disregards_ignore_entries_in_the_settings() {
    let repository = Repository::new(&[("redis.yaml", faulty("a").as_str()), ("plimsoll.toml", ENTRY)]);
    let tried = answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["try", "redis.yaml"]));
    assert!(tried.out.contains(RULE) && tried.out.contains("1 changed"), "{}", tried.out);
}

#[test]
fn invalid_ignore_entry_is_reported_with_its_location() {
    let repository = Repository::new(&[("redis.yaml", REDIS)]);
    for (text, error) in [
        (ENTRY.replace("-limit", ""), "plimsoll.toml:2:8: `memory-request-below` is not a rule"),
        (ENTRY.replace("nodes are never full", " "), "plimsoll.toml:2:8: say why"),
        ("[[ignore]]\nrule = 'pdb-missing'\n".to_owned(), "say why `pdb-missing` is ignored"),
        (format!("{ENTRY}paths = ['gone']\n"), "gone does not exist"),
        (format!("{ENTRY}paths = []\n"), "`paths` is empty"),
        ("ignore = ['pdb-missing']\n".to_owned(), "write `[[ignore]]` for each rule"),
        ("[ignore]\npdb-missing = 'one node'\n".to_owned(), "write `[[ignore]]` for each rule"),
    ] {
        repository.write("plimsoll.toml", &text);
        let checked = repository.check(".");
        assert!(checked.code == 2 && checked.err.contains(error), "{text}: {}", checked.err);
    }
}

#[test]
fn ignore_annotation_on_a_release_applies_only_to_that_release() {
    let template = faulty("{{ .Release.Namespace }} ");
    let files = [CHART, ("chart/templates/redis.yaml", template.as_str())];
    let Some(repository) = Repository::with_tools("ignored_rules::release", &files) else { return };
    repository.write("releases.yaml", &(flux("a", ANNOTATIONS) + &flux("b", "") + &argo("c", "chart", ANNOTATIONS)));
    assert_eq!(counted(&repository), ["b"]);
    let out = repository.check(".").out;
    assert!(out.contains("by annotation plimsoll.dev/ignore of HelmRelease a/a: nodes are never full"), "{out}");

    let (unexplained, misspelt) = (format!("plimsoll.dev/ignore: {RULE}"), ANNOTATIONS.replace("-limit", ""));
    repository.write("releases.yaml", &(flux("a", &unexplained) + &flux("b", &misspelt)));
    assert_eq!(counted(&repository), ["a", "b"]);
    let err = repository.check(".").err;
    assert!(err.contains("HelmRelease a/a: annotation plimsoll.dev/ignore has no effect without a reason"), "{err}");
    assert!(err.contains("releases.yaml:9:") && err.contains("`memory-request-below`, which is not a rule"), "{err}");
}

#[test]
fn ignore_annotation_on_an_application_applies_to_its_folder() {
    let (first, second) = (faulty("a"), faulty("b"));
    let repository = Repository::new(&[("a/redis.yaml", first.as_str()), ("b/redis.yaml", second.as_str())]);
    repository.write("apps.yaml", &(argo("a", "a", ANNOTATIONS) + &argo("b", "b", "")));
    assert_eq!(counted(&repository), ["b"]);
}

#[test]
fn ignore_path_matches_the_file_of_the_finding() {
    let base = faulty("base").replace(", --maxmemory, 192mb", "");
    let patch = base.replace("64Mi", "128Mi");
    let template = faulty("chart").replace("64Mi", "'{{ .Values.request }}'");
    let files = [
        ("base/redis.yaml", base.as_str()),
        ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
        ("dev/kustomization.yaml", "namespace: dev\nresources: [../base]\n"),
        ("prod/kustomization.yaml", "namespace: prod\nresources: [../base]\npatches: [{path: memory.yaml}]\n"),
        ("prod/memory.yaml", patch.as_str()),
        CHART,
        ("chart/templates/redis.yaml", template.as_str()),
        ("chart/values.yaml", "request: 96Mi\n"),
    ];
    for (file, namespace) in [("base/redis.yaml", "dev"), ("prod/memory.yaml", "prod"), ("chart/values.yaml", "chart")]
    {
        let Some(repository) = Repository::with_tools("ignored_rules::file_of_finding", &files) else { return };
        repository.write("plimsoll.toml", &format!("{ENTRY}paths = ['{file}']\n"));
        let left = counted(&repository);
        assert!(left.len() == 2 && !left.contains(&namespace.to_owned()), "{file}: {left:?}");
        let fixed = answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["fix", ".", "--new"]));
        assert_eq!(fixed.code, 0, "{}{}", fixed.out, fixed.err);
        let unfixed = repository.places(". --no-config", RULE);
        assert!(unfixed.len() == 1 && unfixed[0].contains(file), "{unfixed:?}\n{}", fixed.out);
    }
}
