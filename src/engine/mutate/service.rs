//! Makes a new Service headless if a StatefulSet names it in `serviceName`, or if the Service itself appears meant to
//! be headless.

use super::patched::verdict_from_patch;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::{Scope, findings_for_unreferenced_object};
use crate::engine::message::fit_warnings_to_api_limits;
use crate::engine::message::warning::{AppliedFixContext, warn_of_fixed_violation};
use crate::engine::request::review::Review;
use crate::engine::verdict::Verdict;
use crate::kubernetes::ObjectRef;
use crate::patch;
use crate::policy::{Mode, Policies};

pub(crate) fn patch_new_service(policies: &Policies, review: &Review) -> Verdict {
    let (request, service) = (review.request, ObjectRef::of(&review.request.object));
    let assessor =
        Assessor { scope: Scope::Builtin, service_is_new: true, ..Assessor::new(policies, review.surroundings) };
    let mut assessments: Vec<Assessment> = review
        .related
        .iter()
        .flat_map(|related| assessor.assess_workload(&related.object, &related.workload))
        .collect();
    assessments.retain(|assessment| assessment.violation.at.object == service);
    // An existing StatefulSet can show that the fix is unsafe, for example by a mapped port or a Service environment
    // variable in use. The Service is judged by itself only if no such risk was found.
    if assessments.iter().all(Assessment::has_safe_fix) {
        assessments.extend(findings_for_unreferenced_object(policies, &request.target.namespace, &request.object));
    }
    let applicable = assessments.into_iter().find(|assessment| {
        policies.effective_mode_of_policy(assessment.policy) == Mode::Enforce
            && assessment.is_fix_allowed_by_policy(policies)
    });
    let Some(finding) = applicable.map(Assessment::into_violation) else { return Verdict::default() };
    let mut object = (*request.object).clone();
    if patch::apply_fix(&mut object, None, &finding).is_err() {
        return Verdict::default();
    }
    let warnings = fit_warnings_to_api_limits(warn_of_fixed_violation(&finding, AppliedFixContext::default()));
    Verdict { warnings, ..verdict_from_patch(patch::diff(&request.object, &object), &[finding]) }
}
