//! Reports exceptions that have expired, expire soon, or waive no finding.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};

use super::exception::{Exception, group_kind_namespace_and_name};
use super::set::Policies;
use crate::kubernetes::{ObjectRef, Place, Pointer};
use crate::rules::{EXCEPTION_EXPIRED, EXCEPTION_EXPIRING, EXCEPTION_UNUSED, Finding, Identity, Severity};

/// An exception is reported as expiring during this period before its end.
const EXPIRY_NOTICE_PERIOD: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Lists findings for expired, expiring and unused exceptions. They are for reports, never for admission.
///
/// `used_exception_titles` names the exceptions that waived a finding. Any other exception counts as unused only if its
/// workload is among `judged_workloads`.
#[must_use]
pub(crate) fn report_expired_expiring_and_unused_exceptions<'a>(
    policies: &Policies,
    judged_workloads: impl IntoIterator<Item = &'a ObjectRef>,
    used_exception_titles: impl IntoIterator<Item = &'a str>,
) -> Vec<Finding> {
    let Some(now) = policies.now else { return Vec::new() };
    let judged_keys: BTreeSet<_> = judged_workloads.into_iter().map(group_kind_namespace_and_name).collect();
    let used_exception_titles: BTreeSet<&str> = used_exception_titles.into_iter().collect();
    let mut findings = Vec::new();
    for exception in policies.exceptions.iter() {
        let is_unused = judged_keys.contains(&group_kind_namespace_and_name(&exception.workload))
            && !used_exception_titles.contains(exception.title().as_str());
        findings.extend(report_if_expired_expiring_or_unused(policies, exception, now, is_unused));
    }
    findings
}

fn report_if_expired_expiring_or_unused(
    policies: &Policies,
    exception: &Exception,
    now: Timestamp,
    is_unused: bool,
) -> Option<Finding> {
    let title = exception.title();
    let Some(max_days) = policies.honoured_days(&exception.namespace) else {
        let namespace = &exception.namespace;
        let message =
            format!("{title} has no effect yet: list {namespace} under spec.exceptions.namespaces in a RedisPolicy");
        return Some(build_exception_finding(
            exception,
            EXCEPTION_UNUSED,
            Severity::Low,
            "/metadata/namespace",
            message,
        ));
    };
    let ends = exception.effective_expiry(max_days, now);
    let cap_note = if ends < exception.expires { format!(" (a policy allows {max_days} days)") } else { String::new() };
    if ends <= now {
        let message = format!(
            "{title} ended on {}{cap_note}: its findings count again; delete it",
            exception.format_expiry_as_utc_date_or_time(ends)
        );
        return Some(build_exception_finding(exception, EXCEPTION_EXPIRED, Severity::Low, "/spec/expires", message));
    }
    if is_unused {
        let (workload, namespace) = (&exception.workload, &exception.namespace);
        let message = format!(
            "{title} lets nothing through: {workload} breaks none of its rules, or has a policy that honours no \
             exceptions of namespace {namespace}"
        );
        return Some(build_exception_finding(exception, EXCEPTION_UNUSED, Severity::Low, "/spec/rules", message));
    }
    if ends.duration_since(now) <= EXPIRY_NOTICE_PERIOD {
        let message = format!(
            "{title} ends on {}{cap_note}: then its findings count again",
            exception.format_expiry_as_utc_date_or_time(ends)
        );
        return Some(build_exception_finding(exception, EXCEPTION_EXPIRING, Severity::Info, "/spec/expires", message));
    }
    None
}

fn build_exception_finding(
    exception: &Exception,
    rule_id: &'static str,
    severity: Severity,
    json_pointer: &str,
    message: String,
) -> Finding {
    let subject = format!("{}/{}", exception.namespace, exception.name);
    let identity = Identity { rule: rule_id.into(), workload: exception.workload.clone(), subject };
    Finding::new(identity, severity, Place::new(exception.to_object_ref(), Pointer::new(json_pointer)), message)
}
