//! Builds the report object for the findings on a workload. The object's size is limited, and equal findings always
//! give equal text.

use std::collections::BTreeMap;

use super::{FINGERPRINT, PolicyReportObject, PolicyReportResult, Reference, ResultCounts, SOURCE};
use crate::engine::Judged;
use crate::kubernetes::ObjectRef;
use crate::rules::{Finding, Severity, UNKNOWN_FACT};

/// The maximum JSON size of all results in one report. etcd stores every report, and 2,000 full reports take 32 MiB.
const MAX_RESULTS_BYTES: usize = 16 << 10;
/// The JSON size of the timestamp that is added to each result when the report is written.
const TIMESTAMP_BYTES: usize = r#","timestamp":{"seconds":1800000000,"nanos":0}"#.len();
/// The maximum size of one text field of a result. A policy's custom rules may have messages of any length.
const MAX_TEXT_BYTES: usize = 1 << 10;

impl PolicyReportObject {
    /// Builds the report object for a workload's findings under one policy. The caller must first remove details of
    /// other objects from the findings.
    pub(crate) fn new(workload: &ObjectRef, uid: &str, policy_name: &str, judged: &[Judged]) -> Self {
        let mut report = Self {
            source: SOURCE.to_owned(),
            scope: Some(Reference::from_object_and_uid(workload, uid)),
            ..Self::default()
        };
        let mut remaining_bytes = MAX_RESULTS_BYTES;
        let mut has_capacity = true;
        for judged in judged {
            let result = PolicyReportResult::new(policy_name, judged);
            report.summary.increment_count_for(&result.result);
            let bytes = serde_json::to_string(&result).map_or(usize::MAX, |text| text.len() + 1 + TIMESTAMP_BYTES);
            has_capacity &= bytes <= remaining_bytes;
            if has_capacity {
                remaining_bytes -= bytes;
                report.results.push(result);
            }
        }
        report
    }

    /// Returns the number of results that did not fit into the report; 0 for another tool's report.
    pub(crate) fn count_omitted_results(&self) -> usize {
        if self.source == SOURCE { self.summary.total().saturating_sub(self.results.len()) } else { 0 }
    }
}

impl ResultCounts {
    fn increment_count_for(&mut self, result_kind: &str) {
        match result_kind {
            "fail" => self.fail += 1,
            "warn" => self.warn += 1,
            _ => self.error += 1,
        }
    }

    fn total(&self) -> usize {
        self.pass + self.fail + self.warn + self.error + self.skip
    }
}

impl PolicyReportResult {
    fn new(policy_name: &str, judged: &Judged) -> Self {
        let finding = &judged.finding;
        let mut properties = BTreeMap::from([
            ("action".to_owned(), judged.action.name().to_owned()),
            (FINGERPRINT.to_owned(), finding.fingerprint()),
            ("place".to_owned(), truncate_to_max_text_bytes(&format_finding_location(finding))),
            ("subject".to_owned(), truncate_to_max_text_bytes(&finding.subject)),
        ]);
        if let Some(fix) = &finding.fix {
            properties.insert("fix".to_owned(), truncate_to_max_text_bytes(&fix.description));
            properties.insert("applicability".to_owned(), fix.applicability.name().to_owned());
        }
        Self {
            policy: policy_name.to_owned(),
            rule: finding.rule.to_string(),
            result: choose_fail_warn_or_error(finding).to_owned(),
            severity: finding.severity.name().to_owned(),
            message: truncate_to_max_text_bytes(finding.plain_message()),
            properties,
            source: SOURCE.to_owned(),
            ..Self::default()
        }
    }
}

/// Returns `fail` for medium and high severity, which predict an outage or data loss, and `warn` below that. An unknown
/// fact is an `error`, as the report CRD defines that value.
fn choose_fail_warn_or_error(finding: &Finding) -> &'static str {
    if finding.rule == UNKNOWN_FACT {
        return "error";
    }
    if finding.severity >= Severity::Medium { "fail" } else { "warn" }
}

/// Formats the location of a finding. For an object other than the workload the path is omitted, because that object's
/// keys are free text.
fn format_finding_location(finding: &Finding) -> String {
    let at = &finding.at;
    let place = if at.object == finding.workload {
        at.at.to_string()
    } else {
        format!("{} {}", at.object.kind, at.object.name)
    };
    at.line.map_or_else(|| place.clone(), |line| format!("{place} line {line}"))
}

fn truncate_to_max_text_bytes(text: &str) -> String {
    if text.len() <= MAX_TEXT_BYTES {
        return text.to_owned();
    }
    format!("{}…", text.get(..text.floor_char_boundary(MAX_TEXT_BYTES)).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::{Place, Pointer};
    use crate::policy::Action;
    use crate::rules::Identity;

    fn cart_workload() -> ObjectRef {
        ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart")
    }

    fn build_judged_finding(rule: &'static str, severity: Severity, subject: &str, message: String) -> Judged {
        let identity = Identity { rule: rule.into(), workload: cart_workload(), subject: subject.to_owned() };
        let at = Place { object: cart_workload(), at: Pointer::new("/spec"), line: None, column: None };
        Judged::new(Finding::new(identity, severity, at, message), Action::Warn, None)
    }

    #[test]
    fn counts_results_that_exceed_the_size_limit() {
        let message = "x".repeat(2 * MAX_TEXT_BYTES);
        let mut findings = Vec::new();
        for number in 0..100 {
            findings.push(build_judged_finding("a", Severity::High, &format!("redis-{number}"), message.clone()));
        }
        let report = PolicyReportObject::new(&cart_workload(), "a", "baseline", &findings);
        let bytes = serde_json::to_string(&report.results).unwrap().len();
        assert!(bytes <= MAX_RESULTS_BYTES + 1 && bytes > MAX_RESULTS_BYTES * 3 / 4, "{bytes}");
        assert_eq!((report.summary.fail, report.count_omitted_results()), (100, 100 - report.results.len()));
        assert!(report.results[0].message.ends_with("x…"));
    }

    #[test]
    fn maps_findings_to_fail_warn_or_error() {
        let results = |rule, severity| {
            let report = PolicyReportObject::new(
                &cart_workload(),
                "a",
                "baseline",
                &[build_judged_finding(rule, severity, "redis", String::new())],
            );
            report.results[0].result.clone()
        };
        assert_eq!(results("a", Severity::High), "fail");
        assert_eq!(results("a", Severity::Low), "warn");
        assert_eq!(results(UNKNOWN_FACT, Severity::Info), "error");
    }
}
