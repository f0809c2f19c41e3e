//! A seeded walk through releases: it edits a ConfigMap, restarts, changes checksums and limits, and applies exported
//! manifests, alone and beside another mutating webhook. After each step the Pods have a maxmemory that fits their limit,
//! and the same request again stores the same workloads.

use std::sync::OnceLock;

use plimsoll::patch::MARK_ANNOTATION;
use serde_json::{Value, json};

use super::manifests::{list, without_namespace};
use super::other_hook::OtherHook;
use super::takeover_walk::{Tool, send};
use super::webhook::{Webhook, with_controllers};
use crate::support::control_plane::{ControlPlane, Ran};
use crate::support::left_out::first_or_all;
use crate::support::plans::plan_of;
use crate::support::random::Random;

pub(super) const BOUNDED: &str = include_str!("../../fixtures/config-maps/bounded.yaml");

/// A workload of the walk. The API server asks webhooks in the order of their names, which begin with that of the workload.
struct Subject {
    name: &'static str,
    kind: &'static str,
    /// The `reinvocationPolicy` of the webhook that sets its memory request.
    other_hook: Option<&'static str>,
}

const SUBJECTS: [Subject; 5] = [
    Subject { name: "alone", kind: "StatefulSet", other_hook: None },
    Subject { name: "before", kind: "StatefulSet", other_hook: Some("Never") },
    Subject { name: "before-twice", kind: "Deployment", other_hook: Some("IfNeeded") },
    Subject { name: "then", kind: "StatefulSet", other_hook: Some("Never") },
    Subject { name: "then-twice", kind: "StatefulSet", other_hook: Some("IfNeeded") },
];

/// The maxmemory of the ConfigMap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Maxmemory {
    Unset,
    Fitting,
    Zero,
    AboveLimit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    /// An edit of the ConfigMap alone.
    Edit(Maxmemory),
    /// An edit with a new checksum in the Pod templates.
    Release(Maxmemory),
    Restart,
    /// A release with a limit that is four times as high, and a maxmemory above the old limit.
    RaiseBoth,
    /// An apply of copies of the stored workloads, with twice the limit.
    Export,
}

/// Each sequence ends with a ConfigMap that fits.
const SEQUENCES: [&[Change]; 5] = {
    use Change::{Edit, Export, RaiseBoth, Release, Restart};
    use Maxmemory::{AboveLimit, Fitting, Unset, Zero};
    [
        &[Release(Unset), Edit(AboveLimit), Restart, Release(AboveLimit), Edit(Fitting)],
        &[Release(Fitting), Release(AboveLimit), Restart, Release(Unset)],
        &[Release(Fitting), Edit(Zero), Restart, Edit(Unset)],
        &[Release(Unset), Export],
        &[RaiseBoth],
    ]
};

/// Starts a webhook with the whole profile `resilient` and ruleset 0.6, once for each `writeTo`.
pub(super) fn resilient(write_to: &str) -> Option<&'static Webhook> {
    static WEBHOOKS: [OnceLock<Webhook>; 2] = [OnceLock::new(), OnceLock::new()];
    let cluster = with_controllers("the walk of releases")?;
    Some(WEBHOOKS[usize::from(write_to == "pods")].get_or_init(|| {
        let arguments = ["--ruleset=0.6", "--profile=resilient", "--write-to", write_to];
        let webhook = Webhook::start(cluster, &format!("releases-{write_to}"), &arguments);
        webhook.await_index();
        webhook
    }))
}

struct Walk {
    cluster: &'static ControlPlane,
    namespace: String,
    tool: Tool,
    subjects: Vec<&'static Subject>,
    /// In MiB, as is `maxmemory`.
    limit: u64,
    maxmemory: Option<u64>,
    checksum: usize,
    /// The workloads after the last step.
    stored: Vec<Value>,
}

impl Walk {
    fn config_map(&self) -> Value {
        let mut config_map = without_namespace(BOUNDED).remove(0);
        let line = self.maxmemory.map(|size| format!("maxmemory {size}mb\n")).unwrap_or_default();
        config_map["data"]["redis.conf"] = json!(format!("save \"\"\n{line}"));
        config_map
    }

