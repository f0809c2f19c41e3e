//! Converts the difference between two reports to JSON. The schema is `docs/schemas/report-diff.schema.json`.

use serde_json::{Map, Value, json};

use super::VERSION;
use crate::report::difference::{DiffStatus, Difference};
use crate::report::format::ToJson;
use crate::report::saved::SavedFinding;

impl ToJson for Difference<'_> {
    fn to_json(&self) -> Value {
        let counts = DiffStatus::ALL.map(|status| (status.name().to_owned(), self.of(status).count().into()));
        let summary: Map<String, Value> = counts.into_iter().collect();
        let mut findings = Vec::with_capacity(self.findings.len());
        for compared in &self.findings {
            // These fields have a meaning only within the finding's own report.
            let finding =
                SavedFinding { counts_as: None, advisory: false, counted_with: None, ..compared.finding.clone() };
            findings.push(json!({"status": compared.status, "finding": finding}));
        }
        json!({
            "version": VERSION,
            "old": self.old.time,
            "new": self.new.time,
            "findings": findings,
            "summary": summary,
        })
    }
}
