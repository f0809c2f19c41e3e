//! The later effects of an adoption on real servers: eviction, replicas, restarts and Sentinel's failover.

use std::sync::{OnceLock, PoisonError};

use serde_json::{Value, json};

use super::{BOUND, Fleet, NAMESPACE, PASSWORD, containers, fill, has_step, set, sidecar};
use crate::node::{BUSY, Node, PATIENCE, start_once};
use crate::support::control_plane::{Ran, wait_until};
use crate::support::webhook::{BASELINE, Webhook};

const NOW: [&str; 3] = ["--apply", "--now", "--yes"];
const UNDO: [&str; 2] = ["--undo", "--yes"];

/// A set whose data directory outlives its container.
fn with_volume(name: &str) -> Value {
    let mut set = set(name, &[]);
    containers(&mut set)[0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    set["spec"]["template"]["spec"]["volumes"] = json!([{"name": "data", "emptyDir": {}}]);
    set
}

/// A set whose init container writes the configuration file.
fn with_file(name: &str, script: &str) -> Value {
    let mut set = with_volume(name);
    containers(&mut set)[0]["args"].as_array_mut().unwrap().insert(0, json!("/data/redis.conf"));
    let mut init = sidecar("init", script);
    init["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    set["spec"]["template"]["spec"]["initContainers"] = json!([init]);
    set
}

fn manifests() -> String {
    let mut watched = with_file("watched", "echo hz 10 >/data/redis.conf");
    watched["spec"]["replicas"] = json!(2);
    containers(&mut watched).push(sidecar("sentinel", "echo port 26379 >s.conf; exec redis-sentinel s.conf"));

    let script = r#"echo "user default on >$(cat /valkey-auth-secret/default-password) ~* +@all" >/data/redis.conf"#;
    let mut locked = with_file("locked", script);
    let spec = &mut locked["spec"]["template"]["spec"];
    spec["volumes"].as_array_mut().unwrap().push(json!({"name": "auth", "secret": {"secretName": "auth"}}));
    let mounts = spec["initContainers"][0]["volumeMounts"].as_array_mut().unwrap();
    mounts.push(json!({"name": "auth", "mountPath": "/valkey-auth-secret"}));
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "auth"},
        "stringData": {"default-password": PASSWORD}});

    let mut small = set("small", &["--replicaof", "grown", "6379"]);
    containers(&mut small)[0]["resources"]["limits"]["memory"] = json!("64Mi");
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "grown"},
        "spec": {"clusterIP": "None", "selector": {"app": "grown"}, "ports": [{"port": 6379}]}});
    let queue = set("queue", &["--maxmemory-policy", "allkeys-lru"]);
    let items = [secret, service, locked, queue, with_volume("grown"), small, watched];
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}

impl Fleet {
    fn adopt_one(&self, name: &str, flags: &[&str]) -> Ran {
        self.plimsoll(&[&["adopt", &format!("sts/{name}"), "-n", NAMESPACE], flags].concat())
    }

    fn address_of(&self, pod: &str) -> String {
        self.node.await_pod_ready(NAMESPACE, pod)["status"]["podIP"].as_str().unwrap().to_owned()
    }

    /// The node has no DNS, so a replica is told its master's address.
    fn follow(&self, replica: &str, master: &str) {
        self.shell(replica, &format!("redis-cli replicaof {} 6379", self.address_of(master))).done();
        self.await_field(replica, "master_link_status", "up");
    }

    /// Restarts a server in its Pod, with its data, and returns its new maxmemory.
    fn restart(&self, pod: &str) -> String {
        let restarts =
            || self.node.await_pod_ready(NAMESPACE, pod)["status"]["containerStatuses"][0]["restartCount"].take();
        let before = restarts();
        self.shell(pod, "redis-cli shutdown save");
        wait_until("a restart", PATIENCE, || if restarts() == before { Err(pod.to_owned()) } else { Ok(()) });
        self.await_field(pod, "loading", "0");
        self.maxmemory_of(pod)
    }

    fn maxmemory_of(&self, pod: &str) -> String {
        self.info(pod).remove("maxmemory").unwrap()
    }
}

