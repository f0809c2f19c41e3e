//! Parses a report that was saved with `-o json`.

use serde::Deserialize;
use serde::de::{Error as _, IgnoredAny};
use serde_json::Value;
use serde_json::error::Category;

use super::diff_gate::find_gate_for_diff;
use super::undated::add_fields_missing_in_first_release;
use super::{SavedReport, VERSION};
use crate::yaml::decode_file;

const NOT_A_REPORT_MESSAGE: &str = "is not a report of `plimsoll check` or `plimsoll audit` with `-o json`";

/// The error for a text that is not a saved report.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    /// The text is not a report, or is truncated.
    #[error("{}", describe_json_error(.0))]
    Other(#[from] serde_json::Error),
    /// The report has a format version that this program can't read.
    #[error("has version {0} of the format; this Plimsoll reads version {VERSION}")]
    Version(u32),
}

fn describe_json_error(error: &serde_json::Error) -> String {
    let serde_text = error.to_string();
    let cause = serde_text.rsplit_once(" at line ").map_or(serde_text.as_str(), |(cause, _)| cause);
    // Quoted values are removed from the error, since a file that is not a report may contain secrets.
    let cause = match (cause.split_once(" \""), cause.rsplit_once("\", ")) {
        (Some((before, _)), Some((_, after))) => format!("{before}, {after}"),
        _ => cause.to_owned(),
    };
    let place = format!("line {}, column {}", error.line(), error.column());
    match error.classify() {
        Category::Eof if error.line() == 1 && error.column() == 0 => "is empty".to_owned(),
        Category::Eof => format!("is cut off: its JSON ends early at {place}; save the report again"),
        Category::Syntax if cause == "trailing characters" => {
            format!("has more text after its JSON, at {place}; save one report a file, without standard error")
        }
        Category::Syntax => format!("{NOT_A_REPORT_MESSAGE}: invalid JSON at {place}: {cause}"),
        Category::Data | Category::Io if error.line() == 0 => format!("{NOT_A_REPORT_MESSAGE}: {cause}"),
        Category::Data | Category::Io => format!("{NOT_A_REPORT_MESSAGE}: {cause} at {place}"),
    }
}

#[derive(Deserialize)]
#[serde(expecting = "an object")]
struct VersionHeader {
    version: u32,
    time: Option<IgnoredAny>,
}

impl SavedReport {
    /// Parses the output of `-o json`.
    ///
    /// # Errors
    /// Fails if `text` is not a report, or has another format version.
    pub(crate) fn read(text: &[u8]) -> Result<Self, ReadError> {
        // PowerShell saves redirected output as UTF-16, or with a byte order mark.
        let decoded = decode_file(text);
        decoded.require_text().map_err(|error| serde_json::Error::custom(format_args!("it {error}")))?;
        Self::parse_utf8_json(decoded.text.as_bytes())
    }

    fn parse_utf8_json(text: &[u8]) -> Result<Self, ReadError> {
        // The version is parsed first, since no other field can be trusted in a report of another version.
        let mut report: Self = match serde_json::from_slice(text)? {
            VersionHeader { version: VERSION, time: Some(_) } => serde_json::from_slice(text)?,
            VersionHeader { version: VERSION, time: None } => {
                let mut report = serde_json::from_slice(text)?;
                add_fields_missing_in_first_release(&mut report);
                serde_json::from_value(Value::Object(report))?
            }
            VersionHeader { version, .. } => return Err(ReadError::Version(version)),
        };
        // Reports up to 0.5.0 mark advisory findings only in a list, not on each finding.
        for finding in &mut report.findings {
            finding.advisory |= report.sections.advisory.contains(&finding.fingerprint);
        }
        report.diff_gate = find_gate_for_diff(&report.sections);
        Ok(report)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::report::Gate;
    use crate::report::saved::SavedSummary;
    use crate::rules::Severity;

    #[test]
    fn an_advisory_finding_fails_no_run_wherever_it_is_marked() {
        let object = json!({"apiVersion": "v1", "kind": "Pod", "namespace": "", "name": "a"});
        let findings = [("plain", false), ("marked", true), ("listed", false)].map(|(fingerprint, advisory)| {
            json!({
                "rule": "auth-missing", "severity": "high", "message": "", "fingerprint": fingerprint, "subject": "",
                "workload": object, "object": object, "at": "", "related": [], "action": "deny", "advisory": advisory,
            })
        });
        let text =
            json!({"version": 1, "findings": findings, "summary": SavedSummary::default(), "advisory": ["listed"]});
        let report = SavedReport::read(text.to_string().as_bytes()).unwrap();
        let fails: Vec<bool> =
            report.findings.iter().map(|finding| finding.fails_run(Gate::Severity(Severity::Low))).collect();
        assert_eq!(fails, [true, false, false]);
    }
}
