//! SARIF 2.1.0, for code scanning: <https://docs.oasis-open.org/sarif/sarif/v2.1.0/sarif-v2.1.0.html>.

mod model;
mod uri;

use std::collections::BTreeMap;

use self::model::{
    Artifact, ArtifactChange, Content, Driver, FileLocation, Fix, Invocation, Level, Log, LogicalLocation, Message,
    Notification, PhysicalLocation, Position, Region, Replacement, Rule, RuleDefault, Run, SarifLocation, SarifResult,
    Suppression, Tool,
};
use crate::kubernetes::{ObjectRef, Pointer};
use crate::report::difference::{DiffStatus, Difference};
use crate::report::saved::{SavedEdit, SavedFinding, SavedRelated, SavedReport, SavedUnread};
use crate::rules::{self, Severity};

/// The key of Plimsoll's fingerprint.
const FINGERPRINT: &str = "plimsoll/v1";

pub(super) fn log(report: &SavedReport) -> Log<'_> {
    let mut log = log_of(report.findings.iter().map(|finding| (finding, None)).collect());
    let [run] = &mut log.runs;
    let notifications: Vec<Notification> = report.unread.iter().map(build_notification).collect();
    if !notifications.is_empty() {
        run.invocations.push(Invocation { execution_successful: true, notifications });
    }
    log
}

/// Unreadable input is a notification, not a result.
fn build_notification(unread: &SavedUnread) -> Notification {
    let region = unread.line.map(|line| Region {
        start: Position { start_line: line, start_column: None },
        end_line: None,
        end_column: None,
    });
    let physical = build_physical_location(unread.file.as_deref(), region)
        .map(|physical_location| FileLocation { physical_location });
    Notification {
        level: Level::Warning,
        message: Message::new(&unread.why),
        locations: physical.into_iter().collect(),
    }
}

/// All findings of two reports, each with what has become of it.
pub(super) fn log_of_difference<'a>(difference: &Difference<'a>) -> Log<'a> {
    let mut findings = Vec::with_capacity(difference.findings.len());
    for compared in &difference.findings {
        let state = match compared.status {
            DiffStatus::New => "new",
            DiffStatus::Worse => "updated",
            DiffStatus::Fixed | DiffStatus::Gone => "absent",
            // It is there, or may be.
            DiffStatus::Unchanged | DiffStatus::Suppressed | DiffStatus::Unseen => "unchanged",
        };
        findings.push((compared.finding, Some(state)));
    }
    log_of(findings)
}

/// Findings, each with its `baselineState` where it was compared.
fn log_of<'a>(findings: Vec<(&'a SavedFinding, Option<&'static str>)>) -> Log<'a> {
    let mut indices = BTreeMap::new();
    for (finding, _) in &findings {
        let next = indices.len();
        indices.entry(finding.rule.as_str()).or_insert(next);
    }
    let mut rules: Vec<(&str, usize)> = indices.iter().map(|(id, index)| (*id, *index)).collect();
    rules.sort_unstable_by_key(|(_, index)| *index);
    let driver = Driver {
        name: "Plimsoll",
        semantic_version: env!("CARGO_PKG_VERSION"),
        rules: rules.into_iter().map(|(id, _)| build_rule(id)).collect(),
    };
    let mut results = Vec::with_capacity(findings.len());
    for (finding, baseline_state) in findings {
        let rule_index = indices.get(finding.rule.as_str()).copied().unwrap_or_default();
        results.push(SarifResult { baseline_state, ..build_result(finding, rule_index) });
    }
    Log {
        schema: "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json",
        version: "2.1.0",
        runs: [Run { tool: Tool { driver }, column_kind: "unicodeCodePoints", invocations: Vec::new(), results }],
    }
}

/// A rule, or what no rule finds; a custom rule is known to its policy alone.
fn build_rule(id: &str) -> Rule<'_> {
    let entry = rules::entry(id).map(|entry| (entry.info.summary, entry.info.page, entry.info.severity));
    let known = entry.or_else(|| rules::notice(id).map(|notice| (notice.summary, notice.page, notice.severity)));
    let (summary, page, severity) = known.unwrap_or((id, id, Severity::Info));
    Rule {
        id,
        short_description: Message::new(summary),
        full_description: Message::new(summary),
        help: Message { text: page.to_owned(), markdown: Some(page.to_owned()) },
        default_configuration: known.map(|_| RuleDefault { level: map_severity(severity) }),
    }
}

