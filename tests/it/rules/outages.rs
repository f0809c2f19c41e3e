//! Peers that can't reach their master and servers that can't start or stop: `tests/fixtures/outages`, and variants of each.

use std::fs;

use serde_json::{Value, json};

use crate::support::command::{piped, root};
use crate::support::policy::file_with_only;

const LOGIN: &str = "replication-cannot-authenticate";
const UNREACHABLE: &str = "master-unreachable";

/// Reads an outage, and replaces texts in it.
#[track_caller]
pub(super) fn outage(name: &str, edits: &[(&str, &str)]) -> String {
    let mut text = fs::read_to_string(root().join("tests/fixtures/outages").join(name).with_extension("yaml")).unwrap();
    for (old, new) in edits {
        assert!(text.contains(old), "{name} lacks {old}");
        text = text.replace(old, new);
    }
    text
}

fn policy(rule: &str) -> String {
    file_with_only("production", &[rule])
}

/// Lists the findings of one rule under `production`.
pub(crate) fn findings(rule: &str, manifests: &str) -> Vec<Value> {
    let report = piped(&["check", "--policy", &policy(rule), "-o", "json", "-"], manifests).json();
    report["findings"].as_array().unwrap().iter().filter(|finding| finding["rule"] == rule).cloned().collect()
}

/// Asserts on which workloads a rule reports, each time with these words.
#[track_caller]
fn reports(rule: &str, manifests: &str, workloads: &[&str], words: &str) {
    let found = findings(rule, manifests);
    let mut names: Vec<&str> = found.iter().map(|finding| finding["workload"]["name"].as_str().unwrap()).collect();
    names.sort_unstable();
    assert_eq!(names, workloads, "{found:#?}");
    assert!(found.iter().all(|finding| finding["message"].as_str().unwrap().contains(words)), "{found:#?}");
}

#[track_caller]
fn passes(rule: &str, manifests: &str) {
    reports(rule, manifests, &[], "");
}

/// A StatefulSet whose container has these fields.
pub(crate) fn set(name: &str, pods: u64, mut container: Value) -> String {
    container["name"] = json!("redis");
    if container["image"].is_null() {
        container["image"] = json!("redis:7.4.9");
    }
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}});
    let spec = json!({"replicas": pods, "serviceName": name, "template": template});
    let metadata = json!({"name": name, "namespace": "shop"});
    format!("---\n{}\n", json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec}))
}

#[test]
fn each_outage_is_found_and_fails_a_run() {
    for (name, rule, severity) in [
        ("default-user-off-no-masteruser", LOGIN, "high"),
        ("egress-closed-to-the-master", UNREACHABLE, "high"),
        ("egress-without-dns", UNREACHABLE, "high"),
        ("ipv6-service-ipv4-bind", "unreachable-by-clients", "high"),
        ("opstree-tls-and-own-sentinels", "operator-field-ignored", "high"),
        ("ordered-start-waits-for-cluster", "ordered-start-deadlocks", "high"),
        ("root-without-capabilities", "root-cannot-start", "high"),
        ("sentinel-tls-without-tls-replication", LOGIN, "high"),
        ("shell-keeps-sigterm", "stop-signal-lost", "medium"),
        ("stack-command-drops-modules", "modules-not-loaded", "medium"),
        ("tls-probe-without-client-certificate", "probe-cannot-pass", "high"),
        ("tls-without-ca", "config-not-accepted", "high"),
        ("user-and-aclfile", "config-not-accepted", "high"),
    ] {
        let answer = piped(&["check", "--policy", &policy(rule), "--threshold", severity, "-"], outage(name, &[]));
        assert!(answer.code >= 13 && answer.out.contains(rule), "{name}: {}{}", answer.out, answer.err);
    }
}

#[test]
fn configuration_that_the_server_refuses_is_denied() {
    for manifests in [outage("tls-without-ca", &[]), set("jobs", 1, json!({"args": ["--maxmemory", "1Gi"]}))] {
        assert_eq!(findings("config-not-accepted", &manifests)[0]["action"], "deny", "{manifests}");
    }
}

