//! The servers of operators' resources. No operator runs here, so the test makes their StatefulSets.

use std::fs;

use serde_json::{Value, json};

use super::shop::Shop;
use crate::node::PATIENCE;
use crate::support::control_plane::wait_until;
use crate::support::operators::{copied_annotations, edited, install_definitions};
use crate::support::statefulset::statefulset;

const ADOPT: &str = "plimsoll adopt -n made";
const IMAGE: &str = "quay.io/opstree/redis:v7.0.15";

fn resource(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

/// Returns a StatefulSet of `owner`, which has to exist.
fn child(shop: &Shop, owner: &Value, name: &str, container: &str, image: &str) -> Value {
    let (kind, owner_name) = (owner["kind"].as_str().unwrap(), owner["metadata"]["name"].as_str().unwrap());
    let uid = shop.shell(&format!("kubectl get {kind} {owner_name} -n made -o jsonpath={{.metadata.uid}}")).done();
    let set = statefulset(name).limit("128Mi").request("128Mi");
    let mut set = set.container("name", json!(container)).container("image", json!(image)).build();
    set["metadata"]["ownerReferences"] =
        json!([{"apiVersion": owner["apiVersion"], "kind": kind, "name": owner_name, "uid": uid, "controller": true}]);
    set
}

fn read_maxmemory_mib(shop: &Shop, pod: &str) -> u64 {
    let answer =
        shop.await_output(&format!("kubectl exec -n made {pod} -- redis-cli config get maxmemory"), "maxmemory");
    answer.lines().nth(1).unwrap().parse::<u64>().unwrap() >> 20
}

pub(super) fn assert_resources_are_bounded(shop: &Shop) {
    install_definitions(&shop.node.cluster);
    let resources = json!({"limits": {"memory": "128Mi"}, "requests": {"memory": "128Mi"}});
    let config = json!({"image": IMAGE, "resources": resources});
    let opstree = "redis.redis.opstreelabs.in/v1beta2";
    let cart = resource(opstree, "Redis", "cart", &json!({"kubernetesConfig": config}));
    // The operator has never sent this value to the cluster's servers.
    let spec =
        json!({"clusterSize": 1, "kubernetesConfig": config, "redisConfig": {"dynamicConfig": ["maxmemory 60mb"]}});
    let feeds = resource(opstree, "RedisCluster", "feeds", &spec);
    let spec = json!({"shards": 2, "replicas": 0, "resources": resources});
    let grid = resource("valkey.io/v1alpha1", "ValkeyCluster", "grid", &spec);
    shop.shell("kubectl create namespace made && kubectl label namespace made plimsoll.dev/mode=off").done();
    let apply = |objects: &[Value]| {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        shop.node.cluster.kubectl(&["apply", "-n", "made", "-f", "-"], &list.to_string()).done();
    };
    apply(&[cart.clone(), feeds.clone(), grid.clone()]);
    apply(&[
        child(shop, &cart, "cart", "cart", IMAGE),
        child(shop, &feeds, "feeds-leader", "feeds-leader", IMAGE),
        child(shop, &feeds, "feeds-follower", "feeds-follower", IMAGE),
        child(shop, &grid, "valkey-grid-0-0", "server", "redis:7.4"),
        child(shop, &grid, "valkey-grid-1-0", "server", "redis:7.4"),
    ]);
    shop.await_output("kubectl get pods -n made --no-headers | grep -c 1/1", "5");
    shop.shell("kubectl label namespace made plimsoll.dev/mode-").done();
    let audit = shop.shell("plimsoll audit -n made").stdout;
    assert!(
        audit.contains("Pod feeds-leader-0 starts without maxmemory") && audit.contains("5 will run out"),
        "{audit}"
    );

    let result =
        shop.await_output(&format!("{ADOPT} --apply --now --yes"), "5 workloads: 2 bounded, 3 waiting for a rollout.");
    assert_eq!(result.matches("kubectl patch rediscluster").count(), 1, "{result}");
    assert!(result.contains("plimsoll fix . --workload made/cart --memory 128Mi"), "{result}");
    let pods = ["cart-0", "feeds-leader-0", "feeds-follower-0", "valkey-grid-0-0-0", "valkey-grid-1-0-0"];
    assert_eq!(pods.map(|pod| read_maxmemory_mib(shop, pod)), [55, 60, 60, 55, 55]);
    let stored = |kind, name| shop.node.cluster.get(kind, "made", name);
    assert_eq!(stored("valkeycluster", "grid")["spec"]["config"], json!({"maxmemory": "55mb"}));
    assert_eq!(copied_annotations(&stored("redis", "cart")), json!({}));

    shop.shell("kubectl delete pod -n made cart-0 feeds-leader-0 feeds-follower-0 --grace-period=1").done();
    shop.await_output(ADOPT, "5 workloads: 5 bounded.");
    assert_eq!(pods.map(|pod| read_maxmemory_mib(shop, pod))[..3], [55, 60, 60]);
    let audit = shop.shell("plimsoll audit -n made").stdout;
    assert!(!audit.contains("without maxmemory") && audit.contains("0 will run out"), "{audit}");

    shop.shell(&format!("{ADOPT} --undo --yes")).done();
    assert_eq!(pods.map(|pod| read_maxmemory_mib(shop, pod)), [0, 60, 60, 0, 0]);
    assert!(stored("valkeycluster", "grid")["spec"]["config"]["maxmemory"].is_null());
    assert_eq!(stored("redis", "cart")["metadata"]["annotations"]["plimsoll.dev/adopt"], "");
    shop.await_output(ADOPT, "3 to adopt");

    shop.shell("plimsoll adopt valkeycluster/grid -n made --apply --now --yes").done();
    let own = edited(&grid, "spec: {config: {maxmemory: 55mb}}").to_string();
    shop.node.cluster.kubectl(&["apply", "--server-side", "-n", "made", "-f", "-"], &own).done();
    shop.shell(&format!("{ADOPT} --undo --yes")).done();
    assert_eq!(stored("valkeycluster", "grid")["spec"]["config"]["maxmemory"], "55mb", "the owner has taken it over");
    shop.shell("kubectl delete statefulsets --all -n made").done();
    assert_helm_4_upgrades_an_own_ignore_list(shop);
}

fn assert_helm_4_upgrades_an_own_ignore_list(shop: &Shop) {
    let cluster = &shop.node.cluster;
    let memory = json!({"memory": "128Mi"});
    let config = json!({"image": IMAGE, "ignoreAnnotations": ["team.example.com/owner"],
        "resources": {"limits": memory, "requests": memory}});
    let ranks = resource("redis.redis.opstreelabs.in/v1beta2", "Redis", "ranks", &json!({"kubernetesConfig": config}));
    let chart = tempfile::tempdir().unwrap();
    fs::create_dir(chart.path().join("templates")).unwrap();
    fs::write(chart.path().join("Chart.yaml"), "{apiVersion: v2, name: ranks, version: 1.0.0}").unwrap();
    fs::write(chart.path().join("templates/redis.yaml"), serde_json::to_string_pretty(&ranks).unwrap()).unwrap();
    let upgrade = format!("helm4 upgrade --install ranks {} -n made", chart.path().display());

    shop.shell("kubectl label namespace made plimsoll.dev/mode=off").done();
    let dry_run = ["create", "--dry-run=server", "-n", "made", "-o", "json", "-f", "-"];
    wait_until("the webhook to skip the namespace", PATIENCE, || {
        let out = cluster.kubectl(&dry_run, &ranks.to_string()).stdout;
        if out.contains("ranks") && !out.contains("maxmemory") { Ok(()) } else { Err(out) }
    });
    shop.shell(&upgrade).done();
    cluster.apply("made", &child(shop, &ranks, "ranks", "ranks", IMAGE).to_string());
    shop.await_output("kubectl get pod ranks-0 -n made --no-headers", "1/1");
    shop.await_output("plimsoll adopt redis/ranks -n made | tr -s ' \\n' ' '", "add plimsoll.dev/adopt and");
    shop.shell("kubectl label namespace made plimsoll.dev/mode-").done();

    shop.await_output("plimsoll adopt redis/ranks -n made --apply --now --yes", "1 waiting for a rollout");
    let before = cluster.get("redis", "made", "ranks");
    assert!(before["spec"].to_string().contains("plimsoll.dev/measured"), "{before}");
    shop.shell(&upgrade).done();
    let after = cluster.get("redis", "made", "ranks");
    assert_eq!((&after["spec"], copied_annotations(&after)), (&before["spec"], copied_annotations(&before)));
    assert_eq!(after["metadata"]["annotations"]["plimsoll.dev/adopt"], "true");
    shop.shell("kubectl delete statefulsets --all -n made").done();
}
