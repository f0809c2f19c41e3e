//! Builds a GitLab Code Quality report, from which a merge request shows the findings that it adds and fixes.

use std::fmt::Write as _;
use std::path::Path;

use serde::Serialize;
use sha2::{Digest, Sha256};

use super::checkout::Checkout;
use crate::report::forecast::Forecast;
use crate::report::numbered::{Numbered, number};
use crate::report::repeats::Repeats;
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
pub(super) fn issues<'a>(report: &'a SavedReport, forecast: &Forecast, checkout: &Checkout) -> Vec<Issue<'a>> {
    let findings = number(report.counted(), 0);
    let repeats = Repeats::of_saved(&findings);
    let known = findings.iter().filter(|finding| !finding.is_unknown() && repeats.is_first(finding));
    let unread = report.split_unread().0.iter().map(|unread| build_unread_issue(unread, checkout));
    unread.chain(known.map(|finding| build_issue(finding, forecast, checkout, &repeats))).collect()
}

fn build_unread_issue(unread: &SavedUnread, checkout: &Checkout) -> Issue<'static> {
    let (path, begin) = (checkout.path_of(unread.file.as_deref().unwrap_or_default()), unread.line.unwrap_or(1));
    Issue {
        description: format!("may hold Redis and could not be read: {}", unread.why),
        check_name: UNREAD_REDIS,
        fingerprint: compute_fingerprint(&format!("{begin}:{}", unread.why), &path),
        severity: "blocker",
        location: Location { path, lines: Lines { begin } },
    }
}

fn build_issue<'a>(
    finding: &Numbered<'a, SavedFinding>,
    forecast: &Forecast,
    checkout: &Checkout,
    repeats: &Repeats,
) -> Issue<'a> {
    let advice = forecast.advice(finding).map_or(String::new(), |advice| format!("; {advice}"));
    let given_path = finding.path();
    let path = finding.real_file().map_or_else(|| given_path.clone(), |file| checkout.path_of(file));
    // An absolute path differs between CI runners, so a fingerprint of it would make every issue look new.
    let stable_path = if Path::new(&given_path).is_absolute() { &path } else { &given_path };
    Issue {
        description: format!("{}: {}{advice}", finding.workload, repeats.message(finding)),
        check_name: &finding.item.rule,
        fingerprint: compute_fingerprint(&finding.fingerprint, stable_path),
        severity: map_severity(finding.severity),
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

fn map_severity(severity: Severity) -> &'static str {
    match severity {
        Severity::High => "critical",
        Severity::Medium => "major",
        Severity::Low => "minor",
        Severity::Info => "info",
    }
}
