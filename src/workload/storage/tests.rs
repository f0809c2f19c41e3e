//! Tests of the data directory, volume and claim that are read from a Deployment or StatefulSet.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::kubernetes::{Lookup, ObjectRef, Pointer, Seen, Snapshot};
use crate::workload::{FactName, Needs, Storage, Workload};

fn workload(kind: &str, container: &Value, volumes: &Value, templates: &Value) -> Value {
    let mut redis = json!({"name": "redis", "image": "redis:7.4"});
    redis.as_object_mut().unwrap().extend(container.as_object().unwrap().clone());
    json!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "cart", "namespace": "shop"},
        "spec": {
            "replicas": 3,
            "template": {"spec": {"containers": [redis], "volumes": volumes}},
            "volumeClaimTemplates": templates,
        },
    })
}

fn claim(name: &str, asked: &str, got: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "namespace": "shop"},
        "spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "fast", "resources": {"requests": {"storage": asked}}},
        "status": {"capacity": {"storage": got}},
    })
}

fn snapshot_with(objects: &[Value]) -> Snapshot {
    let mut snapshot = Snapshot::new();
    for object in objects {
        snapshot.insert_object(Arc::new(object.clone()));
    }
    snapshot
}

fn read_server_storage(object: &Value, surroundings: &Snapshot) -> Storage {
    let workload = Workload::read(object, surroundings).unwrap();
    let storage = workload.servers().next().unwrap().storage.clone().unwrap();
    let reported =
        workload.unknown.iter().find(|unknown| unknown.fact == FactName::Storage).map(|unknown| &unknown.needs);
    assert_eq!(reported, storage.needs(), "what is not seen is told");
    storage
}

/// Returns the data directory of a server container. A volume is mounted at `/somewhere`, so that the directory
/// matters.
fn read_directory_of(container: Value) -> Option<String> {
    let mut container = container;
    container["volumeMounts"] = json!([{"name": "data", "mountPath": "/somewhere"}]);
    let object = workload("Deployment", &container, &json!([{"name": "data", "emptyDir": {}}]), &json!([]));
    read_server_storage(&object, &Snapshot::new()).directory.value().cloned()
}

#[test]
fn uses_the_configured_directory_or_the_images_default() {
    for (container, expected) in [
        (json!({}), Some("/data")),
        (json!({"args": ["--dir", "/var/lib/redis/"]}), Some("/var/lib/redis")),
        (json!({"args": ["--dir", "sub"]}), Some("/data/sub")),
        (json!({"workingDir": "/srv"}), Some("/srv")),
        (json!({"workingDir": "/srv", "args": ["--dir", "/data"]}), Some("/data")),
        (json!({"command": ["sh", "-c", "exec redis-server --save 60 1"]}), Some("/data")),
        (json!({"command": ["sh", "-c", "cd /tmp && exec redis-server --save 60 1"]}), Some("/tmp")),
        (json!({"command": ["sh", "-c", "cd /tmp && exec redis-server --dir /data"]}), Some("/data")),
        (json!({"args": ["--dir", "${WHERE}"]}), None),
        (json!({"args": ["/etc/redis/redis.conf"]}), None),
        (json!({"image": "valkey/valkey:8"}), Some("/data")),
        (json!({"image": "mirror.example/redis:7"}), None),
        (json!({"image": "mirror.example/redis:7", "args": ["--dir", "sub"]}), None),
        (json!({"image": "bitnami/redis:7"}), Some("/bitnami/redis/data")),
        (json!({"image": "bitnami/valkey:8"}), Some("/bitnami/valkey/data")),
        (
            json!({"image": "bitnami/redis:7", "env": [{"name": "REDIS_DATA_DIR", "value": "/x"}]}),
            Some("/bitnami/redis/data"),
        ),
        (json!({"image": "bitnami/redis:7", "command": ["redis-server"]}), None),
    ] {
        assert_eq!(read_directory_of(container.clone()).as_deref(), expected, "{container}");
    }
}

