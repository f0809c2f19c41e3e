//! Predicts the maxmemory and the other values that the webhook writes at an adopted workload's next rollout.
//!
//! The engine first simulates admission under the policies that this command sees. The real webhook may run with
//! another profile or mode, or not at all, so the result of a server-side dry run takes precedence.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::cluster::ClusterReader;
use crate::engine::{simulate_admission, with_pod_restart_change};
use crate::manifests::ManifestWorkload;
use crate::patch::plan;
use crate::policy::Policies;
use crate::report::MarkedWorkload;
use crate::rules::{ADOPT, MEASURED_ANNOTATION, Measurement};
use crate::workload::Workload;

/// How often a dry run is sent while an enforcing webhook withholds a value. One of its look-ups may have failed.
const MAX_DRY_RUNS: usize = 3;
const PAUSE_BETWEEN_DRY_RUNS: Duration = Duration::from_millis(500);

/// The predicted result of a workload's next rollout.
#[derive(Debug, Default)]
pub(super) struct RolloutPrediction {
    /// The maxmemory in bytes after the next rollout, by container name. If no webhook patches the workload, it is the
    /// value that an enforcing webhook would write.
    pub(super) maxmemory: BTreeMap<String, u64>,
    pub(super) outlook: MaxmemoryAfterRollout,
    /// The `maxmemory-policy` of each container that gets a maxmemory, by container name.
    pub(super) eviction_policies: BTreeMap<String, String>,
    /// The values that the webhook adds or changes at the next rollout.
    pub(super) changes: Vec<RolloutValue>,
    /// The bytes by which the next rollout raises the memory requests of one Pod.
    pub(super) added_request: u64,
    /// True if a server has no memory limit even after the rollout.
    pub(super) lacks_limit: bool,
    /// The first warning of the dry run.
    pub(super) warning: Option<String>,
}

/// A value that the webhook writes into a container at a rollout.
#[derive(Debug, PartialEq, Eq, serde::Serialize)]
pub(super) struct RolloutValue {
    pub(super) container: String,
    /// The name of a Redis directive, or the path of a field in the container.
    pub(super) setting: String,
    pub(super) value: String,
}

/// The state of the servers' maxmemory after the next rollout.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum MaxmemoryAfterRollout {
    /// The servers' configuration already has a maxmemory.
    AlreadyConfigured,
    /// The webhook adds a maxmemory at the rollout.
    #[default]
    AddedByWebhook,
    /// The rollout adds no maxmemory. The text gives the reason.
    Lost(String),
    /// The dry run of the rollout failed. The text gives the reason.
    Unknown(String),
}

impl RolloutPrediction {
    /// An operator's servers need no dry run, because their lasting step does not rely on a patched rollout.
    pub(super) fn for_operator(workload: &Workload, keeps_adoption: bool) -> Self {
        let maxmemory = read_maxmemory_by_container(workload);
        let outlook = if maxmemory.len() == workload.servers().count() {
            MaxmemoryAfterRollout::AlreadyConfigured
        } else if keeps_adoption {
            MaxmemoryAfterRollout::AddedByWebhook
        } else {
            MaxmemoryAfterRollout::Lost("an operator makes its Pods".to_owned())
        };
        Self { maxmemory, outlook, ..Self::default() }
    }

    pub(super) async fn predict_with_dry_run(
        reader: &ClusterReader,
        policies: &Policies,
        manifest: &ManifestWorkload<'_>,
        measurement: &Measurement,
        is_enforced: bool,
    ) -> Self {
        let mut prediction = Self::predict_values(reader, policies, manifest, measurement).await;
        for _ in 1..MAX_DRY_RUNS {
            let is_withheld = prediction.lacks_limit || matches!(prediction.outlook, MaxmemoryAfterRollout::Lost(_));
            if !is_enforced || !is_withheld || prediction.warning.is_none() {
                break;
            }
            tokio::time::sleep(PAUSE_BETWEEN_DRY_RUNS).await;
            prediction = Self::predict_values(reader, policies, manifest, measurement).await;
        }
        if read_maxmemory_by_container(&manifest.workload).len() == manifest.workload.servers().count() {
            prediction.outlook = MaxmemoryAfterRollout::AlreadyConfigured;
        }
        prediction
    }