#[test]
fn replication_tls_is_checked_against_the_target_port() {
    const NAME: &str = "sentinel-tls-without-tls-replication";
    let mended = ("    sentinel resolve", "    tls-replication yes\n    sentinel resolve");
    reports(LOGIN, &outage(NAME, &[]), &["watch"], "takes only TLS");
    passes(LOGIN, &outage(NAME, &[mended]));
    let both_ports = ("port 0\n    tls-port 6379", "tls-port 6380");
    reports(LOGIN, &outage(NAME, &[both_ports]), &["copy"], "does not take TLS");
    let moved = outage(NAME, &[mended, ("tls-port 6379", "tls-port 6380")]);
    reports(UNREACHABLE, &moved, &["copy", "watch"], "calls port 6379, but the master listens on 6380");
    let cluster = "--cluster-enabled yes --port 0 --tls-port 6379 --tls-cluster yes";
    let nodes = set("grid", 6, json!({"args": cluster.split(' ').collect::<Vec<_>>()}));
    reports(LOGIN, &nodes, &["grid"], "once it becomes a replica");
    passes(LOGIN, &nodes.replace("\"--tls-cluster\"", "\"--tls-replication\",\"yes\",\"--tls-cluster\""));
}

#[test]
fn bitnami_tls_and_replication_variables_are_checked() {
    fn image(name: &str, variables: &str) -> Value {
        let pairs = variables.split(' ').filter_map(|variable| variable.split_once('='));
        let env: Vec<Value> =
            pairs.map(|(name, value)| json!({"name": format!("REDIS_{name}"), "value": value})).collect();
        json!({"image": format!("bitnami/{name}:7.4.1"), "env": env})
    }
    let master = set("main", 1, image("redis", "REPLICATION_MODE=master TLS_ENABLED=yes"));
    reports("config-not-accepted", &master, &["main"], "TLS_CERT_FILE is not set");
    let whole = "TLS_ENABLED=yes TLS_CERT_FILE=/c TLS_KEY_FILE=/k TLS_CA_DIR=/ca";
    passes("config-not-accepted", &set("main", 1, image("redis", whole)));
    let replica = "REPLICATION_MODE=replica MASTER_HOST=main-0.main";
    reports(LOGIN, &(master.clone() + &set("copy", 2, image("redis", replica))), &["copy"], "takes only TLS");
    passes(LOGIN, &(master.clone() + &set("copy", 2, image("redis", &format!("{replica} TLS_ENABLED=yes")))));
    let sentinels = set("watch", 3, image("redis-sentinel", "MASTER_HOST=main-0.main"));
    reports(LOGIN, &(master.clone() + &sentinels), &["watch"], "takes only TLS");
    passes(
        LOGIN,
        &(master + &set("watch", 3, image("redis-sentinel", "MASTER_HOST=main-0.main SENTINEL_TLS_ENABLED=yes"))),
    );
}

#[test]
fn acl_users_are_read_from_acl_files_and_never_printed() {
    const NAME: &str = "default-user-off-no-masteruser";
    let in_file = ("    user default off", "    aclfile /conf/users.acl\n  users.acl: |\n    user default off");
    let follows =
        ("/conf/redis.conf, --masterauth", "/conf/redis.conf, --replicaof, main-0.main, '6379', --masterauth");
    let unfollows = ("    replicaof main-0.main 6379\n", "");
    reports(LOGIN, &outage(NAME, &[in_file, follows, unfollows]), &["copy"], "is off on the master");
    passes(LOGIN, &outage(NAME, &[("--masterauth", "--masteruser, app, --masterauth")]));
    let found = findings(LOGIN, &outage(NAME, &[("--masterauth", "--masteruser, hush, --masterauth")]));
    assert!(found[0]["message"].as_str().unwrap().contains("not declared") && !found[0].to_string().contains("hush"));
    passes(LOGIN, &outage(NAME, &[("--masterauth", "--masteruser, $(REDIS_PASSWORD), --masterauth")]));
    let hook =
        "lifecycle: {postStart: {exec: {command: [redis-cli, acl, setuser, default, 'on']}}}\n          readinessProbe";
    passes(LOGIN, &outage(NAME, &[("readinessProbe", hook)]));
}

