//! One run has one set of numbers, and `--details` agrees with the forecast.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use crate::support::command::{conforms, piped, plimsoll};
use crate::support::control_plane::run_folder;
use crate::support::statefulset::statefulset;

const SETTINGS: [&str; 2] = ["--profile", "resilient"];
const CHECK: &[&str] = &["check", "-"];
const AUDIT: &[&str] = &["audit", "-A", "--from-dump", "-"];

fn without_limit(name: &str) -> Value {
    let mut set = statefulset(name).namespace("shop").label("team", name).build();
    set["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({});
    set
}

/// Returns an object that tells an audit that no LimitRange gives a limit.
fn other_limit_range() -> Value {
    json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "a", "namespace": "other"}, "spec": {}})
}

fn run(command: &[&str], objects: &[Value], more: &[&str]) -> String {
    piped(&[command, &SETTINGS, more].concat(), json!(objects).to_string()).out
}

/// Reads the first numbers of high and medium findings.
#[track_caller]
fn read_totals(out: &str) -> [usize; 2] {
    [" high, ", " medium, "].map(|word| {
        let before = out.split_once(word).unwrap_or_else(|| panic!("{out}")).0;
        before.rsplit(' ').next().unwrap().parse().unwrap_or_else(|_| panic!("{out}"))
    })
}

fn report(saved: &str, more: &[&str]) -> String {
    let file = run_folder("totals").join("saved.json");
    fs::write(&file, saved).unwrap();
    plimsoll(&[&["report", file.to_str().unwrap()], more].concat()).out
}

#[test]
fn the_text_the_saved_report_and_the_page_have_the_same_totals() {
    let fleet: Vec<Value> = (0..11).map(|number| without_limit(&format!("cart{number}"))).collect();
    for mut objects in
        [vec![without_limit("cart")], vec![without_limit("cart-master"), without_limit("cart-replicas")], fleet]
    {
        objects.push(other_limit_range());
        for command in [CHECK, AUDIT] {
            let totals = read_totals(&run(command, &objects, &[]));
            for more in [&["--all"][..], &["--details"], &["-o", "markdown"], &["-o", "html"]] {
                assert_eq!(read_totals(&run(command, &objects, more)), totals, "{command:?} {more:?}");
            }
            let saved = run(command, &objects, &["-o", "json"]);
            let mut earlier: Value = serde_json::from_str(&saved).unwrap();
            conforms(&earlier, "check.schema.json");
            assert!(earlier["summary"]["bySeverity"]["high"].as_u64() > u64::try_from(totals[0]).ok());
            for finding in earlier["findings"].as_array_mut().unwrap() {
                finding.as_object_mut().unwrap().remove("countedWith");
            }
            for saved in [saved, earlier.to_string()] {
                for more in [&[][..], &["-o", "html"], &["-n", "shop"]] {
                    assert_eq!(read_totals(&report(&saved, more)), totals, "{command:?} {more:?}");
                }
            }
        }
    }
}

#[test]
fn team_report_groups_a_missing_limit_and_marks_denials() {
    let objects = [without_limit("cart-master"), without_limit("cart-replicas"), other_limit_range()];
    for command in [CHECK, AUDIT] {
        let list = report(&run(command, &objects, &["-o", "json"]), &["-l", "team=cart-replicas"]);
        assert_eq!(read_totals(&list)[0], list.matches("\n  high ").count(), "{list}");
        assert!(
            list.contains("auth-missing  (refused if created)\n") && list.contains("memory-limit-missing\n"),
            "{list}"
        );
        assert!(list.contains("maxmemory-policy-missing\n") && !list.contains("high    maxmemory-missing"), "{list}");
        assert!(list.contains("same cause: maxmemory-missing, memory-request-missing"), "{list}");
    }
    let all = run(AUDIT, &objects, &["--all"]);
    assert_eq!(all.matches("same cause: maxmemory-missing, memory-request-missing").count(), 2, "{all}");
}

#[test]
fn audit_details_and_forecast_agree_on_denying_rules() {
    let mut objects: Vec<Value> =
        (0..11).map(|number| statefulset(&format!("cart{number}")).namespace("shop").request("64Mi").build()).collect();
    for stored in &mut objects {
        stored["metadata"]["uid"] = stored["metadata"]["name"].clone();
    }
    objects.push(other_limit_range());
    let text = run(AUDIT, &objects, &["--details"]);
    let list_rules = |label: &str| -> BTreeSet<&str> {
        text.lines().filter(|line| line.ends_with(label)).filter_map(|line| line.split_whitespace().nth(1)).collect()
    };
    let saved: Value = serde_json::from_str(&run(AUDIT, &objects, &["-o", "json"])).unwrap();
    let refusing = saved["refusedIfCreated"][0]["rules"].as_array().unwrap();
    assert_eq!(list_rules("webhook: denies"), refusing.iter().map(|rule| rule.as_str().unwrap()).collect(), "{text}");
    assert!(list_rules("webhook: fixes on create").contains("maxmemory-missing"), "{text}");
    let mut findings = saved["findings"].as_array().unwrap().iter();
    assert_eq!(findings.find(|finding| finding["rule"] == "maxmemory-missing").unwrap()["action"], "deny");
}

/// An audit that only prints the table of many workloads skips the simulations that its JSON needs.
#[test]
fn the_table_of_many_workloads_is_the_same_with_and_without_a_saved_report() {
    let mut fleet = vec![other_limit_range()];
    for number in 0..6 {
        fleet.push(without_limit(&format!("cart{number}")));
        fleet.push(statefulset(&format!("queue{number}")).namespace("mail").build());
    }
    let json = format!("json={}", run_folder("totals-table").join("saved.json").display());
    let alone = run(AUDIT, &fleet, &[]);
    assert!(alone.contains("RISK") && alone.contains("would be refused"), "{alone}");
    assert_eq!(alone, run(AUDIT, &fleet, &["-o", "text", "-o", &json]));
}