#[track_caller]
fn says(ran: &Ran, code: i32, words: &str) {
    assert!(ran.code == code && ran.stdout.contains(words), "{}: {}{}", ran.code, ran.stdout, ran.stderr);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn adopt_has_only_the_effects_listed_in_its_plan() {
    static OWN: OnceLock<Result<Node, String>> = OnceLock::new();
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = start_once(&OWN, "effects", "adopt_has_only_the_effects_listed_in_its_plan") else { return };
    let fleet = Fleet { node, clients: Vec::new() };
    node.cluster.namespace(NAMESPACE);
    node.cluster.apply(NAMESPACE, &manifests());
    for pod in ["queue-0", "grown-0", "small-0", "watched-0", "watched-1"] {
        node.await_pod_ready(NAMESPACE, pod);
        fleet.await_field(pod, "loading", "0");
    }
    node.await_pod_ready(NAMESPACE, "locked-0");
    let webhook = Webhook::start(&node.cluster, "effects", BASELINE);
    webhook.cover(NAMESPACE);

    eviction_waits_for_its_own_consent(&fleet);
    a_small_replica_is_not_bounded(&fleet);
    a_grown_server_gets_its_bound_back(&fleet);
    an_undo_lasts_after_a_failover(&fleet);
    let locked = fleet.adopt_one("locked", &["--live-secrets"]);
    says(&locked, 0, " plimsoll adopt sts/locked -n fleet --live-secrets --profile baseline --apply --now\n");
}

fn eviction_waits_for_its_own_consent(fleet: &Fleet) {
    let refused = fleet.adopt_one("queue", &NOW);
    says(&refused, 0, "wakes allkeys-lru");
    says(&refused, 0, "the next rollout writes: maxmemory 96mb, resources.requests.memory 128Mi");
    says(&refused, 0, "raise memory requests by 96Mi");
    assert_eq!(fleet.annotations("queue"), [""; 0]);
    assert_eq!(fleet.maxmemory_of("queue-0"), "0");
    let plan = fleet.adopt(&["-A"]);
    assert_eq!(plan["queue"]["needs_consent"], true);
    assert_eq!(plan["queue"]["dormant_eviction_policies"], json!(["allkeys-lru"]));

    says(&fleet.adopt_one("queue", &["--apply", "--yes", "--allow-eviction"]), 0, "a queue loses jobs");
    says(&fleet.adopt_one("queue", &NOW), 0, "set maxmemory 96mb");
    fleet.shell("queue-0", &fill(1000)).done();
    assert_ne!(fleet.info("queue-0")["evicted_keys"], "0");
}

fn a_small_replica_is_not_bounded(fleet: &Fleet) {
    fleet.follow("small-0", "grown-0");
    has_step(&fleet.adopt(&["-A"]), "small", "raise-limit", "its master grown-0 may hold 96mb");
    // Here the master is known only from the manifests.
    says(&fleet.adopt_one("small", &NOW), 0, "raise the limit to 128Mi first");
    assert_eq!(fleet.maxmemory_of("small-0"), "0");
    fleet.shell("small-0", "redis-cli replicaof no one").done();
}

fn a_grown_server_gets_its_bound_back(fleet: &Fleet) {
    fleet.adopt_one("grown", &NOW).done();
    fleet.shell("grown-0", &fill(750)).done();
    assert_eq!(fleet.restart("grown-0"), "0");
    says(&fleet.adopt_one("grown", &NOW), 0, "raise the limit");
    assert_eq!(fleet.maxmemory_of("grown-0"), BOUND);

    fleet.shell("grown-0", &format!("redis-cli config set maxmemory 0; {}", fill(920))).done();
    says(&fleet.adopt_one("grown", &NOW), 1, "grown-0 did not get its maxmemory 96mb back");
}

fn an_undo_lasts_after_a_failover(fleet: &Fleet) {
    let read_file = |pod: &str| fleet.shell(pod, "cat /data/redis.conf").done();
    fleet.follow("watched-1", "watched-0");
    fleet.adopt_one("watched", &NOW).done();
    fleet.adopt_one("watched", &UNDO).done();
    assert_eq!(read_file("watched-0").trim(), "hz 10", "a file that nobody has rewritten stays");

    fleet.adopt_one("watched", &NOW).done();
    let sentinel = |words: &str| fleet.shell("watched-0", &format!("redis-cli -p 26379 sentinel {words}")).stdout;
    sentinel(&format!("monitor main {} 6379 1", fleet.address_of("watched-0")));
    wait_until("a failover", PATIENCE, || {
        let reply = sentinel("failover main");
        if reply.trim() == "OK" { Ok(()) } else { Err(reply) }
    });
    fleet.await_field("watched-0", "master_link_status", "up");
    sentinel("remove main");
    assert_eq!(fleet.restart("watched-1"), BOUND);

    fleet.shell("watched-0", "redis-cli acl setuser default '-config|rewrite'").done();
    let refused = fleet.adopt_one("watched", &UNDO);
    says(&refused, 1, "ran CONFIG REWRITE on watched-1");
    says(&refused, 1, "watched-0 may get maxmemory 96mb back");
    fleet.shell("watched-0", "redis-cli acl setuser default +@all").done();
    says(&fleet.adopt_one("watched", &UNDO), 0, "ran CONFIG REWRITE on watched-0");
    assert_eq!(fleet.annotations("watched"), [""; 0]);
    for pod in ["watched-0", "watched-1"] {
        assert_eq!(fleet.restart(pod), "0", "{pod}");
    }
}
