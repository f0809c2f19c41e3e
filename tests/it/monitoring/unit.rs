//! Each alert under `promtool test rules`, on series that make it fire and on near misses.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::prometheus::program;
use super::{default_rules, rule_file};
use crate::support::control_plane::run;

/// One entry of `tests/fixtures/monitoring/alerts.yaml`, which describes the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Case {
    name: String,
    pub(super) series: Map<String, Value>,
    at: String,
    pub(super) fires: Option<String>,
    silenced_by: Option<String>,
}

fn cases() -> Vec<Case> {
    serde_saphyr::from_str(include_str!("../../fixtures/monitoring/alerts.yaml")).unwrap()
}

/// Adds the labels of a scraped Pod to a series of the exporter.
fn with_target(series: &str) -> String {
    if series.starts_with("kube") || series.starts_with("container_") || series.contains("instance=") {
        return series.to_owned();
    }
    let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
    format!(r#"{name}{{namespace="shop",job="cart",instance="a",pod="cart-0",{labels}"#)
}

/// Returns promtool's test that exactly this alert fires, or none.
pub(super) fn expect(case: &Case, alert: Option<&str>) -> Value {
    let mut input = Vec::new();
    for (series, values) in &case.series {
        input.push(json!({"series": with_target(series), "values": values}));
    }
    let samples = Vec::from_iter(alert.map(|name| json!({"labels": format!(r#"{{alertname="{name}"}}"#), "value": 1})));
    // The name shows in promtool's message.
    let firing = format!("count by(alertname) (ALERTS{{alertstate=\"firing\"}}) # {}", case.name);
    json!({
        "interval": "1m", "input_series": input,
        "promql_expr_test": [{"expr": firing, "eval_time": case.at, "exp_samples": samples}],
    })
}

#[track_caller]
pub(super) fn passes(promtool: &Path, options: &[&str], tests: &[Value]) {
    passes_every("1m", promtool, options, tests);
}

/// The same with another interval between evaluations of the alerts.
pub(super) fn passes_every(interval: &str, promtool: &Path, options: &[&str], tests: &[Value]) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("rules.yaml"), rule_file(options)).unwrap();
    let file = json!({"rule_files": ["rules.yaml"], "evaluation_interval": interval, "tests": tests});
    fs::write(folder.path().join("test.yaml"), file.to_string()).unwrap();
    for arguments in [["check", "rules", "rules.yaml"], ["test", "rules", "test.yaml"]] {
        let ran = run(Command::new(promtool).args(arguments).current_dir(folder.path()), "");
        assert!(ran.ok, "{options:?}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn each_case_fires_its_alert_and_no_other() {
    let cases = cases();
    let fired: BTreeSet<&str> = cases.iter().filter_map(|case| case.fires.as_deref()).collect();
    let rules = default_rules();
    assert_eq!(fired, rules.iter().map(|rule| rule["alert"].as_str().unwrap()).collect());
    let Some(promtool) = program("each_case_fires_its_alert_and_no_other", "promtool") else { return };
    let tests: Vec<Value> = cases.iter().map(|case| expect(case, case.fires.as_deref())).collect();
    passes(&promtool, &[], &tests);
}

#[test]
fn each_threshold_option_can_silence_its_alert() {
    let Some(promtool) = program("each_threshold_option_can_silence_its_alert", "promtool") else { return };
    for case in cases() {
        if let Some(option) = &case.silenced_by {
            passes(&promtool, &[option], &[expect(&case, None)]);
        }
    }
}

#[test]
fn matchers_select_the_servers_of_every_alert() {
    let Some(promtool) = program("matchers_select_the_servers_of_every_alert", "promtool") else { return };
    let cases: Vec<Case> = cases().into_iter().filter(|case| case.fires.is_some()).collect();
    let firing: Vec<Value> = cases.iter().map(|case| expect(case, case.fires.as_deref())).collect();
    passes(&promtool, &["--match", "namespace=shop"], &firing);
    // A matcher on another label selects only servers with an exporter.
    let mut scraped = Vec::new();
    for case in &cases {
        let has_exporter = case.series.keys().any(|series| series.starts_with("redis_"));
        scraped.push(expect(case, if has_exporter { case.fires.as_deref() } else { None }));
    }
    passes(&promtool, &["--match", "namespace=shop", "--match", r"job=~\w+"], &scraped);
    let silent: Vec<Value> = cases.iter().map(|case| expect(case, None)).collect();
    passes(&promtool, &["--match", "namespace!=shop"], &silent);
}
