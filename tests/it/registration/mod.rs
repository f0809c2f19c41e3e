//! The webhook configurations and their page, which `make bless` generates from `deploy/registration`.

mod conditions;
mod manifest;
mod table;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;

use serde::de::DeserializeOwned;

use self::conditions::{Conditions, references};
use self::table::Table;
use crate::support::command::root;
use crate::support::renewal::assert_file_holds;

/// The line of the page after which all is generated.
const MARKER: &str = "<!-- `make bless` writes the rest of this page from deploy/registration. -->\n";

fn read<T: DeserializeOwned>(file: &str) -> T {
    let text = fs::read_to_string(root().join("deploy/registration").join(file)).unwrap();
    serde_saphyr::from_str(&text).unwrap_or_else(|error| panic!("{file}: {error}"))
}

#[test]
fn webhook_configurations_are_up_to_date() {
    let text = manifest::write(&read("webhooks.yaml"), &read("conditions.yaml"));
    for folder in ["deploy", "deploy/chart/files"] {
        assert_file_holds(&root().join(folder).join("manifests/webhooks.yaml"), &text);
    }
}

#[test]
fn webhook_reference_page_is_up_to_date() {
    let file = root().join("docs/reference/webhooks.md");
    let page = fs::read_to_string(&file).unwrap();
    let (introduction, _) = page.split_once(MARKER).unwrap();
    let tables = write_tables(&read("webhooks.yaml"));
    assert_file_holds(&file, &format!("{introduction}{MARKER}{tables}"));
}

#[test]
fn every_condition_is_used_explained_and_written_once() {
    let conditions: Conditions = read("conditions.yaml");
    let mut used = names_in(&read("webhooks.yaml"));
    let mut expressions = BTreeSet::new();
    for (name, condition) in &conditions.0 {
        assert!(!condition.about.is_empty(), "`{name}` is not explained");
        used.extend(references(&condition.cel).map(str::to_owned));
        assert!(expressions.insert(conditions.expand(&condition.cel)), "`{name}` repeats another entry");
    }
    assert_eq!(used, conditions.0.into_keys().collect());
}

/// Returns the conditions that the table names itself.
fn names_in(table: &Table) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for condition in table.webhooks().flat_map(table::Webhook::conditions) {
        names.extend(references(&condition.expression).map(str::to_owned));
    }
    names
}

fn write_tables(table: &Table) -> String {
    let mut text = "\n## Webhooks\n\n| webhook | purpose | operations | conditions | without an answer |\n".to_owned();
    text.push_str("|---|---|---|---|---|\n");
    for webhook in table.webhooks() {
        let tests: Vec<String> = webhook.conditions().iter().map(|test| format!("`{}`", test.expression)).collect();
        let tests = tests.join(", ").replace('$', "").replace('|', "\\|");
        let operations = webhook.operations.join(", ").to_lowercase();
        let result = if webhook.failure_policy == "Fail" { "**refused**" } else { "allowed" };
        writeln!(text, "| `{}` | {} | {operations} | {tests} | {result} |", webhook.name, webhook.about).unwrap();
    }
    text.push_str("\n## Resources\n\n| webhooks | group and version | resources |\n|---|---|---|\n");
    for name in table.resources.keys() {
        for rule in table.rules(name) {
            writeln!(text, "| `{name}.*` | `{}` | {} |", rule.api_version, rule.resources.join(", ")).unwrap();
        }
    }
    text
}
