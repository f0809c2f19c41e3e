//! Changes of overlays and charts.

use super::{CHART, Compared, QUEUE, compare_files, edited, has_tools};
use crate::support::repository::Repository;

#[test]
fn environments_are_paired_although_their_folders_move() {
    let Some(repository) = Repository::with_tools("moved_environments", &[]) else { return };
    let write = |top: &str, tags: &[(&str, &str)]| {
        repository.write(&format!("{top}/base/redis.yaml"), QUEUE);
        repository.write(&format!("{top}/base/kustomization.yaml"), "resources: [redis.yaml]");
        for (name, tag) in tags {
            let overlay = format!("resources: [../base]\nimages: [{{name: redis, newTag: {tag}}}]");
            repository.write(&format!("{top}/{name}/kustomization.yaml"), &overlay);
        }
    };
    write("old/apps", &[("production", "7.4.11"), ("staging", "8.2.9")]);
    write("new/deploy", &[("canary", "7.4.11"), ("production", "8.2.9"), ("staging", "8.2.9")]);
    let compared = Compared::of(&repository.check("new --before old -o json"));
    compared.passes_as(&["created", "restarted"]);
    assert_eq!(compared.changes[1]["file"], "new/deploy/production/kustomization.yaml");
    assert_eq!(compared.changes[1]["causes"][0], "image redis:7.4.11 to redis:8.2.9");
}

#[test]
fn random_checksum_is_ignored_and_a_config_checksum_change_is_reported() {
    let Some(repository) = Repository::with_tools("random_checksum", &[]) else { return };
    let annotations =
        "annotations: {secret: '{{ randAlphaNum 9 | sha256sum }}', config: '{{ sha256sum .Values.config }}'}";
    let template = edited(QUEUE, &[("metadata: {labels:", &format!("metadata: {{{annotations}, labels:"))]);
    for side in ["old", "new"] {
        repository.write(&format!("{side}/Chart.yaml"), CHART);
        repository.write(&format!("{side}/values.yaml"), "config: a");
        repository.write(&format!("{side}/templates/redis.yaml"), &template);
    }
    Compared::of(&repository.check("new --before old -o json")).passes_as(&[]);
    repository.write("new/values.yaml", "config: b");
    let compared = Compared::of(&repository.check("new --before old -o json"));
    assert_eq!(compared.changes[0]["causes"], serde_json::json!(["Pod annotation config"]));

    repository.write("old/templates/redis.yaml", &format!("{template}{{{{ fail \"broken\" }}}}"));
    let broken = repository.check("new --before old");
    assert!(broken.code == 1 && broken.out.contains("not compared: in old, "), "{}", broken.out);
}

#[test]
fn unavailable_chart_version_is_not_compared() {
    let release = |version: &str| {
        format!(
            "{{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {{name: redis}}, spec: {{destination: \
             {{namespace: shop}}, source: {{repoURL: 'https://charts.example.com', chart: queue, targetRevision: {version}}}}}}}"
        )
    };
    let files = [("store/queue/Chart.yaml", CHART), ("store/queue/templates/redis.yaml", QUEUE)];
    let Some(repository) = Repository::with_tools("chart_not_at_hand", &files) else { return };
    repository.write("old/release.yaml", &release("1.0.0"));
    repository.write("new/release.yaml", &release("1.1.0"));
    let answer = repository.check("new --before old --charts store");
    assert!(answer.code == 1 && answer.out.contains("its chart changes"), "{}{}", answer.out, answer.err);
}

#[test]
fn environment_values_are_layered_on_their_base_values() {
    if !has_tools("layered_values") {
        return;
    }
    let template = QUEUE.replace("7.4.11", "{{ .Values.tag }}");
    for (below, above) in
        [("envs/common/queue.yaml", "envs/prod/queue.yaml"), ("chart/values-prod.yaml", "chart/values-prod-eu.yaml")]
    {
        let files = [
            ("chart/Chart.yaml", CHART),
            ("chart/values.yaml", "{tag: 7.4.11, region: us}"),
            ("chart/templates/redis.yaml", &template),
            (below, "tag: 7.4.11"),
            (above, "region: eu"),
        ];
        let compared = compare_files(&files, &[(below, "tag: 7.2.12")]);
        compared.fails_for("high image-cannot-read-data", "7.2.12");
        assert!(compared.changes.iter().any(|change| change["file"] == format!("new/{above}")), "{compared:#?}");
    }
}
