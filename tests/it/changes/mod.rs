//! `check --before`: the effect of a change on each Redis, and the harms that fail the run.

mod api_server;
mod append_only;
mod clients;
mod consent;
mod data;
mod deletions;
mod deployers;
mod first_limits;
mod gate;
mod helmfile;
mod lines;
mod moving_data;
mod reach;
mod rendered;
mod repairs;
mod restarts;
mod revisions;
mod safe_ways;
mod staying_files;

use serde_json::Value;

use crate::support::command::{Answer, conforms};
use crate::support::repository::Repository;

/// A StatefulSet `shop/queue` with an append-only file on a claim template, and its headless Service.
const QUEUE: &str = include_str!("../../fixtures/changes/05-image-downgrade/before/redis.yaml");
const CLAIM: &str = "persistentVolumeClaim: {claimName: data-queue-0}";
const CLAIM_MANIFEST: &str = "---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-queue-0, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
";
const CHART: &str = "{apiVersion: v2, name: queue, version: 1.0.0}";
/// Installs the chart in the folder `chart`.
const RELEASE: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: jobs, namespace: shop}
spec:
  interval: 10m
  chart: {spec: {chart: ./chart, sourceRef: {kind: GitRepository, name: flux-system}}}
";

/// Returns the queue as a Deployment on the same claim.
fn deployment() -> String {
    let templates = &QUEUE[QUEUE.find("  volumeClaimTemplates").unwrap()..QUEUE.find("---").unwrap()];
    let volumes = format!("      volumes: [{{name: data, {CLAIM}}}]\n");
    edited(
        QUEUE,
        &[("StatefulSet", "Deployment"), ("serviceName: queue", "strategy: {type: Recreate}"), (templates, &volumes)],
    )
}

fn annotated(manifest: &str, annotations: &str) -> String {
    manifest.replacen("namespace: shop", &format!("namespace: shop, annotations: {{{annotations}}}"), 1)
}

/// Returns the queue with `whenDeleted` or `whenScaled` set to `Delete`.
fn deleting(when: &str) -> String {
    edited(
        QUEUE,
        &[("replicas: 1", &format!("replicas: 1\n  persistentVolumeClaimRetentionPolicy: {{{when}: Delete}}"))],
    )
}

/// Returns a text with each first word replaced by the second.
#[track_caller]
fn edited(text: &str, edits: &[(&str, &str)]) -> String {
    let mut text = text.to_owned();
    for (old, new) in edits {
        assert!(text.contains(old), "{old} is not in {text}");
        text = text.replace(old, new);
    }
    text
}

#[derive(Debug)]
struct Compared {
    code: i32,
    changes: Vec<Value>,
    /// Those that count, each as `SEVERITY RULE: MESSAGE`.
    findings: Vec<String>,
    /// The words in backticks in their advice.
    advised: Vec<String>,
}

impl Compared {
    #[track_caller]
    fn of(answer: &Answer) -> Self {
        let report = answer.json();
        conforms(&report, "check.schema.json");
        let mut findings = Vec::new();
        let mut advised = Vec::new();
        for finding in report["findings"].as_array().unwrap().iter().filter(|finding| finding["suppressedBy"].is_null())
        {
            let [severity, rule, message] = ["severity", "rule", "message"].map(|key| finding[key].as_str().unwrap());
            findings.push(format!("{severity} {rule}: {message}"));
            let advice = finding["fix"]["description"].as_str().unwrap_or_default();
            advised.extend(advice.split('`').skip(1).step_by(2).map(str::to_owned));
        }
        Self { code: answer.code, changes: report["changes"].as_array().unwrap().clone(), findings, advised }
    }

    #[track_caller]
    fn fails_for(&self, start: &str, words: &str) {
        assert!(self.code >= 13, "{self:#?}");
        assert!(
            self.findings.iter().any(|found| found.starts_with(start) && found.contains(words)),
            "{start}, {words}: {self:#?}"
        );
    }

    #[track_caller]
    fn passes_as(&self, kinds: &[&str]) {
        assert_eq!(self.code, 0, "{self:#?}");
        assert_eq!(
            self.changes.iter().map(|change| change["kind"].as_str().unwrap()).collect::<Vec<_>>(),
            kinds,
            "{self:#?}"
        );
    }

    #[track_caller]
    fn deletes_data(&self, reason: &str) {
        self.fails_for("high data-left-behind: the data is deleted", reason);
        assert_eq!(self.changes[0]["data"], "lost", "{self:#?}");
    }

    fn notes(&self, words: &str) -> bool {
        self.changes[0]["notes"].to_string().contains(words)
    }

    fn has(&self, rule: &str) -> bool {
        self.findings.iter().any(|found| found.contains(&format!(" {rule}: ")))
    }
}

#[track_caller]
fn compare(before: &str, after: &str) -> Compared {
    let repository = Repository::new(&[("old/redis.yaml", before), ("new/redis.yaml", after)]);
    Compared::of(&repository.check("new --before old -o json"))
}

#[track_caller]
fn change(before: &str, edits: &[(&str, &str)]) -> Compared {
    compare(before, &edited(before, edits))
}

/// Compares two repositories. `changed` holds the files that differ in the new one.
#[track_caller]
fn compare_files(files: &[(&str, &str)], changed: &[(&str, &str)]) -> Compared {
    let repository = Repository::with_tools("compare_files", &[("old/.git/HEAD", ""), ("new/.git/HEAD", "")]).unwrap();
    for (name, text) in files {
        repository.write(&format!("old/{name}"), text);
    }
    for (name, text) in files.iter().chain(changed) {
        repository.write(&format!("new/{name}"), text);
    }
    Compared::of(&repository.check("new --before old -o json"))
}

fn has_tools(test: &str) -> bool {
    Repository::with_tools(test, &[]).is_some()
}

/// Returns the files of a repository in which Flux installs these manifests as a chart.
fn released(manifests: &str) -> [(&str, &str); 3] {
    [("apps/release.yaml", RELEASE), ("chart/Chart.yaml", CHART), ("chart/templates/redis.yaml", manifests)]
}

fn without_namespace(manifests: &str) -> String {
    manifests.replace(", namespace: shop", "")
}
