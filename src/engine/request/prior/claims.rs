//! Detects `PersistentVolumeClaims` that may already contain data when a workload is created.
//!
//! A claim counts if it is bound and over ten minutes old, because a release that is reinstalled right after its
//! installation has no data yet. A claim that has a data source, or that selects its volume, counts at any age. A user
//! who can write claims can thereby only keep fixes away from their own data, and can't avoid a denial.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::pods::first_pod_ordinal;
use crate::engine::verdict::Request;
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Seen, array_at, is_being_deleted, json, string_in_map, text_at};
use crate::workload::{VolumeSource, Workload};

/// A claim younger than this is assumed to contain little data.
const MIN_AGE_WITH_DATA: SignedDuration = SignedDuration::from_mins(10);

/// The labels that Velero puts on restored objects.
const RESTORE_LABELS: [&str; 2] = ["velero.io/restore-name", "velero.io/backup-name"];

/// The annotation on a claim whose volume was chosen by Kubernetes' volume binder.
const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";

/// The annotation by which the scheduler notes the node of a claim's first Pod.
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The name prefix of a dynamically provisioned volume.
const PROVISIONED_VOLUME_PREFIX: &str = "pvc-";
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The kinds of volume whose content Kubernetes writes itself.
const CONFIGURATION_VOLUME_KINDS: [&str; 4] = ["configMap", "secret", "projected", "downwardAPI"];

/// Returns the look-ups for the claims of a workload's first Pod.
pub(super) fn claim_lookups(request: &Request) -> impl Iterator<Item = Lookup> {
    list_claims_of_first_pod(&request.target, &request.object).into_iter().map(Lookup::Object)
}

/// Returns a message about the first claim that could not be read, and so may contain data; `None` if there is no such
/// claim.
pub(crate) fn describe_unreadable_claim(request: &Request, inventory: &dyn Inventory) -> Option<String> {
    let mut claims = list_claims_of_first_pod(&request.target, &request.object).into_iter();
    let unseen = claims.find(|claim| matches!(inventory.object(claim), Seen::Unknown(_)))?;
    Some(format!("claim {} could not be read", unseen.name))
}

/// Returns a message about a claim or claim template that may contain data; `None` if there is none. Unreadable claims
/// are skipped.
pub(crate) fn describe_claim_that_may_have_data(
    (target, object): (&ObjectRef, &Value),
    inventory: &dyn Inventory,
    now: Option<Timestamp>,
) -> Option<String> {
    for template in list_claim_templates(target, object) {
        if has_data_source(template) {
            return Some("its claims have a dataSource".to_owned());
        }
        if selects_existing_volume(template) {
            return Some("its claims choose existing volumes".to_owned());
        }
    }

    list_claims_of_first_pod(target, object).iter().find_map(|claim| match inventory.object(claim) {
        Seen::Found(existing) => Some(format!("claim {} {}", claim.name, reason_claim_may_have_data(existing, now)?)),
        Seen::Absent | Seen::Unknown(_) => None,
    })
}

/// Returns what the claims show of an earlier run of the workload, such as that a Pod has used the claim, or it was filled
/// with existing data. A new claim that only selects a volume proves nothing, because many first installations provide
/// their own volume. Nor does a bound claim, because many storage classes bind one without a Pod.
pub(crate) fn describe_claim_proving_prior_run(
    target: &ObjectRef,
    object: &Value,
    inventory: &dyn Inventory,
) -> Option<String> {
    if list_claim_templates(target, object).any(has_data_source) {
        return Some("its claims have a dataSource".to_owned());
    }
    let template_claim_names = list_templated_claim_names_of_first_pod(target, object);
    for name in list_claims_of_first_pod(target, object) {
        let Some(claim) = inventory.object(&name).found() else { continue };
        if is_being_deleted(claim) {
            continue;
        }
        if template_claim_names.contains(&name.name) || was_claim_used_before(claim) {
            return Some(format!("it is created again over its claim {}", name.name));
        }
    }
    None
}

fn was_claim_used_before(claim: &Value) -> bool {
    let had_pod = string_in_map(claim, "/metadata/annotations", SELECTED_NODE).is_some();
    let takes_old_volume =
        names_its_volume(claim) && text_at(claim, "/spec/volumeName").starts_with(PROVISIONED_VOLUME_PREFIX);
    had_pod || takes_old_volume || has_data_source(claim) || has_velero_restore_label(claim)
}

fn has_velero_restore_label(claim: &Value) -> bool {
    RESTORE_LABELS.iter().any(|label| string_in_map(claim, "/metadata/labels", label).is_some())
}

