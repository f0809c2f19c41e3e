//! A compact record of the webhook's answers, which shows a change of any patch, mark or denial.

use plimsoll::patch::MARK_ANNOTATION;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use super::command::root;
use super::renewal::assert_file_holds;
use super::statefulset::read_memory;

/// The answers to the requests of one case.
#[derive(Default)]
pub(crate) struct Answers {
    hasher: Sha256,
    /// The maxmemory after each request, or its denial.
    words: Vec<String>,
}

impl Answers {
    pub(crate) fn add(&mut self, patched: &Value, denial: Option<&str>) {
        let mark = patched["metadata"]["annotations"][MARK_ANNOTATION].as_str().unwrap_or("{}");
        // The tests measure data now, and a denial may name that day.
        let today = jiff::Timestamp::now().strftime("%Y-%m-%d").to_string();
        let denial = denial.map(|denial| denial.replace(&today, "today"));
        self.hasher.update(json!([patched["spec"], mark, denial]).to_string());
        let entries: Map<String, Value> = serde_json::from_str(mark).unwrap();
        let owned = entries.iter().find(|(key, _)| key.ends_with("maxmemory"));
        let maxmemory = owned.and_then(|(_, entry)| entry["set"].as_str()).unwrap_or(read_memory(patched)[2]);
        self.words.push(if denial.is_some() { "denied" } else { maxmemory }.to_owned());
    }

    /// Returns a digest of all answers, and each change of the maxmemory.
    pub(crate) fn into_line(mut self) -> String {
        self.words.dedup();
        format!("{:.12x} {}\n", self.hasher.finalize(), self.words.join(" "))
    }
}

#[track_caller]
pub(crate) fn assert_recorded(name: &str, lines: &str) {
    assert_file_holds(&root().join(format!("tests/data/answers/{name}.txt")), lines);
}
