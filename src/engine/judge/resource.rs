//! Judges a manifest or a stored object one component at a time, with its ignore annotation.

use serde_json::Value;

use super::at_rest::with_assessor;
use super::ignore::suppress;
use super::workload::{judge, judge_first};
use crate::engine::children::Standing;
use crate::engine::resource::{Part, Resource, expand_parts};
use crate::engine::verdict::Judged;
use crate::kubernetes::Inventory;
use crate::operators::Component;
use crate::policy::Policies;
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
}

/// Judges a component. The findings are on the resource, and those that its annotation ignores are marked.
///
/// `inventory` is the one around the resource.
pub(crate) fn judge_component(policies: &Policies, part: ResourcePart, inventory: &dyn Inventory) -> Vec<Judged> {
    let ResourcePart { resource: object, component, workload, standing } = part;
    let Some(component) = component else {
        let mut judged = judge(policies, workload, object, inventory);
        standing.keep_own_findings(&mut judged);
        suppress(&mut judged, workload, object);
        return judged;
    };
    if component.is_twin && workload.live.is_empty() {
        return Vec::new();
    }
    let mut parts = vec![Part::of_component(component.clone(), workload.clone(), Vec::new())];
    if !component.is_twin {
        let all = expand_parts(object, Surroundings::from(inventory).with_aliases(policies.image_aliases()));
        parts.extend(all.into_iter().filter(|other| other.name() != component.name));
    }
    let resource = Resource { object, parts: &parts };
    let mut judged = with_assessor(policies, resource, inventory, |assessor| judge_first(&assessor, resource));
    judged.retain(|judged| !component.is_twin || is_of_running_server(&judged.finding));
    suppress(&mut judged, workload, object);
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
