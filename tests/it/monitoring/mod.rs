//! `generate alerts` and `generate dashboard`: the commands, the rules under promtool, and both on a real Prometheus.

mod dashboard;
mod options;
mod prometheus;
mod real_servers;
mod unit;
mod webhook;

use serde_json::Value;

use crate::support::command::plimsoll;

/// Returns the rule file that these options give.
fn rule_file(options: &[&str]) -> String {
    let answer = plimsoll(&[&["generate", "alerts", "-o", "rules"], options].concat());
    assert_eq!(answer.code, 0, "{}", answer.err);
    answer.out
}

/// Returns the rules with their default thresholds.
fn default_rules() -> Vec<Value> {
    let file: Value = serde_saphyr::from_str(&rule_file(&[])).unwrap();
    file["groups"][0]["rules"].as_array().unwrap().clone()
}
