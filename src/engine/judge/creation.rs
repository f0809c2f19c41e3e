//! Simulates what both hooks do when a workload is created.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::mutate::mutate;
use crate::engine::request::maker::usual_user;
use crate::engine::request::past::Past;
use crate::engine::request::review::Review;
use crate::engine::validate::validate;
use crate::engine::verdict::{Hook, Judged, Operation, Request, Verdict};
use crate::kubernetes::json;
use crate::policy::{Action, Policies, Policy, Ruleset};
use crate::rules::{self, Finding, Lifecycle, RuleInfo, Strongest};
use crate::workload::{Surroundings, Workload};

/// The verdicts of both hooks.
#[derive(Default)]
pub(crate) struct Creation {
    pub(crate) mutated: Verdict,
    pub(crate) validated: Verdict,
}

impl Creation {
    /// Creates a workload by whoever usually makes one like it. `lifecycle` says whether a data set may be running.
    pub(crate) fn simulate(
        policies: &Policies,
        (workload, object): (&Workload, &Value),
        surroundings: Surroundings,
        lifecycle: Lifecycle,
    ) -> Self {
        let mut request = Request {
            operation: Operation::Create,
            subresource: None,
            target: workload.object.clone(),
            object: Arc::new(object.clone()),
            old: None,
            user: usual_user(object).unwrap_or_default(),
        };
        let mut model = Arc::new(workload.clone());
        let mut review = Review::with_model(Hook::Mutate, &request, surroundings, Arc::clone(&model));
        review.lifecycle = lifecycle;
        let mutated = mutate(policies, review);
        if !mutated.patch.is_empty() && json_patch::patch(Arc::make_mut(&mut request.object), &mutated.patch).is_ok() {
            model = read_patched(workload, object, &request.object, surroundings).map_or(model, Arc::new);
        }
        let mut review = Review::with_model(Hook::Validate, &request, surroundings, model);
        // A finding that is denied at creation is also reported for a running workload.
        review.lifecycle = Lifecycle::Creating;
        review.past = Past::nothing();
        let validated = validate(policies, &review);
        Self { mutated, validated }
    }

    /// What becomes of a finding on the workload as it is written.
    pub(crate) fn action_for(&self, policy: &Policy, finding: &Finding) -> Action {
        let reported = action_in(&self.mutated.judged, finding).filter(|action| *action != Action::Mutate);
        if let Some(action) = action_in(&self.validated.judged, finding).max(reported) {
            return action;
        }
        let action =
            if finding.needs.is_some() { Action::Audit } else { policy.action(&finding.rule, finding.severity).0 };
        let is_checked = rules::entry(&finding.rule).is_none_or(|entry| is_gone_only_if_fixed(entry.info));
        // What is gone was fixed, if only by what fixed something else: a limit that is derived gives a maxmemory.
        let is_fixed = is_checked && action > Action::Off && finding.needs.is_none() && !self.mutated.patch.is_empty();
        if is_fixed { Action::Mutate } else { action.min(Action::Audit) }
    }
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
