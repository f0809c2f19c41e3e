//! What was said wrong, or not at all, of manifests in incidents and in trials of Plimsoll. The first line of each file in
//! `tests/fixtures/cases` says what is right.

use serde_json::{Value, json};

use crate::support::command::{Answer, piped, plimsoll};
use crate::support::repository::{Repository, answer};
use crate::support::statefulset::statefulset;

fn run(command: &str, case: &str) -> Answer {
    plimsoll(&[command, &format!("tests/fixtures/cases/{case}")])
}

fn check_details(case: &str) -> Answer {
    plimsoll(&["check", "--details", &format!("tests/fixtures/cases/{case}")])
}

/// Fails where not all of these are said, on either stream.
#[track_caller]
fn says(answer: &Answer, parts: &[&str]) {
    for part in parts {
        assert!(answer.err.contains(part) || answer.out.contains(part), "no `{part}` in\n{}{}", answer.err, answer.out);
    }
}

/// Fails where one of these is said.
#[track_caller]
fn is_silent_on(answer: &Answer, parts: &[&str]) {
    // A rule that is named as not checked says nothing.
    let lines = answer.err.lines().chain(answer.out.lines());
    let said: Vec<&str> = lines.filter_map(|line| line.split("; not checked").next()).collect();
    for part in parts {
        assert!(said.iter().all(|line| !line.contains(part)), "`{part}` in\n{}{}", answer.err, answer.out);
    }
}

#[test]
fn unsupported_kinds_and_removed_api_versions_are_reported_once() {
    let unknown = "DaemonSet shop/cart: may run Redis, but a DaemonSet of apps.kruise.io/v1alpha1 is not judged";
    for (case, said) in [
        ("kinds/unknown-kind.yaml", unknown),
        ("kinds/apps-v1beta1.yaml", "no API server serves apps/v1beta1 any more; judged as apps/v1"),
        ("kinds/extensions-deployment.yaml", "no API server serves extensions/v1beta1 any more; judged as apps/v1"),
        (
            "operators/other-operator.yaml",
            "Valkey shop/cart: not judged: its Redis operator (hyperspike.io) is not supported",
        ),
    ] {
        for command in ["check", "inspect", "try"] {
            let answer = run(command, case);
            // `try` wraps its lines.
            let words: Vec<&str> = answer.err.split_whitespace().chain(answer.out.split_whitespace()).collect();
            assert_eq!(words.join(" ").matches(said).count(), 1, "{command} {case}: {}{}", answer.err, answer.out);
        }
    }
    assert_eq!(plimsoll(&["check", "--strict", "tests/fixtures/cases/kinds/unknown-kind.yaml"]).code, 1);
    says(&run("check", "kinds/unknown-kind.yaml"), &["0 Redis workloads in 1 object: 1 not judged"]);
    says(&run("check", "kinds/extensions-deployment.yaml"), &["Deployment shop/cart", "memory-limit-missing"]);
    says(&run("check", "kinds/rejson.yaml"), &["1 Redis workload", "cannot determine role"]);
}

#[test]
fn try_names_the_only_overlay_if_it_cannot_be_built() {
    let Some(repository) = Repository::with_tools("cases::try_names_the_only_overlay", &[]) else { return };
    repository.write("kustomization.yaml", include_str!("../../fixtures/cases/kinds/kustomization.yaml"));
    let answer = answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["try", "."]));
    says(&answer, &["kustomization.yaml:1:1", "Nothing to try"]);
}

#[test]
fn check_and_the_webhooks_agree_on_every_kind_of_workload() {
    for (version, kind, is_patched) in [
        ("apps/v1", "Deployment", true),
        ("apps/v1", "DaemonSet", true),
        ("argoproj.io/v1alpha1", "Rollout", true),
        ("apps.kruise.io/v1beta1", "StatefulSet", true),
        ("apps.kruise.io/v1alpha1", "CloneSet", true),
        ("apps.openshift.io/v1", "DeploymentConfig", true),
        ("apps/v1", "ReplicaSet", false),
        ("v1", "ReplicationController", false),
    ] {
        for (args, action, result) in [
            (["--port", "none"], "webhook: denies", " refused\n"),
            (["--port", "1"], "webhook: fixes", "changed on its way"),
        ] {
            let mut object = statefulset("cart").namespace("shop").args(&args).build_as(kind);
            object["apiVersion"] = json!(version);
            let checked = piped(&["check", "-", "--details"], object.to_string()).out;
            let tried = piped(&["try", "-"], object.to_string()).out;
            let expected = is_patched || action == "webhook: denies";
            assert_eq!([checked.contains(action), tried.contains(result)], [expected; 2], "{checked}{tried}");
            assert!(!tried.contains("gave no answer"), "{tried}");
        }
    }
}

