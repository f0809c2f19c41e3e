//! Simulates what both hooks do when a workload is created.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::Scope;
use crate::engine::mutate::mutate;
use crate::engine::request::maker::usual_user;
use crate::engine::request::options::{CachedReads, PriorSource, ReviewOptions};
use crate::engine::request::past::{Past, describe_used_claim};
use crate::engine::request::review::Review;
use crate::engine::resource::Part;
use crate::engine::validate::validate;
use crate::engine::verdict::{Hook, Judged, Operation, Request, Verdict};
use crate::kubernetes::json;
use crate::policy::Action;
use crate::rules::{self, Finding, RuleInfo, Ruleset, Strongest};
use crate::workload::{Surroundings, Workload};

/// The verdicts of both hooks.
#[derive(Default)]
pub(crate) struct Creation {
    mutated: Verdict,
    validated: Verdict,
}

impl Creation {
    /// Creates the object of a component by whoever usually makes one like it, to learn the actions for `found`.
    pub(crate) fn simulate(assessor: &Assessor, object: &Value, part: &Part, found: &[Assessment]) -> Self {
        let Assessor { policies, surroundings, lifecycle, .. } = *assessor;
        let ids: Vec<&str> = found.iter().map(|assessment| assessment.violation.rule.as_str()).collect();
        let mut request = Request {
            operation: Operation::Create,
            subresource: None,
            target: part.component().map_or(&part.model.object, |component| &component.resource).clone(),
            object: Arc::new(object.clone()),
            old: None,
            user: usual_user(object).unwrap_or_default(),
        };
        // The model of a plain workload holds what other manifests add to it, so it is not read again.
        let mut model = Arc::clone(&part.model);
        let options = simulation_options(&ids, PriorSource::InventoryWithLifecycle(lifecycle));
        let cached = CachedReads { model: Some(&model), ..CachedReads::default() };
        let mutated = mutate(policies, Review::read(Hook::Mutate, &request, surroundings, options, cached));
        let is_patched =
            !mutated.patch.is_empty() && json_patch::patch(Arc::make_mut(&mut request.object), &mutated.patch).is_ok();
        if is_patched && part.expanded.is_none() {
            model = read_patched(&model, object, &request.object, surroundings).map_or(model, Arc::new);
        }
        // A finding that is denied at creation is also reported for a running workload.
        let mut past = Past::nothing();
        // Only the old claims beside a manifest count, as they will when it is applied.
        if json::at(object, "/metadata/uid").is_none() && part.model.live.is_empty() {
            past.lifecycle = lifecycle;
            past.recovery = describe_used_claim(&part.model.object, part.object(object), surroundings.inventory, None);
        }
        let options = simulation_options(&ids, PriorSource::Simulated(past));
        let cached = CachedReads { model: Some(&model), ..CachedReads::default() };
        let review = Review::read(Hook::Validate, &request, surroundings, options, cached);
        let validated = validate(policies, &review).verdict;
        Self { mutated, validated }
    }

    /// What becomes of a finding on the object as it is written.
    pub(crate) fn action_for(&self, one: &Assessment, part: &Part) -> Action {
        let Assessment { policy, violation, .. } = one;
        let reported = action_in(&self.mutated.judged, violation).filter(|action| *action != Action::Mutate);
        if let Some(action) = action_in(&self.validated.judged, violation).max(reported) {
            return action;
        }
        let action = if violation.needs.is_some() { Action::Audit } else { policy.action_on(violation).0 };
        let is_checked = rules::entry(&violation.rule).is_none_or(|entry| is_gone_only_if_fixed(entry.info));
        // What is gone was fixed, if only by what fixed something else: a limit that is derived gives a maxmemory.
        let is_fixed =
            is_checked && action > Action::Off && violation.needs.is_none() && !self.mutated.patch.is_empty();
        let is_unpatched = self.mutated.judged.iter().all(|fixed| fixed.finding.rule != violation.rule);
        // Without the replicas the peak is lower, so the finding may be gone though nothing was done about it.
        let rests_on_followers = one.has_followers && violation.rests_on_replicas;
        let rests_on_files = violation.purpose_source.is_some_and(|source| !source.is_seen_at_admission());
        let is_unseen = (rests_on_followers || rests_on_files) && is_unpatched;
        if !is_fixed || is_unseen {
            return action.min(Action::Audit);
        }
        // A new limit may only make the directive unknown: an operator may derive it, by settings that no resource shows.
        let is_hidden = part.expanded.is_some() && one.added_directive().is_some() && is_unpatched;
        if is_hidden { Action::Warn } else { Action::Mutate }
    }
}

/// Returns the options of a simulated create, which also runs the rules in `rule_ids`.
fn simulation_options<'a>(rule_ids: &'a [&'a str], prior: PriorSource) -> ReviewOptions<'a> {
    ReviewOptions { scope: Scope::Outcome(rule_ids), now: None, is_dry_run: false, is_lone_edit: false, prior }
}

/// Returns true if admission has every finding of the rule that files have. Rules after 0.1 may also speak of objects that
/// admission does not look up.
fn is_gone_only_if_fixed(rule: &RuleInfo) -> bool {
    rule.doors.admission > Strongest::Never && (rule.since == Ruleset::FIRST.0 || rule.fix.is_ever_safe())
}

fn action_in(judged: &[Judged], finding: &Finding) -> Option<Action> {
    judged.iter().filter(|judged| judged.finding.is_same(finding)).map(|judged| judged.action).max()
}

/// The model of the patched object; nothing where the patch only marks it.
fn read_patched(
    workload: &Workload,
    object: &Value,
    patched: &Arc<Value>,
    surroundings: Surroundings,
) -> Option<Workload> {
    if json::equal(&object["spec"], &patched["spec"]) {
        return None;
    }
    let read = match workload.refreshed(object, patched) {
        Some(refreshed) => refreshed,
        None => Arc::unwrap_or_clone(surroundings.read_workload(patched)?),
    };
    Some(read.tied_as(workload))
}
