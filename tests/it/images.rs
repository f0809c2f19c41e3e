//! Images other than Docker Hub's `redis`, from a manifest to the stored object: `tests/fixtures/cases/charts`, and the
//! `images` of a policy.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use plimsoll::patch::ownership::{roll_out, still_owned};
use plimsoll::policy::Policies;
use plimsoll::workload::{Role, Workload};
use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll, root};
use crate::support::left_out::left_out;
use crate::support::namespace::Namespace;
use crate::support::policy::{only, policies_with_only};
use crate::support::redis::Redis;
use crate::support::releases::documents;

const CONTAINER: &str = "/spec/template/spec/containers/0";
const MAXMEMORY_RULES: [&str; 3] = ["maxmemory-missing", "maxmemory-policy-missing", "maxmemory-above-ratio"];

fn path_of(case: &str) -> String {
    format!("tests/fixtures/cases/charts/{case}.yaml")
}

/// The workload of a case, and a namespace with its other objects in which only these rules are on.
fn case(name: &str, profile: &str, rules: &[&str]) -> (Value, Namespace) {
    let mut namespace = Namespace::with_only(profile, rules);
    let mut objects = documents(&fs::read_to_string(root().join(path_of(name))).unwrap());
    for object in &mut objects {
        object["metadata"]["namespace"] = json!("shop");
    }
    let workload = objects.remove(objects.iter().position(|object| object.pointer(CONTAINER).is_some()).unwrap());
    for object in objects {
        namespace.snapshot.insert_object(Arc::new(object));
    }
    (workload, namespace)
}

fn container(object: &Value) -> &Value {
    object.pointer(CONTAINER).unwrap()
}

/// The object with one field of its first container set.
fn with(object: &Value, field: &str, value: impl Into<Value>) -> Value {
    let mut object = object.clone();
    object.pointer_mut(CONTAINER).unwrap()[field] = value.into();
    object
}

fn rules_found(namespace: &Namespace, object: &Value) -> Vec<String> {
    namespace.judge(object).iter().map(|judged| judged.finding.rule.to_string()).collect()
}

/// sclorg's image with a file of the user's in the place of its own.
fn sclorg_with_own_file() -> (Value, Namespace) {
    let (object, mut namespace) = case("image-sclorg", "baseline", &MAXMEMORY_RULES);
    let mut object = with(&object, "volumeMounts", json!([{"name": "conf", "mountPath": "/etc/redis"}]));
    object["spec"]["template"]["spec"]["volumes"] = json!([{"name": "conf", "configMap": {"name": "conf"}}]);
    namespace.snapshot.insert_object(Arc::new(json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "conf", "namespace": "shop"},
        "data": {"redis.conf": "appendonly no\n"},
    })));
    (object, namespace)
}

#[test]
fn maxmemory_is_set_in_the_args_or_variable_that_each_image_reads() {
    let flags = |name: &str| json!({"name": name, "value": "--maxmemory 384mb"});
    for (name, at, expected) in [
        ("image-harbor", "/args", json!(["redis-server", "/etc/redis.conf", "--maxmemory", "384mb"])),
        ("image-old-run-sh", "/env/1", flags("REDIS_EXTRA_FLAGS")),
        ("image-valkey-from-ghcr", "/env/0", flags("VALKEY_EXTRA_FLAGS")),
    ] {
        let (object, mut namespace) = case(name, "baseline", &MAXMEMORY_RULES);
        let (stored, _) = namespace.apply(&object, None);
        assert_eq!(container(&stored).pointer(at), Some(&expected), "{name}");
        assert!(!rules_found(&namespace, &stored).contains(&"maxmemory-missing".to_owned()), "{name}");
    }
}

#[test]
fn harbor_default_command_is_added_and_removed_with_owned_directives() {
    // The profile adds two directives.
    let (object, mut namespace) = case("image-harbor", "cache", &MAXMEMORY_RULES);
    let (stored, _) = namespace.apply(&object, None);
    assert_eq!(container(&stored)["args"].as_array().unwrap().len(), 6, "{stored}");
    for again in [&object, &*stored] {
        assert_eq!(namespace.apply(again, Some(&stored)).0, stored);
    }
    assert_eq!(container(&roll_out(&stored, still_owned(&stored)).object), container(&object));

    // Helm's merge keeps our args in the request; `kubectl replace` does not.
    for base in [&object, &*stored] {
        let mut first_args = |field: &str, value: Value| {
            let (after, _) = namespace.apply(&with(base, field, value), Some(&stored));
            let args = container(&after)["args"].as_array().unwrap().iter().map(|word| word.as_str().unwrap());
            args.take(4).collect::<Vec<_>>().join(" ")
        };
        let larger = json!({"requests": {"memory": "256Mi"}, "limits": {"memory": "1Gi"}});
        assert_eq!(first_args("resources", larger), "redis-server /etc/redis.conf --maxmemory 768mb");
        let valkey = json!("goharbor/valkey-photon:v2.16.0");
        assert_eq!(first_args("image", valkey), "valkey-server /etc/redis.conf --maxmemory 384mb");
        assert!(first_args("image", json!("redis:7.4")).starts_with("--maxmemory 384mb"));
    }
}

