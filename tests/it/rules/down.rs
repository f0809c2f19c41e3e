//! Servers that can't start or that nobody reaches: the folders of `tests/fixtures/outages`, and variants of each file.

use serde_json::Value;

use super::outages::outage;
use crate::support::command::piped;
use crate::support::policy::file_with_only;
use crate::support::repository::Repository;

const FILE: &str = "file-missing";
const POD: &str = "pod-cannot-start";
const ROOT: &str = "root-cannot-start";
const PASSWORD: &str = "password-mismatch";
const SERVICE: &str = "unreachable-by-clients";
const CLIENT: &str = "client-misses-server";
const SENTINEL: &str = "sentinel-monitors-pod-ip";
const RULES: [&str; 7] = [FILE, POD, ROOT, PASSWORD, SERVICE, CLIENT, SENTINEL];

const ARGS: &str = "args: [/etc/redis/redis.conf, --requirepass, $(REDISCLI_AUTH)]";
const PROBE: &str = r#"[sh, -c, "redis-cli ping | grep -q PONG"]"#;

fn policy() -> String {
    file_with_only("production", &RULES)
}

/// Lists the findings of these rules, each as `severity rule: message`.
pub(crate) fn findings(manifests: &str) -> Vec<String> {
    let answer = piped(&["check", "--policy", &policy(), "-o", "json", "-"], manifests);
    assert!(matches!(answer.code, 0 | 11..=14), "{}", answer.err);
    describe(&answer.json())
}

fn describe(report: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for finding in report["findings"].as_array().unwrap() {
        let [severity, rule, message] = ["severity", "rule", "message"].map(|name| finding[name].as_str().unwrap());
        if RULES.contains(&rule) {
            lines.push(format!("{severity} {rule}: {message}"));
        }
    }
    lines
}

#[track_caller]
fn finds(name: &str, edits: &[(&str, &str)], words: &str) {
    let lines = findings(&outage(name, edits));
    assert!(lines.len() == 1 && lines[0].contains(words), "{name} with {edits:?}: {lines:#?}");
}

#[track_caller]
fn passes(name: &str, edits: &[(&str, &str)]) {
    assert_eq!(findings(&outage(name, edits)), [""; 0], "{name} with {edits:?}");
}

/// Returns the replacement for `# Right` that puts an object before the others.
fn object(kind: &str, version: &str, name: &str, fields: &str) -> String {
    format!(
        "---\n{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}, namespace: shop}}, {fields}}}\n---\n#"
    )
}

#[test]
fn each_fault_is_found_and_fails_a_run() {
    for (name, severity, rule) in [
        ("start/bash-in-alpine", "high", FILE),
        ("start/command-is-one-word", "high", FILE),
        ("start/config-key-misnamed", "high", FILE),
        ("start/include-missing", "high", FILE),
        ("start/logfile-folder-missing", "high", FILE),
        ("start/module-of-another-image", "high", FILE),
        ("start/init-container-as-root", "high", ROOT),
        ("start/mount-without-volume", "high", POD),
        ("start/pod-security-restricted", "high", POD),
        ("start/secret-key-misnamed", "high", POD),
        ("start/password-ends-in-newline", "high", PASSWORD),
        ("start/password-variable-not-expanded", "high", PASSWORD),
        ("clients/selector-matches-nothing", "high", SERVICE),
        ("clients/target-port-is-exporter", "high", SERVICE),
        ("clients/client-wrong-port", "high", CLIENT),
        ("clients/client-names-old-service", "medium", CLIENT),
        ("clients/client-optional-key-misnamed", "medium", CLIENT),
        ("sentinel/ip-by-lookup", "medium", SENTINEL),
        ("sentinel/ip-by-variable", "medium", SENTINEL),
    ] {
        finds(name, &[], &format!("{severity} {rule}:"));
        let answer = piped(&["check", "--policy", &policy(), "--threshold", severity, "-"], outage(name, &[]));
        assert!(answer.code >= 13, "{name}: {}{}", answer.out, answer.err);
    }
    passes("start/harmless", &[]);
    passes("clients/harmless", &[]);
}

