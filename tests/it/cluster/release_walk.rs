//! A seeded walk through releases: it edits a ConfigMap, restarts, changes checksums and limits, and applies exported
//! manifests, alone and beside another mutating webhook. It shuffles the objects of each release. After each step the Pods
//! have a maxmemory that fits their limit, and the same request again stores the same workloads.

use std::sync::OnceLock;

use plimsoll::patch::MARK_ANNOTATION;
use serde_json::{Value, json};

use super::manifests::{list, without_namespace};
use super::other_hook::OtherHook;
use super::takeover_walk::{Tool, send};
use super::webhook::{Serve, Webhook, with_controllers};
use crate::support::control_plane::{ControlPlane, Ran};
use crate::support::left_out::first_or_all;
use crate::support::plans::plan_of;
use crate::support::random::Random;
use crate::support::settings::TestSettings;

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
    /// A release whose ConfigMap has no password.
    DropPassword,
}

/// Each sequence ends with a ConfigMap that fits.
const SEQUENCES: [&[Change]; 6] = {
    use Change::{DropPassword, Edit, Export, RaiseBoth, Release, Restart};
    use Maxmemory::{AboveLimit, Fitting, Unset, Zero};
    [
        &[Release(Unset), Edit(AboveLimit), Restart, Release(AboveLimit), Edit(Fitting)],
        &[Release(Fitting), Release(AboveLimit), Restart, Release(Unset)],
        &[Release(Fitting), Edit(Zero), Restart, Edit(Unset)],
        &[Release(Unset), Export],
        &[RaiseBoth],
        &[DropPassword, Release(Fitting)],
    ]
};

/// Starts a webhook with the whole profile `resilient`, once for each `writeTo`.
pub(super) fn resilient(write_to: &str) -> Option<&'static Webhook> {
    static WEBHOOKS: [OnceLock<Webhook>; 2] = [OnceLock::new(), OnceLock::new()];
    let cluster = with_controllers("the walk of releases")?;
    Some(WEBHOOKS[usize::from(write_to == "pods")].get_or_init(|| {
        let options = Serve::from(TestSettings::profile("resilient")).flags(&["--write-to", write_to]);
        let webhook = Webhook::start(cluster, &format!("releases-{write_to}"), options);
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
    has_password: bool,
    random: Random,
    /// The workloads after the last step.
    stored: Vec<Value>,
}

impl Walk {
    fn config_map(&self) -> Value {
        let mut config_map = without_namespace(BOUNDED).remove(0);
        let line = self.maxmemory.map(|size| format!("maxmemory {size}mb\n")).unwrap_or_default();
        let password = if self.has_password { "requirepass only-for-the-walk\n" } else { "" };
        config_map["data"]["redis.conf"] = json!(format!("save \"\"\n{password}{line}"));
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
        server["args"] = json!(["--timeout", "300"]);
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

    /// Returns the objects of a release in a random order. Helm sorts them again.
    fn shuffle_release(&mut self, change: Change) -> Vec<Value> {
        let mut objects = if change == Change::Export { self.exports() } else { self.workloads() };
        for last in (1..objects.len()).rev() {
            objects.swap(last, self.random.below(last + 1));
        }
        let place = match change {
            // Each of these faults shows in one order only.
            _ if self.stored.is_empty() => objects.len(),
            Change::RaiseBoth | Change::DropPassword => 0,
            _ => self.random.below(objects.len() + 1),
        };
        objects.insert(place, self.config_map());
        objects.insert(self.random.below(objects.len() + 1), without_namespace(BOUNDED).remove(1));
        objects
    }

    /// Checks that no rollout loads a ConfigMap that has lost its password.
    fn drop_password(&mut self, step: usize) {
        (self.has_password, self.checksum) = (false, step);
        let objects = self.shuffle_release(Change::DropPassword);
        let ran = send(self.cluster, self.tool, &self.namespace, &objects);
        assert!(!ran.ok && ran.stderr.contains("auth-missing"), "{}: {}", self.namespace, ran.stderr);
        self.restart(step);
        let stored = self.read().1;
        for ((subject, before), after) in self.subjects.iter().zip(&self.stored).zip(&stored) {
            // A later webhook changes the Pod template, so the record of its rollout no longer fits.
            assert!(before["spec"] == after["spec"] || subject.name.starts_with("then"), "{after:#}");
        }
        (self.has_password, self.stored) = (true, stored);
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
            Change::DropPassword => return self.drop_password(step),
        }
        if matches!(change, Change::Release(_) | Change::RaiseBoth) {
            self.checksum = step;
        }
        let objects = self.shuffle_release(change);
        let request = || match change {
            Change::Restart => self.restart(step),
            _ => send(self.cluster, self.tool, &self.namespace, &objects),
        };
        let name = format!("{}, step {step}, {change:?}", self.namespace);
        let is_sorted = change == Change::Restart || matches!(self.tool, Tool::Helm3 | Tool::Helm4);
        let mut before_config_map = objects.iter().take_while(|object| object["kind"] != "ConfigMap");
        let is_config_late = !is_sorted && before_config_map.any(|object| object["apiVersion"] == "apps/v1");
        let is_bad = self.maxmemory.is_some_and(|size| size == 0 || size > self.limit);

        // A workload that is sent first is judged with the ConfigMap as it was, or without it.
        let mut first = request();
        if !first.ok && is_config_late && !is_bad {
            first = request();
        }
        assert!(first.ok || is_bad, "{name}: {}", first.stderr);
        let (config, stored) = self.read();
        for (index, workload) in stored.iter().enumerate() {
            let rolled_out = self.stored.get(index).is_none_or(|before| before["spec"] != workload["spec"]);
            let (maxmemory, limit) = (find_maxmemory(workload, &config), find_limit(workload));
            let fits = maxmemory.is_some_and(|size| size > 0 && size * 4 <= limit * 3);
            // A ConfigMap waits for the rollout that judges it, but no new server may start without a maxmemory.
            let may_wait = !self.stored.is_empty() && (!rolled_out || is_config_late);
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
    let mut walk = Walk {
        cluster,
        namespace,
        tool,
        subjects,
        limit: 1024,
        maxmemory: None,
        checksum: 0,
        has_password: true,
        random: Random::for_test(tool as u64),
        stored: Vec::new(),
    };
    let mut sequences = SEQUENCES.to_vec();
    let mut changes = vec![Change::Release(Maxmemory::Unset)];
    while !sequences.is_empty() {
        changes.extend(sequences.swap_remove(walk.random.below(sequences.len())));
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
fn random_releases_keep_maxmemory_within_the_limit_with_write_to_workload() {
    // kubectl comes first, because the answer to a ConfigMap depends on it as the sender.
    for tool in first_or_all([Tool::ServerSide, Tool::Flux, Tool::ClientSide, Tool::Helm3, Tool::Helm4]) {
        walk(tool, "workload");
    }
}

#[test]
fn random_releases_keep_maxmemory_within_the_limit_with_write_to_pods() {
    for tool in first_or_all([Tool::Flux, Tool::ServerSide, Tool::ClientSide, Tool::Helm3, Tool::Helm4]) {
        walk(tool, "pods");
    }
}
