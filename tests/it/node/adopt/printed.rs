//! Bounds running servers with the commands that Plimsoll prints, while the chart enforces and clients write.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use super::shop::{NAMES, Shop, WITHOUT_VOLUME};
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node};
use crate::support::left_out::{is_test_all, left_out};

const AUDIT: &str = "plimsoll audit -A";

/// Runs the only printed command that has these words, and returns its output.
#[track_caller]
#[expect(clippy::print_stdout, reason = "a failure shows the commands that led to it")]
pub(super) fn follow(shop: &Shop, printed: &str, words: &str) -> String {
    let is_command = |line: &&str| line.starts_with("plimsoll ") || line.starts_with("kubectl ");
    let commands: Vec<&str> =
        printed.lines().map(str::trim).filter(is_command).filter(|line| line.contains(words)).collect();
    let [command] = commands[..] else { panic!("not one command with `{words}`:\n{printed}") };
    // This answers the question that a terminal would show.
    let consent = if command.contains("--apply") { " --yes" } else { "" };
    let ran = shop.shell(&format!("{command}{consent}"));
    println!("{printed}\n$ {command}\n{}{}", ran.stdout, ran.stderr);
    ran.done()
}

/// Runs the printed `fix`, whose change must pass the gate.
#[track_caller]
fn follow_fix(shop: &Shop, printed: &str) {
    shop.shell("rm -rf ../before && cp -R apps ../before").done();
    follow(shop, printed, "plimsoll fix");
    let gate = shop.shell("plimsoll check apps --before ../before");
    assert!(gate.ok && gate.stdout.contains("restarted"), "{}{}", gate.stdout, gate.stderr);
}

fn read_field(shop: &Shop, field: &str) -> BTreeMap<String, String> {
    shop.await_servers().into_iter().map(|(pod, info)| (pod, info[field].clone())).collect()
}

fn list_maxmemory(shop: &Shop) -> Vec<String> {
    read_field(shop, "maxmemory").into_values().collect()
}

#[track_caller]
fn assert_still_bounded(shop: &Shop, bounds: &[String]) {
    assert_eq!(list_maxmemory(shop), bounds);
    shop.await_writes();
    for name in shop.names.iter().filter(|name| !WITHOUT_VOLUME.contains(name)) {
        shop.assert_lost_nothing(name);
    }
}

#[test]
fn five_printed_commands_bound_every_running_server() {
    let mut programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out("five_printed_commands_bound_every_running_server", &format!("no node ({why})")),
    };
    // A node with the exporter has no image of Plimsoll.
    programs.retain(|program| !program.ends_with("redis_exporter"));
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("printed", &programs);
    let shop = Shop::open(&node, if is_test_all() { &NAMES } else { &NAMES[..3] });
    shop.install_plimsoll();

    let bounds = bound_with_five_commands(&shop);

    shop.shell("kubectl delete pods --all -n shop").done();
    assert_still_bounded(&shop, &bounds);

    let runs = read_field(&shop, "run_id");
    shop.deploy();
    assert_eq!(read_field(&shop, "run_id"), runs, "an unchanged deploy restarts nothing");
    assert_still_bounded(&shop, &bounds);

    undo_and_adopt_again(&shop);
    follow(&shop, &shop.shell("plimsoll audit sts/carts -n shop").stdout, "rollout restart");
    assert_still_bounded(&shop, &bounds);
    give_memory_without_a_restart(&shop);

    let bounds = list_maxmemory(&shop);
    shop.shell("sed -i 's/redis:7.4/redis:7.4.1/' $(grep -rl redis:7.4 .)").done();
    shop.deploy();
    assert_still_bounded(&shop, &bounds);

    fill_past_the_limits(&shop);
    make_full_servers_take_writes(&shop);
}

