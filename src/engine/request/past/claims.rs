//! Claims that outlived their workload, or were made for it: they may hold data.
//!
//! A claim counts that is bound and was made over ten minutes ago: a release that was installed a moment ago and is installed
//! again holds nothing yet. One that was filled from elsewhere, or that chose its volume, counts at any age. Who may write claims may so keep fixes
//! away from his own data set, and no more: nothing is denied the less.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::pods::first_ordinal;
use crate::engine::request::brought_back::BroughtBack;
use crate::engine::verdict::Request;
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Seen, field, is_being_deleted, json, list, text};
use crate::workload::{VolumeSource, Workload};

/// Anything younger than this has not written much yet.
const YOUNG: SignedDuration = SignedDuration::from_mins(10);

/// The labels by which Velero marks what it restored.
const RESTORE_LABELS: [&str; 2] = ["velero.io/restore-name", "velero.io/backup-name"];

/// The annotation of a claim whose volume the binder chose.
const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";
/// The annotation of every claim that is bound.
const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";
/// The annotation by which the scheduler notes the node of a claim's first Pod.
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The start of the name of a volume that was provisioned for a claim.
const PROVISIONED_VOLUME: &str = "pvc-";
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The kinds of volume whose content Kubernetes writes itself.
const CONFIGURATION: [&str; 4] = ["configMap", "secret", "projected", "downwardAPI"];

/// The look-ups of the claims of a workload's first Pod.
pub(super) fn claim_lookups(request: &Request) -> impl Iterator<Item = Lookup> {
    list_claims(&request.target, &request.object).into_iter().map(Lookup::Object)
}

/// Describes a claim that could not be read, and so may hold data.
pub(super) fn describe_unread_claim(request: &Request, inventory: &dyn Inventory) -> Option<String> {
    let mut claims = list_claims(&request.target, &request.object).into_iter();
    let unseen = claims.find(|claim| matches!(inventory.object(claim), Seen::Unknown(_)))?;
    Some(format!("claim {} could not be read", unseen.name))
}

/// Describes a claim that can be seen and may hold data.
pub(crate) fn describe_old_claims(
    (target, object): (&ObjectRef, &Value),
    inventory: &dyn Inventory,
    now: Option<Timestamp>,
) -> Option<String> {
    for template in list_claim_templates(target, object) {
        if is_filled(template) {
            return Some("its claims have a dataSource".to_owned());
        }
        if chooses_volume(template) {
            return Some("its claims choose existing volumes".to_owned());
        }
    }
    // A synced Pod is created again after each drain, and has to get what it got when its claim was new.
    let is_synced = BroughtBack::of_object(object) == Some(BroughtBack::Synced);
    list_claims(target, object).iter().find_map(|claim| match inventory.object(claim) {
        Seen::Found(found) if is_synced && !has_data_from_start(found) => None,
        Seen::Found(found) => Some(format!("claim {} {}", claim.name, describe_data(found, now)?)),
        Seen::Absent | Seen::Unknown(_) => None,
    })
}

/// Describes a claim that proves a recovery: a Pod has used it, or it was filled with earlier data. A volume that a new claim
/// only selects proves nothing, since many first installations bring their own.
pub(crate) fn describe_used_claim(
    target: &ObjectRef,
    object: &Value,
    inventory: &dyn Inventory,
    now: Option<Timestamp>,
) -> Option<String> {
    if list_claim_templates(target, object).any(is_filled) {
        return Some("its claims have a dataSource".to_owned());
    }
    let of_templates = name_template_claims(target, object);
    for name in list_claims(target, object) {
        let Some(claim) = inventory.object(&name).found() else { continue };
        if is_being_deleted(claim) {
            continue;
        }
        if of_templates.contains(&name.name) || was_used(claim, now) {
            return Some(format!("it is created again over its claim {}", name.name));
        }
    }
    None
}

fn was_used(claim: &Value, now: Option<Timestamp>) -> bool {
    let had_pod = field(claim, "/metadata/annotations", SELECTED_NODE).is_some();
    let takes_old_volume = chooses_volume(claim) && text(claim, "/spec/volumeName").starts_with(PROVISIONED_VOLUME);
    let is_bound_to_data = text(claim, "/status/phase") == "Bound" && describe_data(claim, now).is_some();
    had_pod || takes_old_volume || is_bound_to_data || is_filled(claim) || is_restored(claim)
}

fn is_restored(claim: &Value) -> bool {
    RESTORE_LABELS.iter().any(|label| field(claim, "/metadata/labels", label).is_some())
}

