//! Converts the difference between two reports to JSON. The schema is `docs/schemas/report-diff.schema.json`.

use serde_json::{Map, Value, json};

use super::VERSION;
use crate::report::difference::{DiffStatus, Difference};
use crate::report::format::ToJson;

impl ToJson for Difference<'_> {
    fn to_json(&self) -> Value {
        let counts = DiffStatus::ALL.map(|status| (status.name().to_owned(), self.of(status).count().into()));
        let summary: Map<String, Value> = counts.into_iter().collect();
        json!({
            "version": VERSION,
            "old": self.old.time,
            "new": self.new.time,
            "findings": self.findings,
            "summary": summary,
        })
    }
}
