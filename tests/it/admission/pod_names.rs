//! A governing Service with a cluster IP refuses only a set whose Pods use their names.

use std::sync::Arc;

use plimsoll::kubernetes::Seen;
use serde_json::{Value, json};

use crate::support::namespace::{Namespace, warns_of};
use crate::support::statefulset::statefulset;

const RULE: &str = "governing-service-not-headless";
const SENTINEL: &str = "echo 'sentinel monitor main 192.0.2.10 6379 2' >/tmp/s.conf; exec redis-sentinel /tmp/s.conf";
const CLUSTER: &str = "exec redis-server --cluster-enabled yes";

fn service() -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "cart", "namespace": "shop"},
        "spec": {"selector": {"app": "cart"}, "ports": [{"port": 6379}]},
    })
}

fn set(replicas: u64, script: &str) -> Value {
    statefulset("cart").namespace("shop").replicas(replicas).command(&["sh", "-c", script]).limit("1Gi").build()
}

fn is_refused_after_its_service(set: &Value) -> bool {
    let mut namespace = Namespace::with_only("bounded", &[RULE]);
    namespace.snapshot.insert_object(Arc::new(service()));
    let verdict = namespace.apply(set, None).1;
    assert!(verdict.denial.is_some() || warns_of(&verdict, RULE), "{set}");
    verdict.denial.is_some()
}

#[test]
fn set_without_pod_names_is_only_warned_of_in_either_order() {
    for set in [set(1, CLUSTER), set(6, &format!("{CLUSTER} --cluster-announce-ip $(hostname -i)")), set(3, SENTINEL)] {
        assert!(!is_refused_after_its_service(&set), "{set}");
        let mut namespace = Namespace::with_only("bounded", &[RULE]);
        namespace.snapshot.insert_workloads("shop", &Seen::Found(vec![Arc::new(set.clone())]));
        let (stored, verdict) = namespace.apply(&service(), None);
        assert!(verdict.denial.is_none() && *stored == service(), "{set}");
    }
}

#[test]
fn set_is_refused_only_if_it_is_seen_to_use_a_pod_name() {
    for (script, is_refused) in [
        (CLUSTER.to_owned(), false),
        (format!("# cart-0.cart\n{CLUSTER}"), false),
        (format!("{CLUSTER} --cluster-announce-hostname $HOSTNAME.cart"), true),
        ("exec redis-server --replicaof cart-0.cart.shop.svc 6379".to_owned(), true),
        (SENTINEL.replace("; exec", "; echo sentinel announce-ip $HOSTNAME.cart >>/tmp/s.conf; exec"), true),
    ] {
        assert_eq!(is_refused_after_its_service(&set(3, &script)), is_refused, "{script}");
    }
}
