//! Assesses a resource, for every door: runs the rules on each component, withholds the fixes that could do harm, and
//! adapts the other fixes to the resource.

mod adopted;
pub(super) mod assessment;
pub(super) mod assessor;
mod choice;
mod last_bound;
mod measured;
mod next_findings;
pub(super) mod purpose;
pub(super) mod withhold_reason;

use std::sync::Arc;

use serde_json::Value;

use self::assessment::Assessment;
use self::assessor::Assessor;
use self::purpose::{adapt_costs_to_purpose, drop_findings_waived_by_purpose, drop_inapplicable_cache_only_findings};
use super::findings::evaluate::{Scope, evaluate_rules, new_unknown_fact_violation};
use super::resource::{ComponentModel, Resource};
use super::unread_config::list_overriding_maxmemory;
use crate::engine::request::maker::find_managing_owner_kind;
use crate::kubernetes::capacity::ComponentChanges;
use crate::policy::Policy;
use crate::purpose::KnownPurpose;
use crate::rules::{Context, Door, Existing, Scene, ViolationRemark};
use crate::workload::Workload;

/// A component with the facts that the steps of its assessment share.
struct AssessedComponent<'p, 'a> {
    resource: &'a Value,
    component: &'a ComponentModel,
    policy: &'p Policy,
    context: Context<'a>,
    purpose: Option<KnownPurpose>,
}