#[test]
fn picks_the_longest_mount_path_above_the_directory() {
    let mounts = json!({"volumeMounts": [
        {"name": "all", "mountPath": "/", "readOnly": true},
        {"name": "other", "mountPath": "/dat"},
        {"name": "outer", "mountPath": "/data"},
        {"name": "inner", "mountPath": "/data/sub/", "subPath": "redis"},
    ]});
    let volumes = json!([{"name": "outer", "emptyDir": {}}, {"name": "inner", "hostPath": {"path": "/mnt"}}]);
    let volume_for = |directory: &str| {
        let mut container = mounts.clone();
        container["args"] = json!(["--dir", directory]);
        // The official image has no folder `/database`, so its server would not start.
        container["image"] = json!("mirror.example/redis:7.4");
        let volume =
            read_server_storage(&workload("Deployment", &container, &volumes, &json!([])), &Snapshot::new()).volume;
        assert!(volume.is_known(), "{directory}");
        volume.value().cloned().map(|volume| (volume.name, volume.mount.to_string()))
    };
    let at = |index: usize| format!("/spec/template/spec/containers/0/volumeMounts/{index}");
    assert_eq!(volume_for("/data"), Some(("outer".to_owned(), at(2))));
    assert_eq!(volume_for("/data/sub/deep"), Some(("inner".to_owned(), at(3))));
    assert_eq!(volume_for("/database"), None);
}

#[test]
fn finds_a_volume_at_appendonlydir_or_behind_var_run() {
    let volume_name_for = |args: Value, path: &str| {
        let container = json!({"args": args, "volumeMounts": [
            {"name": "data", "mountPath": path}, {"name": "outer", "mountPath": "/data"},
        ]});
        let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "x"}}, {"name": "outer"}]);
        let volume =
            read_server_storage(&workload("Deployment", &container, &volumes, &json!([])), &Snapshot::new()).volume;
        volume.value().map(|volume| volume.name.clone()).unwrap_or_default()
    };
    assert_eq!(volume_name_for(json!(["--appendonly", "yes"]), "/data/appendonlydir"), "data");
    assert_eq!(volume_name_for(json!(["--appendonly", "no"]), "/data/appendonlydir"), "outer");
    assert_eq!(volume_name_for(json!(["--dir", "/var/run/redis"]), "/run/redis"), "data");
}

#[test]
fn leaves_the_volume_unknown_if_a_script_may_link_the_directory() {
    let is_known = |script: &str| {
        let container =
            json!({"command": ["sh", "-c", script], "volumeMounts": [{"name": "data", "mountPath": "/data"}]});
        let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "x"}}]);
        read_server_storage(&workload("Deployment", &container, &volumes, &json!([])), &Snapshot::new())
            .volume
            .is_known()
    };
    for script in [
        "ln -s /data /var/lib/redis; exec redis-server --dir /var/lib/redis",
        "rm -rf /srv && ln -sfn /data/redis /srv && redis-server --dir /srv/a",
        "/opt/prepare; exec redis-server --dir /srv",
    ] {
        assert!(!is_known(script), "{script}");
    }
    for script in ["mkdir -p /srv; exec redis-server --dir /srv", "ln -s /a /b; exec redis-server --dir /data"] {
        assert!(is_known(script), "{script}");
    }
}

/// Mounts `volume` at `/data`, and returns the name of the volume type that is detected.
fn detect_volume_type(volume: Value) -> String {
    let mut volume = volume;
    volume["name"] = json!("data");
    let container = json!({"volumeMounts": [{"name": "data", "mountPath": "/data"}]});
    let storage =
        read_server_storage(&workload("Deployment", &container, &json!([volume]), &json!([])), &Snapshot::new());
    assert!(storage.volume.is_known());
    storage.volume.value().map_or("none", |volume| volume.source.name()).to_owned()
}

