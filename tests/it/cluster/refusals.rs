//! Denials on a real API server: the audit forecasts each, and the command that one prints lifts it.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use super::policy_objects::{self, policy};
use crate::support::command::{piped, plimsoll};
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, headless_service, statefulset};
use crate::support::webhook::{Serve, Webhook, root};

const SETTINGS: TestSettings = TestSettings::profile("resilient");

/// Returns 30 servers, each with another mix of password, storage and memory.
fn fleet() -> Vec<Value> {
    let mut sets = Vec::new();
    for number in 0..30 {
        let mut args = vec!["--appendonly", "yes"];
        if number % 3 != 0 {
            args.extend(["--requirepass", "example"]);
        }
        args.extend_from_slice(match number % 5 {
            0 => &[][..],
            1 => &["--maxmemory", "2gb"],
            _ => &["--maxmemory", "300mb"],
        });
        let mut set: StatefulSet = statefulset(&format!("redis-{number}")).args(&args);
        if number % 4 != 3 {
            set = set.claim("data", "/data", "8Gi");
        }
        sets.push(match number % 7 {
            0 => set.container("resources", json!({})).build(),
            1 => set.request("256Mi").build(),
            _ => set.build(),
        });
    }
    sets
}

#[test]
fn audit_forecast_matches_the_workloads_that_the_webhook_denies() {
    const TEST: &str = "audit_forecast_matches_the_workloads_that_the_webhook_denies";
    let Some((cluster, _turn)) = policy_objects::cluster(TEST) else { return };
    let sets = fleet();
    let mut items: Vec<Value> =
        sets.iter().map(|set| headless_service(set["metadata"]["name"].as_str().unwrap())).collect();
    items.extend(sets);
    let manifests = json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string();
    let running = cluster.namespace("refusals-running");
    cluster.kubectl(&["create", "-n", &running, "-f", "-"], &manifests).done();
    let dump = cluster.kubectl(&["get", "sts,svc", "-n", &running, "-o", "json"], "").done();
    // A kind that a dump lacks is unknown, and a LimitRange could give the missing limits.
    let range = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "any", "namespace": "other"}});
    let dump = format!("{dump}\n---\n{range}");
    let flags = SETTINGS.flags();
    let report = piped(&["audit", &flags[0], "-o", "json", "--from-dump", "-"], dump).json();
    let refusals = report["refusedIfCreated"].as_array().unwrap();
    let forecast: BTreeSet<&str> = refusals.iter().map(|one| one["workload"]["name"].as_str().unwrap()).collect();

    let webhook = Webhook::start(cluster, "refusals", SETTINGS);
    let created = cluster.kubectl(&["create", "-n", &webhook.namespace("refusals-new"), "-f", "-"], &manifests);
    webhook.unregister();
    let offers = created.stderr.split("exception create statefulset/").skip(1);
    let refused: BTreeSet<&str> = offers.map(|rest| rest.split(' ').next().unwrap()).collect();
    assert_eq!(forecast, refused, "{}", created.stderr);
    assert_eq!(created.stdout.matches("statefulset.apps/").count(), 30 - refused.len());
    assert!((10..25).contains(&refused.len()), "{refused:?}");
}

#[test]
fn the_printed_exception_lifts_a_denial_and_a_policy_warns_of_lost_rules() {
    const TEST: &str = "the_printed_exception_lifts_a_denial_and_a_policy_warns_of_lost_rules";
    let Some((cluster, _turn)) = policy_objects::cluster(TEST) else { return };
    let webhook =
        Webhook::start(cluster, "excepting", Serve::from(SETTINGS).flags(&["--exceptions-in=plimsoll-system"]));
    let namespace = webhook.namespace("excepting");
    for name in ["under-profile", "under-policy"] {
        let set = statefulset(name).build().to_string();
        let create = || cluster.kubectl(&["create", "-n", &namespace, "-f", "-"], &set);
        let denial = create().stderr;
        let (command, pipe) = denial.split_once("to run: plimsoll ").expect(&denial).1.split_once(" | ").unwrap();
        assert_eq!(pipe.trim(), "kubectl apply -f -");
        let exception = plimsoll(&command.split(' ').collect::<Vec<_>>()).out;
        cluster.kubectl(&["apply", "-f", "-"], &exception).done();
        wait_until("the exception to count", PATIENCE, || Some(create()).filter(|ran| ran.ok).ok_or(denial.clone()));

        let both = fs::read_to_string(root().join("tests/fixtures/installation/two-policies.yaml")).unwrap();
        cluster.kubectl(&["apply", "-f", "-"], both.split("---").next().unwrap()).done();
        wait_until("the warning of the lost rule", PATIENCE, || {
            let narrow = policy("payments", "{priority: 300, match: {namespaces: [payments]}}");
            let warned = cluster.kubectl(&["apply", "--dry-run=server", "-f", "-"], &narrow).stderr;
            if warned.contains("in namespace payments, which turns off owner-label") { Ok(()) } else { Err(warned) }
        });
    }
    webhook.unregister();
}
