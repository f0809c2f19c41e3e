//! Docker's hardened images, Chainguard's, and copies of them.

use plimsoll::patch::MARK_ANNOTATION;
use plimsoll::policy::Mode;
use serde_json::{Value, json};

use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, config_map, read_memory, statefulset};

const FILE: &str = "/etc/redis/redis.conf";
const OLD_COMMAND: [&str; 4] = ["redis-server", FILE, "--include", "/etc/redis/conf.d/*.conf"];

fn server(image: &str) -> StatefulSet {
    statefulset("cart").namespace("shop").image(image)
}

/// Returns a server that mounts the key `redis.conf` of `source` over the image's file.
fn with_own_file(image: &str, source: Value) -> StatefulSet {
    let mounts = json!([{"name": "conf", "mountPath": FILE, "subPath": "redis.conf"}]);
    server(image).volume("conf", FILE, source).container("volumeMounts", mounts)
}

fn from_config_map() -> Value {
    json!({"configMap": {"name": "conf"}})
}

fn webhook_with_file(lines: &str) -> ApiInMemory {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    api.put(&config_map("conf", lines));
    api
}

fn read_args(object: &Value) -> String {
    let args = object["spec"]["template"]["spec"]["containers"][0]["args"].as_array();
    args.into_iter().flatten().map(|word| word.as_str().unwrap()).collect::<Vec<_>>().join(" ")
}

#[test]
fn advised_entry_for_a_copy_gives_a_start_that_works() {
    for (repository, like, start) in [
        ("cgr.dev/example.com/valkey", "cgr.dev/chainguard/valkey", "--maxmemory 481mb"),
        ("cgr.dev/example.com/redis", "cgr.dev/chainguard/redis", "--maxmemory 481mb"),
        ("registry.example.com/dhi/redis", "dhi.io/redis", "redis-server /etc/redis/redis.conf"),
        ("example/dhi-valkey", "dhi.io/valkey", "valkey-server --maxmemory 481mb"),
    ] {
        let object = server(&format!("{repository}:8.1")).container("name", json!("store")).build();
        let warnings = webhook_with_file("").admit(&object, Call::default()).warnings.concat();
        assert!(warnings.contains(&format!("like: {like}}}")), "{repository}: {warnings}");
        let entry = json!({"images": [{"match": repository, "like": like}]});
        let patched =
            ApiInMemory::new(TestSettings::recommended().policies_with(entry)).admit(&object, Call::default());
        assert!(read_args(&patched.object).starts_with(start), "{repository}: {patched:?}");
    }
}

#[test]
fn server_that_cannot_start_or_be_reached_is_refused() {
    let entries = json!({"images": [
        {"match": "example/dhi-redis", "like": "dhi.io/redis"},
        {"match": "cgr.dev/example.com/valkey", "like": "cgr.dev/chainguard/valkey"},
    ]});
    let policies = TestSettings::recommended().policies_with(entries);
    let (password, program) = (["--requirepass", "x"], ["valkey-server", "--requirepass", "x"]);
    for (set, rule) in [
        (server("dhi.io/redis:8.8"), "unreachable-by-clients"),
        (server("dhi.io/valkey:9.1").command(&["valkey-server"]), "unreachable-by-clients"),
        (server("example/dhi-redis:8.8-compat").args(&["--hz", "20"]), "unreachable-by-clients"),
        (server("dhi.io/redis:8.8").args(&password), "config-not-accepted"),
        (server("example/dhi-redis:8.8-dev").args(&password), "config-not-accepted"),
        (server("cgr.dev/chainguard/valkey").args(&program), "config-not-accepted"),
        (server("cgr.dev/example.com/valkey:9.1").args(&program), "config-not-accepted"),
    ] {
        let object = set.build();
        let refused = ApiInMemory::new(policies.clone()).admit(&object, Call::default());
        assert!(refused.denial.as_ref().is_some_and(|denial| denial.contains(rule)), "{refused:?}");
        let warning = ApiInMemory::new(policies.clone().capped(Mode::Warn));
        let warnings = warning.admit(&object, Call::default()).warnings.concat();
        assert!(warnings.contains(rule) && !warnings.contains("auth-missing"), "{warnings}");
    }
}

#[test]
fn patch_includes_nothing_over_the_users_files() {
    let api = webhook_with_file("bind 10.0.0.1\nuser default on >x ~* +@all");
    for set in [
        with_own_file("dhi.io/redis:7.4", from_config_map()),
        server("dhi.io/redis:8.8-compat").volume("conf", "/etc/redis", from_config_map()),
        server("dhi.io/redis:8.8").volume("conf", "/etc/redis/conf.d", from_config_map()),
    ] {
        let admitted = api.admit(&set.build(), Call::default());
        assert_eq!(admitted.denial, None);
        assert!(
            read_args(&admitted.object).starts_with(&format!("redis-server {FILE} --maxmemory 481mb")),
            "{admitted:?}"
        );
    }
    let secret = json!({"secret": {"secretName": "conf"}});
    for set in [
        server("dhi.io/redis:8.8").volume("conf", "/etc/redis", secret.clone()),
        with_own_file("dhi.io/redis:8.8", secret),
    ] {
        let admitted = api.admit(&set.build(), Call::default());
        assert_eq!((read_args(&admitted.object), admitted.denial), (String::new(), None));
    }
}

#[test]
fn compat_tag_reads_the_users_file_before_its_options() {
    let set = with_own_file("dhi.io/redis:8.8-compat", from_config_map()).args(&["--hz", "20"]);
    let admitted = webhook_with_file("maxmemory 300mb\nrequirepass x").admit(&set.build(), Call::default());
    assert!(admitted.denial.is_none() && !read_args(&admitted.object).contains("--maxmemory "), "{admitted:?}");
}

#[test]
fn server_that_was_patched_with_the_include_keeps_its_template_and_its_maxmemory() {
    let api = webhook_with_file("requirepass x");
    let entry = json!({"via": "args", "set": "481mb", "was": OLD_COMMAND, "limit": "1Gi", "derive": "resilient"});
    let (image, secret) = ("dhi.io/redis:8.8.1", json!({"secret": {"secretName": "conf"}}));
    for manifest in [
        server(image),
        with_own_file(image, from_config_map()),
        with_own_file(image, secret.clone()),
        server(image).volume("conf", "/etc/redis", secret),
    ] {
        let mut stored = manifest.clone().args(&[OLD_COMMAND.as_slice(), &["--maxmemory", "481mb"]].concat()).build();
        stored["metadata"]["annotations"][MARK_ANNOTATION] =
            json!(json!({"v": 1, "redis/maxmemory": entry}).to_string());
        for unchanged in [manifest.clone().build(), stored.clone()] {
            let admitted = api.admit(&unchanged, Call::update(&stored, "helm"));
            assert_eq!((&admitted.object["spec"], admitted.denial), (&stored["spec"], None));
        }
        let rolled = api.admit(&manifest.image("dhi.io/redis:8.8.2").build(), Call::update(&stored, "helm"));
        assert_eq!(
            (read_memory(&rolled.object["spec"]["template"])[2], &rolled.denial),
            ("481mb", &None),
            "{rolled:?}"
        );
    }
}
