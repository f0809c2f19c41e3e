//! The audit, `fix` and `check --before` forecast the very step that they print.

use std::fs;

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
         kubectl wait statefulset/logins -n web --for='jsonpath={.status.readyReplicas}=1' --timeout=10m"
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
