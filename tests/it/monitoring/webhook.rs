//! The alerts, the dashboard and the documented query for Plimsoll itself: under promtool, and on a real Prometheus.

use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;

use serde_json::{Value, json};

use super::dashboard::{fill, queries, send_review, start_webhook};
use super::prometheus::{Targets, program};
use super::rule_file;
use super::unit::{Case, expect, passes, passes_every};
use crate::support::client::{Client, post};
use crate::support::command::{plimsoll, root};
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::plain;
use crate::support::renewal::assert_file_holds;

/// Returns the cases, with this job label on Plimsoll's series.
fn cases(job: &str) -> Vec<Case> {
    let text =
        include_str!("../../fixtures/monitoring/webhook-alerts.yaml").replace("plimsoll\",", &format!("{job}\","));
    let mut cases: Vec<Case> = serde_saphyr::from_str(&text).unwrap();
    for case in &mut cases {
        let written = std::mem::take(&mut case.series);
        case.series.insert(format!(r#"plimsoll_ready{{job="{job}",instance="b"}}"#), json!("1x30"));
        for (series, values) in written {
            let (name, labels) = series.split_once('{').unwrap_or((series.as_str(), "}"));
            let target =
                if labels.contains("instance=") { String::new() } else { format!(r#"job="{job}",instance="a","#) };
            case.series.insert(format!("{name}{{{target}{labels}"), values);
        }
    }
    cases
}

fn rules() -> Vec<Value> {
    let file: Value = serde_saphyr::from_str(&rule_file(&["--webhook"])).unwrap();
    file["groups"][0]["rules"].as_array().unwrap().clone()
}

fn page(name: &str) -> String {
    fs::read_to_string(root().join("docs").join(name)).unwrap()
}

fn documented_query() -> String {
    page("monitoring.md").split_once("```promql\n").unwrap().1.split_once("```").unwrap().0.to_owned()
}

#[test]
fn each_case_fires_its_alert_and_no_other_under_any_job_name() {
    let fired: BTreeSet<String> = cases("plimsoll").into_iter().filter_map(|case| case.fires).collect();
    assert_eq!(fired, rules().iter().map(|rule| rule["alert"].as_str().unwrap().to_owned()).collect());
    let Some(promtool) = program("each_case_fires_its_alert_and_no_other_under_any_job_name", "promtool") else {
        return;
    };
    for (job, options) in [("plimsoll", &["--webhook"][..]), ("other", &["--webhook", "--match=job=other"][..])] {
        let tests: Vec<Value> = cases(job).iter().map(|case| expect(case, case.fires.as_deref())).collect();
        passes(&promtool, options, &tests);
    }
}

#[test]
fn the_documented_query_counts_a_finding_that_occurred_once() {
    let Some(promtool) = program("the_documented_query_counts_a_finding_that_occurred_once", "promtool") else {
        return;
    };
    let mut tests = Vec::new();
    // One sample every five minutes; the query runs after two days.
    for (values, count) in [
        ("_x570 1x10", Some(1)),
        ("_x400 1x10 stale", Some(1)),
        ("_x400 1x100 3x100", Some(3)),
        ("5x400 7x200", Some(2)),
        ("5x600", None),
    ] {
        let labels = r#"{namespace="shop",rule="maxmemory-missing",action="mutate"}"#;
        let samples = Vec::from_iter(count.map(|count| json!({"labels": labels, "value": count})));
        tests.push(json!({
            "interval": "5m",
            "input_series": [{"series": format!("plimsoll_preview_findings_total{labels}"), "values": values}],
            "promql_expr_test": [{"expr": format!("round({})", documented_query()), "eval_time": "2d", "exp_samples": samples}],
        }));
    }
    // The query reads no alert, so they need not run in each minute of two days.
    passes_every("1d", &promtool, &["--webhook"], &tests);
}

#[test]
fn chart_files_and_alert_reference_match_the_generated_output() {
    let files = root().join("deploy/chart/files");
    assert_file_holds(&files.join("dashboard.json"), &plimsoll(&["generate", "dashboard", "--webhook"]).out);
    let shipped: Value = serde_saphyr::from_str(&fs::read_to_string(files.join("alerts.yaml")).unwrap()).unwrap();
    assert_eq!(shipped, serde_saphyr::from_str::<Value>(&rule_file(&["--webhook"])).unwrap());
    let (page, rules) = (page("reference/alerts.md"), rules());
    let rows: Vec<&str> = page.lines().filter(|line| line.starts_with("| `Plimsoll")).collect();
    assert_eq!(rows.len(), rules.len());
    for (row, rule) in rows.iter().zip(&rules) {
        let [name, pending, severity] =
            [&rule["alert"], &rule["for"], &rule["labels"]["severity"]].map(|value| value.as_str().unwrap());
        assert!(row.starts_with(&format!("| `{name}` | {severity} | {pending} |")), "{row}");
    }
    let answer = plimsoll(&["generate", "alerts", "--webhook", "--memory-ratio=0.5"]);
    assert!(answer.code == 2 && answer.err.contains("--memory-ratio"), "{}", answer.err);
}

#[test]
fn a_real_prometheus_has_every_series_and_notices_a_dead_webhook() {
    let Some(mut targets) = Targets::new("a_real_prometheus_has_every_series_and_notices_a_dead_webhook") else {
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    let webhook = start_webhook(folder.path(), &["--mode=observe"]);
    targets.add("plimsoll", &webhook.metrics);
    let prometheus = targets.scrape(&rule_file(&["--webhook"]));
    send_review(&webhook);
    prometheus.wait_for("plimsoll_preview_findings_total");
    send_review(&webhook);

    let dashboard = plimsoll(&["generate", "dashboard", "--webhook"]).json();
    // Without an API server every look-up fails, and so nothing would be patched or denied.
    for query in queries(&dashboard) {
        let query = fill(query, "", "").replace("action=\"", "action!=\"");
        prometheus.wait_for(&query);
    }
    // This gives the counter of HTTP errors its first series.
    let client = Client::on_loopback(webhook.listen.parse::<SocketAddr>().unwrap().port(), &webhook.authority);
    tokio::runtime::Runtime::new().unwrap().block_on(client.ask(post("/absent", "")));
    let metrics = plain::get(webhook.metrics.parse().unwrap(), "/metrics").unwrap().1;
    for rule in rules() {
        let words = rule["expr"].as_str().unwrap().split(|letter: char| !letter.is_ascii_lowercase() && letter != '_');
        for name in words.filter(|word| word.starts_with("plimsoll_")) {
            assert!(metrics.lines().any(|line| line.starts_with(name)), "{name}: {metrics}");
        }
    }
    let is_down = r#"ALERTS{alertname="PlimsollDown"}"#;
    wait_until("no alert", PATIENCE, || {
        if prometheus.query(is_down).is_empty() { Ok(()) } else { Err(is_down.to_owned()) }
    });
    drop(webhook);
    prometheus.wait_for(is_down);
}