fn list_claim_templates<'v>(target: &ObjectRef, object: &'v Value) -> impl Iterator<Item = &'v Value> {
    let ephemeral = list_volumes(target, object).iter().filter_map(|it| json::at(it, "/ephemeral/volumeClaimTemplate"));
    list(object, "/spec/volumeClaimTemplates").iter().chain(ephemeral)
}

/// Describes a volume without a claim that outlives the Pod and holds a server's data directory. Nothing tells its age.
pub(super) fn describe_inline_volume(object: &Value, workload: &Workload) -> Option<String> {
    for server in workload.servers() {
        let Some(volume) = server.storage.as_ref().and_then(|storage| storage.volume.value()) else { continue };
        let mut written = list_volumes(&workload.object, object).iter().filter(|it| text(it, "/name") == volume.name);
        let is_configuration = written.any(|it| CONFIGURATION.iter().any(|kind| it[kind].is_object()));
        if matches!(volume.source, VolumeSource::HostPath | VolumeSource::Other) && !is_configuration {
            return Some(format!("volume {} may hold data", volume.name));
        }
    }
    None
}

fn list_volumes<'v>(target: &ObjectRef, object: &'v Value) -> &'v [Value] {
    list(object, if target.kind == "Pod" { "/spec/volumes" } else { "/spec/template/spec/volumes" })
}

/// Names the claims that a set makes for its first Pod.
fn name_template_claims(target: &ObjectRef, object: &Value) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    if !text(object, "/metadata/name").is_empty() {
        for template in list(object, "/spec/volumeClaimTemplates") {
            let template = text(template, "/metadata/name");
            names.insert(format!("{template}-{}-{}", target.name, first_ordinal(object)));
        }
    }
    names
}

/// The claims of the first Pod: those that a set makes for it, and those that its volumes name.
fn list_claims(target: &ObjectRef, object: &Value) -> BTreeSet<ObjectRef> {
    let mut names = name_template_claims(target, object);
    for volume in list_volumes(target, object) {
        names.insert(text(volume, "/persistentVolumeClaim/claimName").to_owned());
    }
    names.remove("");
    names.iter().map(|name| ObjectRef::new("v1", "PersistentVolumeClaim", &target.namespace, name)).collect()
}

/// Why a claim may hold data; nothing where it holds none.
fn describe_data(claim: &Value, now: Option<Timestamp>) -> Option<&'static str> {
    if !text(claim, "/metadata/deletionTimestamp").is_empty() {
        return None;
    }
    if is_filled(claim) {
        return Some("has a dataSource");
    }
    if is_restored(claim) {
        return Some("was restored");
    }
    let made: Option<Timestamp> = text(claim, "/metadata/creationTimestamp").parse().ok();
    let is_young = now.zip(made).is_some_and(|(now, made)| now.duration_since(made) < YOUNG);
    let is_bound = text(claim, "/status/phase") == "Bound";
    if is_bound && !is_young {
        return Some("is bound and over ten minutes old");
    }
    chooses_volume(claim).then_some("chooses an existing volume")
}

/// Whether a synced claim is known to have had data when it was new. A syncer may have removed the binder's annotations.
fn has_data_from_start(claim: &Value) -> bool {
    let is_stripped =
        text(claim, "/status/phase") == "Bound" && field(claim, "/metadata/annotations", BIND_COMPLETED).is_none();
    is_filled(claim) || (chooses_volume(claim) && !is_stripped)
}

/// Whether a claim selects or names its volume. The binder writes the name into every other claim, and notes that; a claim
/// that was exported and applied again has both.
fn chooses_volume(claim: &Value) -> bool {
    let annotation = |key| field(claim, "/metadata/annotations", key);
    let is_applied = annotation(LAST_APPLIED)
        .is_some_and(|applied| applied.contains(&format!(r#""volumeName":"{}""#, text(claim, "/spec/volumeName"))));
    let is_named =
        !text(claim, "/spec/volumeName").is_empty() && (annotation(BOUND_BY_CONTROLLER).is_none() || is_applied);
    is_named
        || ["matchLabels", "matchExpressions"].iter().any(|terms| match &claim["spec"]["selector"][terms] {
            Value::Object(labels) => !labels.is_empty(),
            Value::Array(expressions) => !expressions.is_empty(),
            _ => false,
        })
}

/// Whether a claim is filled from a snapshot or another claim when it is made.
fn is_filled(claim: &Value) -> bool {
    ["/spec/dataSource", "/spec/dataSourceRef"].iter().any(|at| json::at(claim, at).is_some_and(Value::is_object))
}
