//! Judges an operator's resource that nobody is applying, one component at a time.

use serde_json::Value;

use super::ignore::suppress;
use crate::engine::operator::judge::judge_part;
use crate::engine::operator::part::Part;
use crate::engine::verdict::Judged;
use crate::kubernetes::Inventory;
use crate::operators::{Component, Note};
use crate::policy::Policies;
use crate::rules::{self, Finding, IGNORE_UNUSED};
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
    let part = Part::new(component.clone(), workload.clone(), notes.to_vec());
    let mut judged = judge_part(policies, resource, &part, inventory);
    judged.retain(|judged| !component.is_twin || is_of_running_server(&judged.finding));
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

/// True if files could not give this finding. All others hold for a twin as for the first node, and are reported there.
pub(crate) fn is_of_running_server(finding: &Finding) -> bool {
    finding.fact == Some(FactName::Live) || rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live")
}