#[test]
fn user_written_default_command_is_kept_when_owned_directives_are_removed() {
    let (object, mut namespace) = case("image-harbor", "baseline", &MAXMEMORY_RULES);
    let object = with(&object, "args", json!(["redis-server", "/etc/redis.conf"]));
    let (stored, _) = namespace.apply(&object, None);
    assert_eq!(container(&stored)["args"], json!(["redis-server", "/etc/redis.conf", "--maxmemory", "384mb"]));
    assert_eq!(container(&roll_out(&stored, still_owned(&stored)).object), container(&object));
}

#[test]
fn sclorg_image_is_checked_as_a_server_but_not_patched() {
    let (object, mut namespace) = case("image-sclorg", "baseline", &MAXMEMORY_RULES);
    let workload = Workload::read(&object, &namespace.snapshot).unwrap();
    assert_eq!(workload.containers[0].role, Role::Server);
    assert_eq!(container(&namespace.apply(&object, None).0), container(&object));
    let too_high = with(&object, "args", json!(["run-redis", "--maxmemory", "1gb"]));
    assert!(rules_found(&namespace, &too_high).contains(&"maxmemory-above-ratio".to_owned()));
}

/// A real server gets the file and then the stored words, as the images give them.
#[test]
fn real_server_accepts_the_patched_arguments() {
    if std::process::Command::new("redis-server").arg("--version").output().is_err() {
        return left_out("real_server_accepts_the_patched_arguments", "no redis-server is installed");
    }
    for ((object, mut namespace), command, own_options) in [
        (case("image-harbor", "baseline", &MAXMEMORY_RULES), &["redis-server", "/etc/redis.conf"][..], &[][..]),
        (sclorg_with_own_file(), &["run-redis"], &["--daemonize", "no"]),
    ] {
        let (stored, _) = namespace.apply(&object, None);
        let args = container(&stored)["args"].as_array().unwrap();
        let args: Vec<&str> = args.iter().map(|word| word.as_str().unwrap()).collect();
        let options = [own_options, args.strip_prefix(command).unwrap()].concat();
        let server = Redis::start_as(Path::new("redis-server"), &options, "appendonly no");
        assert_eq!(server.cli(&["config", "get", "maxmemory"]).trim(), format!("maxmemory\n{}", 384 << 20));
    }
}

#[test]
fn data_directory_and_persistence_follow_the_image() {
    let rules = ["dir-off-volume", "storage-ephemeral"];
    for (name, directory, persistence, found) in [
        ("stack-wrapper-overrides-dir", "/var/lib/redis-stack", "both", &["dir-off-volume"][..]),
        ("bitnami-data-dir", "/bitnami/redis/data", "aof", &["dir-off-volume"]),
        ("bitnami-cache", "/bitnami/redis/data", "none", &[]),
        ("bitnami-aof-off", "/bitnami/redis/data", "none", &[]),
    ] {
        let (object, namespace) = case(name, "production", &rules);
        let server = Workload::read(&object, &namespace.snapshot).unwrap().containers.remove(0);
        assert_eq!(server.storage.unwrap().directory.value().unwrap(), directory, "{name}");
        assert_eq!(server.config.unwrap().persistence.value().unwrap().name(), persistence, "{name}");
        assert_eq!(rules_found(&namespace, &object), found, "{name}");
    }
}

#[test]
fn probe_script_timeout_is_raised_whatever_the_script_name() {
    let (object, mut namespace) = case("vendored-health-script-timeout", "baseline", &["probe-timeout-short"]);
    let (stored, verdict) = namespace.apply(&object, None);
    assert_eq!(container(&stored)["readinessProbe"]["exec"]["command"][2], "/health/ready.sh 5");
    assert_eq!(verdict.warnings, Vec::<String>::new());
    assert_eq!(namespace.apply(&object, Some(&stored)).0, stored);

    namespace.snapshot.insert_object(Arc::new(json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cache-health", "namespace": "shop"},
        "data": {"ready.sh": "timeout 1 redis-cli ping"},
    })));
    let fix = namespace.judge(&object).remove(0).finding.fix.unwrap();
    assert_eq!((fix.description.as_str(), fix.edits.len()), ("raise the `timeout` in /health/ready.sh to 5 s", 0));
}