fn list_claim_templates<'v>(target: &ObjectRef, object: &'v Value) -> impl Iterator<Item = &'v Value> {
    let ephemeral =
        list_volumes(target, object).iter().filter_map(|volume| json::at(volume, "/ephemeral/volumeClaimTemplate"));
    array_at(object, "/spec/volumeClaimTemplates").iter().chain(ephemeral)
}

/// Returns a message if a server's data directory is on a volume that outlives the Pod without a claim, such as a
/// `hostPath`. The age of such a volume is unknown.
pub(super) fn describe_data_volume_without_claim(object: &Value, workload: &Workload) -> Option<String> {
    for server in workload.servers() {
        let Some(volume) = server.storage.as_ref().and_then(|storage| storage.volume.value()) else { continue };
        let mut pod_volumes = list_volumes(&workload.object, object)
            .iter()
            .filter(|pod_volume| text_at(pod_volume, "/name") == volume.name);
        let is_configuration =
            pod_volumes.any(|pod_volume| CONFIGURATION_VOLUME_KINDS.iter().any(|kind| pod_volume[kind].is_object()));
        if matches!(volume.source, VolumeSource::HostPath | VolumeSource::Other) && !is_configuration {
            return Some(format!("volume {} may hold data", volume.name));
        }
    }
    None
}

fn list_volumes<'v>(target: &ObjectRef, object: &'v Value) -> &'v [Value] {
    array_at(object, if target.kind == "Pod" { "/spec/volumes" } else { "/spec/template/spec/volumes" })
}

/// Returns the names of the claims that a StatefulSet creates for its first Pod.
fn list_templated_claim_names_of_first_pod(target: &ObjectRef, object: &Value) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    if !text_at(object, "/metadata/name").is_empty() {
        for template in array_at(object, "/spec/volumeClaimTemplates") {
            let template = text_at(template, "/metadata/name");
            names.insert(format!("{template}-{}-{}", target.name, first_pod_ordinal(object)));
        }
    }
    names
}

/// Lists the claims of the first Pod, from `volumeClaimTemplates` and from the Pod's volumes.
fn list_claims_of_first_pod(target: &ObjectRef, object: &Value) -> BTreeSet<ObjectRef> {
    let mut names = list_templated_claim_names_of_first_pod(target, object);
    for volume in list_volumes(target, object) {
        names.insert(text_at(volume, "/persistentVolumeClaim/claimName").to_owned());
    }
    names.remove("");
    names.iter().map(|name| ObjectRef::new("v1", "PersistentVolumeClaim", &target.namespace, name)).collect()
}

/// Returns the reason why a claim may contain data; `None` if the claim counts as empty.
fn reason_claim_may_have_data(claim: &Value, now: Option<Timestamp>) -> Option<&'static str> {
    if !text_at(claim, "/metadata/deletionTimestamp").is_empty() {
        return None;
    }
    if has_data_source(claim) {
        return Some("has a dataSource");
    }
    if has_velero_restore_label(claim) {
        return Some("was restored");
    }
    let created: Option<Timestamp> = text_at(claim, "/metadata/creationTimestamp").parse().ok();
    let is_young = now.zip(created).is_some_and(|(now, created)| now.duration_since(created) < MIN_AGE_WITH_DATA);
    let is_bound = text_at(claim, "/status/phase") == "Bound";
    if is_bound && !is_young {
        return Some("is bound and over ten minutes old");
    }
    selects_existing_volume(claim).then_some("chooses an existing volume")
}

/// Returns true if the user gave the claim a `volumeName`. The volume binder sets `volumeName` on every
/// other claim, and adds `BOUND_BY_CONTROLLER`. A claim that was exported and applied again has that annotation too, so
/// its last applied configuration is checked.
fn names_its_volume(claim: &Value) -> bool {
    let annotation = |key| string_in_map(claim, "/metadata/annotations", key);
    let is_applied = annotation(LAST_APPLIED)
        .is_some_and(|applied| applied.contains(&format!(r#""volumeName":"{}""#, text_at(claim, "/spec/volumeName"))));
    !text_at(claim, "/spec/volumeName").is_empty() && (annotation(BOUND_BY_CONTROLLER).is_none() || is_applied)
}

/// Returns true if the user gave the claim a selector or a `volumeName`.
fn selects_existing_volume(claim: &Value) -> bool {
    names_its_volume(claim)
        || ["matchLabels", "matchExpressions"].iter().any(|terms| match &claim["spec"]["selector"][terms] {
            Value::Object(labels) => !labels.is_empty(),
            Value::Array(expressions) => !expressions.is_empty(),
            _ => false,
        })
}

/// Returns true if a claim is populated from a snapshot or another claim when it is created.
fn has_data_source(claim: &Value) -> bool {
    ["/spec/dataSource", "/spec/dataSourceRef"].iter().any(|at| json::at(claim, at).is_some_and(Value::is_object))
}