    fn workload(&self, subject: &Subject) -> Value {
        let mut template = without_namespace(BOUNDED)[2]["spec"]["template"].take();
        template["metadata"] = json!({
            "labels": {"app": "cart", "hook": subject.name},
            "annotations": {"checksum/config": self.checksum.to_string()},
        });
        // No scheduler runs, and a lower request is obeyed for a Pod without a node. The walk meets both cases.
        if subject.name == "then" {
            template["spec"]["nodeName"] = json!("node");
        }
        let server = &mut template["spec"]["containers"][0];
        server["resources"]["requests"]["memory"] = json!("256Mi");
        server["resources"]["limits"]["memory"] = json!(format!("{}Mi", self.limit));
        server["volumeMounts"].as_array_mut().unwrap().truncate(1);
        let labels = template["metadata"]["labels"].clone();
        let mut spec = json!({"selector": {"matchLabels": labels}, "template": template});
        if subject.kind == "StatefulSet" {
            spec["serviceName"] = json!("cart");
        }
        let metadata = json!({"name": subject.name, "labels": labels});
        json!({"apiVersion": "apps/v1", "kind": subject.kind, "metadata": metadata, "spec": spec})
    }

    fn workloads(&self) -> Vec<Value> {
        self.subjects.iter().map(|subject| self.workload(subject)).collect()
    }

