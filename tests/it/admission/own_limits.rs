//! The new servers that get no default limit, and their near misses.

use serde_json::{Value, json};

use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::command::{fix_stream, piped};
use crate::support::releases::documents;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, headless_service, read_memory, statefulset};

const ELSEWHERE: &str = "a master whose size is unknown";
const RESTORES: &str = "init container first may restore data";
const EVICTS: &str = "would begin to evict keys";
const UNKNOWN: &str = "`[[image]]`";
const PRIVATE_IMAGE: &str = "registry.example.com/platform/slim-valkey:9.1";

fn api() -> ApiInMemory {
    ApiInMemory::new(TestSettings::recommended().policies())
}

fn unlimited() -> StatefulSet {
    statefulset("cart").namespace("shop").container("resources", json!({}))
}

fn replica_of(host: &str) -> StatefulSet {
    unlimited().args(&["--replicaof", host, "6379"])
}

fn evicting() -> StatefulSet {
    unlimited().args(&["--maxmemory-policy", "allkeys-lru"])
}

fn private() -> StatefulSet {
    unlimited().image(PRIVATE_IMAGE).container("readinessProbe", json!({"exec": {"command": ["redis-cli", "ping"]}}))
}

fn with_init(image: &str, script: &str) -> Value {
    let mut set = unlimited().claim("data", "/data", "8Gi").build();
    set["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "first", "image": image,
        "command": ["sh", "-c", script], "volumeMounts": [{"name": "data", "mountPath": "/mnt"}]}]);
    set
}

/// Returns one server of each kind, with a text of its denial.
fn refused_servers() -> [(Value, &'static str); 4] {
    [
        (replica_of("10.1.2.3").build(), ELSEWHERE),
        (with_init("amazon/aws-cli:2.17.0", "aws s3 sync s3://backups /mnt"), RESTORES),
        (evicting().build(), EVICTS),
        (private().build(), UNKNOWN),
    ]
}

/// Asserts that the server is refused with this text, and that a limit ends the denial.
#[track_caller]
fn assert_needs_limit(api: &ApiInMemory, object: &Value, text: &str) {
    let admitted = api.admit(object, Call::default());
    let denial = admitted.denial.unwrap_or_default();
    assert!(denial.contains(text) && denial.contains("limits: {memory: "), "{object}\n{denial}");
    assert_eq!(read_memory(&admitted.object["spec"]["template"])[0], "-");
    let mut limited = object.clone();
    limited["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "4Gi"}});
    assert_eq!(api.admit(&limited, Call::default()).denial, None);
}

#[track_caller]
fn assert_gets_default(api: &ApiInMemory, object: &Value) {
    let admitted = api.admit(object, Call::default());
    assert_eq!(admitted.denial, None, "{object}");
    assert_eq!(read_memory(&admitted.object["spec"]["template"])[0], "512Mi", "{object}");
}

#[test]
fn replica_of_a_master_outside_the_namespace_needs_a_limit() {
    let api = api();
    for host in ["10.1.2.3", "fd00::1", "old.legacy", "old.legacy.svc", "old-0.old.legacy.svc", "db.example.com"] {
        assert_needs_limit(&api, &replica_of(host).build(), ELSEWHERE);
    }
    let variables = json!([{"name": "REDIS_REPLICATION_MODE", "value": "slave"},
        {"name": "REDIS_MASTER_HOST", "value": "10.1.2.3"}, {"name": "ALLOW_EMPTY_PASSWORD", "value": "yes"}]);
    for set in [
        unlimited().args(&["--slaveof", "10.1.2.3", "6379"]),
        unlimited().args(&["--maxmemory", "100mb", "--replicaof", "10.1.2.3", "6379"]),
        unlimited().image("bitnamilegacy/redis:7.4").container("env", variables),
        replica_of("10.1.2.3").image("valkey/valkey:8.1"),
        replica_of("10.1.2.3").request("1Gi"),
    ] {
        assert_needs_limit(&api, &set.build(), ELSEWHERE);
    }
    for host in ["main", "main.shop", "main.shop.svc.cluster.local.", "main-0.main", "main-0.main.shop.svc"] {
        assert_gets_default(&api, &replica_of(host).build());
    }
    api.put(&json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "alias"},
        "spec": {"type": "ExternalName", "externalName": "db.example.com"}}));
    assert_needs_limit(&api, &replica_of("alias").build(), ELSEWHERE);
}

#[test]
fn replica_keeps_the_default_only_if_its_master_fits() {
    for host in ["main", "main-0.main"] {
        for (limit, maxmemory, fits) in [("512Mi", "238mb", true), ("4Gi", "100mb", true), ("4Gi", "1gb", false)] {
            let api = api();
            api.put(&headless_service("main"));
            api.put(&statefulset("main").limit(limit).args(&["--maxmemory", maxmemory]).build());
            if fits {
                assert_gets_default(&api, &replica_of(host).build());
            } else {
                assert_needs_limit(&api, &replica_of(host).build(), "its master main may hold more data");
            }
        }
    }
}

