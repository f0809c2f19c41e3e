//! A Code Quality report of GitLab: the widget of a merge request shows what it brings and what it fixes.

use std::fmt::Write as _;

use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::report::saved::{SavedFinding, SavedReport};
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

/// Without what is suppressed or could not be seen: GitLab has no word for either.
pub(super) fn issues(report: &SavedReport) -> Vec<Issue<'_>> {
    report.counted().filter(|finding| !finding.is_unknown()).map(build_issue).collect()
}

fn build_issue(finding: &SavedFinding) -> Issue<'_> {
    let advice = finding.advice().map_or(String::new(), |advice| format!("; {advice}"));
    let path = finding.path();
    Issue {
        description: format!("{}: {}{advice}", finding.workload, finding.message),
        check_name: &finding.rule,
        fingerprint: compute_fingerprint(finding, &path),
        severity: map_severity(finding.severity),
        location: Location {
            path: path.strip_prefix("./").unwrap_or(&path).to_owned(),
            lines: Lines { begin: finding.line.unwrap_or(1) },
        },
    }
}

/// GitLab shows one issue for a fingerprint, and overlays may hold the same workload in several files.
fn compute_fingerprint(finding: &SavedFinding, path: &str) -> String {
    let digest = Sha256::digest(format!("{}\0{path}", finding.fingerprint).as_bytes());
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
