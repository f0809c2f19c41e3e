//! Tests a server's configuration and delivery for each image and manifest. The expected values follow the images' own
//! scripts, which the flavours' files cite.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::kubernetes::Snapshot;
use crate::workload::flavours::Flavour;
use crate::workload::{Delivery, Fact, Role, Workload};

const FLAGS: &str = "REDIS_EXTRA_FLAGS";

/// Reads a Pod with one server, built from `image` and the fields in `container`. The Pod has the ConfigMap `c` as a
/// volume.
fn read(image: &str, container: Value) -> Workload {
    let mut container = container;
    container["name"] = json!("redis");
    container["image"] = json!(image);
    let files = json!({
        "redis.conf": "maxmemory 700mb\n", "overrides.conf": "maxmemory 100mb\n", "flags": "--maxmemory 300mb\n",
        "REDIS_ARGS": "--requirepass abc", FLAGS: "--timeout 300\n",
    });
    let volumes = json!([{"name": "c", "configMap": {"name": "c"}}]);
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "cache", "namespace": "shop"},
        "spec": {"containers": [container], "volumes": volumes},
    });
    let mut surroundings = Snapshot::new();
    surroundings.insert_object(Arc::new(json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c", "namespace": "shop"}, "data": files,
    })));
    Workload::read(&pod, &surroundings).unwrap_or_else(|| panic!("no Redis: {pod}"))
}

/// Describes a server's maxmemory, persistence and delivery, as in `700mb, rdb, by args`.
fn describe_server(image: &str, container: Value) -> String {
    let workload = read(image, container);
    let server = &workload.containers[0];
    assert_eq!(server.role, Role::Server, "{image}");
    let config = server.config.as_ref().unwrap();
    let maxmemory = match &config.maxmemory {
        Fact::Set(setting) => format!("{}mb", setting.value >> 20),
        Fact::Unset => "none".to_owned(),
        Fact::Unknown(_) => "unknown".to_owned(),
    };
    let persistence = config.persistence.value().map_or("unknown", |persistence| persistence.name());
    let delivery = match &server.delivery {
        Delivery::Args => "args",
        Delivery::Env(name) => name,
        Delivery::Script => "script",
        Delivery::Overlay(_) => "overlay",
        Delivery::Display(_) => "hand",
        Delivery::Unknown(_) => "nothing",
    };
    format!("{maxmemory}, {persistence}, by {delivery}")
}

/// Builds a container whose `env` contains these variables.
fn env(variables: &[(&str, &str)]) -> Value {
    let variables = variables.iter().map(|(name, value)| json!({"name": name, "value": value}));
    json!({"env": variables.collect::<Vec<_>>()})
}

fn with_mounted_file(path: &str, key: &str, beside: Value) -> Value {
    let mut container = beside;
    container["volumeMounts"] = json!([{"name": "c", "mountPath": path, "subPath": key}]);
    container
}

#[track_caller]
fn assert_descriptions(image: &str, rows: &[(Value, &str)]) {
    for (container, expected) in rows {
        assert_eq!(describe_server(image, container.clone()), *expected, "{image} {container}");
    }
}

#[test]
fn bitnamis_start_script_reads_the_first_line_of_its_variable() {
    let secret = json!({"secretKeyRef": {"name": "s", "key": "p"}});
    let password = json!([
        {"name": "PASSWORD", "valueFrom": secret},
        {"name": FLAGS, "value": "--requirepass $(PASSWORD) --maxmemory 700mb"},
    ]);
    assert_descriptions(
        "bitnami/redis:7.2.4",
        &[
            (json!({}), "none, aof, by REDIS_EXTRA_FLAGS"),
            (env(&[(FLAGS, "--maxmemory 700mb")]), "700mb, aof, by REDIS_EXTRA_FLAGS"),
            (env(&[(FLAGS, "--maxmemory 700mb\n")]), "700mb, aof, by REDIS_EXTRA_FLAGS"),
            (env(&[(FLAGS, "--hz 10\n--maxmemory 700mb\n")]), "none, aof, by hand"),
            (env(&[(FLAGS, "--hz 10"), (FLAGS, "--maxmemory 300mb")]), "300mb, aof, by REDIS_EXTRA_FLAGS"),
            (json!({"env": password}), "700mb, aof, by REDIS_EXTRA_FLAGS"),
        ],
    );
}

