//! Tests the parsing of policies and exceptions from YAML text.

mod diagnostics;
mod exceptions;
mod reading;

use super::files::{LoadedPolicyFiles, parse_policies_and_exceptions_from_file_texts};
use crate::policy::model::Policy;
use crate::yaml::Diagnostics;

fn policy_yaml_with_spec(spec_yaml: &str) -> String {
    format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec:\n{spec_yaml}\n")
}

fn load_policy_text(text: &str) -> Result<LoadedPolicyFiles, Diagnostics> {
    parse_policies_and_exceptions_from_file_texts(
        &crate::policy::InstallationDefaults::default(),
        &[("mine.yaml".to_owned(), text.to_owned())],
    )
}

#[track_caller]
fn load_policy_with_spec(spec_yaml: &str) -> Policy {
    load_policy_text(&policy_yaml_with_spec(spec_yaml)).unwrap().policies.pop().unwrap()
}

/// Asserts that parsing `text` fails with exactly the `expected` messages, ignoring column numbers.
#[track_caller]
fn assert_load_errors(policy_yaml: &str, expected_errors: &[&str]) {
    let errors = load_policy_text(policy_yaml).unwrap_err().0;
    let reported: Vec<String> = errors.iter().map(|error| strip_column_number_from_error(&error.to_string())).collect();
    assert_eq!(reported, expected_errors);
}

fn strip_column_number_from_error(reported: &str) -> String {
    let parts: Vec<&str> = reported.splitn(4, ':').collect();
    match parts.as_slice() {
        [file, line, column, rest] if column.parse::<usize>().is_ok() => format!("{file}:{line}:{rest}"),
        _ => reported.to_owned(),
    }
}
