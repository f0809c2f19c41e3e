//! The maxmemory and the other values that the next rollout of an adopted workload gives.
//!
//! The engine predicts it from the policies that the command sees. The webhook may run with another profile or mode, or not at
//! all, so a dry run of the rollout has the last word.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::cluster::ClusterReader;
use crate::engine::{simulate_admission, with_pod_restart_change};
use crate::manifests::ManifestWorkload;
use crate::patch::plan;
use crate::policy::Policies;
use crate::report::MarkedWorkload;
use crate::rules::{ADOPT, MEASURED, Measurement};
use crate::workload::Workload;

/// The outcome of the next rollout.
#[derive(Debug, Default)]
pub(super) struct NextRollout {
    /// The maxmemory of each container in bytes: what it gets, or else what an enforcing webhook would give it.
    pub(super) maxmemory: BTreeMap<String, u64>,
    pub(super) outlook: Outlook,
    /// The eviction policy of each container that gets a maxmemory.
    pub(super) policies: BTreeMap<String, String>,
    /// The values that the webhook adds or changes.
    pub(super) changes: Vec<Change>,
    /// The bytes by which the memory requests of one Pod grow.
    pub(super) added_request: u64,
}

/// A value that a rollout writes.
#[derive(Debug, PartialEq, Eq, serde::Serialize)]
pub(super) struct Change {
    pub(super) container: String,
    /// A directive, or a path in the container.
    pub(super) setting: String,
    pub(super) value: String,
}

/// Whether the servers have a maxmemory after the next rollout.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Outlook {
    /// Their configuration has one already.
    Configured,
    /// The webhook adds one.
    #[default]
    Kept,
    /// Nothing adds one, for this reason.
    Lost(&'static str),
    /// The dry run failed, for this reason.
    Unknown(String),
}

impl NextRollout {
    pub(super) async fn predict(reader: &ClusterReader, policies: &Policies, manifest: &ManifestWorkload<'_>) -> Self {
        let (workload, stored) = (&*manifest.workload, manifest.resource());
        let configured = list_maxmemory(workload);
        let servers = workload.servers().count();
        if configured.len() == servers {
            return Self { maxmemory: configured, outlook: Outlook::Configured, ..Self::default() };
        }
        if manifest.component().is_some() || workload.operator.is_some() {
            return Self {
                maxmemory: configured,
                outlook: Outlook::Lost("an operator makes its Pods"),
                ..Self::default()
            };
        }
        let Some(mut rolled) = with_pod_restart_change(stored) else {
            return Self {
                maxmemory: configured,
                outlook: Outlook::Lost("it has no Pod template to patch"),
                ..Self::default()
            };
        };
        let patch = adopt_and_restart(Timestamp::now());
        json_patch::merge(&mut rolled, &patch);
        let read = |object: &Arc<Value>| Self::compare(policies, manifest, &plan::expand_plan_if_present(object));
        let predicted =
            read(&simulate_admission(policies, &Arc::new(rolled), Some(stored), manifest.inventory()).stored);
        let tried = match reader.try_merge(&workload.object, &patch).await {
            Ok(object) => read(&Arc::new(object)),
            Err(error) if error.to_string().contains("cannot patch") => {
                return Self {
                    outlook: Outlook::Unknown("a dry run requires the right to patch".to_owned()),
                    ..predicted
                };
            }
            Err(error) => {
                return Self { outlook: Outlook::Unknown(format!("its dry run was refused: {error}")), ..predicted };
            }
        };
        if tried.maxmemory.len() == servers {
            return tried;
        }
        let why = if predicted.maxmemory.len() == servers {
            "no enforcing webhook patches it"
        } else {
            "its policy or its configuration keeps the webhook from writing one"
        };
        Self { maxmemory: predicted.maxmemory, outlook: Outlook::Lost(why), ..tried }
    }

    /// Compares a workload with the unfolded object that its rollout would store.
    fn compare(policies: &Policies, manifest: &ManifestWorkload, object: &Arc<Value>) -> Self {
        let Some(rolled) = policies.read_workload(object, manifest.inventory()) else { return Self::default() };
        let mut rollout = Self { maxmemory: list_maxmemory(&rolled), ..Self::default() };
        for server in rolled.servers().filter(|server| rollout.maxmemory.contains_key(&server.name)) {
            if let Some(policy) = server.config.as_ref().and_then(|config| config.maxmemory_policy.value()) {
                rollout.policies.insert(server.name.clone(), policy.value.to_ascii_lowercase());
            }
        }
        let before = list_written(&manifest.workload, &plan::expand_plan_if_present(manifest.resource()));
        rollout.changes = list_written(&rolled, object);
        rollout.changes.retain(|change| !before.contains(change));
        rollout.added_request = sum_requests(&rolled).saturating_sub(sum_requests(&manifest.workload));
        rollout
    }
}

/// Lists Plimsoll's values in an object, without any that may hold a password.
fn list_written(workload: &Workload, object: &Value) -> Vec<Change> {
    let values = MarkedWorkload::read(workload, object).values.into_iter().filter(|value| value.holds);
    values.map(|value| Change { container: value.container, setting: value.path, value: value.set }).collect()
}

fn sum_requests(workload: &Workload) -> u64 {
    let mut sum: u64 = 0;
    for container in &workload.containers {
        let memory = &container.memory;
        // Kubernetes takes the limit for a missing request.
        let written = memory.request.as_ref().or(memory.limit.as_ref()).map(|amount| amount.bytes);
        sum = sum.saturating_add(written.or(memory.default_request).unwrap_or(0));
    }
    sum
}

/// Returns a merge patch. Its empty measurement hides an earlier one, which `--apply` replaces.
fn adopt_and_restart(now: Timestamp) -> Value {
    json!({
        "metadata": {"annotations": {ADOPT: "true", MEASURED: Measurement::new(now).to_annotation()}},
        "spec": {"template": {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": now.to_string()}}}},
    })
}

fn list_maxmemory(workload: &Workload) -> BTreeMap<String, u64> {
    let mut found = BTreeMap::new();
    for server in workload.servers() {
        let setting = server.config.as_ref().and_then(|config| config.maxmemory.value());
        found.extend(setting.filter(|setting| setting.value > 0).map(|setting| (server.name.clone(), setting.value)));
    }
    found
}
