//! Builds SARIF 2.1.0 logs for code scanning: <https://docs.oasis-open.org/sarif/sarif/v2.1.0/sarif-v2.1.0.html>.

mod model;
mod uri;

use std::collections::BTreeMap;

use self::model::{
    Artifact, ArtifactChange, Driver, FileLocation, Log, LogicalLocation, Notification, PhysicalLocation, Region,
    RuleDefault, SarifContent, SarifFix, SarifInvocation, SarifLevel, SarifLocation, SarifMessage, SarifPosition,
    SarifReplacement, SarifResult, SarifRule, SarifRun, SarifTool, Suppression,
};
use super::checkout::RepositoryCheckout;
use crate::kubernetes::{ObjectRef, Pointer};
use crate::report::difference::{DiffStatus, Difference};
use crate::report::forecast::WebhookForecast;
use crate::report::saved::{SavedEdit, SavedFinding, SavedRelated, SavedReport, SavedUnread};
use crate::rules::{self, Severity};

/// The key of Plimsoll's own fingerprint in a result's `partialFingerprints`.
const FINGERPRINT: &str = "plimsoll/v1";

/// The key of the only fingerprint that GitHub reads. GitHub's upload action computes it for results in a real file.
const LINE_HASH: &str = "primaryLocationLineHash";
/// The maximum number of results that GitHub accepts in one SARIF run.
const MAX_RESULTS: usize = 25_000;

/// A finding, and its status if two reports were compared.
type FindingWithStatus<'a> = (&'a SavedFinding, Option<DiffStatus>);

/// Builds the SARIF log of a report. Suppressed findings and unknown facts are omitted unless `include_all` is set,
/// because GitHub opens an alert for every result, whatever its `kind`, `suppressions` and `baselineState` are.
pub(super) fn build_report_log<'a>(
    report: &'a SavedReport,
    forecast: &WebhookForecast,
    include_all: bool,
    checkout: &RepositoryCheckout,
) -> Log<'a> {
    let findings = report.findings.iter().filter(|finding| include_all || finding.counts() && !finding.is_unknown());
    let mut entries: Vec<FindingWithStatus> = findings.map(|finding| (finding, None)).collect();
    let mut notifications: Vec<Notification> =
        report.unread.iter().chain(&report.not_judged).map(|unread| build_notification(unread, checkout)).collect();
    for notification in notifications.iter_mut().take(report.unread_redis) {
        notification.level = SarifLevel::Error;
    }
    notifications.extend(report.list_incidents_as_notes().iter().map(|note| build_notification(note, checkout)));
    if !include_all {
        notifications.extend(truncate_to_github_result_limit(&mut entries));
    }
    build_log_from_findings(entries, notifications, forecast, checkout)
}

/// Keeps only the `MAX_RESULTS` most urgent findings, and returns a notification if any were dropped.
fn truncate_to_github_result_limit(entries: &mut Vec<FindingWithStatus>) -> Option<Notification> {
    let left_out = entries.len().checked_sub(MAX_RESULTS).filter(|left_out| *left_out > 0)?;
    entries.sort_by_key(|(finding, _)| finding.rank());
    entries.truncate(MAX_RESULTS);
    let text = format!("GitHub takes {MAX_RESULTS} results, so {left_out} are left out; --sarif-all keeps them");
    Some(Notification { level: SarifLevel::Warning, message: SarifMessage::new(&text), locations: Vec::new() })
}

/// Builds the notification for an input that is unreadable or not judged. Such an input is not a SARIF result.
fn build_notification(unread: &SavedUnread, checkout: &RepositoryCheckout) -> Notification {
    let region = unread.line.map(|line| Region {
        start: SarifPosition { start_line: line, start_column: None },
        end_line: None,
        end_column: None,
    });
    let physical = unread.file.as_ref().map(|file| FileLocation {
        physical_location: build_physical_location(&checkout.path_from_repository_root(file), region),
    });
    Notification {
        level: SarifLevel::Warning,
        message: SarifMessage::new(&unread.why),
        locations: physical.into_iter().collect(),
    }
}