#[test]
fn does_not_override_a_flags_variable_from_env_from() {
    let from_map = json!([{"configMapRef": {"name": "c"}}]);
    let from_secret = json!([{"secretRef": {"name": "s"}}]);
    for (image, persistence) in [("bitnami/redis:7.2.4", "aof"), ("redis/redis-stack-server:7.2.0-v10", "rdb")] {
        let rows = [
            (json!({"envFrom": from_map}), format!("none, {persistence}, by hand")),
            (json!({"envFrom": from_secret}), "unknown, unknown, by nothing".to_owned()),
        ];
        for (container, expected) in rows {
            assert_eq!(describe_server(image, container.clone()), expected, "{image} {container}");
        }
    }
}

#[test]
fn options_do_not_reach_a_server_whose_start_script_they_replace() {
    let run = "/opt/bitnami/scripts/redis/run.sh";
    assert_descriptions(
        "bitnami/redis:7.2.4",
        &[
            (json!({"args": ["--maxmemory", "700mb"]}), "unknown, unknown, by nothing"),
            (json!({"args": [run, "--maxmemory", "700mb"]}), "700mb, aof, by args"),
            (json!({"args": [run]}), "none, aof, by REDIS_EXTRA_FLAGS"),
        ],
    );
    assert_descriptions(
        "redis/redis-stack:7.2.0-v10",
        &[(json!({"args": ["--maxmemory", "700mb"]}), "unknown, unknown, by nothing")],
    );
}

#[test]
fn bitnamis_entrypoint_builds_the_configuration_from_files_and_variables() {
    let both = json!({"volumeMounts": [{"name": "c", "mountPath": "/opt/bitnami/redis/mounted-etc"}]});
    let overrides = "/opt/bitnami/redis/mounted-etc/overrides.conf";
    let named = env(&[("REDIS_OVERRIDES_FILE", "/x/over.conf")]);
    let flags_file = env(&[("REDIS_EXTRA_FLAGS_FILE", "/x/flags")]);
    let no_aof = ("REDIS_AOF_ENABLED", "no");
    assert_descriptions(
        "bitnami/redis:7.2.4",
        &[
            (both, "700mb, rdb, by REDIS_EXTRA_FLAGS"),
            (with_mounted_file(overrides, "overrides.conf", json!({})), "100mb, aof, by REDIS_EXTRA_FLAGS"),
            (with_mounted_file("/x/over.conf", "overrides.conf", named.clone()), "100mb, aof, by REDIS_EXTRA_FLAGS"),
            (named, "unknown, unknown, by nothing"),
            (with_mounted_file("/x/flags", "flags", flags_file), "300mb, aof, by hand"),
            (env(&[no_aof]), "none, none, by REDIS_EXTRA_FLAGS"),
            (env(&[no_aof, ("REDIS_RDB_POLICY_DISABLED", "true")]), "none, none, by REDIS_EXTRA_FLAGS"),
            (env(&[("REDIS_RDB_POLICY_DISABLED", "yes")]), "none, aof, by REDIS_EXTRA_FLAGS"),
            (env(&[no_aof, ("REDIS_RDB_POLICY", "900#1 60#1000")]), "none, rdb, by REDIS_EXTRA_FLAGS"),
        ],
    );
}