    /// Returns the stored workloads as people save them, with the present limit.
    fn exports(&self) -> Vec<Value> {
        let mut exports = Vec::new();
        for stored in &self.stored {
            let Value::Object(metadata) = &stored["metadata"] else { unreachable!() };
            let annotations = json!({MARK_ANNOTATION: metadata["annotations"][MARK_ANNOTATION]});
            let mut export = json!({
                "apiVersion": stored["apiVersion"], "kind": stored["kind"], "spec": stored["spec"],
                "metadata": {"name": metadata["name"], "labels": metadata["labels"], "annotations": annotations},
            });
            let template = &mut export["spec"]["template"];
            template["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!(format!("{}Mi", self.limit));
            exports.push(export);
        }
        exports
    }

    fn release(&self, workloads: &[Value]) -> Ran {
        let service = without_namespace(BOUNDED).remove(1);
        send(self.cluster, self.tool, &self.namespace, &[&[self.config_map(), service], workloads].concat())
    }

    fn restart(&self, step: usize) -> Ran {
        let annotations = json!({"kubectl.kubernetes.io/restartedAt": format!("2026-01-01T00:00:{step:02}Z")});
        let patch = json!({"spec": {"template": {"metadata": {"annotations": annotations}}}}).to_string();
        let words = ["patch", "-n", &self.namespace, "--field-manager=kubectl-rollout", "-p", &patch, "-f", "-"];
        self.cluster.kubectl(&words, &list(&self.workloads()))
    }

    /// Reads the stored ConfigMap's text and the stored workloads.
    fn read(&self) -> (String, Vec<Value>) {
        let objects = list(&[vec![self.config_map()], self.workloads()].concat());
        let printed = self.cluster.kubectl(&["get", "-n", &self.namespace, "-o=json", "-f", "-"], &objects).done();
        let mut items = serde_json::from_str::<Value>(&printed).unwrap()["items"].as_array().unwrap().clone();
        (items.remove(0)["data"]["redis.conf"].as_str().unwrap().to_owned(), items)
    }

    fn take(&mut self, change: Change, step: usize) {
        match change {
            Change::Edit(maxmemory) | Change::Release(maxmemory) => {
                self.maxmemory = match maxmemory {
                    Maxmemory::Unset => None,
                    Maxmemory::Fitting => Some(self.limit / 4),
                    Maxmemory::Zero => Some(0),
                    Maxmemory::AboveLimit => Some(self.limit * 2),
                };
            }
            Change::RaiseBoth => (self.limit, self.maxmemory) = (self.limit * 4, Some(self.limit * 3 / 2)),
            Change::Export => self.limit *= 2,
            Change::Restart => {}
        }
        if matches!(change, Change::Release(_) | Change::RaiseBoth) {
            self.checksum = step;
        }
        let workloads = if change == Change::Export { self.exports() } else { self.workloads() };
        let request = || if change == Change::Restart { self.restart(step) } else { self.release(&workloads) };
        let name = format!("{}, step {step}, {change:?}", self.namespace);

        let first = request();
        let (config, stored) = self.read();
        let is_kubectl = matches!(self.tool, Tool::ClientSide | Tool::ServerSide);
        let is_bad = self.maxmemory.is_some_and(|size| size == 0 || size > self.limit);
        if change == Change::RaiseBoth && is_kubectl {
            assert!(first.stderr.contains("raise the limit first"), "{name}: {}", first.stderr);
        } else {
            assert!(first.ok || is_bad, "{name}: {}", first.stderr);
        }
        for (index, workload) in stored.iter().enumerate() {
            let rolled_out = self.stored.get(index).is_none_or(|before| before["spec"] != workload["spec"]);
            let (maxmemory, limit) = (find_maxmemory(workload, &config), find_limit(workload));
            let fits = maxmemory.is_some_and(|size| size > 0 && size * 4 <= limit * 3);
            // Only a removed line, or another tool's ConfigMap, may wait for the rollout that judges it.
            let may_wait = !rolled_out && (!is_kubectl || maxmemory.is_none());
            assert!(fits || may_wait, "{name}: {maxmemory:?} under {limit}Mi in {workload:#}");
            // No request of Helm 3 shows that its manifest has the stored mark, so there a copy takes the values over.
            let follows_limit = change == Change::Export && self.tool != Tool::Helm3;
            assert!(!follows_limit || maxmemory > Some(limit / 3), "{name}: it stays {maxmemory:?}");
        }

        let second = request();
        assert!(second.ok || is_bad, "{name}, again: {}", second.stderr);
        for (once, twice) in stored.iter().zip(self.read().1) {
            assert_eq!(without_status(once), without_status(&twice), "{name}, again");
        }
        self.stored = stored;
    }
}

fn without_status(workload: &Value) -> Value {
    let metadata = &workload["metadata"];
    json!([metadata["name"], metadata["annotations"][MARK_ANNOTATION], metadata["generation"], workload["spec"]])
}

/// Returns the maxmemory that a new Pod gets, in MiB.
fn find_maxmemory(workload: &Value, config: &str) -> Option<u64> {
    let plan: Value = serde_json::from_str(plan_of(workload).unwrap_or("null")).unwrap();
    let planned = plan["containers"]["redis"]["values"]["maxmemory"]["set"].as_str();
    let args = workload["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
    let argument = args.iter().skip_while(|word| *word != "--maxmemory").nth(1).and_then(Value::as_str);
    let line = config.lines().find_map(|line| line.strip_prefix("maxmemory "));
    Some(planned.or(argument).or(line)?.trim_end_matches("mb").parse().unwrap())
}

fn find_limit(workload: &Value) -> u64 {
    let limit =
        workload["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"].as_str().unwrap();
    limit.trim_end_matches("Gi").parse::<u64>().unwrap() * 1024
}

fn walk(tool: Tool, write_to: &str) {
    let Some(webhook) = resilient(write_to) else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace(&format!("releases-{write_to}-{tool:?}").to_lowercase());
    // A webhook that has the last word on the Pod template leaves a request that the profile denies.
    let subjects: Vec<&Subject> = SUBJECTS.iter().filter(|it| write_to == "pods" || it.name != "then-twice").collect();
    let mut hooks = Vec::new();
    for subject in &subjects {
        hooks.extend(
            subject.other_hook.map(|again| OtherHook::setting_request(cluster, &namespace, subject.name, again)),
        );
    }
    let mut walk =
        Walk { cluster, namespace, tool, subjects, limit: 1024, maxmemory: None, checksum: 0, stored: Vec::new() };
    let (mut random, mut sequences) = (Random::for_test(tool as u64), SEQUENCES.to_vec());
    let mut changes = vec![Change::Release(Maxmemory::Unset)];
    while !sequences.is_empty() {
        changes.extend(sequences.swap_remove(random.below(sequences.len())));
        changes.dedup();
    }
    // After a copy that took the request over, the plain manifest lowers it, which is denied while a Pod has no node.
    if tool == Tool::Helm3 {
        changes.retain(|change| *change != Change::Export);
        changes.extend([Change::Release(Maxmemory::Unset), Change::Export]);
    }
    for (step, change) in changes.into_iter().enumerate() {
        walk.take(change, step);
    }
}

#[test]
fn into_workloads() {
    for tool in first_or_all([Tool::Flux, Tool::ServerSide, Tool::ClientSide, Tool::Helm3, Tool::Helm4]) {
        walk(tool, "workload");
    }
}

#[test]
fn into_plans() {
    for tool in first_or_all([Tool::Flux, Tool::ServerSide, Tool::ClientSide, Tool::Helm3, Tool::Helm4]) {
        walk(tool, "pods");
    }
}
