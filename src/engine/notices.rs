//! The fixes and warnings of an admitted request, for a client that doesn't show admission warnings, such as Argo CD or
//! Flux.
//!
//! The fixes are read from the mark, because the validating and the mutating call may reach different webhook replicas.

use serde_json::Value;

use super::drift::Drift;
use super::message;
use super::message::warning::warn_of_unfixed_finding;
use super::request::kind::{RequestKind, is_sent_by_redis_operator};
use super::request::marks::RequestMarks;
use super::verdict::{Request, Verdict};
use crate::kubernetes::to_printable_line;
use crate::patch::{Entry, Key, Mark};
use crate::policy::Action;
use crate::rules::{self, Finding};

const SERVICE_ACCOUNT: &str = "system:serviceaccount:";

/// The messages for one revision of an object.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Notices {
    /// One sentence that lists the values that Plimsoll set in this request.
    pub(crate) fixed: Option<String>,
    pub(crate) warnings: Vec<String>,
}

impl Notices {
    /// Collects the notices of a validation. The result is empty if a person or a controller sent the request, if the
    /// request is denied, or if it repeats the stored object, as a GitOps self-heal does.
    pub(crate) fn from_validation(request: &Request, verdict: &Verdict) -> Self {
        let kind = RequestKind::from_request(request);
        let is_applied = matches!(kind, RequestKind::Workload | RequestKind::ConfigMap | RequestKind::Service);
        if !Self::is_request_from_service_account(request)
            || verdict.denial.is_some()
            || !is_applied
            || is_sent_by_redis_operator(request)
            || request.old.as_deref().is_some_and(|old| spec_or_data(old) == spec_or_data(&request.object))
        {
            return Self::default();
        }
        let new_values_mark = list_newly_owned_values(request, &RequestMarks::read(request));
        let mut warnings = verdict.all_warnings.as_ref().unwrap_or(&verdict.warnings).clone();
        warnings.splice(..0, Drift::find(&request.object, &request.user).map(|drift| drift.describe()));
        for finding in find_findings_tied_to_added_directives(&new_values_mark, verdict) {
            warnings.extend(warn_of_unfixed_finding(finding, &request.target));
        }
        let values: Vec<String> =
            new_values_mark.entries.iter().map(|(key, entry)| format_owned_value(key, entry)).collect();
        let fixed = (!values.is_empty()).then(|| to_printable_line(&format!("Plimsoll set {}", values.join("; "))));
        Self { fixed, warnings: message::fit_warnings_to_api_limits(warnings) }
    }

    pub(super) fn is_request_from_service_account(request: &Request) -> bool {
        request.user.starts_with(SERVICE_ACCOUNT)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.fixed.is_none() && self.warnings.is_empty()
    }

    /// Returns the content that identifies a revision of `object`: the Pod template, or else all of `spec` or `data`.
    pub(crate) fn pod_template_or_spec_or_data(object: &Value) -> Option<&Value> {
        object.pointer("/spec/template").or_else(|| spec_or_data(object))
    }
}

fn spec_or_data(object: &Value) -> Option<&Value> {
    object.get("spec").or_else(|| object.get("data"))
}

/// Returns the owned values that the stored object does not have.
pub(super) fn list_newly_owned_values(request: &Request, marks: &RequestMarks) -> Mark {
    let mut mark = marks.received(request).all_mark_entries().clone();
    mark.entries.retain(|key, entry| {
        let before = marks.stored(request).and_then(|stored| stored.all_mark_entries().entries.get(key));
        !entry.set.is_null() && before.is_none_or(|before| before.set != entry.set)
    });
    mark
}

/// Returns the findings with action `Audit` that still get a warning, because their rule is `reported_with` a directive
/// that this request added.
fn find_findings_tied_to_added_directives<'v>(new_values_mark: &Mark, verdict: &'v Verdict) -> Vec<&'v Finding> {
    let mut findings = Vec::new();
    for judged in &verdict.judged {
        let directive = rules::entry(&judged.finding.rule).and_then(|entry| entry.info.reported_with);
        let is_added = new_values_mark.entries.keys().any(|key| directive == Some(key.path.as_str()));
        if is_added && judged.counts_as(Action::Audit) {
            findings.push(&judged.finding);
        }
    }
    findings
}

/// Formats an owned value as `maxmemory of redis to 768mb`. A command, a list or an object is only named, because it
/// may contain a password.
fn format_owned_value(key: &Key, entry: &Entry) -> String {
    if key.may_hold_password() {
        return format!("{} of {}", key.path, key.container);
    }
    let set = format_scalar(&entry.set).map(|set| format!(" to {set}")).unwrap_or_default();
    let was = match &entry.was {
        Some(was) if !entry.is_directive() => format_scalar(was).map(|was| format!(" (was {was})")).unwrap_or_default(),
        _ => String::new(),
    };
    format!("{} of {}{set}{was}", key.path, key.container)
}

fn format_scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if text.is_empty() => Some(value.to_string()),
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}
