//! The audit, `fix` and `check --before` forecast the very step that they print.

use std::fs;

use serde_json::{Value, json};

use crate::support::command::{plimsoll, root};
use crate::support::repository::Repository;

/// Returns the message and the command of the step that gives the Pods their start value.
fn find_step(file: &str) -> [String; 2] {
    let dump = format!("tests/data/steps/{file}");
    let report = plimsoll(&["audit", "-A", "--from-dump", &dump, "-o", "json"]).json();
    let mut steps = report["audit"]["nextSteps"].as_array().unwrap().iter();
    let step = steps.find(|step| step["message"].as_str().unwrap().contains("at each start")).unwrap();
    ["message", "command"].map(|field| step[field].as_str().unwrap_or_default().to_owned())
}

#[test]
fn a_deletion_restarts_the_server_under_on_delete_too() {
    let [message, command] = find_step("on-delete.yaml");
    assert!(message.ends_with("Deleting a Pod restarts it; it keeps no files, so its data is lost"), "{message}");
    assert_eq!(
        command,
        "kubectl delete pod logins-0 -n web && \
         kubectl wait sts/logins -n web --for='jsonpath={.status.readyReplicas}=1' --timeout=10m"
    );
}

#[test]
fn no_pod_is_deleted_whose_replacement_would_share_its_claim() {
    let [message, command] = find_step("recreate.yaml");
    assert!(message.contains("two servers on one folder") && !message.contains("comes back"), "{message}");
    assert_eq!(command, "");
}

#[test]
fn a_restart_breaks_up_an_operators_cluster_that_has_no_claim_for_its_nodes_file() {
    let without = fs::read_to_string(root().join("tests/data/steps/cluster-without-nodes-file.yaml")).unwrap();
    let with = without.replace("  storage:\n", "  storage:\n    nodeConfVolume: true\n");
    for (manifest, breaks_up) in [(without, true), (with, false)] {
        let repository = Repository::new(&[("old/grid.yaml", &manifest), ("new/grid.yaml", &manifest)]);
        for command in ["fix new --workload shop/grid --memory 256Mi", "check new --before old"] {
            let answer = repository.plimsoll(command);
            let said = format!("{} {}", answer.out, answer.err).split_whitespace().collect::<Vec<_>>().join(" ");
            assert_eq!(said.contains("the Cluster has to be created again"), breaks_up, "{said}");
            assert_eq!(said.contains("its data comes back"), !breaks_up, "{said}");
        }
    }
}

fn read_shared_folder() -> Vec<Value> {
    serde_saphyr::from_multiple(&fs::read_to_string(root().join("tests/data/steps/shared-folder.yaml")).unwrap())
        .unwrap()
}

/// Returns the report as JSON, as text and as a page.
fn audit(objects: &[Value]) -> (Value, String, String) {
    let repository =
        Repository::new(&[("dump.json", &json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string())]);
    let run = |format| repository.plimsoll(&format!("audit -A --from-dump dump.json -o {format}"));
    (run("json").json()["audit"].clone(), run("text").out, run("html").out)
}

#[test]
fn a_deployment_on_a_claim_gets_the_strategy_recreate_before_its_rollout() {
    let command = audit(&read_shared_folder()).0["nextSteps"][0]["command"].to_string();
    assert!(command.find("Recreate").unwrap() < command.find("rollout restart deploy/jobs").unwrap(), "{command}");
}

#[test]
fn a_maxmemory_that_was_only_about_to_be_set_is_none() {
    let mut objects = read_shared_folder();
    let record = &mut objects[0]["metadata"]["annotations"]["plimsoll.dev/measured"];
    *record = record.as_str().unwrap().replace(r#""run""#, r#""pending":true,"run""#).into();
    assert_eq!(audit(&objects).0["risks"][0]["risk"], "will-die");
}

/// Returns the objects of two servers whose containers have restarted. `web/jobs` has lost the maxmemory of `adopt` by that.
fn restart_adopted_and_bounded_server(restarts: u64) -> Vec<Value> {
    let mut adopted = read_shared_folder();
    let exit = json!({"exitCode": 137, "startedAt": "2027-01-01T00:00:00Z", "finishedAt": "2027-01-05T12:00:00Z"});
    let status = &mut adopted[1]["status"]["containerStatuses"][0];
    status["state"] = json!({"running": {"startedAt": "2027-01-05T12:00:01Z"}});
    (status["lastState"], status["restartCount"]) = (json!({"terminated": exit}), json!(restarts));
    status["lastState"]["terminated"]["reason"] = json!("OOMKilled");
    let text = json!(adopted)
        .to_string()
        .replace(r#""web""#, r#""api""#)
        .replace(r#""yes"]"#, r#""yes","--maxmemory","400mb"]"#);
    let mut bounded: Vec<Value> = serde_json::from_str(&text).unwrap();
    bounded[0]["metadata"]["annotations"] = json!({});
    let status = &mut adopted[1]["status"]["containerStatuses"][0];
    (status["lastState"]["terminated"]["reason"], status["restartCount"]) = (json!("Error"), json!(1));
    [bounded, adopted].concat()
}

#[test]
fn a_lost_bound_comes_before_a_container_that_has_recovered() {
    for (restarts, risk) in [(1, "at-risk"), (5, "dying")] {
        let (report, ..) = audit(&restart_adopted_and_bounded_server(restarts));
        let risks = report["risks"].as_array().unwrap();
        let ranking: Vec<Value> = risks.iter().map(|one| json!([one["workload"]["namespace"], one["risk"]])).collect();
        assert_eq!(ranking, [json!(["web", "will-die"]), json!(["api", risk])]);
        assert_eq!(report["nextSteps"][0]["command"], "plimsoll adopt deploy/jobs -n web --apply --now");
    }
}

#[test]
fn each_format_begins_with_the_servers_that_are_bounded_for_good() {
    let (report, text, page) = audit(&restart_adopted_and_bounded_server(1));
    let count = "1 of 2 servers is bounded for good.";
    assert_eq!(report["servers"], json!({"boundedForGood": 1, "total": 2}));
    assert!(text.starts_with(count), "{text}");
    assert!(page.find(count).unwrap() < page.find("<h2").unwrap());
}
