//! Assesses a resource, for every door: runs the rules on each component, holds the fixes that could do harm, and fits the
//! others to the resource.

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
    /// Lists the findings on all components, with places and fixes in the terms of the resource.
    pub(crate) fn assess(&self, resource: Resource) -> Vec<Assessment<'p>> {
        let mut found = Vec::new();
        for (index, part) in resource.parts.iter().enumerate() {
            for assessment in self.assess_part(resource, part) {
                found.push(Assessment { part: index, ..assessment });
            }
        }
        // Quotas and an operator's fields are shared, so they need the fixes of all components.
        match resource.parts {
            [Part { model, expanded: None }] => self.fit_to_template(&mut found, resource.object, model),
            _ => self.fit_to_fields(&mut found, resource),
        }
        found
    }

    /// Lists the findings on a plain workload.
    pub(crate) fn assess_workload(&self, object: &Value, model: &Arc<Workload>) -> Vec<Assessment<'p>> {
        self.assess(Resource { object, parts: &[Part::plain(Arc::clone(model))] })
    }

    /// Lists the findings on one component. Each step may overrule those before it.
    fn assess_part(&self, resource: Resource, part: &Part) -> Vec<Assessment<'p>> {
        let policy = self.policy_of(resource.object, part);
        let context = self.context(resource.object, part);
        let purpose = self.purpose_of(policy, &context, resource.object, part);
        let subject = AssessedPart { resource: resource.object, part, policy, context, purpose };

        let mut found = self.run_rules(&subject);
        self.keep_requests(&mut found, resource.object, part);
        for assessment in &mut found {
            self.protect_data(assessment, &subject);
            // A rollback, an opt-out and a delivery are somebody's choice, which beats our judgement of the data.
            self.respect_choices(assessment, &subject);
        }
        // Only the fixes that are still allowed take room on a node.
        self.check_scheduling(&mut found, resource, part);
        if self.scope == Scope::All {
            self.complete_advice(&mut found, &subject);
        }
        found
    }

    /// Runs the rules, and fits their findings to the server's purpose.
    fn run_rules(&self, subject: &AssessedPart<'p, '_>) -> Vec<Assessment<'p>> {
        let AssessedPart { resource, part, policy, context, purpose } = subject;
        let object = part.object(resource);
        let with_generated;
        let scene = match part.component() {
            None => Scene::new(context, &part.model, object, self.surroundings.inventory).rendered_with(self.rendering),
            Some(component) => {
                with_generated = component.inventory(self.surroundings.inventory);
                Scene::new(context, &part.model, object, &with_generated).in_resource(component)
            }
        };
        let scene = scene
            .with_purpose(purpose.clone())
            .in_repository(self.policies.evidence.as_deref())
            .changed_from(self.before(part))
            .created_after(self.last_model(part))
            .going_back(self.may_go_back(policy));
        let mut found = evaluate(policy, &scene, self.scope);
        name_eviction_risk(&mut found, &scene);
        drop_unless_cache(&mut found, policy, purpose.as_ref());
        if let Some(purpose) = purpose {
            drop_waived(&mut found, policy, purpose);
        }
        found
    }

    /// Holds a fix that could lose data, and trusts one that the server has run with.
    fn protect_data(&self, assessment: &mut Assessment, subject: &AssessedPart) {
        let AssessedPart { resource, part, context, purpose, .. } = subject;
        self.keep_measured_data(assessment, resource, part);
        // A maxmemory that the server has had beats a measurement.
        if let Some(bounds) = self.bounds {
            bounds.adjust_fix(assessment, &part.model);
        }
        keep_data_if_misspelt(assessment, context, part.object(resource));
        // A value from before the workload was deleted lifts all the doubts above.
        self.give_back(assessment, part);
        // Nothing may lift this one: the keys of a queue would be gone without an error.
        if let Some(purpose) = purpose {
            self.keep_eviction_dormant(assessment, context, part, purpose);
        }
    }

    /// Holds a fix that the user or the policy does not want in the object.
    fn respect_choices(&self, assessment: &mut Assessment, subject: &AssessedPart) {
        self.keep_revision(assessment);
        self.respect_opt_out(assessment, subject.resource);
        assessment.check_delivery(&subject.context.owned);
    }

    /// Checks the room for the fixes of a plain workload.
    fn fit_to_template(&self, found: &mut [Assessment], object: &Value, model: &Workload) {
        self.check_room(found, object, model);
        for assessment in found {
            // `fix` may still write the directive into a ConfigMap.
            if !assessment.is_delivered() && self.scope.is_judged() {
                assessment.violation.leave_to_user();
            }
        }
    }

    /// Adds the steps that come before each piece of advice, and the findings that come after it.
    fn complete_advice(&self, found: &mut [Assessment], subject: &AssessedPart<'p, '_>) {
        let AssessedPart { resource, part, context, .. } = subject;
        let updated = (part.component().is_none() && maker_kind(resource).is_none()).then_some(&part.model.object);
        // A chart that no release installs is rendered under its own name, in this namespace.
        let is_name_guessed =
            part.model.object.namespace == "default" && self.rendering.is_some_and(|facts| facts.values.is_some());
        for assessment in found.iter_mut() {
            assessment.violation.add_precautions(context, updated, is_name_guessed);
        }
        // Reading a workload again for each alternative would slow the webhook down.
        if self.door == Door::Admission {
            return;
        }
        let run_rules = |resource: &Value, part: &Part| {
            let purpose = self.purpose_of(subject.policy, context, resource, part);
            let changed = AssessedPart { resource, part, policy: subject.policy, context: context.clone(), purpose };
            Assessor { scope: Scope::Builtin, ..*self }.run_rules(&changed)
        };
        announce_next_findings(found, self.policies.shown_advice, resource, part, self.surroundings, run_rules);
    }
}
