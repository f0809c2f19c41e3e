//! The settings of `init` on a real API server: retries, upgrades, restores, and servers beside other workloads.

use std::sync::OnceLock;

use serde_json::{Value, json};

use super::manifests::list;
use super::other_hook::OtherHook;
use super::takeover_walk::{Tool, send};
use super::webhook::{Webhook, with_controllers};
use crate::support::control_plane::{ControlPlane, PATIENCE, Ran, wait_until};
use crate::support::operators::edited;
use crate::support::releases::{documents, second_day};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{read_memory, statefulset};

struct Team {
    cluster: &'static ControlPlane,
    namespace: String,
}

impl Team {
    fn new(name: &str) -> Option<Self> {
        static WEBHOOK: OnceLock<Webhook> = OnceLock::new();
        let cluster = with_controllers(name)?;
        let webhook = WEBHOOK.get_or_init(|| {
            let webhook = Webhook::start(cluster, "second-day", TestSettings::recommended());
            webhook.await_index();
            webhook
        });
        Some(Self { cluster, namespace: webhook.namespace(&format!("second-day-{name}")) })
    }

    fn send(&self, objects: &[Value]) -> Ran {
        send(self.cluster, Tool::ClientSide, &self.namespace, objects)
    }

    #[track_caller]
    fn admits(&self, objects: &[Value], words: &str) -> String {
        let ran = self.send(objects);
        assert!(ran.ok && ran.stderr.contains(words), "{}", ran.stderr);
        ran.stderr
    }

    #[track_caller]
    fn refuses(&self, objects: &[Value], words: &str) -> String {
        let ran = self.send(objects);
        assert!(!ran.ok && ran.stderr.contains(words), "{}", ran.stderr);
        ran.stderr
    }

    fn memory_of(&self, workload: &Value) -> [String; 3] {
        let kind = workload["kind"].as_str().unwrap().to_lowercase();
        let stored = self.cluster.get(&kind, &self.namespace, workload["metadata"]["name"].as_str().unwrap());
        read_memory(&stored["spec"]["template"]).map(str::to_owned)
    }

    fn await_quota_use(&self, used: &str) {
        wait_until("the quota's use", PATIENCE, || {
            let status = self.cluster.try_get("resourcequota", &self.namespace, "team")?["status"].take();
            if status["used"]["requests.memory"] == used { Ok(()) } else { Err(status.to_string()) }
        });
    }
}

fn server(workload: &mut Value) -> &mut Value {
    &mut workload["spec"]["template"]["spec"]["containers"][0]
}

#[test]
fn bound_claim_lifts_no_refusal_and_the_printed_limit_is_enough() {
    let Some(team) = Team::new("retry") else { return };
    let mut objects = second_day("static-volume");
    team.refuses(&objects, "memory-limit-missing");
    team.cluster.bind_claim(&team.namespace, "ledger");
    let denial = team.refuses(&objects, "defaultMemory is only for an empty server");
    assert!(!denial.contains("plimsoll.dev/adopt"), "{denial}");
    server(&mut objects[2])["resources"] = json!({"limits": {"memory": "1Gi"}});
    team.admits(&objects, "maxmemory 481mb");
}

#[test]
fn default_memory_is_a_floor_that_outlasts_a_rollout() {
    let Some(team) = Team::new("floor") else { return };
    let mut objects = second_day("small-requests");
    for image in ["redis:7.4", "redis:7.4.1"] {
        for workload in &mut objects {
            server(workload)["image"] = json!(image);
        }
        team.admits(&objects, "");
        assert_eq!(team.memory_of(&objects[0]), ["512Mi", "-", "238mb"]);
        for workload in &objects[1..] {
            assert_eq!(team.memory_of(workload), ["512Mi", "512Mi", "238mb"]);
        }
    }
    team.admits(&second_day("limit-range-min"), "maxmemory 481mb");
}

