//! Explains why admission does not apply a safe fix.

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::request::copy_origin::is_pod_restored_from_backup;
use crate::engine::request::kind::reason_kind_is_never_patched;
use crate::engine::request::maker::find_managing_owner_kind;
use crate::policy::{Action, Mode, Policies, Replaces};
use crate::rules::{self, Applicability};

/// Returns a message that explains why a safe fix is not applied when the workload is created, and what would apply the
/// fix. Returns `None` if the fix is not safe, or if no such reason is found.
pub(crate) fn explain_unapplied_safe_fix(
    policies: &Policies,
    assessment: &Assessment,
    object: &Value,
) -> Option<String> {
    let Assessment { policy, finding, .. } = assessment;
    let fix = finding.fix.as_ref().filter(|fix| fix.applicability == Applicability::Safe)?;
    let action = policy.action(&finding.rule, finding.severity).0;
    if let Some(reason) = reason_kind_is_never_patched(&finding.workload) {
        return Some(reason);
    }
    if let Some(kind) = find_managing_owner_kind(object) {
        return Some(format!("it is created from a {kind}; change that instead"));
    }
    if is_pod_restored_from_backup(object) {
        return Some("a Pod from a backup is restored unchanged".to_owned());
    }
    let name = &policy.name;
    if action != Action::Mutate {
        let action = action.name();
        return Some(format!("policy {name} says `{action}` for this rule, and only `mutate` applies a fix"));
    }
    let mode = policies.effective_mode_of_policy(policy);
    if mode != Mode::Enforce {
        return Some(format!("policy {name} is in mode `{}`, and only `enforce` applies a fix", mode.name()));
    }
    if assessment.fix_changes_other_objects() {
        let kind = rules::entry(&finding.rule).and_then(|entry| entry.info.fixes_kind).unwrap_or("other object");
        return Some(format!("it is applied when the {kind} is created, not with the {}", finding.workload.kind));
    }
    if let Some(reason) = assessment.capacity_shortage_reason() {
        return Some(reason.to_owned());
    }
    (fix.replaces && policy.replaces == Replaces::Deny)
        .then(|| format!("policy {name} replaces no value that you wrote (`replaces: deny`)"))
}
