//! The chart on a real node: upgraded from the release, and then enforced one namespace at a time.

use serde_json::{Value, json};

use super::installation::{
    MAXMEMORY, REDIS, REDIS_POD, Redis, assert_helm_test_proves, await_replicas, exclusive, uninstall,
};
use super::{Node, PATIENCE};
use crate::support::chart::{CHART, CONFIGURATIONS, ChartRelease, RELEASED_CHART, SYSTEM, delete_definitions, helms};
use crate::support::control_plane::{ControlPlane, Ran, run, wait_until};
use crate::support::statefulset::statefulset;

const LABEL: &str = "plimsoll.dev/mode=enforce";
const UNRELATED_POLICY: &str = "{apiVersion: plimsoll.dev/v1alpha1, kind: RedisPolicy, metadata: {name: quieter}, \
                                spec: {rules: {exporter-missing: 'off'}}}";

fn plimsoll(cluster: &ControlPlane, arguments: &[&str]) -> Ran {
    let mut command = cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
    run(command.args(arguments).env("KUBECONFIG", cluster.kubeconfig()), "")
}

fn create_redis(cluster: &ControlPlane, namespace: &str, name: &str) -> Ran {
    let set = statefulset(name).label("app", "redis").replicas(0).limit("128Mi").build();
    cluster.kubectl(&["create", "-n", namespace, "-f", "-"], &set.to_string())
}

fn failure_policies(cluster: &ControlPlane) -> Vec<Value> {
    let mut policies = Vec::new();
    for kind in CONFIGURATIONS {
        for webhook in cluster.get(kind, "default", "plimsoll")["webhooks"].as_array().unwrap() {
            policies.push(json!([webhook["name"], webhook["failurePolicy"], webhook["namespaceSelector"]]));
        }
    }
    policies
}

/// Installs the released chart, starts a Redis under it, and upgrades with the same values.
fn upgrade_from_release<'a>(node: &'a Node, release: &ChartRelease) -> Redis<'a> {
    // This version stands in for the released image. `node::upgrade` runs a real one.
    let values = format!("mode=enforce,replicas=1,image.tag={}", env!("CARGO_PKG_VERSION"));
    release.run("install", &[RELEASED_CHART, "--create-namespace", "--set", &values]).done();
    plimsoll(&node.cluster, &["self-test", "--mode=enforce", "--wait=180"]).done();
    let redis = Redis::start(node, "upgraded", MAXMEMORY);
    let before = failure_policies(&node.cluster);
    release.run("upgrade", &[CHART, "--reuse-values"]).done();
    await_replicas(release);
    let (kept, added): (Vec<_>, Vec<_>) =
        failure_policies(&node.cluster).into_iter().partition(|hook| before.contains(hook));
    assert_eq!(kept, before);
    assert!(added.iter().all(|hook| hook[1] == "Ignore"), "{added:?}");
    redis.sync();
    redis.assert_undisturbed();
    redis
}

fn assert_unrelated_policy_changes_no_template(cluster: &ControlPlane) {
    create_redis(cluster, "pilot", "cart").done();
    let template = || cluster.get("sts", "pilot", "cart")["spec"]["template"].clone();
    let before = template();
    // The plan would go if the policy did not inherit `writeTo`.
    assert!(before["metadata"]["annotations"]["plimsoll.dev/plan"].as_str().unwrap().contains("\"save\""), "{before}");
    assert_eq!(cluster.apply("default", UNRELATED_POLICY).stderr, "");
    cluster.kubectl(&["wait", "redispolicy/quieter", "--for=jsonpath={.status.mode}=enforce"], "").done();
    cluster.kubectl(&["rollout", "restart", "sts/cart", "-n", "pilot"], "").done();
    let mut after = template();
    after["metadata"]["annotations"].as_object_mut().unwrap().remove("kubectl.kubernetes.io/restartedAt").unwrap();
    assert_eq!(after, before);
}