/// Returns the maxmemory of each server.
fn bound_with_five_commands(shop: &Shop) -> Vec<String> {
    let runs = read_field(shop, "run_id");

    let audit = shop.shell(AUDIT).stdout;
    let adopted = follow(shop, &audit, "plimsoll adopt");
    follow_fix(shop, &adopted);
    shop.deploy();
    let audit = shop.shell(AUDIT).stdout;

    assert!(adopted.contains("data comes back") && adopted.contains("a full server refuses writes"), "{adopted}");
    assert!(!audit.contains("will die") && !audit.contains("Will be OOMKilled"), "{audit}");
    assert!(audit.contains(&format!(" {} waiting for a rollout", shop.names.len() - 1)), "{audit}");
    assert!(audit.contains("A rollout makes the maxmemory") && audit.contains("its data is lost"), "{audit}");
    assert!(!shop.shell("plimsoll audit -A --live --all").stdout.contains("live-maxmemory-differs"));
    let mut restarted = read_field(shop, "run_id");
    restarted.retain(|pod, run| runs.get(pod) != Some(run));
    assert_eq!(restarted.into_keys().collect::<Vec<_>>(), ["orders-0"]);
    for name in shop.names {
        shop.assert_lost_nothing(name);
    }
    let bounds = list_maxmemory(shop);
    assert!(bounds.iter().all(|bytes| bytes != "0"), "{bounds:?}");
    bounds
}

/// The Pod is a replacement by now.
fn undo_and_adopt_again(shop: &Shop) {
    shop.shell("plimsoll adopt sts/carts -n shop --undo --yes").done();
    assert_eq!(read_field(shop, "maxmemory")["carts-0"], "0");
    assert!(!shop.shell("kubectl get sts/carts -n shop -o json").done().contains("plimsoll.dev/"));
    shop.shell("plimsoll adopt sts/carts -n shop --apply --now --yes").done();
    assert_ne!(read_field(shop, "maxmemory")["carts-0"], "0");
}

/// The limit of `pages` is only recorded so far.
fn give_memory_without_a_restart(shop: &Shop) {
    let runs = read_field(shop, "run_id");
    assert!(!shop.fill("pages", "more", 3000));
    let too_large = shop.shell("plimsoll adopt deploy/pages -n shop --memory 900Gi --apply --now --yes").stdout;
    assert!(too_large.contains("adds no limit of 900Gi") && !shop.fill("pages", "newer", 100), "{too_large}");
    follow(shop, &shop.shell("plimsoll audit deploy/pages -n shop --live").stdout, "--memory");
    assert!(shop.fill("pages", "newer", 100));
    assert_eq!(read_field(shop, "run_id"), runs);
}

fn fill_past_the_limits(shop: &Shop) {
    for pod in shop.await_pods() {
        let resources = &pod["spec"]["containers"][0]["resources"];
        assert!(resources["limits"]["memory"].is_string(), "{pod}");
        assert_eq!(resources["requests"]["memory"], resources["limits"]["memory"], "{pod}");
    }
    let runs = read_field(shop, "run_id");
    for name in shop.names {
        assert!(!shop.fill(name, "more", 11_000), "{name} took 1.1 GB");
    }
    assert_eq!(read_field(shop, "run_id"), runs, "a server was killed");
}

/// The webhook owns the values of `carts`, and those of `orders` are in its manifest.
fn make_full_servers_take_writes(shop: &Shop) {
    let audit = |workload: &str| shop.shell(&format!("plimsoll audit {workload} -n shop --live")).stdout;
    follow(shop, &audit("deploy/pages"), "allkeys-lru");
    assert!(shop.fill("pages", "newer", 100));

    shop.shell("kubectl annotate sts/orders -n shop plimsoll.dev/purpose=store").done();
    let of_store = audit("sts/orders");
    assert!(!of_store.contains("allkeys-lru"), "{of_store}");
    follow_fix(shop, &of_store);
    follow_fix(shop, &audit("sts/carts"));
    shop.deploy();
    for name in ["carts", "orders"] {
        shop.assert_lost_nothing(name);
        assert!(shop.fill(name, "newer", 100), "{name}");
    }
}
