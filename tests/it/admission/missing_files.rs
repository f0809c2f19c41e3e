//! Servers whose configuration file is not there.

use serde_json::{Value, json};

use crate::support::api_in_memory::{Admitted, ApiInMemory, Call};
use crate::support::command::piped;
use crate::support::policy::file_with_only;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, config_map, statefulset};

const PATH: &str = "/etc/redis/cart.conf";

fn server() -> StatefulSet {
    statefulset("cart").namespace("shop").args(&[PATH])
}

fn mounting(source: Value) -> Value {
    server().volume("conf", "/etc/redis", source).build()
}

/// Returns a webhook that sees the ConfigMap `conf`, which has only the key `redis.conf`.
fn webhook() -> ApiInMemory {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    api.put(&config_map("conf", "hz 20"));
    api
}

#[track_caller]
fn assert_refused(admitted: &Admitted) {
    let denial = admitted.denial.as_deref().unwrap_or_default();
    assert!(denial.contains("file-missing") && denial.contains("cart.conf"), "{admitted:?}");
}

#[track_caller]
fn assert_warned_first(admitted: &Admitted) {
    let first = admitted.warnings.first().map_or("", String::as_str);
    assert!(admitted.denial.is_none() && first.contains("file-missing") && first.contains(PATH), "{admitted:?}");
}

#[test]
fn new_server_is_refused_if_its_image_and_mounts_lack_the_file() {
    let items = json!([{"key": "redis.conf", "path": "redis.conf"}]);
    for object in [
        server().build(),
        server().build_pod(),
        server().image("valkey/valkey:9.1.0").command(&["valkey-server"]).build_as("Deployment"),
        server().image("dhi.io/valkey:9.1").build(),
        server().args(&["--include", PATH]).build(),
        server().args(&["sh", "-c", "exec redis-server /etc/redis/cart.conf"]).build(),
        mounting(json!({"emptyDir": {}})),
        mounting(json!({"configMap": {"name": "conf"}})),
        mounting(json!({"secret": {"secretName": "conf", "items": items}})),
    ] {
        assert_refused(&webhook().admit(&object, Call::default()));
    }
}

#[test]
fn file_that_may_exist_is_not_refused() {
    let mut objects = vec![
        server().image("example.com/team/redis:7.4").build(),
        server().image("redis:7.4-with-config").build(),
        server().args(&["sh", "-c", "/data/setup; exec redis-server /etc/redis/cart.conf"]).build(),
        server().claim("conf", "/etc/redis", "1Gi").build(),
        mounting(json!({"secret": {"secretName": "conf"}})),
        mounting(json!({"configMap": {"name": "later", "optional": true}})),
        mounting(json!({"configMap": {"name": "conf", "optional": true}})),
    ];
    for (field, key) in [
        ("annotations", "vault.hashicorp.com/agent-inject"),
        ("annotations", "vault.security.banzaicloud.io/vault-ct-configmap"),
        ("labels", "example.com/inject-config"),
    ] {
        let mut object = server().build();
        object["spec"]["template"]["metadata"][field][key] = json!("true");
        objects.push(object);
    }
    for object in objects {
        assert_eq!(webhook().admit(&object, Call::default()).denial, None, "{object}");
    }
}

#[test]
fn update_is_refused_only_if_its_own_template_loses_the_file() {
    let api = webhook();
    let source = json!({"configMap": {"name": "conf"}});
    let sound = server().args(&["/etc/redis/redis.conf"]).volume("conf", "/etc/redis", source.clone()).build();
    let stored = api.admit(&sound, Call::default()).object;
    assert_refused(&api.admit(&server().build(), Call::update(&stored, "helm")));

    // The same apply may go on to rename the key.
    let renamed = api.admit(&mounting(source), Call::update(&stored, "helm"));
    assert!(renamed.denial.is_none() && renamed.warnings.concat().contains("file-missing"), "{renamed:?}");

    let broken = server().build();
    assert_warned_first(&api.admit(&server().image("redis:8.8").build(), Call::update(&broken, "helm")));
}

#[test]
fn policy_that_only_warns_names_the_file_first() {
    let api = ApiInMemory::new(TestSettings::recommended().policies_with(json!({"rules": {"file-missing": "warn"}})));
    assert_warned_first(&api.admit(&server().image("valkey/valkey:9.1.0").build(), Call::default()));
}

#[test]
fn fail_on_counts_the_answer() {
    // This file leaves no fact unknown, which would be a warning too.
    let manifest = server().args(&["--include", "/usr/local/etc/cart.conf"]).build().to_string();
    let policy = file_with_only("bounded", &["file-missing"]);
    for action in ["warn", "deny"] {
        let answer = piped(&["check", "-", "--policy", &policy, "--fail-on", action], manifest.as_str());
        assert_eq!(answer.code, 14, "{action}: {}{}", answer.out, answer.err);
    }
}
