//! The effect of a purpose on the findings and fixes of all rules.

use serde_json::Value;

use super::assessment::Assessment;
use super::assessor::Assessor;
use crate::engine::purpose::find_purpose;
use crate::engine::resource::{ComponentModel, find_component};
use crate::kubernetes::string_in_map;
use crate::policy::Policy;
use crate::purpose::{KnownPurpose, PURPOSE, Purpose};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{
    self, Context, Edit, FixSideEffect, MAXMEMORY_POLICY, Scene, ViolationRemark, has_dormant_eviction_policy,
};
use crate::workload::Container;

impl Assessor<'_, '_> {
    /// Finds the purpose of a component.
    pub(crate) fn find_component_purpose(
        &self,
        policy: &Policy,
        context: &Context,
        resource: &Value,
        component_model: &ComponentModel,
    ) -> Option<KnownPurpose> {
        let updated = self
            .purpose_from
            .and_then(|updated| Some((updated.object, find_component(updated.components, component_model.name())?)));
        let (resource, component_model) = updated.unwrap_or((resource, component_model));
        let inventory = self.surroundings.inventory;
        let generated =
            component_model.component().map(|component| component.inventory_with_generated_objects(inventory));
        let (model, object) = (&component_model.model, component_model.object(resource));
        let scene = match &generated {
            None => Scene::new(context, model, object, inventory),
            Some(inventory) => Scene::new(context, model, object, inventory),
        };
        find_purpose(self.policies, policy, &scene)
    }
}

/// Returns true if a maxmemory would make a queue or store begin to evict keys.
pub(crate) fn would_maxmemory_start_eviction(purpose: &KnownPurpose, server: &Container) -> bool {
    purpose.is_queue_or_store() && has_dormant_eviction_policy(server)
}

/// Adapts the costs of fixes to what the server is used for. A fix that makes a known application lose keys still
/// applies, because an OOM kill loses more.
pub(super) fn adapt_costs_to_purpose(assessments: &mut [Assessment], scene: &Scene) {
    for assessment in assessments {
        for remark in &mut assessment.finding.remarks {
            if let ViolationRemark::Cost(cost @ FixSideEffect::ActivatesEviction(_)) = remark
                && let Some(risk) = scene.describe_eviction_risk()
            {
                *cost = FixSideEffect::ActivatesRiskyEviction(risk);
            }
            if let ViolationRemark::Cost(FixSideEffect::RefusesWrites { may_be_cache }) = remark {
                *may_be_cache = !scene.purpose().is_some_and(KnownPurpose::is_queue_or_store);
            }
        }
    }
}

/// Returns true if a directive drops data and the purpose annotation is misspelt, so that the server may be a queue.
pub(super) fn may_drop_data_of_misspelt_purpose(assessment: &Assessment, context: &Context, object: &Value) -> bool {
    let [Edit::Directive { container, name, .. }] = assessment.fix_edits() else { return false };
    let mut costs = assessment.finding.remarks.iter().filter_map(ViolationRemark::as_cost);
    let drops_data = costs.any(|cost| {
        matches!(
            cost,
            FixSideEffect::Evicts(_)
                | FixSideEffect::ActivatesEviction(_)
                | FixSideEffect::ActivatesRiskyEviction(_)
                | FixSideEffect::NoSnapshots
        )
    });
    drops_data
        && !context.owned.contains(container, name)
        && ["/metadata/annotations", "/spec/template/metadata/annotations"].into_iter().any(|annotations| {
            string_in_map(object, annotations, PURPOSE).is_some_and(|value| value.parse::<Purpose>().is_err())
        })
}

pub(super) fn sets_maxmemory_or_first_limit(edit: &Edit, context: &Context, server: &Container) -> bool {
    match edit {
        Edit::Directive { name, .. } => name == MAXMEMORY,
        Edit::Set { at, .. } => {
            *at == server.at.join("resources/limits/memory")
                && server.memory.limit_bytes().is_none()
                && !context.owned.contains(&server.name, "resources.limits.memory")
        }
    }
}

/// Drops the findings of the rules that are enabled only for caches, unless the server is a cache.
pub(super) fn drop_inapplicable_cache_only_findings(
    assessments: &mut Vec<Assessment>,
    policy: &Policy,
    purpose: Option<&KnownPurpose>,
) {
    if purpose.is_some_and(KnownPurpose::is_cache_by_declaration_or_labels) {
        // Cache-only rules are enabled only for their fixes, so their findings without a safe fix are dropped.
        assessments.retain(|assessment| !is_cache_only_rule(policy, assessment) || assessment.has_safe_fix());
    } else {
        assessments.retain(|assessment| !is_cache_only_rule(policy, assessment));
    }
}

fn is_cache_only_rule(policy: &Policy, assessment: &Assessment) -> bool {
    policy.rules.get(assessment.finding.rule.as_str()).is_some_and(|setting| setting.is_only_for_caches)
}

/// Drops the findings that don't apply to the server's purpose. Any user can write the purpose annotation, so a finding
/// that the policy denies stays. The exception is a finding on durability, if the server is a cache or the purpose
/// causes another denial.
pub(super) fn drop_findings_waived_by_purpose(
    assessments: &mut Vec<Assessment>,
    policy: &Policy,
    purpose: &KnownPurpose,
) {
    let is_cache = purpose.is_cache_by_declaration_or_labels();
    let has_denial_from_purpose = assessments.iter().any(|Assessment { finding, .. }| {
        finding.purpose_source.is_some() && policy.denies_violation_if_unfixed(finding)
    });
    assessments.retain(|Assessment { finding, .. }| {
        let is_about_durability = rules::entry(&finding.rule).is_some_and(|entry| entry.info.is_about_durability);
        let is_needless = is_cache && is_about_durability;
        if !finding.is_waived && !is_needless {
            return true;
        }
        let is_lifted = is_needless || (is_about_durability && has_denial_from_purpose);
        policy.denies_violation_if_unfixed(finding) && !is_lifted
    });
    // An eviction policy that Plimsoll's policy explicitly adds overrides the default eviction policy for a cache.
    let adds_eviction = |assessment: &Assessment| assessment.missing_directive() == Some(MAXMEMORY_POLICY);
    let has_explicit_eviction = assessments.iter().any(|assessment| {
        adds_eviction(assessment)
            && assessment.finding.purpose_source.is_none()
            && assessment.is_policy_action_mutate()
            && !assessment.fix_edits().is_empty()
    });
    if has_explicit_eviction {
        assessments.retain(|assessment| !adds_eviction(assessment) || assessment.finding.purpose_source.is_none());
    }
}
