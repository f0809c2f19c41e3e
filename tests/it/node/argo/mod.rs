//! The chart and two Redis Applications under a real Argo CD.

mod server;

use std::process::Command;

use serde_json::{Value, json};

use self::server::Argo;
use super::installation::{await_replicas, create_during};
use super::upgrade::{find_released_tag, pin_image};
use super::{BUSY, Node, PATIENCE, start_own};
use crate::support::chart::{CHART, CHART_0_11, ChartRelease, SYSTEM, await_nothing_installed, await_token, paths};
use crate::support::control_plane::programs::client;
use crate::support::control_plane::{ControlPlane, Ran, run, wait_until};
use crate::support::left_out::left_out;
use crate::support::statefulset::statefulset;

const OUT_OF_SYNC: (&str, &str) = ("/sync/status", "OutOfSync");

fn plimsoll(cluster: &ControlPlane, words: &[&str]) -> Ran {
    run(cluster.place.command(env!("CARGO_BIN_EXE_plimsoll")).args(words).env("KUBECONFIG", cluster.kubeconfig()), "")
}

/// Commits a chart, from a folder or an archive, with these values.
fn commit_chart(argo: &Argo, chart: &str, values: &Value) {
    let script = r#"rm -rf plimsoll; if [ -d "$0" ]; then cp -RL "$0" plimsoll; else tar -xf "$0"; fi"#;
    run(Command::new("sh").args(["-c", script, chart]).current_dir(&argo.repository), "").done();
    argo.commit("values.yaml", &values.to_string());
}

#[track_caller]
fn assert_lossless(node: &Node, namespace: &str, change: impl FnOnce() + Send) {
    let losses = create_during(&node.cluster, namespace, "96mb", change);
    assert!(losses.refused.is_empty() && losses.unpatched == 0, "{namespace}: {losses:?}");
}

/// The chart is upgraded while the values still pin a build of 0.11.0, and then its tag.
fn upgrade_with_old_images(node: &Node, argo: &Argo) {
    let (cluster, tag) = (&node.cluster, find_released_tag(node, "0.11.0"));
    let values = |tag: &str| json!({"mode": "enforce", "profile": "baseline", "ruleset": "", "image": {"tag": tag}});
    pin_image(node, tag, false);
    commit_chart(argo, CHART_0_11, &values("build-417"));
    argo.create_application("plimsoll", SYSTEM, json!({"helm": {"valueFiles": ["../values.yaml"]}}));
    argo.await_green("plimsoll");
    plimsoll(cluster, &["self-test", "--mode=enforce", "--wait=60"]).done();
    if tag == "0.11.0" {
        assert_lossless(node, "old-build", || {
            commit_chart(argo, CHART, &values("build-417"));
            argo.await_status("plimsoll", &[OUT_OF_SYNC, ("/health/status", "Progressing")]);
        });
        assert_eq!(paths(cluster, "plimsoll"), ["/mutate", "/validate"]);
        argo.patch("plimsoll", &json!({"status": {"operationState": {"phase": "Terminating"}}}));
        argo.await_status("plimsoll", &[("/operationState/phase", "Failed")]);
    }
    assert_lossless(node, "new-build", || {
        commit_chart(argo, CHART, &values(""));
        argo.await_green("plimsoll");
        await_token(cluster, SYSTEM, "plimsoll");
    });
    assert_lossless(node, "old-tag", || {
        commit_chart(argo, CHART, &values("0.11.0"));
        let status = argo.await_status("plimsoll", &[("/sync/status", "Unknown")]);
        assert!(status["conditions"].to_string().contains("but this chart needs"), "{status}");
    });
    commit_chart(argo, CHART, &json!({"mode": "enforce"}));
    argo.await_green("plimsoll");
    await_replicas(&ChartRelease::usual(cluster, "helm"));
}

/// Only the manifest with `args` drifts. Its Event names the annotation, and the audit prints the command that sets it.
fn end_drift(node: &Node, argo: &Argo) {
    let cluster = &node.cluster;
    for (name, server) in [("jobs", statefulset("jobs").args(&["--save", ""])), ("pages", statefulset("pages"))] {
        let mut manifest = server.limit("256Mi").build_as("Deployment");
        manifest["metadata"] = json!({"name": name});
        argo.commit(&format!("{name}/redis.yaml"), &manifest.to_string());
        argo.create_application(name, "shop", json!({}));
    }
    argo.await_green("pages");
    argo.await_status("jobs", &[OUT_OF_SYNC, ("/health/status", "Healthy")]);
    let named = wait_until("the Event", PATIENCE, || {
        let mut events = cluster.list("events", "shop")?;
        events.retain(|event| event["message"].as_str().is_some_and(|message| message.contains("OutOfSync")));
        assert!(events.iter().all(|event| event["involvedObject"]["name"] == "jobs"), "{events:?}");
        Ok(events.pop().ok_or("none")?["message"].as_str().unwrap().to_owned())
    });
    let annotation = named.split_once("the annotation ").unwrap().1.replace(": ", "=");
    let notes = plimsoll(cluster, &["audit", "-n", "shop"]).stderr;
    let command = notes
        .lines()
        .find_map(|line| line.split_once("to end that, run: kubectl "))
        .unwrap_or_else(|| panic!("{notes}"))
        .1;
    assert!(notes.matches("OutOfSync").count() == 1 && command.contains(&annotation), "{notes}");
    let words: Vec<&str> = command.split(' ').map(|word| word.trim_matches('\'')).collect();
    cluster.kubectl(&words, "").done();
    argo.await_green("jobs");
    assert!(!plimsoll(cluster, &["audit", "-n", "shop"]).stderr.contains("OutOfSync"));
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn argo_cd_runs_the_chart_and_two_servers() {
    const TEST: &str = "argo_cd_runs_the_chart_and_two_servers";
    if client("argocd").is_err() {
        return left_out(TEST, "Argo CD is absent; run `make argocd`");
    }
    let _alone = BUSY.write().unwrap_or_else(std::sync::PoisonError::into_inner);
    let Some(node) = start_own("argo", TEST) else { return };
    let (cluster, argo) = (&node.cluster, Argo::start(&node.cluster));
    upgrade_with_old_images(&node, &argo);
    end_drift(&node, &argo);

    // A replace empties the Secret and each `caBundle`. Only the creates before the leader's next writes fail.
    let replaced = create_during(cluster, "replace", "55mb", || {
        let secret = || cluster.get("secret", SYSTEM, "plimsoll-tls")["data"]["ca.key"].take();
        let before = secret();
        argo.patch("plimsoll", &json!({"operation": {"sync": {"syncOptions": ["Replace=true"]}}}));
        wait_until("a new CA", PATIENCE, || if secret() == before { Err("the old one".to_owned()) } else { Ok(()) });
        argo.await_green("plimsoll");
        await_token(cluster, SYSTEM, "plimsoll");
    });
    let has_lost_endpoints =
        replaced.refused.iter().any(|answer| answer.contains("no endpoints") || answer.contains("refused"));
    assert!(!has_lost_endpoints && replaced.unpatched == 0, "{replaced:?}");
    plimsoll(cluster, &["self-test", "--mode=enforce"]).done();

    let removed = create_during(cluster, "uninstall", "55mb", || {
        cluster.kubectl(&["delete", "application", "plimsoll", "-n", "argocd"], "").done();
        await_nothing_installed(cluster);
    });
    assert!(removed.refused.is_empty(), "{removed:?}");
    for name in ["jobs", "pages"] {
        let stored = cluster.get("deployment", "shop", name);
        assert!(stored["spec"].to_string().contains("--maxmemory"), "{stored}");
    }
}