/// Builds the SARIF log of a difference. It has the findings of the later report, and with `include_all` also the
/// findings that only the earlier report has.
pub(super) fn build_difference_log<'a>(
    difference: &Difference<'a>,
    forecast: &WebhookForecast,
    include_all: bool,
    checkout: &RepositoryCheckout,
) -> Log<'a> {
    let mut entries: Vec<FindingWithStatus> = Vec::with_capacity(difference.findings.len());
    for compared in &difference.findings {
        if include_all || matches!(compared.status, DiffStatus::New | DiffStatus::Worse | DiffStatus::Unchanged) {
            entries.push((compared.finding, Some(compared.status)));
        }
    }
    let notification = if include_all { None } else { truncate_to_github_result_limit(&mut entries) };
    build_log_from_findings(entries, notification.into_iter().collect(), forecast, checkout)
}

fn to_sarif_baseline_state(status: DiffStatus) -> &'static str {
    match status {
        DiffStatus::New => "new",
        DiffStatus::Worse => "updated",
        DiffStatus::Fixed | DiffStatus::Gone => "absent",
        // In these cases the problem still exists, or may still exist.
        DiffStatus::Unchanged | DiffStatus::Suppressed | DiffStatus::Unseen => "unchanged",
    }
}

fn build_log_from_findings<'a>(
    findings: Vec<FindingWithStatus<'a>>,
    notifications: Vec<Notification>,
    forecast: &WebhookForecast,
    checkout: &RepositoryCheckout,
) -> Log<'a> {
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
        rules: rules.into_iter().map(|(id, _)| build_rule_descriptor(id)).collect(),
    };
    let mut results = Vec::with_capacity(findings.len());
    for (finding, status) in findings {
        let rule_index = indices.get(finding.rule.as_str()).copied().unwrap_or_default();
        let mut result = build_result(finding, rule_index, forecast, checkout);
        result.baseline_state = status.map(to_sarif_baseline_state);
        if status == Some(DiffStatus::Suppressed) {
            result.suppressions.push(build_suppression("suppressed in the later report"));
        }
        results.push(result);
    }
    let mut invocations = Vec::new();
    if !notifications.is_empty() {
        let execution_successful =
            !notifications.iter().any(|notification| matches!(notification.level, SarifLevel::Error));
        invocations.push(SarifInvocation { execution_successful, notifications });
    }
    Log {
        schema: "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json",
        version: "2.1.0",
        runs: [SarifRun { tool: SarifTool { driver }, column_kind: "unicodeCodePoints", invocations, results }],
    }
}

/// Builds the SARIF description of a built-in rule or notice. A custom rule is defined only in its policy, so its id
/// serves as its description.
fn build_rule_descriptor(id: &str) -> SarifRule<'_> {
    let entry = rules::entry(id).map(|entry| (entry.info.summary, entry.info.page, entry.info.severity));
    let known = entry.or_else(|| rules::notice(id).map(|notice| (notice.summary, notice.page, notice.severity)));
    let (summary, page, severity) = known.unwrap_or((id, id, Severity::Info));
    SarifRule {
        id,
        short_description: SarifMessage::new(summary),
        full_description: SarifMessage::new(summary),
        help: SarifMessage { text: page.to_owned(), markdown: Some(page.to_owned()) },
        default_configuration: known.map(|_| RuleDefault { level: to_sarif_level(severity) }),
    }
}

fn to_sarif_level(severity: Severity) -> SarifLevel {
    match severity {
        Severity::High => SarifLevel::Error,
        Severity::Medium => SarifLevel::Warning,
        Severity::Low | Severity::Info => SarifLevel::Note,
    }
}

