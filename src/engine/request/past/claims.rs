//! Claims that outlived their workload, or were made for it: they may hold data.
//!
//! A claim counts that is bound and was made over ten minutes ago: a release that was installed a moment ago and is installed
//! again holds nothing yet. One that was filled from elsewhere counts at any age. Who may write claims may so keep fixes
//! away from his own data set, and no more: nothing is denied the less.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::pods::first_ordinal;
use crate::engine::request::brought_back::BroughtBack;
use crate::engine::verdict::Request;
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Seen, field, json, list, text};

/// Anything younger than this has not written much yet.
const YOUNG: SignedDuration = SignedDuration::from_mins(10);

/// The labels by which Velero marks what it restored.
const RESTORE_LABELS: [&str; 2] = ["velero.io/restore-name", "velero.io/backup-name"];

/// The look-ups of the claims of a workload's first Pod.
pub(super) fn claim_lookups(request: &Request) -> impl Iterator<Item = Lookup> {
    list_claims(&request.target, &request.object).into_iter().map(Lookup::Object)
}

/// The claim that may hold data, in words; nothing where none does.
pub(super) fn describe_claims(request: &Request, inventory: &dyn Inventory, now: Option<Timestamp>) -> Option<String> {
    let (target, object) = (&request.target, &request.object);
    describe_old_claims((target, object), inventory, now).or_else(|| {
        let mut claims = list_claims(target, object).into_iter();
        let unseen = claims.find(|claim| matches!(inventory.object(claim), Seen::Unknown(_)))?;
        Some(format!("claim {} could not be read", unseen.name))
    })
}

/// The same for those claims alone that can be seen.
pub(crate) fn describe_old_claims(
    (target, object): (&ObjectRef, &Value),
    inventory: &dyn Inventory,
    now: Option<Timestamp>,
) -> Option<String> {
    if list(object, "/spec/volumeClaimTemplates").iter().any(is_filled) {
        return Some("its claims have a dataSource".to_owned());
    }
    // A synced Pod is created again after each drain, and has to get what it got when its claim was new.
    let is_synced = BroughtBack::of_object(object) == Some(BroughtBack::Synced);
    list_claims(target, object).iter().find_map(|claim| match inventory.object(claim) {
        Seen::Found(found) if is_synced && !is_filled(found) => None,
        Seen::Found(found) => Some(format!("claim {} {}", claim.name, describe_data(found, now)?)),
        Seen::Absent | Seen::Unknown(_) => None,
    })
}

/// The claims of the first Pod: those that a set makes for it, and those that its volumes name.
fn list_claims(target: &ObjectRef, object: &Value) -> BTreeSet<ObjectRef> {
    let mut names = BTreeSet::new();
    if !text(object, "/metadata/name").is_empty() {
        for template in list(object, "/spec/volumeClaimTemplates") {
            let template = text(template, "/metadata/name");
            names.insert(format!("{template}-{}-{}", target.name, first_ordinal(object)));
        }
    }
    let volumes = if target.kind == "Pod" { "/spec/volumes" } else { "/spec/template/spec/volumes" };
    for volume in list(object, volumes) {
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
    if RESTORE_LABELS.iter().any(|label| field(claim, "/metadata/labels", label).is_some()) {
        return Some("was restored");
    }
    let made: Option<Timestamp> = text(claim, "/metadata/creationTimestamp").parse().ok();
    let is_young = now.zip(made).is_some_and(|(now, made)| now.duration_since(made) < YOUNG);
    let is_bound = text(claim, "/status/phase") == "Bound";
    (is_bound && !is_young).then_some("is bound and over ten minutes old")
}

/// Whether a claim is filled from a snapshot or another claim when it is made.
fn is_filled(claim: &Value) -> bool {
    ["/spec/dataSource", "/spec/dataSourceRef"].iter().any(|at| json::at(claim, at).is_some_and(Value::is_object))
}