fn map_severity(severity: Severity) -> Level {
    match severity {
        Severity::High => Level::Error,
        Severity::Medium => Level::Warning,
        Severity::Low | Severity::Info => Level::Note,
    }
}

fn build_result(finding: &SavedFinding, rule_index: usize) -> SarifResult<'_> {
    let advice = finding.advice().map_or(String::new(), |advice| format!("\n{advice}"));
    let text = format!("{}: {}{advice}", finding.workload, finding.message);
    // What could not be seen is neither a pass nor a failure, and such a result has no level.
    let (kind, level) =
        if finding.is_unknown() { ("open", Level::None) } else { ("fail", map_severity(finding.severity)) };
    let related = finding.related.iter().enumerate().map(|(index, related)| related_location(index, related));
    SarifResult {
        rule_id: &finding.rule,
        rule_index,
        kind,
        level,
        baseline_state: None,
        message: Message { text, markdown: None },
        locations: [build_location(finding)],
        related_locations: related.collect(),
        partial_fingerprints: BTreeMap::from([(FINGERPRINT, finding.fingerprint.as_str())]),
        fixes: build_fix(finding).into_iter().collect(),
        suppressions: finding.suppressed_by.as_deref().map(build_suppression).into_iter().collect(),
    }
}

fn build_location(finding: &SavedFinding) -> SarifLocation {
    // GitHub refuses a whole log in which a result has neither a file nor a line.
    let region = Region {
        start: Position { start_line: finding.line.unwrap_or(1), start_column: finding.column },
        end_line: finding.end_line,
        end_column: finding.end_column,
    };
    SarifLocation {
        id: None,
        message: None,
        physical_location: build_physical_location(Some(&finding.path()), Some(region)),
        logical_locations: [build_logical_location(&finding.object, &finding.at)],
    }
}

fn related_location(index: usize, related: &SavedRelated) -> SarifLocation {
    let start = related.line.map(|line| Position { start_line: line, start_column: related.column });
    let region = start.map(|start| Region { start, end_line: None, end_column: None });
    SarifLocation {
        id: Some(index + 1),
        message: Some(Message::new(&related.label)),
        physical_location: build_physical_location(related.file.as_deref(), region),
        logical_locations: [build_logical_location(&related.object, &related.at)],
    }
}

fn build_physical_location(file: Option<&str>, region: Option<Region>) -> Option<PhysicalLocation> {
    file.map(|file| PhysicalLocation { artifact_location: Artifact { uri: uri::of_file(file) }, region })
}

fn build_logical_location(object: &ObjectRef, at: &Pointer) -> LogicalLocation {
    LogicalLocation { fully_qualified_name: format!("{object}{at}"), kind: "object" }
}

/// The fix, if it only replaces existing text in files.
fn build_fix(finding: &SavedFinding) -> Option<Fix> {
    let fix = finding.fix.as_ref().filter(|fix| !fix.edits.is_empty())?;
    let mut files: BTreeMap<&str, Vec<Replacement>> = BTreeMap::new();
    for edit in &fix.edits {
        files.entry(&edit.file).or_default().push(build_replacement(edit));
    }
    let mut artifact_changes = Vec::with_capacity(files.len());
    for (file, replacements) in files {
        artifact_changes.push(ArtifactChange { artifact_location: Artifact { uri: uri::of_file(file) }, replacements });
    }
    Some(Fix { description: Message::new(&fix.description), artifact_changes })
}

fn build_replacement(edit: &SavedEdit) -> Replacement {
    Replacement {
        deleted_region: Region {
            start: Position { start_line: edit.line, start_column: Some(edit.column) },
            end_line: Some(edit.line),
            end_column: Some(edit.end_column),
        },
        inserted_content: Content { text: edit.text.clone() },
    }
}

fn build_suppression(by: &str) -> Suppression<'_> {
    let kind = if by.starts_with("annotation ") { "inSource" } else { "external" };
    Suppression { kind, justification: by }
}
