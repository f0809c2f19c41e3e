//! Raises limits without manifests, on the shapes that the README's test lacks.

use std::sync::PoisonError;

use super::printed::follow;
use super::shop::Shop;
use crate::docs::blocks_of;
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node};
use crate::support::command::root;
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

/// Runs the commands of the manual that begin with `start`, which give the Helm release a limit of 1Gi.
fn resize_helm_release(shop: &Shop, start: &str) {
    let blocks = blocks_of(&root().join("docs/adopt.md"));
    let block = blocks.iter().find(|block| block.text.starts_with(start)).unwrap();
    for command in block.text.lines() {
        shop.shell(&command.replace("--apply", "--apply --yes")).done();
    }
    assert_eq!(shop.await_servers()["search-0"]["maxmemory_human"], "481.00M");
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

    resize_helm_release(&shop, "helm upgrade");
    let summary = shop.shell("plimsoll adopt -A").done();
    assert!(summary.contains("2 workloads: 2 bounded."), "{summary}");

    shop.shell("helm upgrade search ./chart -n shop --reuse-values --set image=redis:7.4.1 --wait").done();
    assert_eq!(shop.await_servers()["search-0"]["maxmemory_human"], "481.00M");
    shop.assert_lost_nothing("search");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn limits_raised_without_manifests_keep_the_keys() {
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = start_node("limits_raised_without_manifests_keep_the_keys", "small") else { return };
    let shop = Shop::open(&node, &["invoices", "prices", "ledger", "search"]);
    assert!(shop.fill("search", "more", 900));
    shop.install_plimsoll();

    let adopted = shop.shell("plimsoll adopt -A --apply --now --yes").done();
    follow(&shop, &adopted, "kubectl set resources deployment/invoices");
    follow(&shop, &adopted, "kubectl set resources statefulset/prices");
    follow(&shop, &adopted, "kubectl set resources statefulset/ledger");
    follow(&shop, &adopted, "kubectl set resources statefulset/mirror");
    assert!(adopted.contains("--workload shop/search --memory"), "{adopted}");
    resize_helm_release(&shop, "helm get values");
    shop.shell("helm upgrade search ./chart -n shop -f search.yaml --set image=redis:7.4.1 --wait").done();
    assert_eq!(shop.await_servers()["search-0"]["maxmemory_human"], "481.00M");
    // A replica that was still syncing has been skipped.
    shop.shell("plimsoll adopt -A --apply --now --yes").done();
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
