//! Raises a limit or lowers a maxmemory where the workload is deployed from, on the shapes that the README's test lacks.

use std::sync::PoisonError;

use super::printed::follow;
use super::shop::Shop;
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node};
use crate::support::left_out::left_out;

fn start_node(test: &str, name: &str) -> Option<Node> {
    match find_programs() {
        Ok(mut programs) => {
            programs.retain(|program| !program.ends_with("redis_exporter"));
            Some(Node::start_with(name, &programs))
        }
        Err(why) => {
            left_out(test, &format!("no node ({why})"));
            None
        }
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn limit_raised_by_helm_values_alone_keeps_the_keys() {
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = start_node("limit_raised_by_helm_values_alone_keeps_the_keys", "values") else { return };
    let shop = Shop::open(&node, &["carts", "search"]);
    assert!(shop.fill("search", "more", 900));
    shop.install_plimsoll();
    let adopted = shop.shell("plimsoll adopt -A --apply --now --yes").done();
    assert!(adopted.contains("--workload shop/search --memory"), "{adopted}");

    shop.shell("helm upgrade search ./chart -n shop --set memory.request=1Gi,memory.limit=1Gi --wait").done();
    shop.shell("plimsoll adopt -A --apply --now --yes").done();
    assert_eq!(shop.await_servers()["search-0"]["maxmemory_human"], "481.00M");

    shop.shell("helm upgrade search ./chart -n shop --reuse-values --set image=redis:7.4.1 --wait").done();
    assert_eq!(shop.await_servers()["search-0"]["maxmemory_human"], "481.00M");
    shop.assert_lost_nothing("search");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn limits_raised_by_the_printed_fix_keep_the_keys() {
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = start_node("limits_raised_by_the_printed_fix_keep_the_keys", "small") else { return };
    let shop = Shop::open(&node, &["invoices", "prices", "ledger", "search"]);
    assert!(shop.fill("search", "more", 900));
    shop.install_plimsoll();

    let adopted = shop.shell("plimsoll adopt -A --apply --now --yes").done();
    for name in ["invoices", "prices", "ledger", "mirror", "search"] {
        follow(&shop, &adopted, &format!("--workload shop/{name} "));
    }
    shop.deploy();
    let summary = shop.shell("plimsoll adopt -A").done();
    assert!(summary.contains("5 workloads: 5 bounded."), "{summary}");

    shop.shell("kubectl rollout restart statefulsets,deployments -n shop").done();
    for (pod, info) in shop.await_servers() {
        assert_ne!(info["maxmemory"], "0", "{pod}");
    }
    for name in shop.names {
        shop.assert_lost_nothing(name);
    }
}

/// Returns the text between the last `start` and the next backtick, however the lines are wrapped.
#[track_caller]
fn find_quoted(printed: &str, start: &str) -> String {
    let line = printed.split_whitespace().collect::<Vec<_>>().join(" ");
    let (_, rest) = line.rsplit_once(start).unwrap_or_else(|| panic!("no {start} in {printed}"));
    rest.split('`').next().unwrap().to_owned()
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn a_maxmemory_lowered_as_printed_lasts_and_keeps_the_keys() {
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = start_node("a_maxmemory_lowered_as_printed_lasts_and_keeps_the_keys", "lowered") else { return };
    let shop = Shop::open(&node, &["tokens"]);
    shop.install_plimsoll();
    let read_run = || shop.await_servers()["tokens-0"]["run_id"].clone();
    let assert_bounded = || {
        assert_eq!(shop.await_servers()["tokens-0"]["maxmemory_human"], "116.00M");
        shop.assert_lost_nothing("tokens");
    };
    let first_run = read_run();

    let printed = shop.shell("plimsoll adopt -A").done();
    let address = shop.await_pods()[0]["status"]["podIP"].clone();
    let answer = shop.shell(&format!("redis-cli -h {address} CONFIG {}", find_quoted(&printed, "run `CONFIG "))).done();
    assert_eq!(answer.trim(), "OK");
    shop.deploy();
    assert_bounded();
    assert_eq!(read_run(), first_run, "the step needs no restart");

    // A restart would still bring 500mb back, so the second half of the step remains.
    let printed = shop.shell("plimsoll adopt -A").done();
    assert!(printed.contains("1 to configure") && !printed.contains("CONFIG SET"), "{printed}");
    shop.shell(&format!("sed -i 's/500mb/{}/' apps/tokens.yaml", find_quoted(&printed, "write `maxmemory "))).done();
    shop.deploy();
    assert_bounded();
    let summary = shop.shell("plimsoll adopt -A").done();
    assert!(summary.contains("1 bounded"), "{summary}");

    shop.shell("kubectl delete pod tokens-0 -n shop").done();
    assert_bounded();
    let last_run = read_run();
    shop.deploy();
    assert_bounded();
    assert!(!shop.fill("tokens", "more", 3000), "it took 300 MB");
    assert_eq!(read_run(), last_run, "the deploy restarted it, or it was killed");
}