#[test]
fn no_patch_is_promised_for_a_version_that_is_not_served() {
    let answer = check_details("kinds/apps-v1beta1.yaml");
    says(&answer, &["once the apiVersion is apps/v1"]);
    is_silent_on(&answer, &["webhook: fixes"]);
}

#[test]
fn duplicate_keys_and_merge_conflicts_are_not_misdiagnosed() {
    let twice = plimsoll(&["check", "--all", "tests/fixtures/cases/yaml/duplicate-key-beside-braces.yaml"]);
    says(
        &twice,
        &["duplicate-key-beside-braces.yaml:17:3: spec.replicas: key `replicas` is duplicated", "first on line 16"],
    );
    is_silent_on(&twice, &["template"]);
    let conflict = run("check", "yaml/conflict-across-documents.yaml");
    says(&conflict, &[":2:1: a merge conflict", ":7:1: a merge conflict"]);
    is_silent_on(&conflict, &["indent"]);
}

#[test]
fn two_objects_of_one_name_in_a_folder_are_both_judged() {
    let answer = run("check", "yaml/same-name-one-folder");
    says(&answer, &["a-dev.yaml:2:1: Deployment cart is defined again at", "2 Redis workloads in 2 objects: 5 high"]);
    is_silent_on(&answer, &["unreadable"]);
}

#[test]
fn servers_and_their_separate_sentinels_form_one_topology() {
    let answer = run("inspect", "topology/sentinel-in-own-deployment.yaml");
    assert_eq!(answer.out.matches("topology        sentinel, 3 replicas").count(), 2, "{}", answer.out);
    says(&answer, &["those of Deployment shop/watch"]);
}

#[test]
fn sentinels_of_one_master_are_counted_across_workloads() {
    for case in ["a-sentinel-in-each-zone", "sentinels-beside-servers-and-an-arbiter"] {
        let path = format!("tests/fixtures/cases/topology/{case}.yaml");
        let answer = plimsoll(&["check", "--profile", "production", &path]);
        is_silent_on(&answer, &["quorum", "too-few-sentinels", "deny"]);
    }
    // One of them alone may still be a part of a set: that is told, and never denied.
    let zones = std::fs::read_to_string("tests/fixtures/cases/topology/a-sentinel-in-each-zone.yaml").unwrap();
    let first: Vec<&str> = zones.split("---").take(2).collect();
    let alone = piped(&["check", "-", "--details", "--profile", "production"], first.join("---"));
    says(&alone, &["quorum 2 of 1 Sentinel: unless others watch the same master"]);
    is_silent_on(&alone, &["too-few-sentinels", "webhook: denies"]);
}

#[test]
fn memory_placeholder_is_unknown_not_invalid_or_missing() {
    for memory in ["${REDIS_MEM}", "{{ redis_mem }}"] {
        let resources = json!({"requests": {"memory": memory}, "limits": {"memory": memory}});
        let mut set = statefulset("cart").args(&["--maxmemory", "700mb"]).build();
        set["spec"]["template"]["spec"]["containers"][0]["resources"] = resources;
        let answer = piped(&["check", "-", "--profile", "production"], set.to_string());
        says(&answer, &["cannot determine memory: the request or limit is a placeholder"]);
        is_silent_on(&answer, &["memory-quantity-invalid", "memory-limit-missing", "memory-request-missing"]);
    }
}

#[test]
fn boolean_argument_is_reported_only_as_a_type_error() {
    let mut set = statefulset("cart").args(&["--maxmemory", "700mb", "--appendonly"]).build();
    set["spec"]["template"]["spec"]["containers"][0]["args"].as_array_mut().unwrap().push(json!(false));
    let answer = piped(&["check", "-"], set.to_string());
    says(&answer, &["refuses true or false", "write it in quotes"]);
    is_silent_on(&answer, &["config-not-accepted", "must be one of"]);
}