fn images_like(like: &str) -> String {
    format!("images: [{{match: 'registry.example.com/team/redis*', like: '{like}'}}]")
}

#[test]
fn private_image_is_patched_like_the_image_it_is_mapped_to() {
    for (like, field, expected) in [
        ("redis", "args", json!(["--maxmemory", "384mb"])),
        ("bitnami/redis", "env", json!([{"name": "REDIS_EXTRA_FLAGS", "value": "--maxmemory 384mb"}])),
        ("goharbor/redis-photon", "args", json!(["redis-server", "/etc/redis.conf", "--maxmemory", "384mb"])),
    ] {
        let (object, mut namespace) = case("image-private", "baseline", &MAXMEMORY_RULES);
        assert_eq!(namespace.apply(&object, None).0["spec"], object["spec"]);
        namespace.policies = policies_with_only("baseline", &MAXMEMORY_RULES, &images_like(like));
        let (stored, _) = namespace.apply(&object, None);
        assert_eq!(stored["spec"], with(&object, field, expected)["spec"], "{like}");
        assert_eq!(namespace.apply(&object, Some(&stored)).0["spec"], stored["spec"], "{like}");
        // Taking the entry out of the policy restarts nothing.
        namespace.policies = policies_with_only("baseline", &MAXMEMORY_RULES, "");
        assert_eq!(namespace.apply(&object, Some(&stored)).0["spec"], stored["spec"], "{like}");
    }
}

#[test]
fn image_mapping_comes_only_from_the_effective_policy() {
    let (object, mut namespace) = case("image-private", "baseline", &MAXMEMORY_RULES);
    let policy = |name: &str, spec: &str| {
        (
            name.to_owned(),
            only("baseline", &MAXMEMORY_RULES, spec).replace("{name: only}", &format!("{{name: {name}}}")),
        )
    };
    let images = images_like("redis");
    for (higher, is_patched) in [
        ("match: {namespaces: [shop]}".to_owned(), false),
        ("match: {namespaces: [other]}".to_owned(), true),
        ("match: {topologies: [cluster]}".to_owned(), true),
        (format!("match: {{flavours: [official]}}\n{images}"), true),
    ] {
        let files = [policy("low", &images), policy("high", &format!("priority: 1\n{higher}"))];
        namespace.policies = Policies::parse(&files).unwrap();
        assert_eq!(container(&namespace.apply(&object, None).0).get("args").is_some(), is_patched, "{higher}");
    }
}

#[test]
fn image_mapping_never_exempts_a_workload_from_denial() {
    let (object, mut namespace) = case("image-private", "production", &MAXMEMORY_RULES);
    let object = with(&object, "args", json!(["--maxmemory", "1gb"]));
    for image in ["registry.example.com/team/redis:7.4", "redis:7.4"] {
        for like in ["redis", "bitnami/redis", "bitnami/redis-sentinel", "redis/redis-stack", "goharbor/redis-photon"] {
            let images = format!("images: [{{match: '*redis', like: {like}}}]");
            namespace.policies = policies_with_only("production", &MAXMEMORY_RULES, &images);
            let denial = namespace.apply(&with(&object, "image", image), None).1.denial;
            assert!(format!("{denial:?}").contains("maxmemory-above-ratio"), "{image} like {like}: {denial:?}");
        }
    }
}

#[test]
fn check_and_audit_read_the_images_of_a_policy() {
    let (policy, manifest) = ("tests/fixtures/policies/images.yaml", path_of("image-private"));
    for command in [&["check", &manifest][..], &["audit", "-A", "--from-dump", &manifest]] {
        let maxmemory_missing = |more: &[&str]| {
            let report = plimsoll(&[command, more, &["-o", "json"]].concat()).json();
            report["summary"]["byRule"]["maxmemory-missing"].as_u64()
        };
        assert_eq!(maxmemory_missing(&[]), None, "{command:?}");
        assert_eq!(maxmemory_missing(&["--policy", policy]), Some(1), "{command:?}");
    }
}

#[test]
fn invalid_image_mapping_is_rejected_with_its_field_path() {
    let policy = only("baseline", &[], "images:\n  - {match: 'registry.example.com/*', like: nginx}");
    let answer = piped(&["policy", "check", "-"], policy);
    assert_ne!(answer.code, 0);
    let said = format!("{}{}", answer.out, answer.err);
    for expected in
        ["spec.images[0].match", "images of any name", "spec.images[0].like", "`nginx` is not a Redis image"]
    {
        assert!(said.contains(expected), "{expected}: {said}");
    }
}