#[test]
fn lines_of_a_denial_cover_the_request_of_the_whole_pod() {
    let Some(team) = Team::new("pod-request") else { return };
    if team.cluster.is_older_than(32, "lines_of_a_denial_cover_the_request_of_the_whole_pod") {
        return;
    }
    let mut workload = second_day("pod-request").remove(0);
    let answer = team.send(std::slice::from_ref(&workload));
    if answer.ok {
        return assert!(
            !answer.stdout.contains(r#""memory": "256Mi""#),
            "only an API server that drops the field admits it"
        );
    }
    assert_eq!(answer.stderr.matches("{memory: 512Mi}").count(), 3, "{}", answer.stderr);
    workload["spec"]["template"]["spec"]["resources"]["requests"]["memory"] = json!("512Mi");
    server(&mut workload)["resources"] = json!({"requests": {"memory": "512Mi"}, "limits": {"memory": "512Mi"}});
    team.admits(&[workload], "maxmemory 238mb");
}

#[test]
fn denial_of_a_chart_names_the_subchart_and_the_default() {
    let Some(cluster) = with_controllers("denial_of_a_chart_names_the_subchart_and_the_default") else { return };
    let webhook = Webhook::start(cluster, "unsized", TestSettings::recommended().without_default_memory());
    let team = Team { cluster: webhook.cluster, namespace: webhook.namespace("second-day-subchart") };
    let denial =
        team.refuses(&second_day("aliased-subchart"), "Helm values, where the key may stand below a subchart's name");
    assert!(denial.contains("defaultMemory"), "{denial}");
}

#[test]
fn line_for_a_newer_release_rolls_out_only_with_its_image() {
    let Some(team) = Team::new("upgrade") else { return };
    for fixture in ["typo", "bad-value"] {
        team.refuses(&second_day(fixture), "config-not-accepted");
    }
    team.admits(&second_day("before"), "");
    let bumped = second_day("bumped");
    let patch = json!({"data": bumped[0]["data"]}).to_string();
    assert!(!team.cluster.kubectl(&["patch", "configmap/feed", "-n", &team.namespace, "-p", &patch], "").ok);
    team.admits(&bumped[..1], "use a newer image");
    assert!(!team.cluster.kubectl(&["rollout", "restart", "sts/feed", "-n", &team.namespace], "").ok);
    team.admits(&bumped, "");
}

#[test]
fn small_replica_is_named_when_it_is_created_and_when_its_master_grows() {
    const RULE: &str = "replica-smaller-than-master";
    let Some(team) = Team::new("replica") else { return };
    let mut objects = second_day("small-replica");
    team.admits(&objects, "can't hold the 1457mb that master main may keep");
    server(&mut objects[3])["resources"]["limits"]["memory"] = json!("3Gi");
    assert!(!team.admits(&objects, "").contains(RULE));
    server(&mut objects[2])["resources"]["limits"]["memory"] = json!("8Gi");
    team.admits(&objects[2..3], RULE);
}

#[test]
fn raise_leaves_room_for_a_rollout_and_names_its_risk() {
    let Some(team) = Team::new("quota") else { return };
    let objects = second_day("quota");
    team.admits(&objects[..1], "");
    team.await_quota_use("0");
    team.admits(&objects[1..2], "");
    team.await_quota_use("800Mi");
    team.admits(&objects[2..], "ResourceQuota team must keep 400Mi for a rollout of Deployment web");
    assert_eq!(team.memory_of(&objects[2]), ["1Gi", "128Mi", "481mb"]);
    team.await_quota_use("928Mi");
    team.admits(
        &[statefulset("small").limit("256Mi").request("64Mi").build()],
        "192Mi more memory of ResourceQuota team",
    );
    team.await_quota_use("1184Mi");

    let unlimited = statefulset("floored").container("resources", json!({})).request("64Mi").build();
    team.admits(std::slice::from_ref(&unlimited), "must keep 400Mi");
    assert_eq!(team.memory_of(&unlimited), ["512Mi", "64Mi", "238mb"]);

    Team::new("pending").unwrap().admits(&second_day("two-large-limits"), "stay Pending");
}

#[test]
fn new_image_keeps_the_maxmemory_of_a_limit_that_another_webhook_raises() {
    let Some(team) = Team::new("raised") else { return };
    let _hook = OtherHook::raising_memory(team.cluster, &team.namespace);
    let mut objects = second_day("raised-later");
    for image in ["redis:8.2.10", "redis:8.2.11"] {
        server(&mut objects[0])["image"] = json!(image);
        team.admits(&objects, "");
        assert_eq!(team.memory_of(&objects[0]), ["512Mi", "512Mi", "238mb"]);
    }
}

#[test]
fn bus_port_makes_only_a_possible_governing_service_headless() {
    let Some(team) = Team::new("bus") else { return };
    let restored = second_day("restored-service").remove(0);
    let becomes_headless = |service: &Value| {
        let create = ["create", "--dry-run=server", "-n", &team.namespace, "-o=jsonpath={.spec.clusterIP}", "-f", "-"];
        team.cluster.kubectl(&create, &service.to_string()).done() == "None"
    };
    let plain = edited(&restored, "metadata: {labels: null}");
    assert!(becomes_headless(&plain) && !becomes_headless(&restored));
    team.admits(&[statefulset("node").build_as("Deployment")], "");
    for change in [
        "metadata: {name: shards-client}",
        "spec: {selector: {apps.kubernetes.io/pod-index: '1'}}",
        "{metadata: {name: shard-2}, spec: {selector: {app: shard-2}}}",
        "spec: {selector: {app: node}}",
    ] {
        assert!(!becomes_headless(&edited(&plain, change)), "{change}");
    }
    team.admits(&[edited(&plain, "metadata: {name: peers}")], "");
    assert!(!becomes_headless(&plain));
}

#[test]
fn only_a_restore_passes_while_the_webhook_is_down() {
    let Some(cluster) = with_controllers("only_a_restore_passes_while_the_webhook_is_down") else { return };
    let mut webhook = Webhook::start(cluster, "restoring", TestSettings::recommended());
    let namespace = webhook.namespace("restoring");
    webhook.kill();
    let restored = second_day("restored").remove(0);
    let velero = "system:serviceaccount:velero:velero";
    for (user, object, passes) in [
        ("jane", restored.clone(), false),
        (velero, edited(&restored, "metadata: {labels: null}"), false),
        (velero, restored, true),
    ] {
        let ran = cluster.kubectl(
            &["create", "-n", &namespace, "--as", user, "--as-group=system:masters", "-f", "-"],
            &list(&[object]),
        );
        assert!(ran.ok == passes && ran.stderr.contains("failed calling webhook") != passes, "{user}: {}", ran.stderr);
    }
}

#[test]
fn unchanged_manifest_is_deployed_again_without_a_warning() {
    let Some(team) = Team::new("unchanged") else { return };
    let objects = documents(include_str!("../../fixtures/deployed/plain.yaml"));
    team.admits(&objects, "memory request 2Gi");
    assert_eq!(team.admits(&objects, ""), "");
}
