//! The demo of `plimsoll try`. It installs a built-in release, makes a typo in its ConfigMap, repairs the typo, and
//! applies the release again.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::tally::ReviewCounter;
use super::verdict::describe_applied_object;
use crate::kubernetes::ObjectRef;
use crate::manifests::Manifests;
use crate::policy::Policies;
use crate::redis::Passwords;
use crate::report::{
    ApplyResult, ObjectChange, Remark, StoredAs, Trial, TrialEvent, TrialInput, TrialStage, TriedObject,
};
use crate::sandbox::{ApplyOutcome, SandboxError, SimulatedCluster};

const RELEASE: &str = include_str!("release.yaml");
/// The file name that the demo shows in kubectl-style error messages.
const FILE: &str = "release.yaml";

/// Runs the demo under `policies`, and records it in `trial`.
pub(crate) async fn run_demo(trial: &mut Trial, policies: Policies, policies_name: &str) -> Result<(), SandboxError> {
    let mut tally = ReviewCounter::default();
    let mut cluster = SimulatedCluster::start(policies, BTreeMap::new()).await?;
    trial.add(TrialEvent::WebhookStarted(cluster.webhook_url()));
    let stages = [
        (TrialStage::Release(policies_name.to_owned()), build_release("noeviction")),
        (TrialStage::Edited, keep_config_map(build_release("volatile-lur"))),
        (TrialStage::Applied, keep_config_map(build_release("volatile-lru"))),
        (TrialStage::AppliedAgain, build_release("volatile-lru")),
    ];
    for (stage, objects) in stages {
        trial.add(TrialEvent::Stage(stage));
        for object in objects {
            trial.object(describe_briefly(&tally.apply_and_count_reviews(&mut cluster, &object).await?));
        }
    }
    trial.add(tally.build_end_event(TrialInput::Release));
    Ok(())
}

fn build_release(eviction_policy: &str) -> Vec<Value> {
    let manifests = Manifests::parse(FILE, &RELEASE.replace("noeviction", eviction_policy));
    manifests.documents.into_iter().map(|document| Arc::unwrap_or_clone(document.into_object())).collect()
}

fn keep_config_map(mut objects: Vec<Value>) -> Vec<Value> {
    objects.retain(|object| ObjectRef::of(object).kind == "ConfigMap");
    objects
}

/// Describes an applied object. Its diff leaves out Plimsoll's annotations, and changes that were stored before.
fn describe_briefly(applied: &ApplyOutcome) -> TriedObject {
    let mut object = describe_applied_object(FILE, applied, &Passwords::default());
    if object.change.take().is_none() {
        return object;
    }
    let mut unmarked = applied.patched.clone();
    unmarked["metadata"] = applied.received["metadata"].clone();
    if !matches!(object.result, ApplyResult::Stored(StoredAs::Unchanged, _)) {
        object.change = ObjectChange::between(&applied.received, &unmarked, &Passwords::default());
    } else if applied.object.kind == "StatefulSet" {
        object.remark = Some(Remark::ChangesStored);
    }
    object
}