#[test]
fn file_that_may_exist_is_not_reported_as_missing() {
    let name = "start/logfile-folder-missing";
    for image in ["example.com/shop/redis:8.2.9", "redis:with-logs", "redis/redis-stack-server:7.4.0-v3"] {
        passes(name, &[("redis:8.2.9", image)]);
    }
    for before in ["mkdir -p /var/log/redis", "install -d /var/log/redis", "ln -s /data /var/log/redis", "/data/setup"]
    {
        passes(name, &[(ARGS, &format!("command: [sh, -c, '{before}; exec redis-server /etc/redis/redis.conf']"))]);
    }
    finds(name, &[(ARGS, "command: [sh, -c, 'echo hello; exec redis-server /etc/redis/redis.conf']")], "`logfile`");
    passes(name, &[("/var/log/redis/", "/data/logs/")]);
    passes(name, &[("/var/log/redis/", "${LOGS}/")]);
    passes(name, &[("mountPath: /data", "mountPath: /var/log/redis/old")]);
    passes(name, &[("--requirepass,", "--logfile, '', --requirepass,")]);
    passes(name, &[("{labels:", "{annotations: {vault.hashicorp.com/agent-inject: 'true'}, labels:")]);
    passes("start/config-key-misnamed", &[("configMap: {name: queue}", "configMap: {name: elsewhere}")]);
    passes(
        "start/config-key-misnamed",
        &[("{name: queue}}", "{name: queue, items: [{key: redis-config, path: redis.conf}]}}")],
    );
    passes("start/module-of-another-image", &[("/opt/bitnami/redis/lib", "/usr/local/lib")]);
    finds(
        "start/module-of-another-image",
        &[("/opt/bitnami/redis/lib", "/usr/local/lib"), (":8.2.9", ":7.4")],
        "`loadmodule`",
    );
}

#[test]
fn partial_manifest_gets_no_startup_findings() {
    for name in ["start/mount-without-volume", "start/logfile-folder-missing", "start/pod-security-restricted"] {
        passes(name, &[("    metadata: {labels: {app: queue}}\n", "")]);
    }
}

#[test]
fn missing_program_in_a_command_or_probe_is_reported() {
    let name = "start/harmless";
    finds(name, &[(ARGS, "command: [valkey-server]")], "has valkey-server");
    finds(name, &[(ARGS, "command: [sh, -c, 'cd /data; exec /usr/bin/redis-server']")], "has /usr/bin/redis-server");
    finds(name, &[(ARGS, "args: [redis-server --appendonly yes]")], "name of a program");
    finds(name, &[(ARGS, "command: [--appendonly, 'yes']")], "name of a program");
    finds(name, &[(ARGS, "command: [sh, /etc/redis/start.sh]")], "/etc/redis/start.sh is not in volume config");
    passes(name, &[(ARGS, "command: [redis-server]"), ("redis:8.2.9", "valkey/valkey:8.1")]);
    passes("start/bash-in-alpine", &[("-alpine", "")]);

    let script = ("  redis.conf: |", "  start.sh: \"#!/bin/bash\\nexec redis-server\"\n  redis.conf: |");
    let command = (ARGS, "command: [/etc/redis/start.sh]");
    let mode = ("{name: queue}}", "{name: queue, defaultMode: 0755}}");
    finds(name, &[script, command], "not executable");
    passes(name, &[script, command, mode]);
    finds(name, &[script, command, mode, (":8.2.9", ":8-alpine")], "has /bin/bash");
    let library = ("\\nexec", "\\n. /opt/bitnami/scripts/libos.sh\\nexec");
    finds(name, &[script, command, mode, library], "only in Bitnami's image");
    passes(name, &[script, command, mode, library, ("redis:8.2.9", "bitnami/redis:8.2")]);

    for probe in [
        "[redis-cli ping]",
        "['response=$(redis-cli', 'ping);']",
        "[sh, -c, valkey-cli ping | grep PONG]",
        "[sh, -c, /health/ping.sh 5]",
    ] {
        finds(name, &[(PROBE, probe)], "readinessProbe can never pass");
    }
    passes(name, &[(PROBE, "[sh, -c, valkey-cli ping || redis-cli ping]")]);
    finds(name, &[("mountPath: /etc/redis}", "mountPath: /etc/redis/redis.conf, subPath: conf}")], "an empty folder");
}

#[test]
fn root_init_container_is_detected_by_run_as_user_or_a_known_image() {
    let name = "start/init-container-as-root";
    let image = r#"image: "redis:8.2.9""#;
    finds(name, &[(image, "image: busybox")], "init container prepare");
    finds(name, &[(image, "image: shop/tools, securityContext: {runAsUser: 0}")], "init container prepare");
    passes(name, &[(image, "image: shop/tools")]);
    passes(name, &[(image, "image: busybox, securityContext: {runAsUser: 0, runAsNonRoot: false}")]);
}