    async fn predict_values(
        reader: &ClusterReader,
        policies: &Policies,
        manifest: &ManifestWorkload<'_>,
        measurement: &Measurement,
    ) -> Self {
        let (workload, stored) = (&*manifest.workload, manifest.written_object());
        let configured = read_maxmemory_by_container(workload);
        let servers = workload.servers().count();
        if configured.len() == servers && measurement.limits.is_empty() {
            return Self { maxmemory: configured, ..Self::default() };
        }
        let Some(mut rolled) = with_pod_restart_change(stored) else {
            return Self {
                maxmemory: configured,
                outlook: MaxmemoryAfterRollout::Lost("it has no Pod template to patch".to_owned()),
                lacks_limit: !measurement.limits.is_empty(),
                ..Self::default()
            };
        };
        let patch = build_adopt_and_restart_patch(measurement);
        json_patch::merge(&mut rolled, &patch);
        let read = |object: &Arc<Value>| {
            Self::from_object_stored_after_rollout(policies, manifest, &plan::expand_plan_if_present(object))
        };
        let predicted =
            read(&simulate_admission(policies, &Arc::new(rolled), Some(stored), manifest.inventory()).stored);
        let dry_run = match reader.dry_run_merge_patch(&workload.object, &patch).await {
            Ok(answer) => Self { warning: answer.warning, ..read(&Arc::new(answer.object)) },
            Err(error) if error.to_string().contains("cannot patch") => {
                return Self {
                    outlook: MaxmemoryAfterRollout::Unknown("a dry run requires the right to patch".to_owned()),
                    ..predicted
                };
            }
            Err(error) => {
                return Self {
                    outlook: MaxmemoryAfterRollout::Unknown(format!("its dry run was refused: {error}")),
                    ..predicted
                };
            }
        };
        if dry_run.maxmemory.len() == servers {
            return dry_run;
        }
        let reason = if predicted.maxmemory.len() < servers {
            "its policy or its configuration keeps the webhook from writing one".to_owned()
        } else if dry_run.warning.is_some() {
            dry_run.explain_missing_value()
        } else {
            "no enforcing webhook patches it".to_owned()
        };
        Self { maxmemory: predicted.maxmemory, outlook: MaxmemoryAfterRollout::Lost(reason), ..dry_run }
    }

    /// Says only what the dry run has shown, since its object does not tell why a value is missing.
    pub(super) fn explain_missing_value(&self) -> String {
        match &self.warning {
            Some(warning) => format!("its dry run got none, but the warning \"{warning}\""),
            None => "its dry run got none".to_owned(),
        }
    }

    /// Builds the prediction by comparing a workload with the object that its rollout would store. The caller has
    /// already expanded that object's plan annotation into its Pod template.
    fn from_object_stored_after_rollout(
        policies: &Policies,
        manifest: &ManifestWorkload,
        rolled_object: &Arc<Value>,
    ) -> Self {
        let Some(rolled) = policies.parse_redis_workload_using_image_aliases(rolled_object, manifest.inventory())
        else {
            return Self::default();
        };
        let mut rollout = Self { maxmemory: read_maxmemory_by_container(&rolled), ..Self::default() };
        for server in rolled.servers().filter(|server| rollout.maxmemory.contains_key(&server.name)) {
            if let Some(policy) = server.config.as_ref().and_then(|config| config.maxmemory_policy.value()) {
                rollout.eviction_policies.insert(server.name.clone(), policy.value.to_ascii_lowercase());
            }
        }
        let before = list_owned_values_except_passwords(
            &manifest.workload,
            &plan::expand_plan_if_present(manifest.written_object()),
        );
        rollout.changes = list_owned_values_except_passwords(&rolled, rolled_object);
        rollout.changes.retain(|change| !before.contains(change));
        rollout.lacks_limit = rolled.servers().any(|server| server.memory.most_bytes().is_none());
        rollout.added_request =
            sum_pod_memory_requests(&rolled).saturating_sub(sum_pod_memory_requests(&manifest.workload));
        rollout
    }
}

/// Lists the owned values in an object, except those that may contain a password.
fn list_owned_values_except_passwords(workload: &Workload, object: &Value) -> Vec<RolloutValue> {
    let values = MarkedWorkload::read(workload, object).values.into_iter().filter(|value| value.holds);
    values.map(|value| RolloutValue { container: value.container, setting: value.path, value: value.set }).collect()
}

fn sum_pod_memory_requests(workload: &Workload) -> u64 {
    if let Some(request) = workload.pod_request_bytes() {
        return request;
    }
    let mut sum: u64 = 0;
    for container in &workload.containers {
        let memory = &container.memory;
        // Kubernetes defaults a missing memory request to the limit.
        let written = memory.request.as_ref().or(memory.limit.as_ref()).map(|amount| amount.bytes);
        sum = sum.saturating_add(written.or(memory.default_request).unwrap_or(0));
    }
    sum
}

/// Returns a merge patch that adopts and restarts a workload. The patch replaces the stored measurement, because
/// `--apply` would do so too.
fn build_adopt_and_restart_patch(measurement: &Measurement) -> Value {
    json!({
        "metadata": {"annotations": {ADOPT: "true", MEASURED_ANNOTATION: measurement.to_annotation()}},
        "spec": {"template": {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": Timestamp::now().to_string()}}}},
    })
}

fn read_maxmemory_by_container(workload: &Workload) -> BTreeMap<String, u64> {
    let mut by_container = BTreeMap::new();
    for server in workload.servers() {
        let setting = server.config.as_ref().and_then(|config| config.maxmemory.value());
        by_container
            .extend(setting.filter(|setting| setting.value > 0).map(|setting| (server.name.clone(), setting.value)));
    }
    by_container
}
