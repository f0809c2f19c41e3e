//! Assesses a resource, for every door: runs the rules on each component, withholds the fixes that could do harm, and
//! adapts the other fixes to the resource.

pub(super) mod assessment;
pub(super) mod assessor;
mod history;
pub(super) mod hold;
mod measured;
mod next_findings;
pub(super) mod purpose;

use std::sync::Arc;

use serde_json::Value;

use self::assessment::Assessment;
use self::assessor::Assessor;
use self::next_findings::announce_next_findings;
use self::purpose::{drop_unless_cache, drop_waived, keep_data_if_misspelt, name_eviction_risk};
use super::findings::evaluate::{Scope, evaluate};
use super::resource::{Part, Resource};
use crate::engine::request::maker::maker_kind;
use crate::policy::Policy;
use crate::purpose::KnownPurpose;
use crate::rules::{Context, Door, Scene};
use crate::workload::Workload;

/// A component with the facts that the steps of its assessment share.
struct AssessedPart<'p, 'a> {
    resource: &'a Value,
    part: &'a Part,
    policy: &'p Policy,
    context: Context<'a>,
    purpose: Option<KnownPurpose>,
}

impl<'p> Assessor<'p, '_> {
    /// Lists the findings on all components. Their places and fixes refer to the fields of the resource itself.
    pub(crate) fn assess(&self, resource: Resource) -> Vec<Assessment<'p>> {
        let mut assessments = Vec::new();
        for (index, component) in resource.parts.iter().enumerate() {
            for assessment in self.assess_part(resource, component) {
                assessments.push(Assessment { part: index, ..assessment });
            }
        }
        // Components share quotas and an operator's fields, so these checks need the fixes of all components together.
        match resource.parts {
            [Part { model, expanded: None }] => self.fit_to_template(&mut assessments, resource.object, model),
            _ => self.fit_to_fields(&mut assessments, resource),
        }
        assessments
    }

    /// Lists the findings on a plain workload.
    pub(crate) fn assess_workload(&self, object: &Value, model: &Arc<Workload>) -> Vec<Assessment<'p>> {
        self.assess(Resource { object, parts: &[Part::plain(Arc::clone(model))] })
    }

    /// Lists the findings on one component. Each step may override the earlier steps.
    fn assess_part(&self, resource: Resource, component: &Part) -> Vec<Assessment<'p>> {
        let policy = self.policy_of(resource.object, component);
        let context = self.context(resource.object, component);
        let purpose = self.purpose_of(policy, &context, resource.object, component);
        let assessed = AssessedPart { resource: resource.object, part: component, policy, context, purpose };

        let mut assessments = self.run_rules(&assessed);
        self.keep_requests(&mut assessments, resource.object, component);
        for assessment in &mut assessments {
            self.protect_data(assessment, &assessed);
            // A rollback, an opt-out and the `delivery` setting are explicit choices, so they override the decisions of
            // `adjust_fix_to_protect_data`.
            self.respect_choices(assessment, &assessed);
        }
        // Scheduling is checked last, because only the fixes that are still allowed use capacity on a node.
        self.check_scheduling(&mut assessments, resource, component);
        if self.scope == Scope::All {
            self.complete_advice(&mut assessments, &assessed);
        }
        assessments
    }

    /// Runs the rules, and adapts their findings to the server's purpose.
    fn run_rules(&self, assessed: &AssessedPart<'p, '_>) -> Vec<Assessment<'p>> {
        let AssessedPart { resource, part: component_model, policy, context, purpose } = assessed;
        let object = component_model.object(resource);
        let with_generated;
        let scene = match component_model.component() {
            None => Scene::new(context, &component_model.model, object, self.surroundings.inventory)
                .rendered_with(self.rendering),
            Some(component) => {
                with_generated = component.inventory(self.surroundings.inventory);
                Scene::new(context, &component_model.model, object, &with_generated).in_resource(component)
            }
        };
        let scene = scene
            .with_purpose(purpose.clone())
            .in_repository(self.policies.evidence.as_deref())
            .changed_from(self.before(component_model))
            .created_after(self.last_model(component_model))
            .going_back(self.may_go_back(policy));
        let mut assessments = evaluate(policy, &scene, self.scope);
        name_eviction_risk(&mut assessments, &scene);
        drop_unless_cache(&mut assessments, policy, purpose.as_ref());
        if let Some(purpose) = purpose {
            drop_waived(&mut assessments, policy, purpose);
        }
        assessments
    }

    /// Withholds a fix that could lose data, and marks a fix as safe if the server has already run with its value.
    fn protect_data(&self, assessment: &mut Assessment, assessed: &AssessedPart) {
        let AssessedPart { resource, part: component, context, purpose, .. } = assessed;
        self.keep_measured_data(assessment, resource, component);
        // A maxmemory that the server has already run with overrides a measurement.
        if let Some(prior_maxmemory) = self.bounds {
            prior_maxmemory.adjust_fix(assessment, &component.model);
        }
        keep_data_if_misspelt(assessment, context, component.object(resource));
        // A value that the server ran with before its workload was deleted clears all the risks found above.
        self.give_back(assessment, component);
        // This check comes last so that no step can undo it: eviction would drop the keys of a queue without any error.
        if let Some(purpose) = purpose {
            self.keep_eviction_dormant(assessment, context, component, purpose);
        }
    }

    /// Withholds a fix that a rollback, an opt-out or the policy's `delivery` setting excludes.
    fn respect_choices(&self, assessment: &mut Assessment, assessed: &AssessedPart) {
        self.keep_revision(assessment);
        self.respect_opt_out(assessment, assessed.resource);
        assessment.check_delivery(&assessed.context.owned);
    }

    /// Checks the fixes of a plain workload against the namespace's capacity, and turns fixes with a forbidden delivery
    /// into advice.
    fn fit_to_template(&self, assessments: &mut [Assessment], object: &Value, model: &Workload) {
        self.check_room(assessments, object, model);
        for assessment in assessments {
            // Other scopes keep the edits, because `plimsoll fix` may still write the directive into a ConfigMap.
            if !assessment.is_delivered() && self.scope.is_judged() {
                assessment.violation.leave_to_user();
            }
        }
    }

    /// Adds to each piece of advice the precautions to take first, and the new findings that following the advice would
    /// cause.
    fn complete_advice(&self, assessments: &mut [Assessment], assessed: &AssessedPart<'p, '_>) {
        let AssessedPart { resource, part: component_model, context, .. } = assessed;
        let updated = (component_model.component().is_none() && maker_kind(resource).is_none())
            .then_some(&component_model.model.object);
        // A chart that no release installs is rendered under its own name in the namespace `default`, so object names
        // are only guesses.
        let is_name_guessed = component_model.model.object.namespace == "default"
            && self.rendering.is_some_and(|facts| facts.values.is_some());
        for assessment in assessments.iter_mut() {
            assessment.violation.add_precautions(context, updated, is_name_guessed);
        }
        // Admission skips the prediction, because reading the workload again for each alternative would slow the
        // webhook down.
        if self.door == Door::Admission {
            return;
        }
        let run_rules = |resource: &Value, component_model: &Part| {
            let purpose = self.purpose_of(assessed.policy, context, resource, component_model);
            let changed = AssessedPart {
                resource,
                part: component_model,
                policy: assessed.policy,
                context: context.clone(),
                purpose,
            };
            Assessor { scope: Scope::Builtin, ..*self }.run_rules(&changed)
        };
        announce_next_findings(
            assessments,
            self.policies.shown_advice,
            resource,
            component_model,
            self.surroundings,
            run_rules,
        );
    }
}