#[test]
fn missing_config_map_key_is_reported_and_binary_data_is_read() {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"redis.config": "maxmemory 700mb"}});
    let volume = json!({"name": "c", "configMap": {"name": "c"}});
    let items =
        json!({"name": "c", "configMap": {"name": "c", "items": [{"key": "redis.conf", "path": "redis.conf"}]}});
    for (volume, mount) in [
        (&volume, json!({"name": "c", "mountPath": "/etc/redis/redis.conf", "subPath": "redis.conf"})),
        (&volume, json!({"name": "c", "mountPath": "/etc/redis"})),
        (&items, json!({"name": "c", "mountPath": "/etc/redis"})),
    ] {
        let mut set = statefulset("cart").args(&["/etc/redis/redis.conf"]).build();
        let spec = &mut set["spec"]["template"]["spec"];
        spec["volumes"] = json!([volume]);
        spec["containers"][0]["volumeMounts"] = json!([mount]);
        let answer = piped(&["check", "-"], format!("{map}\n---\n{set}"));
        says(&answer, &["key redis.conf is missing from ConfigMap c, which has redis.config"]);
        is_silent_on(&answer, &["maxmemory-missing"]);
    }
    let encoded = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "binaryData": {"redis.conf": "bWF4bWVtb3J5IDcwMG1iCg=="}});
    let mut set = statefulset("cart").args(&["/etc/redis/redis.conf"]).build();
    let spec = &mut set["spec"]["template"]["spec"];
    spec["volumes"] = json!([volume]);
    spec["containers"][0]["volumeMounts"] = json!([{"name": "c", "mountPath": "/etc/redis"}]);
    says(&piped(&["inspect", "-"], format!("{encoded}\n---\n{set}")), &["maxmemory       700mb"]);
}

#[test]
fn messages_on_unseen_services_and_volumes_do_not_claim_absence() {
    let service = plimsoll(&["check", "--all", "tests/fixtures/cases/messages/service-not-among-files.yaml"]);
    says(&service, &["low     governing-service-missing", "Service redis, which is not among the files given"]);
    is_silent_on(&service, &["not in the namespace", "high"]);
    let production = ["check", "--profile", "production", "tests/fixtures/cases/messages/service-not-among-files.yaml"];
    is_silent_on(&plimsoll(&production), &["deny"]);
    let claim = run("inspect", "messages/claim-template-config.yaml");
    says(&claim, &["unknown: depends on /etc/redis/redis.conf, which is on the volume of claim template conf"]);
    is_silent_on(&claim, &["does not have", "has no volume"]);
    is_silent_on(&run("check", "messages/no-servicename.yaml"), &["of that name"]);
}

#[test]
fn misplaced_memory_and_cpu_fields_are_reported() {
    let answer = run("check", "incidents/misplaced-resources.yaml");
    says(&answer, &["container redis", "memory-limit-missing", "memory-request-missing"]);
    for (line, field) in [("17:21", "memory"), ("18:18", "cpu")] {
        says(
            &answer,
            &[&format!("{line}: StatefulSet shop/basket: `resources.{field}` is not a field of container redis")],
        );
    }
}

#[test]
fn inspect_shows_limit_range_defaults_with_their_origin() {
    let answer = run("inspect", "incidents/limit-range-defaults.yaml");
    let given = "request 128Mi, limit 512Mi, from LimitRange team-a/defaults /spec/limits/0 (";
    says(&answer, &[given, "incidents/limit-range-defaults.yaml:5:"]);
}