#[test]
fn each_kind_of_volume_is_distinguished() {
    for (volume, expected) in [
        (json!({"persistentVolumeClaim": {"claimName": "x"}}), "claim"),
        (json!({"ephemeral": {"volumeClaimTemplate": {"spec": {}}}}), "ephemeral-claim"),
        (json!({"emptyDir": {"medium": "Memory"}}), "empty-dir"),
        (json!({"emptyDir": null}), "empty-dir"),
        (json!({}), "empty-dir"),
        (json!({"hostPath": {"path": "/mnt"}}), "host-path"),
        (json!({"nfs": {"server": "nas", "path": "/"}}), "other"),
        (json!({"configMap": {"name": "x"}}), "none"),
    ] {
        assert_eq!(detect_volume_type(volume.clone()), expected, "{volume}");
    }
}

fn deployment_with_claim() -> Value {
    let container = json!({"volumeMounts": [{"name": "data", "mountPath": "/data"}]});
    let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "cart"}}]);
    workload("Deployment", &container, &volumes, &json!([]))
}

#[test]
fn a_named_claim_is_found_or_unknown() {
    let storage = read_server_storage(&deployment_with_claim(), &snapshot_with(&[claim("cart", "8Gi", &Value::Null)]));
    let (_, data_claim) = storage.claimed().unwrap();
    assert_eq!(data_claim.storage.as_ref().map(|storage| storage.bytes), Some(8 << 30));
    assert!(data_claim.is_exclusive());
    assert_eq!(data_claim.storage_class.as_deref(), Some("fast"));
    let name = ObjectRef::new("v1", "PersistentVolumeClaim", "shop", "cart");
    let reference = Lookup::Object(name.clone());
    let mut absent = Snapshot::new();
    assert!(Workload::read(&deployment_with_claim(), &absent).unwrap().references.contains(&reference));
    assert_eq!(read_server_storage(&deployment_with_claim(), &absent).needs(), Some(&Needs::object(name.clone())));
    absent.insert(reference, Seen::Absent);
    assert_eq!(read_server_storage(&deployment_with_claim(), &absent).needs(), Some(&Needs::absent(name)));
    assert!(read_server_storage(&deployment_with_claim(), &absent).claimed().is_none());
}

#[test]
fn uses_the_larger_of_a_claims_request_and_capacity() {
    let bytes = |asked: &str, got: Value| {
        let storage = read_server_storage(&deployment_with_claim(), &snapshot_with(&[claim("cart", asked, &got)]));
        storage.claimed().unwrap().1.storage.as_ref().map(|storage| storage.bytes >> 30)
    };
    assert_eq!(bytes("1Gi", json!("100Gi")), Some(100));
    assert_eq!(bytes("8Gi", json!("1Gi")), Some(8), "it grows");
    assert_eq!(bytes("lots", Value::Null), None);
    let storage =
        read_server_storage(&deployment_with_claim(), &snapshot_with(&[claim("cart", "8Gi", &json!("8589934592"))]));
    assert_eq!(storage.claimed().unwrap().1.storage.as_ref().unwrap().text, "8Gi", "as it was written");
    let mut odd = claim("cart", "8Gi", &Value::Null);
    odd["spec"]["accessModes"] = json!([null, "ReadWriteMany", ""]);
    assert_eq!(
        read_server_storage(&deployment_with_claim(), &snapshot_with(&[odd])).claimed().unwrap().1.access_modes,
        ["ReadWriteMany"]
    );
}

fn stateful_set_with_template() -> Value {
    let container = json!({"volumeMounts": [{"name": "data", "mountPath": "/data"}]});
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "4Gi"}}});
    let volumes = json!([{"name": "data", "emptyDir": {}}]);
    workload("StatefulSet", &container, &volumes, &json!([{"metadata": {"name": "data"}, "spec": spec}]))
}