#[test]
fn valkeys_entrypoint_puts_its_variable_last() {
    let flags = |value: &str, beside: Value| {
        let mut container = beside;
        container["env"] = json!([{"name": "VALKEY_EXTRA_FLAGS", "value": value}]);
        container
    };
    let args = json!({"args": ["--maxmemory", "700mb"]});
    assert_descriptions(
        "valkey/valkey:8.0.1",
        &[
            (json!({}), "none, rdb, by VALKEY_EXTRA_FLAGS"),
            (args.clone(), "700mb, rdb, by args"),
            (flags("--maxmemory 0", args), "0mb, rdb, by VALKEY_EXTRA_FLAGS"),
            (flags("--hz 10\n--maxmemory 700mb", json!({})), "700mb, rdb, by VALKEY_EXTRA_FLAGS"),
            (flags("--maxmemory 700mb", json!({"command": ["valkey-server"]})), "none, rdb, by args"),
            (
                flags("--maxmemory 700mb", json!({"command": ["docker-entrypoint.sh", "valkey-server"]})),
                "700mb, rdb, by VALKEY_EXTRA_FLAGS",
            ),
            (
                flags("--maxmemory 700mb", json!({"command": ["sh", "-c", "exec docker-entrypoint.sh valkey-server"]})),
                "700mb, rdb, by script",
            ),
        ],
    );
    assert_descriptions("valkey/valkey:8.0.0", &[(flags("--maxmemory 700mb", json!({})), "none, rdb, by args")]);
    assert_descriptions("valkey/valkey-bundle:8.1", &[(json!({}), "none, rdb, by VALKEY_EXTRA_FLAGS")]);
    for image in ["ghcr.io/acme/valkey:8.0.1", "cgr.dev/acme/valkey:latest"] {
        assert_descriptions(
            image,
            &[
                (json!({}), "unknown, unknown, by nothing"),
                (flags("--maxmemory 700mb", json!({})), "unknown, unknown, by nothing"),
                (json!({"args": ["--maxmemory", "700mb"]}), "700mb, rdb, by args"),
            ],
        );
    }
}

#[test]
fn redis_stack_and_keydb_read_their_default_config_files() {
    assert_descriptions(
        "redis/redis-stack:7.2.0-v10",
        &[
            (json!({}), "none, rdb, by REDIS_ARGS"),
            (with_mounted_file("/redis-stack.conf", "redis.conf", json!({})), "700mb, rdb, by REDIS_ARGS"),
        ],
    );
    assert_descriptions(
        "eqalpha/keydb:x86_64_v6.3.4",
        &[
            (json!({}), "none, rdb, by hand"),
            (with_mounted_file("/etc/keydb/keydb.conf", "redis.conf", json!({})), "700mb, rdb, by hand"),
            (json!({"args": ["--hz", "10"]}), "none, rdb, by args"),
        ],
    );
    // The official image does not read the default configuration files of other images.
    assert_descriptions(
        "redis:7.2.4",
        &[(with_mounted_file("/redis-stack.conf", "redis.conf", json!({})), "none, rdb, by args")],
    );
    assert_descriptions("ghcr.io/acme/redis:7.2.4", &[(json!({}), "unknown, unknown, by nothing")]);
}

#[test]
fn bitnamis_images_start_alike_under_each_name() {
    let script = |script: &str| json!({"command": ["/bin/bash", "-c", script]});
    assert_descriptions(
        "bitnamilegacy/redis:6.2.14",
        &[
            (json!({}), "none, both, by REDIS_EXTRA_FLAGS"),
            (json!({"args": ["/run.sh"]}), "none, both, by REDIS_EXTRA_FLAGS"),
            (json!({"args": ["/run.sh", "--maxmemory", "700mb"]}), "700mb, both, by args"),
            (script("/entrypoint.sh /run.sh --port 6379"), "none, both, by REDIS_EXTRA_FLAGS"),
        ],
    );
    assert_descriptions("bitnami/redis-cluster:8.2.1", &[(json!({}), "none, both, by REDIS_EXTRA_FLAGS")]);
    assert_descriptions("bitnami/valkey:8.1", &[(json!({}), "none, aof, by VALKEY_EXTRA_FLAGS")]);
    assert_descriptions(
        "bitnami/keydb:6.3.4",
        &[
            (env(&[("KEYDB_EXTRA_FLAGS", "--maxmemory 700mb")]), "700mb, aof, by KEYDB_EXTRA_FLAGS"),
            (env(&[("KEYDB_AOF_ENABLED", "no")]), "none, none, by KEYDB_EXTRA_FLAGS"),
            (
                with_mounted_file("/opt/bitnami/keydb/mounted-etc/keydb.conf", "redis.conf", json!({})),
                "700mb, rdb, by KEYDB_EXTRA_FLAGS",
            ),
        ],
    );
}

