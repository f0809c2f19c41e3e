//! Judges an operator's resource that nobody is applying, one component at a time.

use serde_json::Value;

use super::ignore::suppress;
use super::read_context;
use crate::engine::findings::evaluate::evaluate;
use crate::engine::findings::resource::{advise, move_to_resource};
use crate::engine::validate::action::action_without_fix;
use crate::engine::verdict::Judged;
use crate::kubernetes::Inventory;
use crate::operators::{Component, Note};
use crate::policy::{Action, Exception, Policies, Policy, Target};
use crate::rules::{self, Finding, IGNORE_UNUSED, Scene, Strongest};
use crate::workload::{FactName, Workload};

/// One component of a resource, with its model.
#[derive(Clone, Copy)]
pub(crate) struct ResourcePart<'a> {
    /// The resource as it is written.
    pub(crate) resource: &'a Value,
    pub(crate) component: &'a Component,
    pub(crate) workload: &'a Workload,
    /// The notes of the expansion. One component of a resource gets them, the others none.
    pub(crate) notes: &'a [Note],
}

/// Judges a component. The findings are on the resource, and those that its annotation ignores are marked.
///
/// `inventory` is the one around the resource.
pub(crate) fn judge_component(policies: &Policies, part: ResourcePart, inventory: &dyn Inventory) -> Vec<Judged> {
    let ResourcePart { resource, component, workload, notes } = part;
    if component.is_twin && workload.live.is_empty() {
        return Vec::new();
    }
    let inventory = component.inventory(inventory);
    let policy = policies.of(&Target::workload(workload, resource));
    let context = read_context(policy, workload, &component.object, &inventory);
    let scene = Scene::new(&context, workload, &component.object, &inventory).in_resource(component, notes);
    let mut judged = Vec::new();
    for mut finding in evaluate(policy, &scene) {
        let action = find_action(policy, &finding);
        if action == Action::Off || (component.is_twin && !is_of_running_server(&finding)) {
            continue;
        }
        finding.fix = advise(&finding, component);
        let finding = move_to_resource(finding, component);
        let suppressed_by = policies.excepted(policy, &finding).map(Exception::title);
        judged.push(Judged::new(finding, action, suppressed_by));
    }
    suppress(&mut judged, workload, resource);
    for unused in judged.iter_mut().filter(|judged| judged.finding.rule == IGNORE_UNUSED) {
        unused.finding.at = component.locate(&unused.finding.at);
        unused.finding.workload = component.resource.clone();
    }
    judged
}

/// Reports a word of the ignore annotation once, and only if it suppresses nothing in any component. `components` holds the
/// findings on each component of one resource, without twins.
pub(crate) fn merge_unused_ignores(components: &mut [Vec<Judged>]) {
    let Some((first, others)) = components.split_first_mut() else { return };
    for other in others {
        first
            .retain(|one| one.finding.rule != IGNORE_UNUSED || other.iter().any(|it| it.finding.is_same(&one.finding)));
        other.retain(|judged| judged.finding.rule != IGNORE_UNUSED);
    }
}

fn find_action(policy: &Policy, finding: &Finding) -> Action {
    let strongest = match rules::entry(&finding.rule).map(|entry| entry.info.doors.admission) {
        Some(Strongest::Never | Strongest::Audit) => Action::Audit,
        Some(Strongest::Warn) => Action::Warn,
        Some(Strongest::Deny) | None => Action::Deny,
    };
    action_without_fix(policy, finding).min(strongest)
}

/// True if files could not give this finding. All others hold for a twin as for the first node, and are reported there.
fn is_of_running_server(finding: &Finding) -> bool {
    finding.fact == Some(FactName::Live) || rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live")
}
