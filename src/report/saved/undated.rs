//! Supports reports of the first release. They also have version 1, but lack the time, the list of workloads and the
//! text edits.

use jiff::Timestamp;
use serde_json::{Map, Value, json};

/// The placeholder time of an undated report, which sorts before all dated reports.
const UNDATED: Timestamp = Timestamp::UNIX_EPOCH;

/// Formats the time of a report with a `strftime` format; returns `undated` if the report has no time.
pub(crate) fn format_time(time: Timestamp, strftime_format: &str) -> String {
    if time == UNDATED { "undated".to_owned() } else { time.strftime(strftime_format).to_string() }
}

/// Adds the fields that the first release did not write. Any other defect is left for the parser to report.
pub(super) fn add_fields_missing_in_first_release(report: &mut Map<String, Value>) {
    let mut objects: Vec<Value> = Vec::new();
    for finding in report.get_mut("findings").and_then(Value::as_array_mut).into_iter().flatten() {
        let Some(finding) = finding.as_object_mut() else { continue };
        if let Some(fix) = finding.get_mut("fix").and_then(Value::as_object_mut) {
            fix.entry("edits").or_insert(json!([]));
        }
        match finding.get("workload") {
            // The first release's schema allows a finding without a workload.
            Some(Value::Null) => {
                let object = finding.get("object").cloned().unwrap_or_default();
                finding.insert("workload".to_owned(), object);
            }
            Some(object) if !is_about_policy_exception(finding) && !objects.contains(object) => {
                objects.push(object.clone());
            }
            _ => {}
        }
    }
    let mut workloads = Vec::with_capacity(objects.len());
    for object in objects {
        workloads.push(json!({"object": object, "labels": {}, "topology": "unknown", "servers": []}));
    }
    report.entry("workloads").or_insert(Value::Array(workloads));
    report.entry("time").or_insert(json!(UNDATED));
    if let Some(summary) = report.get_mut("summary").and_then(Value::as_object_mut) {
        for count in ["notJudged", "unreadable"] {
            summary.entry(count).or_insert(json!(0));
        }
    }
}

fn is_about_policy_exception(finding: &Map<String, Value>) -> bool {
    finding.get("rule").and_then(Value::as_str).is_some_and(|rule| rule.starts_with("exception-"))
}
