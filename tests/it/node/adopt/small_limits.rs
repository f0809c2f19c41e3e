//! Raises limits without manifests, on the shapes that the README's test lacks.

use std::sync::PoisonError;

use super::printed::follow;
use super::shop::Shop;
use crate::docs::blocks_of;
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node};
use crate::support::command::root;
use crate::support::left_out::left_out;

fn resize_helm_release_as_documented(shop: &Shop) {
    let blocks = blocks_of(&root().join("docs/adopt.md"));
    let block = blocks.iter().find(|block| block.text.starts_with("helm get values")).unwrap();
    for command in block.text.lines() {
        shop.shell(command).done();
    }
    assert_eq!(shop.await_servers()["search-0"]["maxmemory_human"], "481.00M");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn limits_raised_without_manifests_keep_the_keys() {
    let mut programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => {
            return left_out("limits_raised_without_manifests_keep_the_keys", &format!("no node ({why})"));
        }
    };
    programs.retain(|program| !program.ends_with("redis_exporter"));
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("small", &programs);
    let shop = Shop::open(&node, &["invoices", "prices", "ledger", "search"]);
    assert!(shop.fill("search", "more", 900));
    shop.install_plimsoll();

    let adopted = shop.shell("plimsoll adopt -A --apply --now --yes").done();
    follow(&shop, &adopted, "kubectl set resources deployment/invoices");
    follow(&shop, &adopted, "kubectl set resources statefulset/prices");
    follow(&shop, &adopted, "kubectl set resources statefulset/ledger");
    follow(&shop, &adopted, "kubectl set resources statefulset/mirror");
    assert!(adopted.contains("--workload shop/search --memory"), "{adopted}");
    resize_helm_release_as_documented(&shop);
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
