//! What can still kill a server that the webhook has bounded.

use serde_json::json;

use super::printed::follow;
use super::shop::Shop;
use crate::support::statefulset::{StatefulSet, statefulset};

fn server(name: &str, limit: &str) -> StatefulSet {
    statefulset(name).limit(limit).request(limit).volume("data", "/data", json!({"emptyDir": {}}))
}

/// The load takes ten seconds, and the manifest's probe gives up after three.
pub(super) fn assert_short_startup_probe_waits_for_the_load(shop: &Shop) {
    let probe = json!({"exec": {"command": ["redis-cli", "-e", "ping"]}, "periodSeconds": 1, "failureThreshold": 3});
    let slow = ["--save", "3600 1", "--key-load-delay", "50000", "--loading-process-events-interval-bytes", "1024"];
    shop.deploy_elsewhere("probe", &[server("catalog", "2Gi").args(&slow).container("startupProbe", probe).build()]);
    shop.shell(
        "(seq -f 'setrange %g 99999 x' 200; echo shutdown save) | kubectl exec -i catalog-0 -n probe -- redis-cli",
    );
    shop.await_output("kubectl get pod catalog-0 -n probe -o jsonpath='{..restartCount} {..ready}'", "1 true");
    shop.await_output("kubectl exec catalog-0 -n probe -- redis-cli dbsize", "200");
    shop.shell("kubectl delete sts catalog -n probe").done();
}

pub(super) fn assert_audit_suspects_large_replies(shop: &Shop) {
    shop.deploy_elsewhere("replies", &[server("events", "128Mi").build()]);
    let cli = "kubectl exec events-0 -n replies -- redis-cli";
    shop.shell(&format!("{cli} setrange history 40000000 x && {cli} save")).done();
    shop.shell(&format!("{cli} mget history history history history >/dev/null"));
    shop.await_output("kubectl get pod events-0 -n replies -o jsonpath='{..restartCount} {..ready}'", "1 true");
    let audit = shop.await_output("plimsoll audit -n replies --live --logs", "large replies: those are likely");
    assert!(follow(shop, &audit, "--bigkeys").contains("history"));
}