#[test]
fn network_policy_rules_combine_to_decide_master_reachability() {
    const DNS: &str = "{ports: [{port: 53, protocol: UDP}]}";
    const PODS: &str = "{to: [{podSelector: {}}]}";
    fn with_egress(rules: &str) -> String {
        outage("egress-without-dns", &[("egress: [{to: [{podSelector: {}}]}]", format!("egress: [{rules}]").as_str())])
    }
    for rules in [
        "{}".to_owned(),
        format!("{DNS}, {PODS}"),
        format!("{DNS}, {{ports: [{{port: 6379}}]}}"),
        format!(
            "{PODS}, {{to: [{{namespaceSelector: {{matchLabels: {{kubernetes.io/metadata.name: kube-system}}}}}}]}}"
        ),
        "{to: [{ipBlock: {cidr: 10.0.0.0/8}}]}".to_owned(),
    ] {
        passes(UNREACHABLE, &with_egress(&rules));
    }
    for dns in [
        "{ports: [{port: 53}]}",
        "{to: [{podSelector: {matchLabels: {k8s-app: kube-dns}}}], ports: [{port: 53, protocol: UDP}]}",
    ] {
        reports(UNREACHABLE, &with_egress(&format!("{PODS}, {dns}")), &["copy", "watch"], "none allows DNS");
    }
    for other in ["{ports: [{port: 443}]}", "{to: [{podSelector: {matchLabels: {app: web}}}]}"] {
        reports(
            UNREACHABLE,
            &with_egress(&format!("{DNS}, {other}")),
            &["copy", "main", "watch"],
            "none allows the master",
        );
    }
    passes(UNREACHABLE, &outage("egress-without-dns", &[("main-0.main", "10.0.0.7")]));
    let clients =
        "ingress: [{from: [{podSelector: {matchExpressions: [{key: app, operator: In, values: [main, watch]}]}}]}]";
    let closed = with_egress("{}").replace("ingress: [{from: [{podSelector: {}}]}]", clients);
    reports(UNREACHABLE, &closed, &["copy"], "to other Pods only");
}

#[test]
fn a_master_in_another_namespace_passes_if_its_service_is_there() {
    let renamed = outage("default-user-off-no-masteruser", &[("main-0.main", "main-0.main.old.svc.cluster.local")]);
    reports(UNREACHABLE, &renamed, &["copy"], "in another namespace");
    passes(
        UNREACHABLE,
        &format!("{renamed}---\n{{apiVersion: v1, kind: Service, metadata: {{name: main, namespace: old}}}}"),
    );
    passes(UNREACHABLE, &renamed.replace("cluster.local", "clusterset.local"));
    let script = "echo > /tmp/r.conf; [ -f /data/first ] || echo replicaof cart-0.cart.old.svc 6379 >> /tmp/r.conf\n\
                  exec redis-server /tmp/r.conf";
    let service =
        "---\n{apiVersion: v1, kind: Service, metadata: {name: cart, namespace: shop}, spec: {selector: {app: cart}}}";
    let scripted = set("cart", 3, json!({"command": ["sh", "-c", script]})) + service;
    reports(UNREACHABLE, &scripted, &["cart"], "in another namespace");
}

#[test]
fn ordered_start_deadlock_is_reported_only_if_the_first_pod_cannot_get_ready() {
    const RULE: &str = "ordered-start-deadlocks";
    const NAME: &str = "ordered-start-waits-for-cluster";
    passes(RULE, &outage(NAME, &[("  replicas: 6", "  replicas: 6\n  podManagementPolicy: Parallel")]));
    passes(
        RULE,
        &outage(NAME, &[("'redis-cli", "'redis-cli cluster info | grep -q known_nodes:1 && exit 0; redis-cli")]),
    );
    passes(RULE, &(outage(NAME, &[]) + "---\n" + &outage(NAME, &[("name: grid", "name: grid-b")])));
    reports(RULE, &outage(NAME, &[("readinessProbe", "startupProbe")]), &["grid"], "startupProbe demands");
    let probe = "{exec: {command: [sh, -c, 'redis-cli -p 26379 sentinel ckquorum main | grep ^OK']}";
    reports(
        RULE,
        &outage("egress-without-dns", &[("{tcpSocket: {port: 26379}", probe)]),
        &["watch"],
        "demands a quorum",
    );
}

