//! `plimsoll check`: which objects belong together, among files, folders and namespaces.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::check::{check, check_files, exits, good, rules, service_with_address, stream};
use crate::support::command::piped;
use crate::support::statefulset::{headless_service, in_namespace, statefulset};

fn write(folder: &Path, path: &str, objects: &[Value]) {
    let path = folder.join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, stream(objects)).unwrap();
}

#[test]
fn workload_uses_the_service_from_its_own_folder() {
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), "dev/redis.yaml", &[good("a").build()]);
    write(folder.path(), "dev/service.yaml", &[service_with_address("a")]);
    write(folder.path(), "prod/redis.yaml", &[good("a").build()]);
    write(folder.path(), "prod/service.yaml", &[headless_service("a")]);
    let answer = check_files(&[folder.path().to_str().unwrap()], &["-o", "json"]);
    assert_eq!(answer.err, "", "the same name in two folders is no repeat");
    assert_eq!(answer.json()["summary"]["workloads"], 2);
    assert_eq!(rules(&answer), ["governing-service-not-headless"]);
    let file = answer.json()["findings"][0]["file"].as_str().unwrap().to_owned();
    assert!(file.ends_with("dev/service.yaml"), "{file}");
}

#[test]
fn last_duplicate_service_wins_with_a_note() {
    let objects = [service_with_address("a"), good("a").build(), headless_service("a")];
    let answer = check(&objects, &["-o", "json"]);
    exits(&answer, 0);
    assert_eq!(
        answer.err,
        "plimsoll: <stdin>:2:1: Service a is defined again at <stdin>:6; applied together, only that one counts\n"
    );
    exits(&check(&objects, &["--strict"]), 0);
}

#[test]
fn namespace_flag_applies_to_objects_without_a_namespace() {
    let objects = [good("a").build(), in_namespace(headless_service("a"), "shop")];
    assert_eq!(rules(&check(&objects, &["-o", "json", "-n", "other"])), ["governing-service-missing"]);
    let answer = check(&objects, &["-o", "json", "-n", "shop"]);
    assert_eq!(rules(&answer), [""; 0]);
}

#[test]
fn pod_is_not_counted_separately_if_its_owner_is_present() {
    let mut pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "a-0", "ownerReferences": [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "a", "controller": true}]},
        "spec": good("a").build()["spec"]["template"]["spec"],
    });
    let answer = check(&[good("a").build(), headless_service("a"), pod.clone()], &["-o", "json"]);
    assert_eq!(answer.json()["summary"]["workloads"], 1);
    assert_eq!(check(&[pod.clone()], &["-o", "json"]).json()["summary"]["workloads"], 1);
    let deployment = good("b").build_as("Deployment");
    pod["metadata"]["ownerReferences"][0] = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "b-7d9f"});
    assert_eq!(check(&[deployment, pod], &["-o", "json"]).json()["summary"]["workloads"], 1);
}

#[test]
fn a_replica_with_an_unrelated_name_is_found_by_every_address_of_its_master() {
    let mut writer = service_with_address("cart");
    writer["metadata"]["name"] = json!("writer");
    writer["spec"]["clusterIP"] = json!("10.0.0.7");
    for (host, is_replica) in [
        ("cart-0.cart", true),
        ("writer", true),
        ("10.0.0.7", true),
        ("$(WRITER_SERVICE_HOST)", true),
        ("ledger", false),
    ] {
        let mirror = statefulset("mirror").args(&["--replicaof", host, "6379"]).build();
        let objects = [statefulset("cart").build(), headless_service("cart"), writer.clone(), mirror];
        let out = piped(&["check", "-", "-o", "json"], stream(&objects)).out;
        assert_eq!(out.contains("give its replicas `masterauth`"), is_replica, "{host}: {out}");
    }
}