#[test]
fn uses_the_smallest_existing_claim_or_else_the_template() {
    let claim_among = |objects: &[Value]| {
        let storage = read_server_storage(&stateful_set_with_template(), &snapshot_with(objects));
        let (volume, claim) = storage.claimed().unwrap();
        assert_eq!(volume.source.name(), "claim-template", "it wins over a volume of its name");
        (claim.object.name.clone(), claim.storage.as_ref().unwrap().bytes >> 30)
    };
    assert_eq!(claim_among(&[]), ("cart".to_owned(), 4));
    let big = claim("data-cart-0", "16Gi", &Value::Null);
    assert_eq!(claim_among(std::slice::from_ref(&big)), ("data-cart-0".to_owned(), 16));
    let small = claim("data-cart-2", "1Gi", &Value::Null);
    assert_eq!(claim_among(&[big.clone(), small]), ("data-cart-2".to_owned(), 1));
    let unmounted = claim("data-cart-3", "1Gi", &Value::Null);
    assert_eq!(claim_among(&[big, unmounted]), ("data-cart-0".to_owned(), 16), "three replicas");
    let wanted = Workload::read(&stateful_set_with_template(), &Snapshot::new()).unwrap().references;
    let claims =
        wanted.iter().filter(|wanted| matches!(wanted, Lookup::Object(name) if name.name.starts_with("data-")));
    assert_eq!(claims.count(), 1, "only the first is looked up");
}

#[test]
fn matches_a_claim_by_volume_or_by_claim_template() {
    assert!(Workload::mounts_claim(&deployment_with_claim(), "cart"));
    assert!(!Workload::mounts_claim(&deployment_with_claim(), "cart-0"));
    for (name, expected) in [
        ("data-cart-0", true),
        ("data-cart-12", true),
        ("data-cart", false),
        ("data-cart-x", false),
        ("data-cart2-0", false),
        ("data-", false),
    ] {
        assert_eq!(Workload::mounts_claim(&stateful_set_with_template(), name), expected, "{name}");
    }
    let pod = json!({"kind": "Pod", "spec": {"volumes": [{"persistentVolumeClaim": {"claimName": "x"}}]}});
    assert!(Workload::mounts_claim(&pod, "x"));
    assert!(!Workload::mounts_claim(&json!({}), "x"));
}

#[test]
fn leaves_the_volume_unset_without_a_data_mount() {
    let container = json!({"image": "mine/redis-server", "command": ["redis-server"], "volumeMounts": [{"name": "conf", "mountPath": "/data"}]});
    let object = workload("Deployment", &container, &json!([{"name": "conf", "configMap": {"name": "x"}}]), &json!([]));
    let storage = read_server_storage(&object, &Snapshot::new());
    assert!(storage.directory.is_unknown());
    assert!(storage.volume.is_unset());
}

#[test]
fn lists_a_claim_that_is_mounted_outside_the_directory() {
    let container = json!({"args": ["--dir", "/tmp"], "volumeMounts": [
        {"name": "scratch", "mountPath": "/scratch"}, {"name": "data", "mountPath": "/data"},
    ]});
    let volumes =
        json!([{"name": "scratch", "emptyDir": {}}, {"name": "data", "persistentVolumeClaim": {"claimName": "cart"}}]);
    let storage = read_server_storage(&workload("Deployment", &container, &volumes, &json!([])), &Snapshot::new());
    let missed: Vec<&str> = storage.missed.iter().map(Pointer::as_str).collect();
    assert_eq!(missed, ["/spec/template/spec/containers/0/volumeMounts/1"]);
}

#[test]
fn looks_up_the_claim_in_the_same_round_as_the_config_map() {
    let mut object = deployment_with_claim();
    let pod = &mut object["spec"]["template"]["spec"];
    pod["containers"][0]["args"] = json!(["/conf/redis.conf"]);
    pod["containers"][0]["volumeMounts"].as_array_mut().unwrap().push(json!({"name": "conf", "mountPath": "/conf"}));
    pod["volumes"].as_array_mut().unwrap().push(json!({"name": "conf", "configMap": {"name": "conf"}}));
    let wanted = Workload::read(&object, &Snapshot::new()).unwrap().references;
    let looks_up = |kind: &str| wanted.iter().any(|wanted| matches!(wanted, Lookup::Object(name) if name.kind == kind));
    assert!(looks_up("ConfigMap") && looks_up("PersistentVolumeClaim"), "{wanted:?}");
}
