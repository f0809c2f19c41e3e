//! Uninstalls a filled server and installs it again over its claim, while the chart enforces.

use std::sync::PoisonError;

use super::shop::Shop;
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node};
use crate::support::left_out::left_out;

/// Returns the warnings of the installation.
fn reinstall(shop: &Shop) -> String {
    shop.shell("kubectl delete -n shop -f apps/orders.yaml --cascade=foreground").done();
    shop.shell("kubectl apply -n shop -f apps").stderr
}

#[test]
fn reinstalled_server_has_its_keys_and_its_maxmemory() {
    let mut programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out("reinstalled_server_has_its_keys_and_its_maxmemory", &format!("no node ({why})")),
    };
    programs.retain(|program| !program.ends_with("redis_exporter"));
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("reinstall", &programs);
    let shop = Shop::open(&node, &["orders", "carts"]);
    assert!(shop.fill("orders", "more", 100));
    shop.install_plimsoll();
    let assert_server = |maxmemory: &str| {
        let info = &shop.await_servers()["orders-0"];
        assert!(info["maxmemory_human"] == maxmemory && info["db0"].starts_with("keys=301,"), "{info:?}");
    };
    // A claim counts as filled after ten minutes, or at once if it was restored.
    shop.shell("kubectl label pvc --all -n shop velero.io/restore-name=nightly").done();

    let warnings = reinstall(&shop);
    assert!(
        warnings.contains("holds over 24mb, it is full from the start until you raise its memory limit"),
        "{warnings}"
    );
    assert_server("24.00M");

    shop.shell("sed -i s/64Mi/256Mi/ apps/orders.yaml").done();
    shop.deploy();
    shop.assert_lost_nothing("orders");

    assert!(reinstall(&shop).contains("maxmemory 116mb"));
    assert_server("116.00M");
    shop.assert_lost_nothing("orders");
    super::lasting::assert_bounds_last(&shop);
}
