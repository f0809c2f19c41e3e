//! A Service that is created: headless where a StatefulSet names it as governing, or where it is meant to be.

use super::patched::patched;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::{Scope, unnamed_findings};
use crate::engine::message::fit;
use crate::engine::message::warning::{Applied, warn_of_fixed};
use crate::engine::request::review::Review;
use crate::engine::verdict::Verdict;
use crate::kubernetes::ObjectRef;
use crate::patch;
use crate::policy::{Mode, Policies};

pub(crate) fn patch_service(policies: &Policies, review: &Review) -> Verdict {
    let (request, own) = (review.request, ObjectRef::of(&review.request.object));
    let assessor =
        Assessor { scope: Scope::Builtin, service_is_new: true, ..Assessor::new(policies, review.surroundings) };
    let mut found: Vec<Assessment> = review
        .related
        .iter()
        .flat_map(|related| assessor.assess_workload(&related.object, &related.workload))
        .collect();
    found.retain(|one| one.violation.at.object == own);
    // A set that is there already knows more than the Service tells: a mapped port, or a variable in use.
    if found.iter().all(Assessment::is_safe) {
        found.extend(unnamed_findings(policies, &request.target.namespace, &request.object));
    }
    let wanted = found.into_iter().find(|one| policies.mode(one.policy) == Mode::Enforce && one.is_allowed(policies));
    let Some(finding) = wanted.map(Assessment::into_violation) else { return Verdict::default() };
    let mut object = (*request.object).clone();
    if patch::apply_fix(&mut object, None, &finding).is_err() {
        return Verdict::default();
    }
    let warnings = fit(warn_of_fixed(&finding, Applied::default()));
    Verdict { warnings, ..patched(patch::diff(&request.object, &object), &[finding]) }
}
