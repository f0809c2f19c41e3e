//! Builds a GitLab Code Quality report, from which a merge request shows the findings that it adds and fixes.

use std::fmt::Write as _;
use std::path::Path;

use serde::Serialize;
use sha2::{Digest, Sha256};

use super::checkout::RepositoryCheckout;
use crate::report::forecast::WebhookForecast;
use crate::report::numbered::{Numbered, attach_positions};
use crate::report::repeats::RepeatedFindings;
use crate::report::saved::{SavedFinding, SavedReport, SavedUnread, UNREAD_REDIS};
use crate::rules::Severity;

#[derive(Debug, Serialize)]
pub(super) struct Issue<'a> {
    description: String,
    check_name: &'a str,
    fingerprint: String,
    severity: &'static str,
    location: Location,
}

#[derive(Debug, Serialize)]
struct Location {
    path: String,
    lines: Lines,
}

#[derive(Debug, Serialize)]
struct Lines {
    begin: usize,
}

/// Builds the issues of a report. Suppressed findings and unknown facts are omitted, because GitLab's format can't
/// express either.
pub(super) fn build_code_quality_issues<'a>(
    report: &'a SavedReport,
    forecast: &WebhookForecast,
    checkout: &RepositoryCheckout,
) -> Vec<Issue<'a>> {
    let findings = attach_positions(report.counted(), 0);
    let repeats = RepeatedFindings::find_among_saved(&findings);
    let known = findings.iter().filter(|finding| !finding.is_unknown() && repeats.is_first_occurrence(finding));
    let unread = report
        .split_unreadable_into_redis_and_other()
        .0
        .iter()
        .map(|unread| build_issue_for_unreadable_input(unread, checkout));
    unread.chain(known.map(|finding| build_issue_for_finding(finding, forecast, checkout, &repeats))).collect()
}

fn build_issue_for_unreadable_input(unread: &SavedUnread, checkout: &RepositoryCheckout) -> Issue<'static> {
    let (path, begin) =
        (checkout.path_from_repository_root(unread.file.as_deref().unwrap_or_default()), unread.line.unwrap_or(1));
    Issue {
        description: format!("may hold Redis and could not be read: {}", unread.why),
        check_name: UNREAD_REDIS,
        fingerprint: compute_fingerprint(&format!("{begin}:{}", unread.why), &path),
        severity: "blocker",
        location: Location { path, lines: Lines { begin } },
    }
}

fn build_issue_for_finding<'a>(
    finding: &Numbered<'a, SavedFinding>,
    forecast: &WebhookForecast,
    checkout: &RepositoryCheckout,
    repeats: &RepeatedFindings,
) -> Issue<'a> {
    let advice = forecast.format_advice_with_outcome(finding).map_or(String::new(), |advice| format!("; {advice}"));
    let given_path = finding.path();
    let path =
        finding.file_on_disk().map_or_else(|| given_path.clone(), |file| checkout.path_from_repository_root(file));
    // An absolute path differs between CI runners, so a fingerprint of it would make every issue look new.
    let stable_path = if Path::new(&given_path).is_absolute() { &path } else { &given_path };
    Issue {
        description: format!("{}: {}{advice}", finding.workload, repeats.format_message_with_occurrences(finding)),
        check_name: &finding.item.rule,
        fingerprint: compute_fingerprint(&finding.fingerprint, stable_path),
        severity: to_gitlab_severity(finding.severity),
        location: Location { path, lines: Lines { begin: finding.line.unwrap_or(1) } },
    }
}

/// Hashes an issue's identity with its path. GitLab shows only one issue for each fingerprint, and overlays may define
/// the same workload in several files.
fn compute_fingerprint(issue_identity: &str, path: &str) -> String {
    let digest = Sha256::digest(format!("{issue_identity}\0{path}").as_bytes());
    digest.iter().take(16).fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn to_gitlab_severity(severity: Severity) -> &'static str {
    match severity {
        Severity::High => "critical",
        Severity::Medium => "major",
        Severity::Low => "minor",
        Severity::Info => "info",
    }
}
