//! Simulates the mutating and the validating webhook on the creation of a workload.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::Scope;
use crate::engine::mutate::mutate;
use crate::engine::request::maker::usual_user;
use crate::engine::request::options::{CachedReads, PriorSource, ReviewOptions};
use crate::engine::request::prior::{PriorState, describe_claim_proving_prior_run};
use crate::engine::request::review::Review;
use crate::engine::request::sender::Client;
use crate::engine::resource::ComponentModel;
use crate::engine::validate::validate;
use crate::engine::verdict::{Hook, Judged, Operation, Request, Verdict};
use crate::kubernetes::json;
use crate::policy::Action;
use crate::rules::{self, Finding, Strongest};
use crate::workload::{Surroundings, Workload};

/// The verdicts of the mutating and the validating webhook on a simulated create.
#[derive(Default)]
pub(crate) struct SimulatedCreate {
    mutated: Verdict,
    validated: Verdict,
}

impl SimulatedCreate {
    /// Simulates a create of `object` by the user or controller that usually creates such objects, to find the action
    /// for each of the `assessments`.
    pub(crate) fn simulate(
        assessor: &Assessor,
        object: &Value,
        component_model: &ComponentModel,
        assessments: &[Assessment],
    ) -> Self {
        let Assessor { policies, surroundings, history, .. } = *assessor;
        let ids: Vec<&str> = assessments.iter().map(|assessment| assessment.finding.rule.as_str()).collect();
        let mut request = Request {
            operation: Operation::Create,
            subresource: None,
            target: component_model
                .component()
                .map_or(&component_model.model.object, |component| &component.resource)
                .clone(),
            object: Arc::new(object.clone()),
            old: None,
            user: usual_user(object).unwrap_or_default(),
        };
        // The model of a plain workload includes facts from other manifests, so it is reused instead of read again.
        let mut model = Arc::clone(&component_model.model);
        let options = simulation_options(&ids, PriorSource::InventoryWithLifecycle(history.lifecycle));
        let cached = CachedReads { model: Some(&model), ..CachedReads::default() };
        let mutated = mutate(policies, Review::read(Hook::Mutate, &request, surroundings, options, cached));
        let is_patched =
            !mutated.patch.is_empty() && json_patch::patch(Arc::make_mut(&mut request.object), &mutated.patch).is_ok();
        if is_patched && component_model.expanded.is_none() {
            model = read_patched_workload_if_spec_changed(&model, object, &request.object, surroundings)
                .map_or(model, Arc::new);
        }
        // A finding that is denied at creation is also reported for a running workload.
        let mut prior = PriorState::for_new_workload();
        // Existing PersistentVolumeClaims count only for a manifest, as they will when the manifest is applied.
        if json::at(object, "/metadata/uid").is_none() && component_model.model.live.is_empty() {
            prior.lifecycle = history.lifecycle;
            prior.recovery = describe_claim_proving_prior_run(
                &component_model.model.object,
                component_model.object(object),
                surroundings.inventory,
            );
        }
        let options = simulation_options(&ids, PriorSource::Simulated(prior));
        let cached = CachedReads { model: Some(&model), ..CachedReads::default() };
        let review = Review::read(Hook::Validate, &request, surroundings, options, cached);
        let validated = validate(policies, &review);
        Self { mutated, validated }
    }

    /// Returns the action that admission takes for a finding on the unpatched object.
    pub(crate) fn action_for_finding(&self, assessment: &Assessment, component_model: &ComponentModel) -> Action {
        let Assessment { policy, finding, .. } = assessment;
        let reported =
            find_strongest_action_for_finding(&self.mutated.judged, finding).filter(|action| *action != Action::Mutate);
        if let Some(action) = find_strongest_action_for_finding(&self.validated.judged, finding).max(reported) {
            return action;
        }
        let action = if finding.needs.is_some() { Action::Audit } else { policy.action_and_fallback_for(finding).0 };
        // A finding that is gone after the mutation was fixed, perhaps by another finding's fix: a derived limit, for
        // example, also leads to a maxmemory.
        let is_fixed = can_be_fixed_at_admission(&finding.rule)
            && action > Action::Off
            && finding.needs.is_none()
            && !self.mutated.patch.is_empty();
        let is_unpatched = self.mutated.judged.iter().all(|fixed| fixed.finding.rule != finding.rule);
        // Admission does not see replicas in another workload and so estimates a lower memory peak. The finding may
        // therefore be gone without having been fixed.
        let rests_on_followers = assessment.has_replicas_in_other_workload && finding.is_worse_because_of_replicas;
        let rests_on_files = finding.purpose_source.is_some_and(|source| !source.is_visible_to_webhook());
        let is_unseen = (rests_on_followers || rests_on_files) && is_unpatched;
        if !is_fixed || is_unseen {
            return action.min(Action::Audit);
        }
        // A new limit may just make the directive unknown instead of fixing it: an operator may derive the directive
        // from the limit, by settings that no resource shows.
        let is_hidden = component_model.expanded.is_some() && assessment.missing_directive().is_some() && is_unpatched;
        if is_hidden { Action::Warn } else { Action::Mutate }
    }
}

/// Returns the options of a simulated create, which also runs the rules in `extra_rule_ids`.
fn simulation_options<'a>(extra_rule_ids: &'a [&'a str], prior: PriorSource) -> ReviewOptions<'a> {
    ReviewOptions { scope: Scope::Outcome(extra_rule_ids), now: None, is_dry_run: false, client: Client::Other, prior }
}

/// Returns true if a patch can resolve the findings of a rule. Any other finding that admission lacks depends on
/// something that admission does not see.
fn can_be_fixed_at_admission(rule_id: &str) -> bool {
    rules::entry(rule_id).is_none_or(|entry| {
        entry.info.doors.admission > Strongest::Never
            && (entry.info.fix.is_ever_safe() || entry.info.is_fixed_by_other_rules)
    })
}

fn find_strongest_action_for_finding(judged: &[Judged], finding: &Finding) -> Option<Action> {
    judged.iter().filter(|judged| judged.finding.is_same(finding)).map(|judged| judged.action).max()
}

/// Returns the model of the `patched` object; `None` if the patch leaves the spec unchanged, as when it only writes the
/// mark.
fn read_patched_workload_if_spec_changed(
    workload: &Workload,
    object: &Value,
    patched: &Arc<Value>,
    surroundings: Surroundings,
) -> Option<Workload> {
    if json::equal(&object["spec"], &patched["spec"]) {
        return None;
    }
    let patched_model = match workload.refreshed(object, patched) {
        Some(refreshed) => refreshed,
        None => Arc::unwrap_or_clone(surroundings.read_workload(patched)?),
    };
    Some(patched_model.tied_as(workload))
}
