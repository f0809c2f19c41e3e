//! Judges a manifest or a stored object one component at a time, with its ignore annotation.

use serde_json::Value;

use super::at_rest::with_assessor;
use super::ignore::mark_ignored;
use super::provenance::Provenance;
use super::weighed::WeighedFinding;
use super::workload::{judge_first, judge_plain};
use crate::engine::children::Standing;
use crate::engine::resource::{Part, Resource, expand_parts};
use crate::engine::verdict::Judged;
use crate::kubernetes::Inventory;
use crate::operators::Component;
use crate::policy::{Action, Policies};
use crate::rules::{self, Finding, IGNORE_UNUSED};
use crate::workload::{FactName, Surroundings, Workload};

/// One component of a resource, with its model.
#[derive(Clone, Copy)]
pub(crate) struct ResourcePart<'a> {
    /// The object as it is written.
    pub(crate) resource: &'a Value,
    /// `None` for a plain workload.
    pub(crate) component: Option<&'a Component>,
    pub(crate) workload: &'a Workload,
    pub(crate) standing: Standing,
    pub(crate) provenance: Provenance<'a>,
}

/// Judges a component. The findings are on the resource, and those that its annotation ignores are marked.
///
/// `inventory` is the one around the resource.
pub(crate) fn judge_component(
    policies: &Policies,
    part: ResourcePart,
    inventory: &dyn Inventory,
) -> Vec<WeighedFinding> {
    let mut decisions = match part.component {
        Some(component) => judge_in_resource(policies, part, component, inventory),
        None => judge_plain(policies, part.workload, part.resource, inventory, &part.provenance),
    };
    decisions.retain(|decision| part.standing.reports(&decision.judged.finding.rule));
    let judged = decisions.iter_mut().map(|decision| &mut decision.judged).collect();
    for mut unused in mark_ignored(judged, part.workload, part.resource) {
        if let Some(component) = part.component {
            if component.is_twin {
                break;
            }
            unused.at = component.locate(&unused.at);
            unused.workload = component.resource.clone();
        }
        decisions.push(Judged::new(unused, Action::Audit, None).into());
    }
    for decision in &mut decisions {
        part.provenance.suppress(&mut decision.judged);
    }
    decisions
}

fn judge_in_resource(
    policies: &Policies,
    part: ResourcePart,
    component: &Component,
    inventory: &dyn Inventory,
) -> Vec<WeighedFinding> {
    let ResourcePart { resource: object, workload, .. } = part;
    if component.is_twin && workload.live.is_empty() {
        return Vec::new();
    }
    let mut parts = vec![Part::of_component(component.clone(), workload.clone(), Vec::new())];
    if !component.is_twin {
        let all = expand_parts(object, Surroundings::from(inventory).with_aliases(policies.image_aliases()));
        parts.extend(all.into_iter().filter(|other| other.name() != component.name));
    }
    let resource = Resource { object, parts: &parts };
    let mut decisions =
        with_assessor(policies, resource, inventory, |assessor| judge_first(&assessor, resource, &part.provenance));
    decisions.retain(|decision| !component.is_twin || is_of_running_server(&decision.judged.finding));
    decisions
}

/// Reports a word of the ignore annotation once, and only if it suppresses nothing in any component. `components` holds the
/// findings on each component of one resource, without twins.
pub(crate) fn merge_unused_ignores(components: &mut [Vec<WeighedFinding>]) {
    let Some((first, others)) = components.split_first_mut() else { return };
    for other in others {
        first.retain(|WeighedFinding { judged, .. }| {
            judged.finding.rule != IGNORE_UNUSED
                || other.iter().any(|decision| decision.judged.finding.is_same(&judged.finding))
        });
        other.retain(|decision| decision.judged.finding.rule != IGNORE_UNUSED);
    }
}

/// True if files could not give this finding. All others hold for a twin as for the first node, and are reported there.
pub(crate) fn is_of_running_server(finding: &Finding) -> bool {
    finding.fact == Some(FactName::Live) || rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live")
}
