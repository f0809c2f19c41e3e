//! A Service that is created: headless where a StatefulSet names it as governing, or where it is meant to be.

use super::patched::patched;
use crate::engine::findings::evaluate::{builtin_findings, unnamed_findings};
use crate::engine::findings::fixes::may_apply_fix;
use crate::engine::request::related::RelatedWorkload;
use crate::engine::request::review::Review;
use crate::engine::verdict::Verdict;
use crate::kubernetes::ObjectRef;
use crate::patch;
use crate::policy::{Mode, Policies, Policy, Target};
use crate::rules::{Applicability, Context, Door, Finding, Lifecycle, Scene};

pub(crate) fn patch_service(policies: &Policies, review: &Review) -> Verdict {
    let request = review.request;
    let governed: Vec<(&Policy, Finding)> =
        review.related.iter().flat_map(|related| governing_findings(policies, review, related)).collect();
    let finding = match governed.iter().find(|(policy, finding)| is_wanted(policies, policy, finding)) {
        Some((_, finding)) => Some(finding.clone()),
        // A set that is there already knows more than the Service tells: a mapped port, or a variable in use.
        None if governed.iter().any(|(_, finding)| !is_safe(finding)) => None,
        None => unnamed_finding(policies, review),
    };
    let Some(finding) = finding else { return Verdict::default() };
    let mut object = (*request.object).clone();
    if patch::apply_fix(&mut object, None, &finding).is_err() {
        return Verdict::default();
    }
    patched(patch::diff(&request.object, &object), &[&finding], None)
}

/// Returns the findings on the Service of a workload that it governs, each with the workload's policy.
fn governing_findings<'a>(
    policies: &'a Policies,
    review: &Review,
    related: &RelatedWorkload,
) -> Vec<(&'a Policy, Finding)> {
    let RelatedWorkload { workload, object } = related;
    let policy = policies.of(&Target::workload(workload, object));
    let context = Context::new(Door::Admission, Lifecycle::Creating, policy.derivation).service_is_new(true);
    let own = ObjectRef::of(&review.request.object);
    let findings = builtin_findings(policy, &Scene::new(&context, workload, object, review.surroundings.inventory));
    findings.into_iter().filter(|finding| finding.at.object == own).map(|finding| (policy, finding)).collect()
}

/// What is wrong with the Service by itself, and is fixed without a workload that names it.
fn unnamed_finding(policies: &Policies, review: &Review) -> Option<Finding> {
    let request = review.request;
    let policy = policies.of(&Target::namespace(&request.target.namespace));
    let findings = unnamed_findings(policy, &request.object);
    findings.into_iter().find(|finding| is_wanted(policies, policy, finding))
}

fn is_safe(finding: &Finding) -> bool {
    finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
}

fn is_wanted(policies: &Policies, policy: &Policy, finding: &Finding) -> bool {
    policies.mode(policy) == Mode::Enforce && may_apply_fix(policies, policy, finding)
}