#[test]
fn a_keydb_master_has_replicas_where_its_chart_mounts_their_probe() {
    let probe = "/opt/bitnami/scripts/health/ping_readiness_master.sh";
    for (container, topology) in
        [(with_mounted_file(probe, "flags", json!({})), "replication"), (json!({}), "standalone")]
    {
        assert_eq!(read("bitnami/keydb:6.3.4", container).topology.name(), topology);
    }
}

#[test]
fn harbors_config_file_is_known_unless_a_script_edits_it() {
    let script = |script: &str| json!({"command": ["sh", "-c", script]});
    for image in ["goharbor/redis-photon:v2.4.1", "mirror.example/harbor/valkey-photon:dev"] {
        assert_descriptions(
            image,
            &[
                (json!({}), "none, rdb, by args"),
                (json!({"args": ["redis-server", "/etc/redis.conf", "--maxmemory", "700mb"]}), "700mb, rdb, by args"),
                (with_mounted_file("/etc/redis.conf", "redis.conf", json!({})), "700mb, rdb, by args"),
                (json!({"args": ["--maxmemory", "700mb"]}), "unknown, unknown, by nothing"),
                (
                    script("sed -i s/a/b/ /etc/redis.conf; exec redis-server /etc/redis.conf"),
                    "unknown, unknown, by nothing",
                ),
            ],
        );
    }
}

#[test]
fn sclorgs_start_script_puts_its_arguments_behind_its_file() {
    for (image, script, file) in [
        ("quay.io/sclorg/redis-7-c9s:latest", "run-redis", "/etc/redis/redis.conf"),
        ("registry.redhat.io/rhel8/redis-6@sha256:0a", "/usr/bin/run-redis", "/etc/redis.conf"),
        ("centos/redis-5-centos7", "run-redis", "/etc/redis.conf"),
        (
            "image-registry.openshift-image-registry.svc:5000/openshift/redis:7-el9",
            "run-redis",
            "/etc/redis/redis.conf",
        ),
        ("registry.redhat.io/rhel10/valkey-8", "run-valkey", "/etc/valkey/valkey.conf"),
    ] {
        let command = json!({"command": ["container-entrypoint", script]});
        assert_descriptions(
            image,
            &[
                (json!({}), "unknown, unknown, by nothing"),
                (json!({"args": [script, "--maxmemory", "300mb"]}), "300mb, unknown, by nothing"),
                (with_mounted_file(file, "redis.conf", json!({})), "700mb, rdb, by args"),
                (with_mounted_file(file, "redis.conf", command), "700mb, rdb, by args"),
            ],
        );
    }
}

#[test]
fn redis_stacks_wrapper_takes_a_file_and_options() {
    let file = |container| with_mounted_file("/c/redis.conf", "redis.conf", container);
    assert_descriptions(
        "redis/redis-stack-server:7.4.0-v3",
        &[
            (json!({"command": ["redis-stack-server"]}), "none, rdb, by args"),
            (json!({"args": ["/usr/bin/redis-stack-server", "--maxmemory", "300mb"]}), "300mb, rdb, by args"),
            (file(json!({"command": ["redis-stack-server", "/c/redis.conf"]})), "700mb, rdb, by args"),
        ],
    );
    let container = json!({"command": ["redis-stack-server"], "securityContext": {"runAsUser": 1000}});
    let server = read("redis/redis-stack-server:7.4.0-v3", container).containers.remove(0);
    assert!(server.storage.unwrap().directory.is_unknown());
}

#[test]
fn opstrees_image_takes_its_mode_from_a_variable() {
    for (mode, topology) in [("cluster", "cluster"), ("replication", "replication"), ("standalone", "unknown")] {
        let workload = read("quay.io/opstree/redis:v7.0.12", env(&[("SETUP_MODE", mode)]));
        assert_eq!(workload.topology.name(), topology);
    }
}

#[test]
fn flavour_names_are_unique() {
    let names: BTreeSet<&str> = Flavour::all().map(Flavour::name).collect();
    assert_eq!(names.len(), Flavour::all().count());
    for flavour in Flavour::all() {
        assert_eq!(Flavour::named(flavour.name()), Some(flavour));
    }
    assert_eq!(Flavour::named("helm"), None);
}
