//! Releases of helmfile: those without templates are rendered, and the others are named.

use super::gate::{edit, init, keep_state, open, read};
use super::{CHART, Compared, QUEUE, edited, without_namespace};
use crate::support::repository::Repository;

const HELMFILE: &str = "\
releases:
  - name: jobs
    namespace: shop
    chart: ./chart
    values: [jobs.yaml, {size: 4Gi}]
    set: [{name: image.tag, value: 7.4.11}]
";

fn with_own_chart(test: &str) -> Option<Repository> {
    let edits = [("4Gi", "{{ .Values.size }}"), ("7.4.11", "{{ .Values.image.tag }}"), ("1Gi", "{{ .Values.memory }}")];
    let template = without_namespace(&edited(QUEUE, &edits));
    let files = [
        ("helmfile.yaml", HELMFILE),
        ("jobs.yaml", "{size: 1Gi, memory: 1Gi}"),
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "{size: 2Gi, memory: 8Gi, image: {tag: 8.2.9}}"),
        ("chart/templates/redis.yaml", &template),
    ];
    Repository::with_tools(test, &files)
}

fn compare(repository: &Repository) -> Compared {
    Compared::of(&repository.check(". --before ../old -o json"))
}

#[test]
fn a_plain_release_is_compared_with_all_its_values() {
    for (file, old, new, rule) in [
        ("helmfile.yaml", "4Gi", "8Gi", "immutable-field-changed"),
        ("helmfile.yaml", "7.4.11", "6.2.24", "image-cannot-read-data"),
        ("helmfile.yaml", "namespace: shop", "namespace: web", "data-left-behind"),
        ("helmfile.yaml", "namespace: shop", "namespace: shop\n    installed: false", "data-left-behind"),
        ("jobs.yaml", "memory: 1Gi", "memory: 256Mi", "memory-limit-below-data"),
    ] {
        let Some(repository) = with_own_chart("helmfile::a_plain_release") else { return };
        keep_state(&repository);
        // The inline value overrides this one.
        edit(&repository, "jobs.yaml", "size: 1Gi", "size: 3Gi");
        compare(&repository).passes_as(&[]);
        edit(&repository, file, old, new);
        let compared = compare(&repository);
        assert!(compared.code >= 13 && compared.has(rule), "{new}: {compared:#?}");
    }
}

#[test]
fn release_with_templated_or_external_values_is_not_evaluated() {
    for (old, new) in [
        ("4Gi", "'{{ .Values.size }}'"),
        ("4Gi", "'ref+vault://shop#/size'"),
        ("jobs.yaml", "absent.yaml"),
        ("jobs.yaml", "jobs.yaml.gotmpl"),
        ("value: 7.4.11", "file: jobs.yaml"),
        ("namespace: shop", "secrets: [jobs.yaml]"),
        ("namespace: shop", "condition: jobs.enabled"),
        ("value: 7.4.11", "value: ''"),
        ("releases:", "defaultInherit: common\nreleases:"),
        ("releases:", "lockFilePath: prod.lock\nreleases:"),
        ("releases:", "helmDefaults: {args: [--set, a=b]}\nreleases:"),
    ] {
        let Some(repository) = with_own_chart("helmfile::a_release_that_gets_more") else { return };
        repository.write("jobs.yaml.gotmpl", "memory: {{ .Values.memory }}");
        edit(&repository, "helmfile.yaml", old, new);
        let said = repository.check(".").err;
        assert!(said.contains("Plimsoll does not run helmfile"), "{new}: {said}");
    }
}

#[test]
fn a_remote_chart_is_needed_only_for_a_change_of_its_own_release() {
    let Some(repository) = open("helmfile") else { return };
    let answer = repository.plimsoll("init -y");
    assert!(answer.out.starts_with("Judged no Redis.") && answer.out.contains("--charts DIR"), "{}", answer.out);
    assert!(!read(&repository, "plimsoll.toml").contains("exclude"));
    keep_state(&repository);
    edit(&repository, "helmfile.yaml", "1.4.0", "1.4.1");
    compare(&repository).passes_as(&[]);
    edit(&repository, "config/redis.yaml", "1Gi", "64Mi");
    assert_eq!(compare(&repository).code, 1);

    repository.write("../charts/redis-ha/Chart.yaml", "{apiVersion: v2, name: redis-ha, version: 4.34.13}");
    let template = edited(QUEUE, &[("1Gi", "{{ .Values.redis.resources.limits.memory }} ")]);
    repository.write("../charts/redis-ha/templates/redis.yaml", &template);
    Compared::of(&repository.check(". --before ../old --charts ../charts -o json"))
        .fails_for("high memory-limit-below-data", "64Mi");
}

#[test]
fn suggested_helmfile_exclusion_includes_its_values_files() {
    let Some(repository) = open("helmfile") else { return };
    edit(&repository, "helmfile.yaml", "4.34.13", "'{{ .Values.version }}'");
    assert!(init(&repository).contains(r#"`exclude = ["/helmfile.yaml", "/config/redis.yaml"]`"#));
    for line in ["exclude = [", "\"/helmfile.yaml", "]\n"] {
        edit(&repository, "plimsoll.toml", &format!("# {line}"), line);
    }
    repository.write("namespace.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}");
    let answer = repository.check(".");
    assert_eq!(answer.code, 0, "{}", answer.err);
}

#[test]
fn render_command_for_an_old_revision_uses_repository_paths() {
    let Some(repository) = open("helmfile") else { return };
    edit(&repository, "helmfile.yaml", "4.34.13", "'{{ .Values.version }}'");
    let repository = repository.committed();
    repository.write("helmfile.yaml", "releases: []");
    repository.write("config/redis.yaml", "{}");
    let said = repository.check(". --before HEAD").out;
    assert!(said.contains("check that revision out, and run `helmfile -f helmfile.yaml -l name=redis"), "{said}");
}

#[test]
fn change_of_the_lock_does_not_pass_as_no_change() {
    let Some(repository) = open("helmfile") else { return };
    repository.write("helmfile.lock", "dependencies: [{name: redis, version: 1.0.0}]");
    assert!(repository.check(".").err.contains("Plimsoll does not run helmfile"));
    keep_state(&repository);
    edit(&repository, "helmfile.lock", "1.0.0", "2.0.0");
    assert_eq!(compare(&repository).code, 1);
}
