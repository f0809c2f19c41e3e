//! Judging what nobody is applying: manifests, and objects as a cluster has them.

pub(super) mod creation;
pub(super) mod exceptions;
pub(super) mod fixable;
pub(super) mod ignore;
pub(super) mod resource;
pub(super) mod unapplied;

use std::collections::BTreeMap;

use serde_json::Value;

use self::creation::Creation;
use self::fixable::{Fixable, find_in_workload};
use self::unapplied::why_unapplied;
use super::capacity::Capacity;
use super::capacity::running::Running;
use super::findings::charts::ChartWording;
use super::findings::derivation::derivation_for;
use super::findings::evaluate::evaluate;
use super::request::maker::{as_its_maker_leaves_it, maker_kind};
use super::request::past::describe_old_claims;
use super::verdict::{Judged, ObjectPatch};
use crate::kubernetes::{Inventory, ObjectRef, json};
use crate::patch::{self, ownership};
use crate::policy::{Action, Exception, Policies, Policy, Target};
use crate::rules::{Applicability, Context, Door, Edit, Finding, Fix, Lifecycle, Scene};
use crate::workload::{ModelCache, Surroundings, Workload};

/// Judges a workload that nobody is applying: a manifest as its CREATE would be, an object that a cluster has stored
/// (it has a uid), or of which servers were asked, as what runs. `object` is the object that `workload` was read from. The
/// action is what admission does when it is created.
#[must_use]
pub fn judge(policies: &Policies, workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Vec<Judged> {
    let policy = policies.of(&Target::workload(workload, object));
    let workload = &*as_its_maker_leaves_it(workload, object);
    let context = read_context(policy, workload, object, inventory);
    let (is_stored, lifecycle) = (context.door == Door::Cluster, context.lifecycle);
    let mut findings = evaluate(policy, &Scene::new(&context, workload, object, inventory));
    if findings.is_empty() {
        return Vec::new();
    }
    if is_stored {
        Running::new(policy, object, object, None).withhold(&mut findings, object);
    }
    let capacity = Capacity { policies, policy, inventory, stored: is_stored.then_some(object) };
    capacity.withhold(&mut findings, object, workload);
    let cache = ModelCache::default();
    let surroundings = Surroundings::new(inventory, &cache).with_aliases(policies.image_aliases());
    let creation = Creation::simulate(policies, (workload, object), surroundings, lifecycle);
    let chart = ChartWording::new(&context, workload, object);
    let mut judged = Vec::with_capacity(findings.len());
    for mut finding in findings {
        let action = creation.action_for(policy, &finding);
        if action == Action::Off {
            continue;
        }
        let unapplied = if action == Action::Mutate || is_stored {
            None
        } else {
            why_unapplied(policies, policy, (workload, object), &finding)
        };
        if action == Action::Mutate {
            chart.add_alternative(&mut finding);
        } else {
            chart.rewrite(std::slice::from_mut(&mut finding));
        }
        if maker_kind(object).is_some() {
            finding.fix = finding.fix.map(|fix| Fix::display(&fix.description));
        }
        let patches = build_patches(&finding, workload, object, inventory);
        let suppressed_by = policies.excepted(policy, &finding).map(Exception::title);
        judged.push(Judged { patches, unapplied, ..Judged::new(finding, action, suppressed_by) }.warn_of_no_room());
    }
    judged
}

/// Lists the findings of [`judge`] that an edit of the manifests would fix.
pub(crate) fn find_fixable(
    policies: &Policies,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
) -> Vec<Fixable> {
    let policy = policies.of(&Target::workload(workload, object));
    let context = read_context(policy, workload, object, inventory);
    find_in_workload((policies, policy), &context, (workload, object), inventory)
}

/// The context of a manifest or of a stored object.
fn read_context<'a>(policy: &Policy, workload: &'a Workload, object: &Value, inventory: &dyn Inventory) -> Context<'a> {
    let is_stored = json::at(object, "/metadata/uid").is_some() || !workload.live.is_empty();
    let door = if is_stored { Door::Cluster } else { Door::Files };
    // The manifests may include claims that the workload left behind.
    let data = if is_stored { None } else { describe_old_claims((&workload.object, object), inventory, None) };
    let may_hold_data = is_stored || data.is_some();
    let lifecycle = if may_hold_data { Lifecycle::MayHoldData } else { Lifecycle::Creating };
    Context::new(door, lifecycle, derivation_for(policy, object))
        .owned(ownership::owned_values(object))
        .data_holder(data)
        .old(Some(workload).filter(|_| is_stored))
        .service_is_new(!is_stored)
}

/// The fix of a finding as one patch for each object that it touches.
fn build_patches(
    finding: &Finding,
    workload: &Workload,
    object: &Value,
    inventory: &dyn Inventory,
) -> Vec<ObjectPatch> {
    let Some(fix) = finding.fix.as_ref().filter(|fix| fix.applicability != Applicability::Display) else {
        return Vec::new();
    };
    let mut targets: BTreeMap<ObjectRef, &Value> = BTreeMap::new();
    for edit in &fix.edits {
        let name = match edit {
            Edit::Set { object: Some(object), .. } => object,
            _ => &finding.workload,
        };
        let before = if *name == finding.workload { Some(object) } else { inventory.object(name).found() };
        if let Some(before) = before {
            targets.insert(name.clone(), before);
        }
    }
    let mut patches = Vec::with_capacity(targets.len());
    for (name, before) in targets {
        let mut after = before.clone();
        if patch::apply_fix(&mut after, Some(workload), finding).is_err() {
            continue;
        }
        let mut patch = patch::diff(before, &after);
        patch.shrink_to_fit(); // A report holds thousands.
        if !patch.is_empty() {
            patches.push(ObjectPatch { object: name, patch });
        }
    }
    patches
}
