//! `check --before`: the effect of a change on each Redis, and the harms that fail the run.

mod api_server;
mod clients;
mod data;
mod lines;
mod moving_data;
mod rendered;
mod revisions;

use serde_json::Value;

use crate::support::command::{Answer, conforms};
use crate::support::repository::Repository;

/// A StatefulSet `shop/queue` with an append-only file on a claim template, and its headless Service.
const QUEUE: &str = include_str!("../../fixtures/changes/05-image-downgrade/before/redis.yaml");

/// Returns a text with each first word replaced by the second.
#[track_caller]
fn edited(text: &str, edits: &[(&str, &str)]) -> String {
    let mut text = text.to_owned();
    for (old, new) in edits {
        assert!(text.contains(old), "{old} is not in {text}");
        text = text.replace(old, new);
    }
    text
}

#[derive(Debug)]
struct Compared {
    code: i32,
    changes: Vec<Value>,
    /// Those that count, each as `SEVERITY RULE: MESSAGE`.
    findings: Vec<String>,
}

impl Compared {
    #[track_caller]
    fn of(answer: &Answer) -> Self {
        let report = answer.json();
        conforms(&report, "check.schema.json");
        let mut findings = Vec::new();
        for finding in report["findings"].as_array().unwrap().iter().filter(|finding| finding["suppressedBy"].is_null())
        {
            let [severity, rule, message] = ["severity", "rule", "message"].map(|key| finding[key].as_str().unwrap());
            findings.push(format!("{severity} {rule}: {message}"));
        }
        Self { code: answer.code, changes: report["changes"].as_array().unwrap().clone(), findings }
    }

    #[track_caller]
    fn fails_for(&self, start: &str, words: &str) {
        assert!(self.code >= 13, "{self:#?}");
        assert!(
            self.findings.iter().any(|found| found.starts_with(start) && found.contains(words)),
            "{start}, {words}: {self:#?}"
        );
    }

    #[track_caller]
    fn passes_as(&self, kinds: &[&str]) {
        assert_eq!(self.code, 0, "{self:#?}");
        assert_eq!(
            self.changes.iter().map(|change| change["kind"].as_str().unwrap()).collect::<Vec<_>>(),
            kinds,
            "{self:#?}"
        );
    }

    fn has(&self, rule: &str) -> bool {
        self.findings.iter().any(|found| found.contains(&format!(" {rule}: ")))
    }
}

#[track_caller]
fn compare(before: &str, after: &str) -> Compared {
    let repository = Repository::new(&[("old/redis.yaml", before), ("new/redis.yaml", after)]);
    Compared::of(&repository.check("new --before old -o json"))
}

#[track_caller]
fn change(before: &str, edits: &[(&str, &str)]) -> Compared {
    compare(before, &edited(before, edits))
}
