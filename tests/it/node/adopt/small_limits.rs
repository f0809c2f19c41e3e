//! Follows the `kubectl set resources` of `adopt` on the shapes that the README's test lacks.

use std::sync::PoisonError;

use super::printed::follow;
use super::shop::Shop;
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node};
use crate::support::left_out::left_out;

#[test]
#[ignore = "long: `make test-all` runs it"]
fn raised_limits_keep_the_keys_of_a_deployment_and_of_replicas() {
    let mut programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => {
            return left_out(
                "raised_limits_keep_the_keys_of_a_deployment_and_of_replicas",
                &format!("no node ({why})"),
            );
        }
    };
    programs.retain(|program| !program.ends_with("redis_exporter"));
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("small", &programs);
    let shop = Shop::open(&node, &["invoices", "prices"]);
    shop.install_plimsoll();

    let adopted = shop.shell("plimsoll adopt -A --apply --now --yes").done();
    follow(&shop, &adopted, "kubectl set resources deployment/invoices");
    follow(&shop, &adopted, "kubectl set resources statefulset/prices");
    let summary = shop.shell("plimsoll adopt -A").done();
    assert!(summary.contains("2 workloads: 2 bounded."), "{summary}");

    shop.shell("kubectl rollout restart statefulsets,deployments -n shop").done();
    for (pod, info) in shop.await_servers() {
        assert_ne!(info["maxmemory"], "0", "{pod}");
    }
    for name in shop.names {
        shop.assert_lost_nothing(name);
    }
}
