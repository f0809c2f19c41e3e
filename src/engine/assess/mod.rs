//! The one assessment, for every door and every kind of resource: run the rules on each component, withhold the fixes that
//! could do harm, and word what is left.

pub(super) mod assessment;
pub(super) mod assessor;
mod history;
pub(super) mod hold;
mod measured;
pub(super) mod purpose;

use std::sync::Arc;

use serde_json::Value;

use self::assessment::Assessment;
use self::assessor::Assessor;
use self::purpose::drop_waived;
use super::findings::evaluate::evaluate;
use super::resource::{Part, Resource};
use crate::rules::Scene;
use crate::workload::Workload;

impl<'p> Assessor<'p, '_> {
    /// Lists the findings on all components, with places and fixes in the terms of the resource.
    pub(crate) fn assess(&self, resource: Resource) -> Vec<Assessment<'p>> {
        let mut found = Vec::new();
        for (index, part) in resource.parts.iter().enumerate() {
            let mut own = self.assess_part(resource.object, part);
            self.check_scheduling(&mut own, resource, part);
            found.extend(own.into_iter().map(|one| Assessment { part: index, ..one }));
        }
        match resource.parts {
            [Part { model, expanded: None }] => self.fit_to_template(&mut found, resource.object, model),
            _ => self.fit_to_fields(&mut found, resource),
        }
        found
    }

    /// The same for a plain workload.
    pub(crate) fn assess_workload(&self, object: &Value, model: &Arc<Workload>) -> Vec<Assessment<'p>> {
        self.assess(Resource { object, parts: &[Part::plain(Arc::clone(model))] })
    }

    /// Runs the rules on a component, and withholds the fixes that could harm what runs.
    fn assess_part(&self, resource: &Value, part: &Part) -> Vec<Assessment<'p>> {
        let (policy, context, object) =
            (self.policy_of(resource, part), self.context(resource, part), part.object(resource));
        let inventory = self.surroundings.inventory;
        let purpose = self.purpose_of(policy, &context, resource, part);
        let mut found = match &part.expanded {
            None => {
                let scene = Scene::new(&context, &part.model, object, inventory)
                    .rendered_with(self.rendering)
                    .with_purpose(purpose.clone())
                    .changed_from(self.before(part))
                    .created_after(self.last_model(part));
                evaluate(policy, &scene.going_back(self.may_go_back()), self.scope)
            }
            Some(expanded) => {
                let inventory = expanded.component.inventory(inventory);
                let scene = Scene::new(&context, &part.model, object, &inventory)
                    .with_purpose(purpose.clone())
                    .changed_from(self.before(part))
                    .going_back(self.may_go_back());
                evaluate(
                    policy,
                    &scene.in_resource(&expanded.component).created_after(self.last_model(part)),
                    self.scope,
                )
            }
        };
        if let Some(purpose) = &purpose {
            drop_waived(&mut found, policy, purpose);
        }
        self.keep_requests(&mut found, resource, part);
        for one in &mut found {
            self.keep_measured_data(one, resource, part);
            if let Some(bounds) = self.bounds {
                bounds.adjust_fix(one, &part.model);
            }
            purpose::keep_data_if_misspelt(one, &context, object);
            self.give_back(one, part);
            if let Some(purpose) = &purpose {
                self.keep_eviction_dormant(one, &context, part, purpose);
            }
            self.keep_revision(one);
            self.respect_opt_out(one, resource);
            one.check_delivery(&context.owned);
        }
        found
    }

    /// Checks the room for the fixes of a plain workload.
    fn fit_to_template(&self, found: &mut [Assessment], object: &Value, model: &Workload) {
        self.check_room(found, object, model);
        for one in found {
            // `fix` may still write the directive into a ConfigMap.
            if !one.is_delivered() && self.scope.is_judged() {
                one.violation.leave_to_user();
            }
        }
    }
}