#[test]
fn server_whose_init_container_may_restore_data_needs_a_limit() {
    let api = api();
    for (image, script) in [
        ("redis:7.4", "redis-cli -h old --rdb /mnt/dump.rdb"),
        ("redis:7.4", "cp -r /backup/appendonlydir /mnt"),
        ("busybox:1.37", "wget -O /mnt/appendonly.aof $URL && chown 999 /mnt/*"),
        ("restic/restic:0.18.0", "restic restore latest --target /mnt"),
    ] {
        assert_needs_limit(&api, &with_init(image, script), RESTORES);
    }
    for (image, script) in [
        ("redis:7.4", "echo ready > /mnt/state"),
        ("busybox:1.37", "/bin/chown -R 999 /mnt"),
        ("busybox:1.37", "chmod 770 /mnt"),
        ("busybox:1.37", "mkdir -p /mnt/logs"),
    ] {
        assert_gets_default(&api, &with_init(image, script));
    }
    let mut elsewhere = with_init("busybox:1.37", "ls /backup/dump.rdb");
    elsewhere["spec"]["template"]["spec"]["initContainers"][0]["volumeMounts"] = json!([]);
    assert_gets_default(&api, &elsewhere);
}

#[test]
fn dormant_eviction_policy_needs_a_limit_a_maxmemory_or_a_purpose() {
    let api = api();
    let zero = unlimited().args(&["--maxmemory", "0", "--maxmemory-policy", "volatile-lru"]);
    for set in [evicting(), evicting().request("128Mi"), zero.clone()] {
        for text in [EVICTS, "`maxmemory 238mb`", "`plimsoll.dev/purpose: cache`"] {
            assert_needs_limit(&api, &set.clone().build(), text);
        }
    }
    let mut cache = evicting().build();
    cache["metadata"]["annotations"] = json!({"plimsoll.dev/purpose": "cache"});
    assert_gets_default(&api, &cache);
    for set in [
        zero.label("app.kubernetes.io/name", "argocd-redis-ha"),
        unlimited().args(&["--maxmemory-policy", "allkeys-lru", "--maxmemory", "238mb"]),
        unlimited().args(&["--maxmemory-policy", "noeviction"]),
    ] {
        assert_gets_default(&api, &set.build());
    }
}

#[test]
fn unknown_image_needs_a_limit_or_an_entry_in_images() {
    assert_needs_limit(&api(), &private().build(), UNKNOWN);
    let images = json!({"images": [{"match": PRIVATE_IMAGE, "like": "valkey/valkey"}]});
    assert_gets_default(&ApiInMemory::new(TestSettings::recommended().policies_with(images)), &private().build());
    let api = api();
    api.put(&json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "sizes"},
        "spec": {"limits": [{"type": "Container", "default": {"memory": "1Gi"}}]}}));
    assert_eq!(api.admit(&private().build(), Call::default()).denial, None);
}

#[test]
fn recovery_rollout_and_controllers_pod_are_admitted() {
    let api = api();
    for (set, _) in refused_servers() {
        let mut restored = set.clone();
        restored["metadata"]["labels"]["velero.io/restore-name"] = json!("monday");
        restored["metadata"]["labels"]["velero.io/backup-name"] = json!("sunday");
        let velero = Call { user: Some("system:serviceaccount:velero:velero"), ..Call::default() };
        assert_eq!(api.admit(&restored, velero).denial, None, "{restored}");

        let mut rolled = set.clone();
        rolled["spec"]["template"]["metadata"]["annotations"] = json!({"step": "2"});
        for update in [&set, &rolled] {
            assert_eq!(api.admit(update, Call::update(&set, "helm")).denial, None, "{update}");
        }

        let owner =
            json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cart", "uid": "1", "controller": true});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": set["spec"]["template"]["spec"],
            "metadata": {"name": "cart-0", "ownerReferences": [owner]}});
        assert_eq!(api.admit(&pod, Call::default()).denial, None, "{pod}");
    }
}

#[test]
fn resilient_denies_no_recovery_for_its_missing_limit() {
    let settings = TestSettings::profile("resilient").with_only(&["memory-limit-missing", "maxmemory-missing"]);
    let api = ApiInMemory::new(settings.policies());
    api.put(&json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-cart-0"},
        "spec": {"dataSource": {"kind": "VolumeSnapshot", "name": "sunday"}}}));
    for set in [replica_of("10.1.2.3"), evicting(), private()] {
        assert!(api.admit(&set.clone().build(), Call::default()).denial.is_some());
        assert_eq!(api.admit(&set.claim("data", "/data", "8Gi").build(), Call::default()).denial, None);
    }
}

#[test]
fn check_and_fix_agree_with_the_webhook() {
    for (set, _) in refused_servers() {
        let report = piped(&["check", "-", "--no-config", "-o", "json"], set.to_string()).json();
        let mut findings = report["findings"].as_array().unwrap().iter();
        let finding = findings.find(|finding| finding["rule"] == "memory-limit-missing").unwrap();
        assert_eq!(finding["action"], "deny", "{finding}");
        let fixed = documents(&fix_stream(&["--no-config"], set.to_string()).out);
        assert_eq!(read_memory(&fixed[0]["spec"]["template"])[0], "-", "{set}");
    }
}
