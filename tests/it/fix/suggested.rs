//! `fix --suggested`: from a manifest, an overlay or a values file to a check that leaves only decisions.

use std::fs;

use regex::Regex;

use crate::support::command::root;
use crate::support::random::Random;
use crate::support::repository::Repository;

const SETTINGS: &str = "profile = \"resilient\"\n";

const QUEUE: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: jobs
  annotations: {plimsoll.dev/purpose: queue}
spec:
  serviceName: jobs
  selector: {matchLabels: {app: jobs}}
  template:
    metadata: {labels: {app: jobs}}
    spec:
      containers:
        - name: redis
          image: redis:8.2.9 # pinned
          resources:
            limits: {memory: 1Gi, cpu: 200m}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes:
        - name: data
          emptyDir: {}
";

/// Makes a repository with a vendored chart of `tests/charts/shapes`, and its values.
pub(super) fn release(test: &str, shape: &str, values: &str) -> Option<Repository> {
    let settings = format!("{SETTINGS}[[chart]]\npath = \"chart\"\nvalues = [\"values.yaml\"]\n");
    let repository = Repository::with_tools(test, &[("plimsoll.toml", &settings), ("values.yaml", values)])?;
    for file in ["Chart.yaml", "values.yaml", "templates/all.yaml"] {
        let text = fs::read_to_string(root().join("tests/charts/shapes").join(shape).join(file)).unwrap();
        repository.write(&format!("chart/{file}"), &text);
    }
    Some(repository)
}

fn read(repository: &Repository, file: &str) -> String {
    fs::read_to_string(repository.root().join(file)).unwrap()
}

fn list_serious(repository: &Repository) -> Vec<String> {
    let report = repository.check(". -o json").json();
    let serious = report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|it| it["severity"] == "high" || it["severity"] == "medium");
    serious.map(|finding| finding["rule"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn queue_gets_a_volume_claim_only_with_the_new_flag() {
    for kind in ["Deployment", "StatefulSet"] {
        let repository =
            Repository::new(&[("plimsoll.toml", SETTINGS), ("jobs.yaml", &QUEUE.replace("Deployment", kind))]);
        let said = repository.plimsoll("fix . --suggested").out;
        let (_, held) = said.split_once("Held back").unwrap();
        assert!(held.contains("for queue-not-durable, drain the queue (keep its producers stopped"), "{said}");
        assert_eq!(read(&repository, "jobs.yaml"), QUEUE.replace("Deployment", kind), "{said}");

        let said = repository.plimsoll("fix . --suggested --new").out;
        let fixed = read(&repository, "jobs.yaml");
        assert_eq!(list_serious(&repository), ["auth-missing"], "{said}{fixed}");
        assert!(said.split_once("Left for you to decide").unwrap().1.contains("from a Secret"), "{said}");
        assert!(fixed.contains("# pinned") && !fixed.contains("emptyDir") && !fixed.contains("namespace"), "{fixed}");
        assert_eq!(repository.plimsoll("fix . --suggested --new --diff").out, "");
    }
}

#[test]
fn replacing_the_empty_dir_of_a_store_is_held_back() {
    let store =
        QUEUE.replace("purpose: queue", "purpose: store").replace("serviceName: jobs", "strategy: {type: Recreate}");
    let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("jobs.yaml", &store)]);
    let said = repository.plimsoll("fix . --suggested").out;
    assert!(said.split_once("Held back").unwrap().1.contains(", park its keys"), "{said}");
    assert!(read(&repository, "jobs.yaml").contains("emptyDir"));
}

#[test]
fn maxmemory_is_lowered_for_a_cache_but_held_back_for_a_store() {
    for (purpose, is_kept) in [("store", true), ("cache", false)] {
        let manifest = QUEUE.replace("queue", purpose).replace("# pinned", "\n          args: [--maxmemory, 900mb]");
        let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("jobs.yaml", &manifest)]);
        let said = repository.plimsoll("fix . --suggested").out;
        assert_eq!(read(&repository, "jobs.yaml").contains("900mb"), is_kept, "{said}");
        assert_eq!(said.contains("check that used_memory is below"), is_kept, "{said}");
    }
}

#[test]
fn printed_command_uses_placeholders_when_the_release_name_is_guessed() {
    let values = "architecture: standalone\nmaster: {persistence: {enabled: false}}\n";
    let Some(repository) = release("fix::a_command_does_not_name", "presets", values) else { return };
    let said = repository.check(". -o json").out;
    assert!(said.contains("kubectl -n NAMESPACE delete statefulset NAME ") && !said.contains("-n default"), "{said}");
}

#[test]
fn bare_pod_gets_suggested_fixes_only_with_the_new_flag() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec:\n  containers:\n  \
               - {name: redis, image: 'redis:8.2.9', resources: {limits: {memory: 1Gi, cpu: 200m}}}\n";
    let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("a.yaml", pod)]);
    let said = repository.plimsoll("fix . --suggested").out;
    assert!(said.contains("delete pod a`") && read(&repository, "a.yaml").contains("200m"), "{said}");
    repository.plimsoll("fix . --suggested --new");
    assert!(!read(&repository, "a.yaml").contains("200m"));
}