#[test]
fn init_container_that_always_fails_is_reported() {
    let name = "start/harmless";
    let with_init = |fields: &str| {
        let mounts = "volumeMounts: [{name: config, mountPath: /config}]";
        format!("initContainers: [{{name: prepare, image: busybox, {mounts}, {fields}}}]\n      containers:")
    };
    for (fields, words) in [
        ("command: [bash, -c, 'true']", "has bash"),
        ("command: [cp, /config/main.conf, /tmp]", "/config/main.conf is not in volume config"),
        ("command: [sh, -c, cp /config/main.conf /tmp]", "/config/main.conf is not in volume config"),
        ("command: [sh, -c, sysctl -w vm.overcommit_memory=1]", "not privileged"),
    ] {
        finds(name, &[("containers:", &with_init(fields))], words);
    }
    for fields in [
        "command: [cp, /config/redis.conf, /tmp]",
        "command: [sh, -c, cp /config/*.conf /tmp]",
        "command: [sh, -c, cp /config/main.conf /tmp || true]",
        "command: [sh, -c, sysctl -w vm.overcommit_memory=1 || true]",
        "command: [sysctl, -w, vm.overcommit_memory=1], securityContext: {privileged: true, runAsUser: 0}",
    ] {
        passes(name, &[("containers:", &with_init(fields))]);
    }
}

#[test]
fn missing_key_is_reported_only_if_nothing_else_populates_the_object() {
    let name = "start/secret-key-misnamed";
    passes(name, &[("key: password}", "key: password, optional: true}")]);
    passes(name, &[("{redis-password: change-me}", "{}")]);
    passes(
        name,
        &[("}\nstringData", ", annotations: {secret-generator.v1.mittwald.de/autogenerate: password}}\nstringData")],
    );
    passes(
        name,
        &[("# Right", &object("ExternalSecret", "external-secrets.io/v1", "vault", "spec: {target: {name: queue}}"))],
    );
    passes(name, &[("# Right", &object("Secret", "v1", "queue", "stringData: {password: a}"))]);
    finds(
        name,
        &[("kind: Secret", "kind: ConfigMap"), ("stringData", "data"), ("secretKeyRef", "configMapKeyRef")],
        "ConfigMap queue has no key",
    );
    finds(
        "start/harmless",
        &[("{name: queue}}", "{name: queue, items: [{key: conf, path: redis.conf}]}}")],
        "volume config can't be mounted",
    );
}

#[test]
fn secret_contents_are_never_printed_and_audit_ignores_them() {
    for name in ["start/secret-key-misnamed", "start/password-ends-in-newline"] {
        let manifests = outage(name, &[]);
        for format in ["text", "json", "sarif", "html"] {
            let answer = piped(&["check", "--policy", &policy(), "-o", format, "-"], &*manifests);
            assert_eq!(answer.code, 14, "{}", answer.err);
            for text in ["change-me", "Y2hhbmdl", "redis-password"] {
                assert!(!answer.out.contains(text) && !answer.err.contains(text), "{name} as {format} shows {text}");
            }
        }
        let audit = piped(&["audit", "-A", "--policy", &policy(), "-o", "json", "--from-dump", "-"], manifests);
        assert_eq!(describe(&audit.json()), [""; 0]);
    }
}

#[test]
fn a_password_that_a_tool_may_fill_in_is_no_finding() {
    let name = "start/password-variable-not-expanded";
    finds(name, &[("${REDISCLI_AUTH}", "$(REDIS_PASSWORD)")], "does not declare");
    passes(name, &[("${REDISCLI_AUTH}", "${FROM_FLUX}")]);
    passes(name, &[("redis:8.2.9", "example.com/shop/redis:8")]);
    finds(name, &[(PROBE, "[redis-cli, ping]")], "medium password-mismatch");
    finds(
        "start/harmless",
        &[(ARGS, "args: [/etc/redis/redis.conf]"), ("appendonly yes", "requirepass $REDISCLI_AUTH")],
        "high password-mismatch",
    );
}

