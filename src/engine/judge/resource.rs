//! Judges a manifest or a stored object one component at a time, and applies the object's ignore annotation.

use serde_json::Value;

use super::ignore::suppress_findings_and_report_unused_ignores;
use super::outside_admission::with_assessor_outside_admission;
use super::provenance::Provenance;
use super::workload::{judge_first_component, judge_plain_workload};
use crate::engine::children::OwnerRelation;
use crate::engine::resource::{ComponentModel, Resource, expand_components};
use crate::engine::verdict::Judged;
use crate::kubernetes::Inventory;
use crate::operators::Component;
use crate::policy::{Action, Policies};
use crate::rules::{self, Finding, IGNORE_UNUSED};
use crate::workload::{FactName, Surroundings, Workload};

/// One component of a resource, with its model.
#[derive(Clone, Copy)]
pub(crate) struct ResourceComponent<'a> {
    /// The whole object, as the manifest or the cluster has it.
    pub(crate) resource: &'a Value,
    /// The component of an operator's resource; `None` for a plain workload.
    pub(crate) component: Option<&'a Component>,
    pub(crate) workload: &'a Workload,
    pub(crate) owner_relation: OwnerRelation,
    pub(crate) provenance: Provenance<'a>,
}

/// Judges one component. The findings refer to the whole resource, and are suppressed if the resource's ignore
/// annotation lists their rule.
///
/// `inventory` contains the other objects that are known.
pub(crate) fn judge_component(
    policies: &Policies,
    resource_component: ResourceComponent,
    inventory: &dyn Inventory,
) -> Vec<Judged> {
    let ResourceComponent { resource, component, workload, owner_relation, provenance } = resource_component;
    let mut findings = match component {
        Some(component) => judge_operator_component(policies, resource_component, component, inventory),
        None => judge_plain_workload(policies, workload, resource, inventory, &provenance),
    };
    findings.retain(|finding| owner_relation.should_report_rule(&finding.finding.rule));
    for mut unused in suppress_findings_and_report_unused_ignores(&mut findings, workload, resource) {
        if let Some(component) = component {
            if component.is_twin {
                break;
            }
            unused.at = component.translate_place_to_resource(&unused.at);
            unused.workload = component.resource.clone();
        }
        findings.push(Judged::new(unused, Action::Audit, None));
    }
    for finding in &mut findings {
        provenance.suppress_if_ignored(finding);
    }
    findings
}

fn judge_operator_component(
    policies: &Policies,
    resource_component: ResourceComponent,
    component: &Component,
    inventory: &dyn Inventory,
) -> Vec<Judged> {
    let ResourceComponent { resource: object, workload, .. } = resource_component;
    if component.is_twin && workload.live.is_empty() {
        return Vec::new();
    }
    let mut component_models = vec![ComponentModel::from_component(component.clone(), workload.clone(), Vec::new())];
    if !component.is_twin {
        let all_components =
            expand_components(object, Surroundings::from(inventory).with_image_aliases(policies.image_aliases()));
        component_models.extend(all_components.into_iter().filter(|other| other.name() != component.name));
    }
    let resource = Resource { object, components: &component_models };
    let provenance = &resource_component.provenance;
    let mut findings = with_assessor_outside_admission(policies, resource, inventory, provenance.models, |assessor| {
        judge_first_component(&assessor, resource, provenance)
    });
    findings.retain(|finding| !component.is_twin || is_from_live_server_query(&finding.finding));
    findings
}

/// Keeps one finding for each unused item of the ignore annotation, and only if the item is unused in all components.
/// `findings_per_component` has the findings on each component of one resource, except twins (workloads that differ from another
/// component only in name).
pub(crate) fn deduplicate_unused_ignore_findings(findings_per_component: &mut [Vec<Judged>]) {
    let Some((first, others)) = findings_per_component.split_first_mut() else { return };
    for other in others {
        first.retain(|judged| {
            judged.finding.rule != IGNORE_UNUSED || other.iter().any(|finding| finding.finding.is_same(&judged.finding))
        });
        other.retain(|finding| finding.finding.rule != IGNORE_UNUSED);
    }
}

/// Returns true if a finding comes from querying a running server. Any other finding is the same for components that
/// differ only in name (twins), and is reported only for the first of them.
pub(crate) fn is_from_live_server_query(finding: &Finding) -> bool {
    finding.fact == Some(FactName::Live) || rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "live")
}
