//! Runs the steps of the README beside running servers, with only the image and the mode set.

use std::sync::PoisonError;

use serde_json::json;

use super::printed::follow;
use super::shop::Shop;
use crate::docs::blocks_of;
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node};
use crate::support::chart::CHART;
use crate::support::command::root;
use crate::support::left_out::left_out;
use crate::support::statefulset::{headless_service, statefulset};

fn list_commands_from_audit_to_adopt() -> Vec<String> {
    let mut commands = Vec::new();
    for block in
        blocks_of(&root().join("README.md")).iter().skip_while(|block| !block.text.starts_with("plimsoll audit"))
    {
        commands.extend(block.text.lines().map(str::to_owned));
        if block.text.starts_with("plimsoll adopt") {
            break;
        }
    }
    commands
}

fn assert_new_server_is_bounded(shop: &Shop) {
    let server = statefulset("fresh").args(&["--protected-mode", "no"]).container("resources", json!({})).build();
    shop.deploy_elsewhere("fresh", &[headless_service("fresh"), server]);
    let pod = shop.node.cluster.get("pod", "fresh", "fresh-0");
    assert_eq!(pod["spec"]["containers"][0]["resources"]["limits"]["memory"], "512Mi");
    let answer = shop.shell(&format!("redis-cli -h {} config get maxmemory", pod["status"]["podIP"])).done();
    let maxmemory: u64 = answer.lines().last().unwrap().parse().unwrap();
    assert!((1..512 << 20).contains(&maxmemory), "{answer}");
    shop.shell("kubectl delete statefulset fresh -n fresh --cascade=foreground").done();
}

#[test]
fn steps_of_the_readme_bound_new_and_running_servers() {
    let mut programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out("steps_of_the_readme_bound_new_and_running_servers", &format!("no node ({why})")),
    };
    programs.retain(|program| !program.ends_with("redis_exporter"));
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("readme", &programs);
    let shop = Shop::open(&node, &["pages", "orders", "jobs", "baskets"]);
    let before = shop.await_servers();
    shop.shell("mkdir ../empty").done();
    for command in list_commands_from_audit_to_adopt() {
        assert!(!command.contains(" -f ") && !command.contains("profile"), "{command}");
        // This answers the question that a terminal would show.
        let consent = if command.contains("--apply") { " --yes" } else { "" };
        let ran = shop.shell(&format!("cd ../empty; CHART='{CHART}' IMAGE=plimsoll; {command}{consent}"));
        let is_expected =
            if command.contains(" audit ") { ran.stdout.matches("\nwill die").count() == 4 } else { ran.ok };
        assert!(is_expected, "{command}\n{}{}", ran.stdout, ran.stderr);
        if command.contains(" adopt ") {
            assert!(ran.stdout.contains("These steps delete data"), "{}", ran.stdout);
            follow(&shop, &ran.stdout, "plimsoll fix");
            shop.deploy();
        }
    }
    let summary = shop.shell("cd ../empty; plimsoll adopt -A").done();
    assert!(summary.contains("4 workloads: 1 bounded, 3 waiting for a rollout."), "{summary}");
    let bounded = shop.await_servers();
    for (pod, info) in &bounded {
        assert!(before[pod]["maxmemory"] == "0" && info["maxmemory"] != "0", "{pod}");
        assert_eq!(info["run_id"] != before[pod]["run_id"], pod == "orders-0", "the restart of {pod}");
    }
    follow(&shop, &summary, "restart sts/jobs");
    for (pod, info) in shop.await_servers() {
        assert_eq!(info["maxmemory"], bounded[&pod]["maxmemory"], "{pod}");
    }
    for name in shop.names {
        shop.assert_lost_nothing(name);
    }
    follow(&shop, &summary, "restart deploy/baskets");
    follow(&shop, &summary, "restart deploy/pages");
    shop.deploy();
    shop.assert_lost_nothing("baskets");
    let summary = shop.shell("cd ../empty; plimsoll adopt -A").done();
    assert!(summary.ends_with("4 workloads: 4 bounded.\n"), "{summary}");

    assert_new_server_is_bounded(&shop);
    super::operators::assert_resources_are_bounded(&shop);
    super::kills::assert_short_startup_probe_waits_for_the_load(&shop);
    super::kills::assert_audit_suspects_large_replies(&shop);
}