#[test]
fn flux_may_fill_in_a_password_from_a_secret() {
    let server = outage("start/password-variable-not-expanded", &[]);
    let files = [("apps/queue.yaml", server.as_str()), ("apps/kustomization.yaml", "resources: [queue.yaml]\n")];
    let Some(repository) = Repository::with_tools("a password from Flux", &files) else { return };
    for (post_build, count) in [("", 1), ("  postBuild: {substituteFrom: [{kind: Secret, name: passwords}]}\n", 0)] {
        let flux = format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: apps, namespace: flux-system}}\n\
             spec:\n  path: ./apps\n  sourceRef: {{kind: GitRepository, name: flux-system}}\n{post_build}"
        );
        repository.write("cluster/apps.yaml", &flux);
        let report = repository.check(". -o json").json();
        assert_eq!(report["summary"]["workloads"], 1, "{report}");
        assert_eq!(describe(&report).len(), count, "{report}");
    }
}

#[test]
fn service_selector_that_may_match_later_is_not_reported() {
    let name = "clients/selector-matches-nothing";
    finds(name, &[("app: cache, tier: data", "app: redis")], "its label app");
    for label in ["role: master", "rollouts-pod-template-hash: a1", "tier: '${TIER}'"] {
        passes(name, &[("tier: data", label)]);
    }
    passes(
        name,
        &[
            ("Service\nmetadata: {name: cache", "Service\nmetadata: {name: sessions"),
            ("app: cache, tier: data", "app: sessions"),
        ],
    );
    let proxy = "spec: {template: {metadata: {labels: {app: cache, tier: data}}, spec: {containers: [{name: proxy, image: haproxy}]}}}";
    passes(name, &[("# Right", &object("Deployment", "apps/v1", "proxy", proxy))]);
    passes(
        "clients/target-port-is-exporter",
        &[("targetPort: 9121}", "targetPort: 6379}, {name: metrics, port: 9121}")],
    );
}

#[test]
fn client_port_is_read_from_the_effective_setting() {
    let name = "clients/client-wrong-port";
    passes(name, &[("name: redis, port: 6379}", "name: redis, port: 6380, targetPort: 6379}")]);
    passes(name, &[("REDIS_PORT", "PORT")]);
    passes(name, &[("REDIS_HOST, value: cache", "IMAGE, value: 'cache:7'")]);
    passes(name, &[("value: cache}", "value: cache.other}")]);
    let no_host = ("name: REDIS_HOST, value: cache", "name: MODE, value: fast");
    finds(name, &[no_host, (":1.4.2", ":1\n          args: [--redis-host=cache, --redis-port, '6381']")], "port 6381");
    let settings = object("ConfigMap", "v1", "settings", "data: {REDIS_HOST: cache, REDIS_PORT: '6382'}");
    let from = (":1.4.2", ":1\n          envFrom: [{configMapRef: {name: settings}}]");
    finds(name, &[no_host, from, ("name: REDIS_PORT", "name: PORT"), ("# Right", &settings)], "port 6382");
    passes(name, &[no_host, from, ("\"6380\"", "'6379'"), ("# Right", &settings)]);
    finds("clients/client-optional-key-misnamed", &[(", optional: true", "")], "can't start");
}

#[test]
fn a_host_that_may_be_defined_elsewhere_is_no_finding() {
    let name = "clients/client-names-old-service";
    finds(name, &[("cache-master.", "cache-redis-master."), ("cache-primary", "cache-valkey")], "behind cache-valkey");
    for host in ["sessions-master.shop.svc", "cache-master.other.svc", "cache-master.example.com"] {
        passes(name, &[("cache-master.shop.svc.cluster.local", host)]);
    }
    passes(
        name,
        &[("PASSWORD, valueFrom: {secretKeyRef: {name: cache", "PASSWORD, valueFrom: {secretKeyRef: {name: other")],
    );
    passes(
        name,
        &[(
            "# Right",
            &object("Service", "v1", "cache-master", "spec: {type: ExternalName, externalName: a.example.com}"),
        )],
    );

    passes("sentinel/ip-by-variable", &[("10.244.1.17", "10.96.0.17")]);
    passes(
        "sentinel/ip-by-variable",
        &[("# Right", &object("Service", "v1", "first", "spec: {clusterIP: 10.244.1.17}"))],
    );
    passes("sentinel/ip-by-lookup", &[("hosts store-0.store", "hosts redis.example.com")]);
    passes("sentinel/ip-by-lookup", &[("hosts store-0.store", "hosts store"), ("  clusterIP: None\n", "")]);
    finds("sentinel/ip-by-lookup", &[("hosts store-0.store", "hosts store")], "turns the master's name");
}