/// The right value of each start and image stands in the first line of its file.
#[test]
fn start_commands_from_incidents_are_modelled_correctly() {
    let cgroup = run("check", "incidents/maxmemory-from-cgroup.yaml");
    says(&cgroup, &["cannot determine maxmemory: depends on the value that maxmemory gets at startup"]);
    is_silent_on(&cgroup, &["maxmemory-missing", "fix (safe)", "maxmemory-policy", "refuse"]);
    let replaced = run("check", "incidents/stack-args-replace-start.yaml");
    says(&replaced, &["the image's start script, which `args` replace (it takes options from REDIS_ARGS)"]);
    is_silent_on(&replaced, &["maxmemory-missing", "maxmemory-above-ratio"]);
    says(&run("check", "incidents/stack-without-maxmemory.yaml"), &["add `--maxmemory 1944mb` to env REDIS_ARGS"]);
    for case in ["incidents/script-hands-on-parameters.yaml", "incidents/shell-splits-variable.yaml"] {
        says(&run("inspect", case), &["maxmemory       700mb"]);
        is_silent_on(&run("check", case), &["config-not-accepted", "cannot determine"]);
    }
    says(&run("inspect", "config/bitnami-aof-default.yaml"), &["persistence     aof"]);
}

#[test]
fn sentinel_monitoring_a_hostname_without_resolve_hostnames_is_denied() {
    let answer = check_details("config/sentinel-hostname.yaml");
    says(
        &answer,
        &["config-not-accepted", "a host name needs the line `sentinel resolve-hostnames yes`", "webhook: denies"],
    );
}

#[test]
fn sentinel_before_redis_6_2_needs_no_resolve_hostnames() {
    let case = std::fs::read_to_string("tests/fixtures/cases/config/sentinel-hostname.yaml").unwrap();
    let answer = piped(&["check", "-"], case.replace("redis:6.2.14", "redis:6.0.20"));
    says(&answer, &["finding"]);
    is_silent_on(&answer, &["a host name needs"]);
}

#[test]
fn limit_range_default_request_below_its_limit_is_reported() {
    let answer = run("check", "incidents/limit-range-defaults.yaml");
    says(&answer, &["memory request 128Mi is below the limit 512Mi; a LimitRange gives both", "maxmemory-above-ratio"]);
}

/// What `check` says of a Redis whose container has these fields, and whose ConfigMap `conf` is mounted at /conf.
fn said_of(fields: &Value) -> Answer {
    let set = statefulset("cart").volume("conf", "/conf", json!({"configMap": {"name": "conf", "optional": true}}));
    let mut set = set.build();
    let container = set["spec"]["template"]["spec"]["containers"][0].as_object_mut().unwrap();
    container.remove("args");
    container.extend(fields.as_object().unwrap().clone());
    piped(&["check", "-"], set.to_string())
}

#[test]
fn maxmemory_from_an_unread_source_is_unknown_not_missing() {
    let secret = json!([{"secretRef": {"name": "flags"}}]);
    for (fields, needs) in [
        (json!({"image": "bitnami/redis:8.0", "envFrom": secret}), "depends on the value of REDIS_EXTRA_FLAGS"),
        (json!({"image": "valkey/valkey:8", "envFrom": secret}), "depends on the value of VALKEY_EXTRA_FLAGS"),
        (json!({"args": ["/conf/redis.conf"]}), "ConfigMap conf was not read"),
    ] {
        let answer = said_of(&fields);
        says(&answer, &["maxmemory", needs]);
        is_silent_on(&answer, &["maxmemory-missing"]);
    }
    // Nor is it certain that such a script starts a server.
    let answer = said_of(&json!({"command": ["sh", "/conf/start.sh"]}));
    says(&answer, &["cannot determine role: ConfigMap conf"]);
    is_silent_on(&answer, &["maxmemory-missing", "memory-limit"]);
}

#[test]
fn unknown_launcher_is_reported_as_a_possible_redis_server() {
    for command in [
        json!(["/usr/local/bin/start-redis.sh"]),
        json!(["perl", "-e", "exec 'redis-server'"]),
        json!(["/opt/launcher", "redis-server", "--maxmemory", "1gb"]),
        json!(["sh", "-c", format!("redis-server # {}", "x".repeat(300_000))]),
    ] {
        says(
            &said_of(&json!({"command": command})),
            &["1 Redis workload", "whether this container runs a Redis server"],
        );
    }
    for command in [json!(["redis-cli", "ping"]), json!(["sleep", "infinity"])] {
        says(&said_of(&json!({"command": command})), &["0 Redis workloads"]);
    }
    // The name behind an option is that of a host.
    let client = json!({"image": "shop/cart:1", "name": "cart", "command": ["/cart", "--cache", "redis-server"]});
    says(&said_of(&client), &["0 Redis workloads"]);
}
