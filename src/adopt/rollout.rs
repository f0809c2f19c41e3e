//! The maxmemory that the next rollout of an adopted workload gives.
//!
//! The engine predicts it from the policies that the command sees. The webhook may run with another profile or mode, or not at
//! all, so a dry run of the rollout has the last word.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::cluster::ClusterReader;
use crate::engine::{ask, restart_pods};
use crate::manifests::ManifestWorkload;
use crate::patch::plan;
use crate::policy::Policies;
use crate::rules::{ADOPT, MEASURED, Measurement};
use crate::workload::Workload;

/// The outcome of the next rollout.
#[derive(Debug, Default)]
pub(super) struct NextRollout {
    /// The maxmemory of each container in bytes: what it gets, or else what an enforcing webhook would give it.
    pub(super) maxmemory: BTreeMap<String, u64>,
    pub(super) outlook: Outlook,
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
            return Self { maxmemory: configured, outlook: Outlook::Configured };
        }
        if manifest.component().is_some() || workload.operator.is_some() {
            return Self { maxmemory: configured, outlook: Outlook::Lost("an operator makes its Pods") };
        }
        let Some(mut rolled) = restart_pods(stored) else {
            return Self { maxmemory: configured, outlook: Outlook::Lost("it has no Pod template to patch") };
        };
        let patch = adopt_and_restart(Timestamp::now());
        json_patch::merge(&mut rolled, &patch);
        let read = |object: &Arc<Value>| {
            let workload = policies.read_workload(&plan::unfolded(object), manifest.inventory());
            workload.as_ref().map(list_maxmemory).unwrap_or_default()
        };
        let predicted = read(&ask(policies, &Arc::new(rolled), Some(stored), manifest.inventory()).stored);
        let outlook = match reader.try_merge(&workload.object, &patch).await.map(|object| read(&Arc::new(object))) {
            Ok(maxmemory) if maxmemory.len() == servers => return Self { maxmemory, outlook: Outlook::Kept },
            Ok(_) if predicted.len() == servers => Outlook::Lost("no enforcing webhook patches it"),
            Ok(_) => Outlook::Lost("its policy or its configuration keeps the webhook from writing one"),
            Err(error) if error.to_string().contains("cannot patch") => {
                Outlook::Unknown("a dry run requires the right to patch".to_owned())
            }
            Err(error) => Outlook::Unknown(format!("its dry run was refused: {error}")),
        };
        Self { maxmemory: predicted, outlook }
    }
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