fn assert_commands_know_the_installation(cluster: &ControlPlane) {
    cluster.kubectl(&["label", "namespace", "observed", "plimsoll.dev/mode=warn"], "").done();
    let tested = plimsoll(cluster, &["self-test", "-n", "observed"]);
    assert!(tested.stderr.contains("plimsoll.dev/mode=warn has no effect"), "{}", tested.stderr);
    assert!(tested.done().starts_with("ok, mode observe"));
    let audit = plimsoll(cluster, &["audit", "-A"]);
    assert!(audit.stdout.contains("mode enforce: pilot\n"), "{}", audit.stdout);
    assert!(!audit.stderr.contains("other settings"), "{}", audit.stderr);
    for command in ["audit", "adopt"] {
        let ran = plimsoll(cluster, &[command, "-n", "observed", "--profile=cache"]);
        assert!(ran.stderr.contains("use `--profile baseline --write-to pods --exceptions-in "), "{}", ran.stderr);
    }
    let impact = ["policy", "impact", "baseline", "--against=cluster", "-n", "pilot"];
    assert!(plimsoll(cluster, &impact).done().contains("2 workloads: as before"));
    assert!(plimsoll(cluster, &[&impact[..], &["-o", "json"]].concat()).done().contains("snapshot-not-kept"));
    let log = cluster.kubectl(&["logs", "deployment/plimsoll", "-n", SYSTEM], "").done();
    assert!(log.contains("plimsoll.dev/mode=warn has no effect"), "{log}");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn an_upgraded_chart_enforces_one_namespace_at_a_time() {
    const TEST: &str = "an_upgraded_chart_enforces_one_namespace_at_a_time";
    let Some((node, _alone)) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).pop() else { return };
    let cluster = &node.cluster;
    let release = ChartRelease::usual(cluster, helm);
    let upgraded = upgrade_from_release(node, &release);

    release.set(&format!("mode=observe,enforceLabel={LABEL},writeTo=pods,profile=baseline"));
    assert_helm_test_proves(&release, "unbounded, mode enforce");
    let namespaces = ["pilot", "observed"].map(|name| cluster.namespace(name));
    cluster.kubectl(&["label", "namespace", "pilot", LABEL], "").done();
    assert!(
        plimsoll(cluster, &["self-test", "-n", "pilot", "--wait=60"]).done().starts_with("unbounded, mode enforce")
    );
    for (namespace, maxmemory) in namespaces.iter().zip(["201326592", "0"]) {
        cluster.apply(namespace, REDIS);
        assert_eq!(node.config_get(namespace, REDIS_POD, "maxmemory"), maxmemory);
    }
    for change in [LABEL, "plimsoll.dev/mode-"] {
        cluster.kubectl(&["label", "namespace", "upgraded", change], "").done();
        plimsoll(cluster, &["self-test", "-n", "upgraded", "--wait=60"]).done();
        upgraded.sync();
        upgraded.assert_undisturbed();
    }
    assert_unrelated_policy_changes_no_template(cluster);
    assert_commands_know_the_installation(cluster);

    cluster.kubectl(&["scale", "deployment/plimsoll", "-n", SYSTEM, "--replicas=0"], "").done();
    wait_until("the webhook to stop", PATIENCE, || {
        let pods = cluster.kubectl(&["get", "pods", "-n", SYSTEM, "-l", "app.kubernetes.io/name=plimsoll"], "").done();
        if pods.is_empty() { Ok(()) } else { Err(pods) }
    });
    assert!(create_redis(cluster, "pilot", "late").stderr.contains("failed calling webhook"));
    let failed = plimsoll(cluster, &["self-test", "-n", "pilot"]).stderr;
    assert!(failed.contains("/TOKEN?"), "{failed}");
    create_redis(cluster, "observed", "late").done();
    uninstall(&release);
    delete_definitions(cluster);
}
