//! Warns first of a server that is admitted although it is proved not to start. Another webhook may still complete its Pod.

use super::bad_config_map::predicts_failed_start;
use crate::engine::message::redactor::Redactor;
use crate::engine::message::warning::{object_name_or_kind, pack_clauses_into_warnings};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::rules::{Finding, Severity};

/// Both webhooks give the same text, so that the API server shows it once.
pub(super) fn warn_of_failed_starts(review: &Review, warned: &[&Finding]) -> Vec<String> {
    let mut warnings = Vec::new();
    for finding in warned.iter().filter(|finding| is_proved_failed_start(review, finding)) {
        let mut finding = Finding::clone(finding).into_plain_text();
        Redactor::for_review(review).redact_finding(&mut finding);
        let mut clauses = vec![format!("{}: {}", object_name_or_kind(&review.request.target), finding.plain_message())];
        clauses.extend(finding.fix.take().map(|fix| fix.description));
        warnings.extend(pack_clauses_into_warnings(&format!("Plimsoll: {}", finding.rule), clauses));
    }
    warnings
}

pub(super) fn is_proved_failed_start(review: &Review, finding: &Finding) -> bool {
    review.kind == RequestKind::Workload
        && finding.severity == Severity::High
        && finding.assumed_fact.is_none()
        && finding.needs.is_none()
        && predicts_failed_start(&finding.rule)
}
