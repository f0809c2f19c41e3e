//! What is found on a workload, as its report object says it: no more than has room, and so that the same findings are always
//! the same text.

use std::collections::BTreeMap;

use super::{FINGERPRINT, ObjectReport, ObjectResult, Reference, ResultCounts, SOURCE};
use crate::engine::Judged;
use crate::kubernetes::ObjectRef;
use crate::rules::{Finding, Severity, UNKNOWN_FACT};

/// What all results of a report take at most, as JSON: etcd holds every report, and 2,000 of them in 32 MiB.
const MAX_RESULTS_BYTES: usize = 16 << 10;
/// The timestamp that each result gets when it is written.
const TIMESTAMP_BYTES: usize = r#","timestamp":{"seconds":1800000000,"nanos":0}"#.len();
/// One text of a result. Rules of policies may say as much as they like.
const MAX_TEXT_BYTES: usize = 1 << 10;

impl ObjectReport {
    /// The report on a workload that this policy judges. The caller must first remove details of other objects.
    pub(crate) fn new(workload: &ObjectRef, uid: &str, policy: &str, judged: &[Judged]) -> Self {
        let mut report =
            Self { source: SOURCE.to_owned(), scope: Some(Reference::of(workload, uid)), ..Self::default() };
        let mut room = MAX_RESULTS_BYTES;
        let mut has_room = true;
        for judged in judged {
            let result = ObjectResult::new(policy, judged);
            report.summary.add(&result.result);
            let bytes = serde_json::to_string(&result).map_or(usize::MAX, |text| text.len() + 1 + TIMESTAMP_BYTES);
            has_room &= bytes <= room;
            if has_room {
                room -= bytes;
                report.results.push(result);
            }
        }
        report
    }

    /// How many results did not fit into a Plimsoll report.
    pub(crate) fn left_out(&self) -> usize {
        if self.source == SOURCE { self.summary.all().saturating_sub(self.results.len()) } else { 0 }
    }
}

impl ResultCounts {
    fn add(&mut self, result: &str) {
        match result {
            "fail" => self.fail += 1,
            "warn" => self.warn += 1,
            _ => self.error += 1,
        }
    }

    fn all(&self) -> usize {
        self.pass + self.fail + self.warn + self.error + self.skip
    }
}

impl ObjectResult {
    fn new(policy: &str, judged: &Judged) -> Self {
        let finding = &judged.finding;
        let mut properties = BTreeMap::from([
            ("action".to_owned(), judged.action.name().to_owned()),
            (FINGERPRINT.to_owned(), finding.fingerprint()),
            ("place".to_owned(), truncate_text(&format_place(finding))),
            ("subject".to_owned(), truncate_text(&finding.subject)),
        ]);
        if let Some(fix) = &finding.fix {
            properties.insert("fix".to_owned(), truncate_text(&fix.description));
            properties.insert("applicability".to_owned(), fix.applicability.name().to_owned());
        }
        Self {
            policy: policy.to_owned(),
            rule: finding.rule.to_string(),
            result: classify_result(finding).to_owned(),
            severity: finding.severity.name().to_owned(),
            message: truncate_text(&finding.message),
            properties,
            source: SOURCE.to_owned(),
            ..Self::default()
        }
    }
}

/// An outage or loss of data to come fails; what could not be seen is an error, as the field's definition has it.
fn classify_result(finding: &Finding) -> &'static str {
    if finding.rule == UNKNOWN_FACT {
        return "error";
    }
    if finding.severity >= Severity::Medium { "fail" } else { "warn" }
}

/// The location of a finding. Another object is only named, because its keys are free text.
fn format_place(finding: &Finding) -> String {
    let at = &finding.at;
    let place = if at.object == finding.workload {
        at.at.to_string()
    } else {
        format!("{} {}", at.object.kind, at.object.name)
    };
    at.line.map_or_else(|| place.clone(), |line| format!("{place} line {line}"))
}

fn truncate_text(text: &str) -> String {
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

    fn workload() -> ObjectRef {
        ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart")
    }

    fn judged(rule: &'static str, severity: Severity, subject: &str, message: String) -> Judged {
        let identity = Identity { rule: rule.into(), workload: workload(), subject: subject.to_owned() };
        let at = Place { object: workload(), at: Pointer::new("/spec"), line: None, column: None };
        Judged::new(Finding::new(identity, severity, at, message), Action::Warn, None)
    }

    #[test]
    fn what_has_no_room_is_counted() {
        let message = "x".repeat(2 * MAX_TEXT_BYTES);
        let mut findings = Vec::new();
        for number in 0..100 {
            findings.push(judged("a", Severity::High, &format!("redis-{number}"), message.clone()));
        }
        let report = ObjectReport::new(&workload(), "a", "baseline", &findings);
        let bytes = serde_json::to_string(&report.results).unwrap().len();
        assert!(bytes <= MAX_RESULTS_BYTES + 1 && bytes > MAX_RESULTS_BYTES * 3 / 4, "{bytes}");
        assert_eq!((report.summary.fail, report.left_out()), (100, 100 - report.results.len()));
        assert!(report.results[0].message.ends_with("x…"));
    }

    #[test]
    fn only_what_costs_something_fails() {
        let results = |rule, severity| {
            let report =
                ObjectReport::new(&workload(), "a", "baseline", &[judged(rule, severity, "redis", String::new())]);
            report.results[0].result.clone()
        };
        assert_eq!(results("a", Severity::High), "fail");
        assert_eq!(results("a", Severity::Low), "warn");
        assert_eq!(results(UNKNOWN_FACT, Severity::Info), "error");
    }
}