impl<'p> Assessor<'p, '_> {
    /// Lists the findings on all components. Their places and fixes refer to the fields of the resource itself.
    pub(crate) fn assess(&self, resource: Resource) -> Vec<Assessment<'p>> {
        let mut assessments = Vec::new();
        for (index, component) in resource.components.iter().enumerate() {
            for assessment in self.assess_component(resource, component) {
                assessments.push(Assessment { component_index: index, ..assessment });
            }
        }
        // Components share quotas and an operator's fields, so these checks need the fixes of all components together.
        match resource.components {
            [ComponentModel { model, expanded: None }] => {
                let unchanged = ComponentChanges::default();
                self.withhold_fixes_over_namespace_capacity(&mut assessments, resource.object, model, &unchanged);
                for assessment in &mut assessments {
                    // Other scopes keep the edits, because `plimsoll fix` may still write them into a ConfigMap.
                    if !assessment.is_directive_delivery_allowed() && self.scope.gives_findings_an_action() {
                        assessment.finding.make_fix_manual();
                    }
                }
            }
            _ => self.map_fixes_to_resource_fields(&mut assessments, resource),
        }
        assessments
    }

    /// Lists the findings on a plain workload.
    pub(crate) fn assess_workload(&self, object: &Value, model: &Arc<Workload>) -> Vec<Assessment<'p>> {
        self.assess(Resource { object, components: &[ComponentModel::from_plain_workload(Arc::clone(model))] })
    }

    /// Lists the findings on one component.
    fn assess_component(&self, resource: Resource, component: &ComponentModel) -> Vec<Assessment<'p>> {
        let policy = self.policy_for_component(resource.object, component);
        let mut context = self.build_rule_context(resource.object, component);
        // A server that loads more than its maxmemory keeps every key unless it evicts, which `decide_fix` checks.
        if self.may_bound_old_data(policy, resource.object)
            && component.model.servers().all(|server| server.memory.limit_bytes().is_some())
        {
            context.derivation.existing = Existing::AtRollout;
        }
        let purpose = self.find_component_purpose(policy, &context, resource.object, component);
        let assessed = AssessedComponent { resource: resource.object, component, policy, context, purpose };

        let mut assessments = self.run_rules(&assessed);
        let adopted = self.list_adopted_servers(resource.object, component);
        for server in &adopted {
            server.allow_limit(&mut assessments);
        }
        self.withhold_request_raises_for_running_pods(&mut assessments, resource.object, component);
        for assessment in &mut assessments {
            self.decide_fix(assessment, &assessed, &adopted);
            assessment.withhold_if_delivery_forbidden(&assessed.context.owned);
        }
        for server in &adopted {
            server.withhold_limit_without_maxmemory(self, &mut assessments);
        }
        // Scheduling is checked last, because only the fixes that are still allowed use capacity on a node.
        self.withhold_unschedulable_or_autoscaled_fixes(&mut assessments, resource, component);
        if self.scope == Scope::All {
            self.add_precautions_and_follow_up_remarks(&mut assessments, &assessed);
            // At admission this is a first warning instead.
            if self.door != Door::Admission && component.expanded.is_none() {
                assessments.extend(self.report_overriding_maxmemory(&assessed));
            }
        }
        assessments
    }

    fn report_overriding_maxmemory(&self, assessed: &AssessedComponent<'p, '_>) -> Vec<Assessment<'p>> {
        let (policy, model) = (assessed.policy, &*assessed.component.model);
        let mut assessments = Vec::new();
        for found in list_overriding_maxmemory(self.policies, policy, assessed.resource, model, self.surroundings) {
            let subject = format!("{}/own-maxmemory", found.server.name);
            let message = found.to_clauses(&model.object).join("; ");
            let mut finding =
                new_unknown_fact_violation(model, &subject, model.place(found.server.at.clone()), message.into());
            finding.needs = Some(found.unread.clone());
            assessments.push(Assessment::new(policy, finding));
        }
        assessments
    }

    /// Runs the rules, and adapts their findings to the server's purpose.
    fn run_rules(&self, assessed: &AssessedComponent<'p, '_>) -> Vec<Assessment<'p>> {
        let AssessedComponent { resource, component: component_model, policy, context, purpose } = assessed;
        let object = component_model.object(resource);
        let with_generated;
        let scene = match component_model.component() {
            None => Scene::new(context, &component_model.model, object, self.surroundings.inventory)
                .with_rendering_facts(self.rendering),
            Some(component) => {
                with_generated = component.inventory_with_generated_objects(self.surroundings.inventory);
                Scene::new(context, &component_model.model, object, &with_generated).with_operator_component(component)
            }
        };
        let scene = scene
            .with_model_cache(self.surroundings)
            .with_purpose(purpose.clone())
            .with_image_aliases(self.policies.image_aliases())
            .with_repository_evidence(self.policies.evidence.as_deref())
            .with_state_before_change(self.find_component_before_change(component_model))
            .with_deleted_workload(self.history.find_model_before_deletion(component_model))
            .with_may_restore_earlier_state(self.may_be_rollback_or_recreate());
        let mut assessments = evaluate_rules(policy, &scene, self.scope);
        adapt_costs_to_purpose(&mut assessments, &scene);
        drop_inapplicable_cache_only_findings(&mut assessments, policy, purpose.as_ref());
        if let Some(purpose) = purpose {
            drop_findings_waived_by_purpose(&mut assessments, policy, purpose);
        }
        assessments
    }

    /// Adds to each piece of advice the precautions to take first, and the new findings that following the advice would
    /// cause.
    fn add_precautions_and_follow_up_remarks(
        &self,
        assessments: &mut [Assessment],
        assessed: &AssessedComponent<'p, '_>,
    ) {
        let AssessedComponent { resource, component: component_model, context, .. } = assessed;
        let updated = (component_model.component().is_none() && find_managing_owner_kind(resource).is_none())
            .then_some(&component_model.model.object);
        let is_name_guessed = self.rendering.is_some_and(|facts| facts.guesses_name_of(&component_model.model.object));
        for assessment in assessments.iter_mut() {
            assessment.finding.add_precautions_to_suggestions(context, updated, is_name_guessed);
        }
        // Admission skips the prediction, because reading the workload again for each alternative would slow the
        // webhook down.
        if self.door == Door::Admission {
            return;
        }
        if updated.is_some() {
            let scene = Scene::new(context, &component_model.model, resource, self.surroundings.inventory);
            if scene.any_rollout_loses_keys() {
                add_rollout_risk_to_advice_about_pods(assessments, &component_model.model);
            }
        }
        self.remark_on_findings_advice_would_cause(assessments, assessed);
    }
}

/// Warns that a rollout loses the keys, in each piece of advice about a container or the Pod template.
fn add_rollout_risk_to_advice_about_pods(assessments: &mut [Assessment], workload: &Workload) {
    const RISK: &str = "any rollout loses the keys, because all Pods stop at once and none keeps files";
    for Assessment { finding, .. } in assessments {
        let is_about_pods =
            finding.container.is_some() || finding.at.at.as_str().starts_with(workload.template.as_str());
        if is_about_pods && finding.fix.is_some() {
            finding.remarks.push(ViolationRemark::Risk(RISK.to_owned()));
        }
    }
}
