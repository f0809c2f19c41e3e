//! The match conditions stay within the API server's cost limit, however large a workload without Redis is.

use serde_json::{Value, json};

use super::webhook::{BASELINE, Webhook, with_controllers};

/// Makes the conditions try every pattern, and matches none.
const NEAR_MISS: &str = "-se .conf .sh sentinel/wait.sh ";

/// A Deployment whose containers each have so many arguments of a length, and so many variables.
fn stranger(containers: usize, (args, word, length): (usize, &str, usize), variables: usize) -> String {
    let args = vec![format!("{word}{}", "x".repeat(length - word.len())); args];
    let env: Vec<Value> = (0..variables).map(|at| json!({"name": format!("KEYDB_{at:023}")})).collect();
    let containers: Vec<Value> = (0..containers)
        .map(|at| json!({"name": format!("c{at:062}"), "image": "w".repeat(250), "args": args, "env": env}))
        .collect();
    let labels: Value = (0..500).map(|at| (format!("l{at}"), json!("v".repeat(63)))).collect();
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": {"containers": containers}});
    let spec = json!({"selector": {"matchLabels": {"a": "b"}}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "workers", "labels": labels}, "spec": spec})
        .to_string()
}

#[test]
fn match_conditions_stay_within_the_cost_limit_for_large_non_redis_workloads() {
    let Some(cluster) = with_controllers("match_conditions_stay_within_the_cost_limit_for_large_non_redis_workloads")
    else {
        return;
    };
    let mut webhook = Webhook::start(cluster, "cost", BASELINE);
    let namespace = webhook.namespace("cost");
    let create = |object: &str| {
        cluster.kubectl(&["create", "--dry-run=server", "--validate=false", "-n", &namespace, "-f", "-"], object)
    };
    // Beyond the bounds the API server asks Plimsoll, which admits a stranger.
    create(&stranger(1, (2001, "", 1), 0)).done();
    webhook.kill();
    // Size alone fails open, as for a body that is over the webhook's limit. A server's name still fails closed.
    for object in [
        stranger(6, (100, NEAR_MISS, 1000), 0),
        stranger(64, (0, "", 0), 250),
        stranger(64, (100, "sentinel", 100), 0),
        stranger(500, (0, "", 0), 0),
    ] {
        create(&object).done();
        let ran = create(&object.replace(&format!("c{:062}", 5), "redis"));
        assert!(ran.stderr.contains("failed calling webhook"), "{}", ran.stderr);
    }
    // The search succeeds only at the last container, and the signs of a server are then looked for in the same expression.
    let last = format!("c{:062}", 63);
    let ran = create(&stranger(64, (16, NEAR_MISS, 32), 15).replace(&last, "redis-sync"));
    assert!(ran.stderr.contains("failed calling webhook"), "{}", ran.stderr);
    // The most expensive objects within the bounds pass without Plimsoll.
    for object in [
        stranger(6, (100, "--url=redis://", 1000), 0),
        stranger(12, (100, "--url=redis://", 1000), 0),
        stranger(64, (1, "", 20_000), 30),
        stranger(64, (31, "sentinel", 351), 0),
        stranger(64, (1, "sentinel", 10_900), 30),
        stranger(64, (16, NEAR_MISS, 32), 15),
        stranger(64, (1, NEAR_MISS, 512), 30),
        stranger(1, (200, "--url=redis://", 2000), 400),
    ] {
        create(&object).done();
    }
}