#[test]
fn dropped_capabilities_are_reported_only_if_the_entrypoint_must_switch_user() {
    const RULE: &str = "root-cannot-start";
    const NAME: &str = "root-without-capabilities";
    for edit in [
        ("allowPriv", "runAsUser: 999, allowPriv"),
        ("redis:7.4.9", "redis:8.2.3"),
        ("redis:7.4.9", "example.com/redis:7.4.9"),
        ("args: [", "command: [redis-server, "),
        ("drop: [ALL]", "drop: [ALL], add: [CHOWN, SETGID, SETUID]"),
        ("drop: [ALL]", "drop: [NET_RAW]"),
        (
            "      labels: {app: jobs}",
            "      labels: {app: jobs}\n      annotations: {openshift.io/required-scc: restricted-v2}",
        ),
    ] {
        passes(RULE, &outage(NAME, &[edit]));
    }
    for (edit, words) in [
        (("redis:7.4.9", "valkey/valkey:9.0"), "SETUID"),
        (("drop: [ALL]", "drop: [ALL], add: [SETGID, SETUID]"), "CHOWN"),
        (("capabilities: {drop: [ALL]}", "runAsNonRoot: true"), "runAsNonRoot"),
    ] {
        reports(RULE, &outage(NAME, &[edit]), &["jobs"], words);
    }
}

#[test]
fn stop_signal_lost_skips_traps_hooks_disabled_saves_and_unknown_images() {
    const RULE: &str = "stop-signal-lost";
    for edit in [
        ("echo starting", "trap 'redis-cli shutdown' TERM"),
        ("readinessProbe", "lifecycle: {preStop: {exec: {command: [redis-cli, shutdown]}}}\n          readinessProbe"),
        ("\"900 1\"", "\"\""),
        ("redis:7.4.9", "example.com/redis:7.4.9"),
    ] {
        passes(RULE, &outage("shell-keeps-sigterm", &[edit]));
    }
}

#[test]
fn modules_not_loaded_is_reported_without_the_entrypoint_or_loadmodule() {
    const RULE: &str = "modules-not-loaded";
    const NAME: &str = "stack-command-drops-modules";
    for edit in [
        ("[redis-server,", "[redis-stack-server,"),
        ("[redis-server,", "[/entrypoint.sh,"),
        ("[redis-server,", "[redis-server, --loadmodule, /opt/redis-stack/lib/rejson.so,"),
        ("[redis-server,", "[redis-server, /etc/unseen.conf,"),
        ("redis/redis-stack-server:7.4.0-v8", "redis:8.2.3"),
    ] {
        passes(RULE, &outage(NAME, &[edit]));
    }
    reports(RULE, &outage(NAME, &[("command: [", "args: [")]), &["search"], "`args` skips");
    let bundle =
        [("redis/redis-stack-server:7.4.0-v8", "valkey/valkey-bundle:8.1"), ("[redis-server", "[valkey-server")];
    reports(RULE, &outage(NAME, &bundle), &["search"], "`command` skips");
}

#[test]
fn bind_covers_the_family_of_a_single_stack_service() {
    const RULE: &str = "unreachable-by-clients";
    const NAME: &str = "ipv6-service-ipv4-bind";
    for edit in
        [("0.0.0.0", "* -::*"), ("0.0.0.0", "${POD_IP}"), ("SingleStack", "PreferDualStack"), ("[IPv6]", "[IPv4]")]
    {
        passes(RULE, &outage(NAME, &[edit]));
    }
    reports(RULE, &outage(NAME, &[("0.0.0.0", "* ::1")]), &["jobs"], "no IPv6 address");
    reports(RULE, &outage(NAME, &[("0.0.0.0", "::*"), ("[IPv6]", "[IPv4]")]), &["jobs"], "no IPv4 address");
}

#[test]
fn unreadable_or_templated_directive_suppresses_config_conflicts() {
    for line in ["include /unseen.conf", "tls-auth-clients ${VERIFY}", "{{ .Values.more }}"] {
        let manifests = outage("tls-without-ca", &[("    port 0", format!("    port 0\n    {line}").as_str())]);
        passes("config-not-accepted", &manifests);
    }
    passes("config-not-accepted", &outage("tls-without-ca", &[("redis:7.4.9", "example.com/redis:7.4.9")]));
}
