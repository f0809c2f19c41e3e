//! Makes a new Service headless if a StatefulSet names it in `serviceName`, or if the Service itself appears meant to
//! be headless.

use super::patched::verdict_from_patch;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::assessor::Assessor;
use crate::engine::findings::evaluate::{Scope, findings_for_unreferenced_object};
use crate::engine::message::fit_warnings_to_api_limits;
use crate::engine::message::warning::warn_of_fixed_finding;
use crate::engine::request::copy_origin::has_backup_restore_metadata;
use crate::engine::request::related::workload_lookups;
use crate::engine::request::review::Review;
use crate::engine::verdict::Verdict;
use crate::kubernetes::{Kind, Lookup, ObjectRef, service_selects_labels, text_at};
use crate::patch;
use crate::policy::{Mode, Policies};
use crate::rules::{FixSideEffect, ViolationRemark};

pub(crate) fn patch_new_service(policies: &Policies, review: &Review) -> Verdict {
    let (request, service) = (review.request, ObjectRef::of(&review.request.object));
    if has_backup_restore_metadata(&request.object) {
        return Verdict::default(); // A backup tool clears the cluster IP, but keeps `None`.
    }
    let assessor =
        Assessor { scope: Scope::Builtin, service_is_new: true, ..Assessor::new(policies, review.surroundings) };
    let mut assessments: Vec<Assessment> = review
        .related
        .iter()
        .flat_map(|related| assessor.assess_workload(&related.object, &related.workload))
        .collect();
    assessments.retain(|assessment| assessment.finding.at.object == service);
    // An existing StatefulSet can show that the fix is unsafe, for example by a mapped port or a Service environment
    // variable in use. The Service is judged by itself only if no such risk was found.
    if assessments.iter().all(Assessment::has_safe_fix) {
        assessments.extend(findings_for_unreferenced_object(policies, &request.target.namespace, &request.object));
    }
    if has_other_use(review) {
        assessments.retain(|assessment| {
            !assessment.finding.remarks.contains(&ViolationRemark::Cost(FixSideEffect::NoClusterIp))
        });
    }
    let applicable = assessments.into_iter().find(|assessment| {
        policies.effective_mode_of_policy(assessment.policy) == Mode::Enforce
            && assessment.is_fix_allowed_by_policy(policies)
    });
    let Some(finding) = applicable.map(Assessment::into_finding) else { return Verdict::default() };
    let mut object = (*request.object).clone();
    if patch::apply_fix(&mut object, None, &finding).is_err() {
        return Verdict::default();
    }
    let warnings = fit_warnings_to_api_limits(warn_of_fixed_finding(&finding));
    Verdict { warnings, ..verdict_from_patch(patch::diff(&request.object, &object), &[finding]) }
}

/// Returns true if other objects show that the Service governs no StatefulSet: its Pods have a headless Service already,
/// or belong to a workload that does not name it.
fn has_other_use(review: &Review) -> bool {
    let (service, name) = (&*review.request.object, &review.request.target);
    let mut selects_workload = false;
    for lookup in workload_lookups(&name.namespace) {
        for workload in review.surroundings.inventory.look(&lookup).found().unwrap_or_default() {
            if text_at(workload, "/spec/serviceName") == name.name {
                return false;
            }
            selects_workload |=
                service_selects_labels(service, workload["spec"]["template"]["metadata"]["labels"].as_object());
        }
    }
    let services = review.surroundings.inventory.look(&Lookup::All(&Kind::SERVICE, name.namespace.clone()));
    selects_workload
        || services.found().unwrap_or_default().iter().any(|other| {
            other["spec"]["clusterIP"] == "None"
                && service_selects_labels(other, service["spec"]["selector"].as_object())
        })
}
