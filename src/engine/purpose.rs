//! Finds a workload's purpose under its policy.

use serde_json::Value;

use crate::kubernetes::{Inventory, json};
use crate::policy::{Policies, Policy, Target};
use crate::purpose::KnownPurpose;
use crate::rules::{Context, Derivation, Door, Lifecycle, Scene};
use crate::workload::Workload;

/// Returns the declared purpose, or else the inferred purpose; `None` for a workload that runs only Sentinels.
pub(super) fn find_purpose(policies: &Policies, policy: &Policy, scene: &Scene) -> Option<KnownPurpose> {
    if scene.workload().servers().next().is_none() && !scene.workload().is_dragonfly() {
        return None;
    }
    // `check` simulates admission, and must not use evidence from the repository that the webhook would lack.
    let repository = if scene.context().door == Door::Admission { None } else { policies.evidence.as_deref() };
    scene.find_declared_purpose(policy.purpose, repository).or_else(|| scene.infer_purpose(repository))
}

/// Returns the purpose of a manifest or a stored object. `workload` must be the model of `object`.
pub(crate) fn find_purpose_outside_admission(
    policies: &Policies,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
) -> Option<KnownPurpose> {
    let policy = policies.of(&Target::workload(workload, object));
    find_purpose(policies, policy, &Scene::new(&context_outside_admission(object), workload, object, inventory))
}

/// Returns the names of the Services through which clients reach a workload.
pub(crate) fn list_client_service_names(workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Vec<String> {
    let context = context_outside_admission(object);
    Scene::new(&context, workload, object, inventory).selecting_service_names().into_iter().map(str::to_owned).collect()
}

/// Returns the names of a workload's Services, including Services that select a single Pod.
pub(crate) fn list_all_service_names(workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Vec<String> {
    let context = context_outside_admission(object);
    Scene::new(&context, workload, object, inventory)
        .service_names_including_single_pod()
        .into_iter()
        .map(str::to_owned)
        .collect()
}

fn context_outside_admission(object: &Value) -> Context<'static> {
    let door = if json::at(object, "/metadata/uid").is_some() { Door::Cluster } else { Door::Files };
    Context::new(door, Lifecycle::MayHoldData, Derivation::default())
}
