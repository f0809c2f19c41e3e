//! A bound through the owner's old manifest, a rollback and an uninstall.

use super::shop::Shop;
use crate::node::PATIENCE;
use crate::support::control_plane::wait_until;

/// Expects `orders` with a limit of 256Mi in its file, and `carts` as it ran before the webhook.
pub(super) fn assert_bounds_last(shop: &Shop) {
    assert!(shop.fill("orders", "grown", 500));
    let old_manifest = shop.shell("sed s/256Mi/64Mi/ apps/orders.yaml | kubectl apply -n shop -f -");
    assert!(!old_manifest.ok && old_manifest.stderr.contains("keep the limit 256Mi"), "{old_manifest:?}");

    shop.shell("kubectl set resources sts/orders -n shop --limits=memory=2Gi --requests=memory=2Gi,cpu=1000").done();
    wait_until("a Pending Pod", PATIENCE, || {
        let state = shop.shell("kubectl get pod/orders-0 sts/orders -n shop").stdout;
        if state.contains("Pending") && !state.contains("1/1") { Ok(()) } else { Err(state) }
    });
    shop.shell("kubectl rollout undo sts/orders -n shop && kubectl delete pod orders-0 -n shop").done();
    let info = &shop.await_servers()["orders-0"];
    assert!(info["maxmemory_human"] == "116.00M" && info["db0"].starts_with("keys=801,"), "{info:?}");

    shop.shell("plimsoll adopt sts/carts -n shop --apply --now --yes").done();
    shop.shell(
        "plimsoll generate values -A | grep -q 'name: carts' && plimsoll generate values sts/carts -n shop >patch",
    )
    .done();
    shop.shell("kubectl patch sts/carts -n shop --patch-file patch && helm uninstall plimsoll -n plimsoll-system")
        .done();
    shop.await_servers();
    shop.shell("kubectl delete pod carts-0 -n shop").done();
    assert_eq!(shop.await_servers()["carts-0"]["maxmemory_human"], "238.00M");
    for name in shop.names {
        shop.assert_lost_nothing(name);
    }
}
