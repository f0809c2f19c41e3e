//! Follows the order in which `adopt` has the servers under hand-written Sentinels replaced, while a client writes.

use std::sync::PoisonError;

use regex::Regex;

use super::files::Shape;
use super::find_programs;
use super::running_set::RunningSet;
use super::site::{PATIENCE, Site, Tool};
use crate::node::{BUSY, Node};
use crate::support::control_plane::wait_until;
use crate::support::left_out::left_out;
use crate::support::settings::TestSettings;
use crate::support::webhook::Webhook;

const TEST: &str = "the_printed_order_bounds_a_sentinel_set_and_loses_no_write";

/// Waits until the reply to a command holds these words. The place is a Pod, or `one Sentinel`.
fn await_reply(set: &RunningSet, place: &str, command: &str, words: &str) {
    let client = match place {
        "one Sentinel" => "watchers-0 -- redis-cli -p 5000".to_owned(),
        pod => format!("{pod} -- redis-cli"),
    };
    let line = format!("kubectl exec {client} {}", command.replace("NAME", set.master_name()));
    wait_until(&format!("{words} from {line}"), PATIENCE, || {
        let ran = set.site.shell(&line);
        if ran.stdout.lines().any(|reply| reply.trim() == words) { Ok(()) } else { Err(ran.stdout + &ran.stderr) }
    });
}

/// Fails unless each Sentinel lists all servers but one, the master, at their present addresses.
fn check_listed_replicas(set: &RunningSet) -> Result<(), String> {
    let servers = set.list_addresses("store");
    for sentinel in set.list_addresses("watchers") {
        let line = format!("timeout 10 redis-cli -h {sentinel} -p 5000 SENTINEL REPLICAS {}", set.master_name());
        let listed = set.site.shell(&line).stdout;
        if servers.iter().filter(|server| !listed.contains(&format!("\nip\n{server}\n"))).count() > 1 {
            return Err(listed);
        }
    }
    Ok(())
}

/// Runs a printed command, or does what a printed comment asks for.
fn take_step(set: &RunningSet, step: &str) {
    let wait = Regex::new(r"^# Wait until `([^`]+)` on (.+) says (\S+)\.$").unwrap();
    let run = Regex::new(r"^# On ([^,]+), run `([^`]+)`").unwrap();
    if let Some(found) = wait.captures(step) {
        await_reply(set, &found[2], &found[1], &found[3]);
    } else if step.starts_with("# Wait until `SENTINEL REPLICAS NAME` on each Sentinel lists the new Pods.") {
        wait_until("the Sentinels to list the new Pods", PATIENCE, || check_listed_replicas(set));
    } else if let Some(found) = run.captures(step) {
        await_reply(set, &found[1], &found[2], "OK");
    } else {
        assert!(step.starts_with("kubectl "), "this step is not rehearsed: {step}");
        set.site.shell(step).done();
    }
}

/// Returns a field of each server's `INFO`.
fn read_field(set: &RunningSet, name: &str) -> Vec<String> {
    let mut values = Vec::new();
    for info in set.ask_servers("INFO") {
        let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        values.push(value.unwrap_or_else(|| panic!("no {name} in {info}")).trim().to_owned());
    }
    values
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn the_printed_order_bounds_a_sentinel_set_and_loses_no_write() {
    let programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out(TEST, &format!("no node ({why})")),
    };
    // A starved Sentinel enters TILT mode, and then fails nothing over.
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    let node: &'static Node = Box::leak(Box::new(Node::start_with("sentinel-order", &programs)));
    let site = Site::new(node, "order", Shape::Lookup, Tool::Kubectl, "maxmemory-missing");
    let mut set = RunningSet::open(site, None);
    let webhook = Webhook::start(&node.cluster, "sentinel-order", TestSettings::recommended());
    webhook.cover(&set.site.namespace);
    let first_runs = read_field(&set, "run_id");

    let adopt = format!("plimsoll adopt -n {}", set.site.namespace);
    let printed = set.site.shell(&format!("{adopt} --apply --now --yes")).done();
    assert!(printed.contains("SENTINEL FAILOVER"), "{printed}");
    set.site.followed.push_str(&printed);
    for step in printed.lines().map(str::trim).filter(|line| line.starts_with("kubectl ") || line.starts_with("# ")) {
        take_step(&set, step);
    }
    set.roll_out("the printed order");

    let runs = read_field(&set, "run_id");
    assert!(runs.iter().all(|run| !first_runs.contains(run)), "a server was not replaced");
    assert!(read_field(&set, "maxmemory").iter().all(|bytes| bytes != "0"), "a server has no maxmemory");
    let stored = node.cluster.get("statefulset", &set.site.namespace, "store");
    assert_eq!(stored["spec"]["updateStrategy"]["type"], "RollingUpdate");
    let summary = set.site.shell(&adopt).done();
    assert!(summary.contains(" 1 bounded"), "{summary}");
    set.roll_out("an unchanged deploy");
    assert_eq!(read_field(&set, "run_id"), runs, "an unchanged deploy restarts nothing");
}