fn build_result<'a>(
    finding: &'a SavedFinding,
    rule_index: usize,
    forecast: &WebhookForecast,
    checkout: &RepositoryCheckout,
) -> SarifResult<'a> {
    let advice = forecast.format_advice_with_outcome(finding).map_or(String::new(), |advice| format!("\n{advice}"));
    let text = format!("{}: {}{advice}", finding.workload, finding.message);
    // An unknown fact is neither a pass nor a failure, so its SARIF result has the kind `open` and no level.
    let (kind, level) =
        if finding.is_unknown() { ("open", SarifLevel::None) } else { ("fail", to_sarif_level(finding.severity)) };
    let related =
        finding.related.iter().enumerate().map(|(index, related)| build_related_location(index, related, checkout));
    let mut partial_fingerprints = BTreeMap::from([(FINGERPRINT, finding.fingerprint.as_str())]);
    if finding.file_on_disk().is_none() {
        partial_fingerprints.insert(LINE_HASH, &finding.fingerprint);
    }
    SarifResult {
        rule_id: &finding.rule,
        rule_index,
        kind,
        level,
        baseline_state: None,
        message: SarifMessage::new(&text),
        locations: [build_location(finding, checkout)],
        related_locations: related.collect(),
        partial_fingerprints,
        fixes: build_fix(finding, checkout).into_iter().collect(),
        suppressions: finding.suppressed_by.as_deref().map(build_suppression).into_iter().collect(),
    }
}

fn build_location(finding: &SavedFinding, checkout: &RepositoryCheckout) -> SarifLocation {
    // GitHub refuses the whole log if a result lacks a file and a line, so both get a default.
    let region = Region {
        start: SarifPosition { start_line: finding.line.unwrap_or(1), start_column: finding.column },
        end_line: finding.end_line,
        end_column: finding.end_column,
    };
    let path = finding.file.as_ref().map_or_else(|| finding.path(), |file| checkout.path_from_repository_root(file));
    SarifLocation {
        id: None,
        message: None,
        physical_location: Some(build_physical_location(&path, Some(region))),
        logical_locations: [build_logical_location(&finding.object, &finding.at)],
    }
}

fn build_related_location(index: usize, related: &SavedRelated, checkout: &RepositoryCheckout) -> SarifLocation {
    // GitHub also requires a file and a line for each related location.
    let start = SarifPosition { start_line: related.line.unwrap_or(1), start_column: related.column };
    let region = Region { start, end_line: None, end_column: None };
    let path = related
        .file
        .as_ref()
        .map_or_else(|| related.file_or_synthetic_path(), |file| checkout.path_from_repository_root(file));
    SarifLocation {
        id: Some(index + 1),
        message: Some(SarifMessage::new(&related.label)),
        physical_location: Some(build_physical_location(&path, Some(region))),
        logical_locations: [build_logical_location(&related.object, &related.at)],
    }
}

fn build_physical_location(path: &str, region: Option<Region>) -> PhysicalLocation {
    PhysicalLocation { artifact_location: Artifact { uri: uri::file_path_to_uri(path) }, region }
}

fn build_logical_location(object: &ObjectRef, at: &Pointer) -> LogicalLocation {
    LogicalLocation { fully_qualified_name: format!("{object}{at}"), kind: "object" }
}

/// Builds the SARIF fix of a finding; `None` unless the fix only replaces existing text in files.
fn build_fix(finding: &SavedFinding, checkout: &RepositoryCheckout) -> Option<SarifFix> {
    let fix = finding.fix.as_ref().filter(|fix| !fix.edits.is_empty())?;
    let mut files: BTreeMap<&str, Vec<SarifReplacement>> = BTreeMap::new();
    for edit in &fix.edits {
        files.entry(&edit.file).or_default().push(build_replacement(edit));
    }
    let mut artifact_changes = Vec::with_capacity(files.len());
    for (file, replacements) in files {
        artifact_changes.push(ArtifactChange {
            artifact_location: Artifact { uri: uri::file_path_to_uri(&checkout.path_from_repository_root(file)) },
            replacements,
        });
    }
    Some(SarifFix { description: SarifMessage::new(&fix.description), artifact_changes })
}

fn build_replacement(edit: &SavedEdit) -> SarifReplacement {
    SarifReplacement {
        deleted_region: Region {
            start: SarifPosition { start_line: edit.line, start_column: Some(edit.column) },
            end_line: Some(edit.line),
            end_column: Some(edit.end_column),
        },
        inserted_content: SarifContent { text: edit.text.clone() },
    }
}

fn build_suppression(suppressed_by: &str) -> Suppression<'_> {
    let kind = if suppressed_by.starts_with("annotation ") { "inSource" } else { "external" };
    Suppression { kind, justification: suppressed_by }
}
