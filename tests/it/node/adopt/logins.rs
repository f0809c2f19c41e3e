//! `adopt --live-secrets` finds the login that a real server accepts, however its Secret or its arguments spell it.

use serde_json::{Value, json};

use crate::node::{Node, PATIENCE, start_own};
use crate::support::control_plane::{run, wait_until};
use crate::support::statefulset::{StatefulSet, statefulset};

const PROBE_USER: &str = "user default on nopass -@all +ping";
const ADMIN: &str = "user admin on >hush ~* &* +@all";

/// A server, the keys of its Secret, and the login with which the test reads its maxmemory.
struct Case {
    set: Value,
    secret: Value,
    login: [&'static str; 2],
}

fn case(set: StatefulSet, secret: Value, login: [&'static str; 2]) -> Case {
    Case { set: set.limit("128Mi").request("16Mi").build(), secret, login }
}

fn with_mounted_secret(name: &str, args: &[&str]) -> StatefulSet {
    statefulset(name).args(args).volume("secret", "/secret", json!({"secret": {"secretName": name}}))
}

fn with_variable(set: StatefulSet, name: &str) -> StatefulSet {
    let source = json!({"secretKeyRef": {"name": name, "key": "password"}});
    set.container("env", json!([{"name": "REDIS_PASSWORD", "valueFrom": source}]))
}

fn list_cases() -> Vec<Case> {
    let acl_file = ["--aclfile", "/secret/users.acl"];
    let users = |name: &str, text: String, password| {
        case(with_mounted_secret(name, &acl_file), json!({"users.acl": text}), ["admin", password])
    };
    let config = |name: &str, text: &str, password| {
        case(with_mounted_secret(name, &["/secret/redis.conf"]), json!({"redis.conf": text}), ["default", password])
    };
    let arguments = |name: &str, args: &[&str], login| case(statefulset(name).args(args), json!({}), login);
    let echoed = |name: &str, command: &[&str], password| {
        let set = with_variable(statefulset(name).command(command), name);
        case(set, json!({"password": "hush\n"}), ["default", password])
    };
    let from_secret = |name: &str, key: &str| json!({"name": name, "valueFrom": {"secretKeyRef": {"name": "named-user", "key": key}}});
    let weak_own = format!("user default on >hush-app ~* +@all -@dangerous\n{ADMIN}\n");
    vec![
        users("users", format!("{PROBE_USER}\n{ADMIN}\n"), "hush"),
        users("info-only", format!("{PROBE_USER} +info\n{ADMIN}\n"), "hush"),
        users("application", format!("user default off\n{ADMIN}\nuser app on >hush +@all -@dangerous\n"), "hush"),
        users("plain-quote", format!("{PROBE_USER}\nuser admin on >hush's +@all\n"), "hush's"),
        case(
            with_variable(with_mounted_secret("weak-own", &acl_file), "weak-own"),
            json!({"password": "hush-app", "users.acl": weak_own}),
            ["admin", "hush"],
        ),
        echoed("echoed", &["sh", "-c", "exec redis-server --requirepass $REDIS_PASSWORD"], "hush"),
        echoed("kept-break", &["redis-server", "--requirepass", "$(REDIS_PASSWORD)"], "hush\n"),
        config("tab", "requirepass\thush\n", "hush"),
        config("upper-case", "REQUIREPASS hush\n", "hush"),
        config("escape", r#"requirepass "hush\x41\"""#, "hushA\""),
        config("apostrophe", r#"requirepass "hush'""#, "hush'"),
        case(
            statefulset("named-user")
                .args(&["--user", "default", "off", "--user", "$(NAME)", "on", ">$(WORD)", "+@all"])
                .container("env", json!([from_secret("NAME", "user"), from_secret("WORD", "password")])),
            json!({"user": "shop", "password": "hush"}),
            ["shop", "hush"],
        ),
        arguments("space", &["--requirepass", "hush hush"], ["default", "hush hush"]),
        arguments("user", &["--user", "default", "off", "--user", "admin", "on", ">hush", "+@all"], ["admin", "hush"]),
    ]
}

impl Case {
    fn name(&self) -> &str {
        self.set["metadata"]["name"].as_str().unwrap()
    }

    fn await_maxmemory(&self, node: &Node, namespace: &str) -> String {
        let words = ["--user", self.login[0], "--pass", self.login[1], "config", "get", "maxmemory"];
        wait_until(self.name(), PATIENCE, || {
            let ran = node.redis_cli(namespace, &format!("{}-0", self.name()), &words, "");
            ran.stdout.strip_prefix("maxmemory\n").map(|value| value.trim().to_owned()).ok_or(format!("{ran:?}"))
        })
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn adopt_logs_in_however_the_login_is_spelled() {
    let Some(node) = start_own("logins", "adopt_logs_in_however_the_login_is_spelled") else { return };
    let (namespace, cases) = (node.cluster.namespace("logins"), list_cases());
    let mut items = Vec::new();
    for case in &cases {
        let metadata = json!({"name": case.name()});
        items.push(json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": case.secret}));
        items.push(case.set.clone());
    }
    node.cluster.apply(&namespace, &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string());
    for case in &cases {
        node.await_pod_ready(&namespace, &format!("{}-0", case.name()));
        assert_eq!(case.await_maxmemory(&node, &namespace), "0", "{}", case.name());
    }

    let mut command = node.cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
    command.args(["adopt", "-n", &namespace, "--live-secrets", "--apply", "--now", "--yes"]);
    let ran = run(command.env("KUBECONFIG", node.cluster.kubeconfig()).env("HOME", node.cluster.folder()), "");
    assert!(!ran.stdout.contains("hush") && !ran.stderr.contains("hush"), "{ran:?}");
    for case in &cases {
        assert_ne!(case.await_maxmemory(&node, &namespace), "0", "{}: {ran:?}", case.name());
    }
}