#[test]
fn suggested_fixes_apply_to_a_kustomize_overlay() {
    let set = QUEUE.replace("Deployment", "StatefulSet");
    let files = [
        ("plimsoll.toml", SETTINGS),
        ("base/jobs.yaml", set.as_str()),
        ("base/kustomization.yaml", "resources: [jobs.yaml]\n"),
        ("prod/kustomization.yaml", "namespace: prod\nresources: [../base]\n"),
    ];
    let Some(repository) = Repository::with_tools("fix::suggested_fixes_apply_to_a_kustomize_overlay", &files) else {
        return;
    };
    let said = repository.plimsoll("fix . --suggested --new").out;
    assert_eq!(list_serious(&repository), ["auth-missing"], "{said}");
}

#[test]
fn suggested_helm_values_use_block_scalars_and_keep_existing_style() {
    let values = "architecture: standalone\nmaster:\n  resourcesPreset: nano\n  persistence: {enabled: false}\n  \
                  podAnnotations: {plimsoll.dev/purpose: cache}\n";
    let Some(repository) =
        release("fix::suggested_helm_values_use_block_scalars_and_keep_existing_style", "presets", values)
    else {
        return;
    };
    let said = repository.plimsoll("fix . --suggested").out;
    let fixed = read(&repository, "values.yaml");
    assert_eq!(list_serious(&repository), ["auth-missing"], "{said}{fixed}");
    assert!(fixed.contains("  configuration: |\n    maxmemory 85mb\n    maxmemory-policy allkeys-lru\n"), "{fixed}");
    assert!(fixed.contains("{enabled: false}") && !fixed.contains("Preset") && !fixed.contains("\\n"), "{fixed}");
    assert_eq!(repository.plimsoll("fix . --suggested --diff").out, "");
}

#[test]
fn chart_exporter_is_printed_instead_of_enabled() {
    let Some(repository) = release("fix::an_exporter_is_a_decision", "sentinels", "replicas: 3\n") else { return };
    let said = repository
        .plimsoll("fix . --suggested --new --details --profile production --rule exporter-missing,auth-missing")
        .out;
    assert!(!read(&repository, "values.yaml").contains("exporter"), "{said}");
    assert!(said.contains("      exporter:\n        enabled: true\n        resources:"), "{said}");
    assert!(said.contains("a password needs a planned stop") && !said.contains("auth: true"), "{said}");
}

#[test]
fn too_few_sentinels_fix_raises_chart_replicas_to_three() {
    let Some(repository) = release("fix::a_third_sentinel", "sentinels", "replicas: 2\n") else { return };
    let said = repository.plimsoll("fix . --new --unsafe --rule too-few-sentinels").out;
    assert_eq!(read(&repository, "values.yaml"), "replicas: 3\n", "{said}");
}

#[test]
fn fix_command_printed_by_check_repairs_the_stated_number_of_findings() {
    let promise = Regex::new(r"`plimsoll (fix [^`]+)` repairs (\d+) ").unwrap();
    let mut random = Random::for_test(76);
    let mut kept = 0;
    for _ in 0..5 {
        let values = random.pick(&["{}", "resources: {limits: {memory: 1Gi}}", "# Code generated.\nresources: {}"]);
        let Some(repository) = release("fix::the_command_that_check_prints", "deployment", values) else { return };
        let header = random.pick(&["", "# DO NOT EDIT\n"]);
        let resources =
            random.pick(&["limits: {memory: 1Gi", "requests: {memory: 64Mi", "requests: &shared {memory: 1Gi"]);
        let cache = QUEUE.replace("purpose: queue", "purpose: cache").replace("limits: {memory: 1Gi", resources);
        repository.write("jobs.yaml", &format!("{header}{cache}"));
        while let Some(line) = promise.captures(&repository.check(".").out) {
            let said = repository.plimsoll(&line[1]).out;
            assert!(said.contains(&format!("Fixed {} finding", &line[2])), "{}: {said}", &line[0]);
            kept += 1;
            assert!(kept < 20, "the advice goes in a circle: {said}");
        }
        assert_eq!(repository.plimsoll("fix . --suggested --diff").out, "");
    }
    assert!(kept >= 3);
}

#[test]
fn only_a_server_with_a_memory_limit_gets_a_first_cpu_request() {
    for (resources, is_written) in [
        ("limits: {memory: 1Gi}", true),
        ("limits: {memory: 1Gi}\n            requests: {cpu: 5m}", false),
        ("requests: {ephemeral-storage: 1Gi}", false),
    ] {
        let queue = QUEUE.replace("limits: {memory: 1Gi, cpu: 200m}", resources);
        let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("jobs.yaml", &queue)]);
        let said = repository.plimsoll("fix . --suggested --new --rule cpu-request-low").out;
        assert_eq!(read(&repository, "jobs.yaml").contains("250m"), is_written, "{resources}: {said}");
        assert_eq!(said.contains("Left for you to decide"), !is_written, "{resources}: {said}");
    }
}

#[test]
fn no_pod_gets_two_disruption_budgets() {
    let pair = QUEUE.replace("  serviceName: jobs\n", "  replicas: 2\n");
    let narrow = pair.replace("name: jobs", "name: mail").replace("{app: jobs}", "{app: jobs, queue: mail}");
    let repository = Repository::new(&[("plimsoll.toml", SETTINGS), ("jobs.yaml", &format!("{pair}---\n{narrow}"))]);
    let said = repository.plimsoll("fix . --suggested --new --rule pdb-missing").out;
    assert_eq!(read(&repository, "jobs.yaml").matches("kind: PodDisruptionBudget").count(), 1, "{said}");
    assert!(said.contains("also matches Deployment mail"), "{said}");
    let checked = repository.check(". --all").out;
    assert!(!checked.contains("pdb-blocks-drain"), "{checked}");
}
