//! Dragonfly as its operator's resource and as a plain workload: its own rules hold, and nothing of Redis' does.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;

use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll};
use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;

const IMAGE: &str = "ghcr.io/dragonflydb/dragonfly:v1.40.1";
const STRICTEST: [&str; 2] = ["--profile", "production"];

/// Parses the fields of a flow mapping, and lays them over a Dragonfly without faults.
fn over_sound(fields: &str) -> Value {
    let mut sound = json!({
        "readinessProbe": {"tcpSocket": {"port": 6379}},
        "image": IMAGE, "args": ["--proactor_threads=2"], "resources": {"limits": {"memory": "1Gi"}},
        "env": [{"name": "DFLY_requirepass", "valueFrom": {"secretKeyRef": {"name": "cache", "key": "password"}}}],
    });
    json_patch::merge(&mut sound, &serde_saphyr::from_str::<Value>(&format!("{{{fields}}}")).unwrap());
    sound
}

fn resource(fields: &str) -> Value {
    let mut spec = over_sound(fields);
    json_patch::merge(&mut spec, &json!({"replicas": 2, "readinessProbe": null}));
    let metadata = json!({"name": "cache", "namespace": "shop"});
    json!({"apiVersion": "dragonflydb.io/v1alpha1", "kind": "Dragonfly", "metadata": metadata, "spec": spec})
}

fn set(fields: &str) -> Value {
    let mut container = over_sound(fields);
    container["name"] = json!("app");
    let volumes = json!([{"name": "flags", "configMap": {"name": "flags"}}]);
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "cache", "namespace": "shop"},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "cache"}}, "template": {
            "metadata": {"labels": {"app": "cache"}}, "spec": {"containers": [container], "volumes": volumes},
        }},
    })
}

fn check(objects: &[Value]) -> Value {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    piped(&[&["check", "-", "-o", "json"][..], &STRICTEST[..]].concat(), list.to_string()).json()
}

/// Asserts that there is one finding with these words in its severity, rule, message and fix; none if they are empty.
#[track_caller]
fn finds(objects: &[Value], words: &[&str]) {
    let report = check(objects);
    assert_eq!(report["workloads"].as_array().unwrap().len(), 1, "{objects:?}");
    let mut found = Vec::new();
    for finding in report["findings"].as_array().unwrap() {
        let parts = [&finding["severity"], &finding["rule"], &finding["message"], &finding["fix"]["description"]];
        found.push(parts.map(|part| part.as_str().unwrap_or_default()).join(" "));
    }
    assert_eq!(found.len(), usize::from(!words.is_empty()), "{found:#?} on {}", json!(objects));
    assert!(words.iter().all(|word| found[0].contains(word)), "{words:?} are not in {found:#?}");
}

#[test]
fn a_resource_and_a_statefulset_get_the_same_findings() {
    const LIMIT: &str = "{name: MAX, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}";
    const PASSWORD: &str = "{name: DFLY_requirepass, valueFrom: {secretKeyRef: {name: a, key: b}}}";
    let whole_limit = format!("env: [{LIMIT}, {PASSWORD}], args: ['--maxmemory=$(MAX)Mi', --proactor_threads=4]");
    let by_variable = format!("env: [{{name: DFLY_proactor_threads, value: '8'}}, {PASSWORD}]");
    let only_variable = format!("{by_variable}, args: null");
    let old = "image: 'ghcr.io/dragonflydb/dragonfly:v1.37.2', resources: {limits: {cpu: 3500m}}";
    let cases: &[(&str, &[&str])] = &[
        ("", &[]),
        ("args: [--maxmemory=256mb, --proactor_threads=4]", &["high dragonfly-cannot-start", "4 threads", "1024Mi"]),
        ("args: [--maxmemory, 0.5G, --proactor_threads, '2']", &[]),
        ("resources: {limits: {memory: 640Mi}}", &[]),
        ("resources: {limits: {memory: 639Mi}}", &["high dragonfly-cannot-start", "80% of the limit", "to 640Mi"]),
        ("args: [--proactor_threads=8, -proactor_threads=3]", &[]),
        ("args: null, resources: {limits: {cpu: 3100m}}", &["high", "4 threads (by the CPU limit)", "cpu to 3"]),
        ("resources: {limits: {cpu: 8}}", &[]),
        (old, &["high", "wins over the flag before v1.38"]),
        ("image: ghcr.io/dragonflydb/dragonfly, resources: {limits: {cpu: 8}}", &[]),
        ("args: null", &["medium dragonfly-cannot-start", "more than 3 cores", "--proactor_threads=2"]),
        ("args: null, resources: {limits: {memory: 8Gi}}", &[]),
        ("args: null, resources: {limits: {memory: 256Mi}}", &["high", "to 320Mi and `--proactor_threads=1`"]),
        ("args: ['--proactor_threads=${THREADS}']", &[]),
        (by_variable.as_str(), &[]),
        (only_variable.as_str(), &["high", "8 threads"]),
        ("args: [--proactor_threads=2, --maxmemory-policy, allkeys-lru]", &["high", "--maxmemory-policy is an option"]),
        ("args: [--proactor_threads=2, --dir /data]", &["high", "one word with a blank"]),
        ("args: [--proactor_threads=2, --maxmemory=80%]", &["high", "no size"]),
        ("env: [{name: DFLY_PASSWORD, valueFrom: {secretKeyRef: {name: a, key: b}}}]", &["high", "DFLY_PASSWORD"]),
        ("env: null, args: [--proactor_threads=2, --tls]", &["high", "TLS is on without a password"]),
        ("env: null, args: [--proactor_threads=2, --tls, --tls_key_file=/key, --tls_ca_cert_file=/ca.crt]", &[]),
        (whole_limit.as_str(), &["medium dragonfly-maxmemory-near-limit", "to 1138Mi and `--maxmemory=1024Mi`"]),
        ("args: [--proactor_threads=2, --maxmemory=2gb]", &["high dragonfly-maxmemory-near-limit"]),
        ("resources: null", &["high dragonfly-limit-missing", "80% of the node's free memory"]),
        ("resources: null, args: [--proactor_threads=2, --maxmemory=1gb]", &["dragonfly-limit-missing", "to 1280Mi"]),
        ("resources: {requests: {memory: 128Mi}}", &["medium dragonfly-request-below-limit", "memory to 1Gi"]),
        ("env: null", &["high dragonfly-auth-missing"]),
        ("args: [--proactor_threads=2, --requirepass, swordfish]", &["dragonfly-password-in-plain-text"]),
    ];
    for (fields, words) in cases {
        finds(&[resource(fields)], words);
        finds(&[set(fields)], words);
    }
}

#[test]
fn operator_auth_tls_and_service_fields_are_checked() {
    const PASSWORD: &str = "env: null, authentication: {passwordFromSecret: {name: a, key: b}}";
    finds(&[resource(PASSWORD)], &[]);
    finds(&[resource("env: null")], &["spec.authentication.passwordFromSecret"]);
    finds(&[resource("env: null, aclFromSecret: {name: a, key: b}")], &[]);
    finds(&[resource("env: null, tlsSecretRef: {name: a}")], &["spec.tlsSecretRef", "exits at its start"]);
    let exposed = format!("{PASSWORD}, serviceSpec: {{name: outer, type: LoadBalancer}}");
    finds(&[resource(&exposed)], &["medium dragonfly-exposed-outside", "spec.serviceSpec.type", "without TLS"]);
    finds(&[resource(&format!("{exposed}, tlsSecretRef: {{name: a}}"))], &[]);
    let admin = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "admin", "namespace": "shop"},
        "spec": {"type": "NodePort", "selector": {"app": "cache"}, "ports": [{"port": 9999}]},
    });
    finds(&[resource(PASSWORD), admin], &["high dragonfly-exposed-outside", "port 9999", "without a password"]);
}

#[test]
fn flags_are_read_from_a_flagfile_and_unknown_if_unreadable() {
    let reading = set("env: null, args: [--flagfile=/etc/f/flags], volumeMounts: [{name: flags, mountPath: /etc/f}]");
    let file = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "flags", "namespace": "shop"},
        "data": {"flags": "# --proactor_threads=1\n--aclfile=/etc/users\n--proactor_threads=16\n"},
    });
    finds(&[reading.clone(), file], &["high", "16 threads"]);
    finds(&[reading], &["unknown-fact", "ConfigMap"]);
    finds(&[set("env: null, envFrom: [{secretRef: {name: a}}]")], &["unknown-fact"]);
    finds(&[set("env: null, command: [sh, -c], args: [exec dragonfly --requirepass $(cat /p)]")], &["unknown-fact"]);
}

#[test]
fn probes_are_checked_and_advice_names_the_helm_values() {
    finds(&[set("readinessProbe: null")], &["low dragonfly-probe-unfit", "no readinessProbe"]);
    let mut loading = set("livenessProbe: {exec: {command: [sh, -c, redis-cli ping | grep PONG]}, timeoutSeconds: 5}");
    finds(std::slice::from_ref(&loading), &[]);
    loading["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}}]);
    finds(&[loading], &["medium dragonfly-probe-unfit", "still loading"]);
    for (fields, key) in [
        ("livenessProbe: {exec: {command: [healthcheck.sh]}}", "probes.livenessProbe.timeoutSeconds"),
        ("args: [--proactor_threads=4]", "in extraArgs"),
        ("env: null", "passwordFromSecret.enable"),
    ] {
        let mut release = set(fields);
        release["metadata"]["labels"] = json!({"helm.sh/chart": "dragonfly-v1.40.1"});
        finds(&[release], &[key, "(Helm values of dragonfly)"]);
    }
}

#[test]
fn operators_clients_and_similarly_named_images_are_not_detected_as_servers() {
    for fields in [
        "image: 'ghcr.io/dragonflydb/operator:v1.6.1', args: [--leader-elect]",
        "image: 'ghcr.io/dragonflydb/dragonfly-operator:v1.6.1', args: [--leader-elect]",
        "command: [redis-cli, -h, dragonfly, ping], args: null",
        "command: [sh, -c, sleep 1000], args: null",
        "image: 'dragonflyoss/scheduler:v2.2.0', args: null, env: null",
        "image: 'registry.example/games/dragonfly:1', args: null, env: null",
    ] {
        assert_eq!(check(&[set(fields)])["workloads"], json!([]), "{fields}");
    }
}

#[test]
fn broken_or_unjudged_server_fails_a_strict_run() {
    let enterprise =
        json!({"apiVersion": "app.redislabs.com/v1", "kind": "RedisEnterpriseCluster", "metadata": {"name": "rec"}});
    for (object, named, code) in [
        (resource("env: null, image: null, resources: {limits: {memory: 512Mi}}"), "dragonfly-cannot-start", 14),
        (set("resources: {limits: {memory: '${MEMORY}'}}"), "unknown", 1),
        (enterprise, "RedisEnterpriseCluster", 1),
    ] {
        for command in [&["check", "-"][..], &["audit", "--from-dump", "-"]] {
            let arguments = [command, &["--profile", "production", "--strict", "-o", "json"]].concat();
            let answer = piped(&arguments, object.to_string());
            assert_eq!(answer.code, code, "{arguments:?}: {}{}", answer.out, answer.err);
            assert!(answer.out.contains(named), "{arguments:?}: {}", answer.out);
        }
    }
}

#[test]
fn an_audit_shows_the_resource_in_place_of_its_statefulset() {
    let mut child = set("env: null");
    let owner = json!({"apiVersion": "dragonflydb.io/v1alpha1", "kind": "Dragonfly", "name": "cache"});
    child["metadata"]["ownerReferences"] = json!([owner]);
    let dump = json!({"apiVersion": "v1", "kind": "List", "items": [resource("env: null"), child]});
    let report = piped(&["audit", "--from-dump", "-", "-o", "json"], dump.to_string()).json();
    let [finding] = report["findings"].as_array().unwrap().as_slice() else { panic!("{report:#}") };
    assert_eq!(finding["workload"]["kind"], "Dragonfly", "{finding:#}");
}

#[test]
fn admission_denies_and_never_patches() {
    const BROKEN: &str = "resources: {requests: {memory: 64Mi}, limits: {memory: 128Mi}}";
    let custom = json!({"customRules": [{"name": "never", "expression": "false", "message": "No.", "action": "deny"}]});
    for object in [resource(BROKEN), set(BROKEN)] {
        let settings = TestSettings::profile("production");
        let mut namespace = Namespace { policies: settings.policies_with(custom.clone()), ..Namespace::new(settings) };
        let (stored, verdict) = namespace.apply(&object, None);
        assert_eq!(*stored, object);
        assert!(verdict.denial.as_ref().is_some_and(|text| text.contains("dragonfly-cannot-start")), "{verdict:#?}");
        assert!(verdict.judged.iter().all(|judged| judged.finding.rule.starts_with("dragonfly-")), "{verdict:#?}");
        let mut changed = object.clone();
        changed["spec"]["replicas"] = json!(3);
        assert_eq!(namespace.apply(&changed, Some(&stored)).1.denial, None, "an old fault denies no update");
    }
}

#[test]
fn no_output_shows_its_password() {
    for fields in [
        "args: [--requirepass=swordfish]",
        "args: [--requirepass, swordfish]",
        "args: [--requirepass swordfish]",
        "env: [{name: DFLY_requirepass, value: swordfish}]",
    ] {
        let manifest = serde_json::to_string_pretty(&resource(fields)).unwrap();
        for format in ["text", "json", "sarif"] {
            let answer = piped(&[&["check", "-", "-o", format][..], &STRICTEST[..]].concat(), manifest.clone());
            assert!(answer.code == 14 && !answer.out.contains("swordfish"), "{fields}: {}", answer.out);
        }
    }
}

/// No build of Dragonfly is at hand, so a listener gives every command the same `INFO`.
#[test]
fn a_running_dragonfly_gets_no_findings_of_redis() {
    const INFO: &str = "redis_version:7.4.0\r\ndragonfly_version:df-v1.40.1\r\nmaxmemory:1000\r\nused_memory:990\r\n";
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut asked = [0; 4096];
            while stream.read(&mut asked).is_ok_and(|length| length > 0) {
                let _ = stream.write_all(format!("${}\r\n{INFO}\r\n", INFO.len()).as_bytes());
            }
        }
    });
    let report = plimsoll(&["audit", "--live-address", &address, "-o", "json"]).json();
    let [finding] = report["findings"].as_array().unwrap().as_slice() else { panic!("{report:#}") };
    assert!(finding["message"].as_str().unwrap().contains("do not hold for Dragonfly"), "{finding:#}");
}

#[test]
fn flag_values_that_dragonfly_rejects_are_reported() {
    for (refused, accepted, words) in [
        ("--notify_keyspace_events=KEA", "--notify_keyspace_events, Ex", "only the value Ex"),
        ("--cluster_mode=no", "--cluster_mode=", "neither yes nor emulated"),
        ("--cluster_mode=emulated, --cluster_node_id=a", "--cluster_mode=yes, --cluster_node_id=a", "emulated cluster"),
        ("--dbnum=1025", "--dbnum=1024", "above 1024"),
        ("--dbfilename=dump.rdb", "--dbfilename=dump.rdb, --nodf_snapshot_format", "extension"),
        ("--dbfilename=/data/dump", "--dbfilename=dump", "folder"),
        ("'--snapshot_cron=@daily'", "--snapshot_cron, '0 * * * *'", "five fields"),
        ("--replicaof, master, '6379'", "'--replicaof=master:6379'", "a port"),
        ("--port=0", "--port=0, --unixsocket=/tmp/a", "nothing to listen on"),
        ("--tls", "--tls, --tls_key_file=/key", "without a key"),
        ("--tls_replication", "--tls_replication=false", "client certificate"),
        ("--cachemode", "--noversion_check, --minloglevel=1, --hz, '-1'", "no flag of this name"),
    ] {
        let with = |flags: &str| [resource(&format!("args: [--proactor_threads=2, {flags}]"))];
        finds(&with(refused), &["high dragonfly-cannot-start", words]);
        finds(&with(accepted), &[]);
    }
}

#[test]
fn invalid_flag_is_only_medium_severity_on_an_unknown_newer_version() {
    let newer = |flag: &str| {
        [resource(&format!("image: 'dragonflydb/dragonfly:v2.2.0', args: [--proactor_threads=2, {flag}]"))]
    };
    finds(&newer("--appendonly=yes"), &["medium", "up to v1.40"]);
    finds(&newer("--notify_keyspace_events=KEA"), &["medium", "up to v1.40"]);
    finds(&newer("--future_flag"), &[]);
}

#[test]
fn unknown_variables_are_found_also_if_a_service_sets_them() {
    let with = |name: &str| {
        [resource(&format!(
            "authentication: {{passwordFromSecret: {{name: a, key: b}}}}, env: [{{name: {name}, value: 768mb}}]"
        ))]
    };
    finds(&with("DFLY_MAXMEMORY"), &["high", "rename the variable to DFLY_maxmemory"]);
    finds(&with("DFLY_max_memory"), &["high", "names none of its flags"]);
    finds(&with("DFLY_maxmemory"), &[]);
    finds(&[resource("serviceSpec: {name: dfly}")], &["high", "Service dfly gives"]);
    let service = |name: &str, address: &str| {
        let spec = json!({"clusterIP": address, "selector": {"app": "web"}, "ports": [{"port": 80}]});
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop"}, "spec": spec})
    };
    finds(&[set(""), service("dfly-web", "")], &["high", "Service dfly-web", "enableServiceLinks"]);
    finds(&[set(""), service("dfly-web", "None"), service("dflyer", "")], &[]);
    let mut unlinked = set("");
    unlinked["spec"]["template"]["spec"]["enableServiceLinks"] = json!(false);
    finds(&[unlinked, service("dfly", "")], &[]);
}

#[test]
fn operator_snapshots_need_exactly_one_destination() {
    finds(&[resource("snapshot: {cron: '0 * * * *'}")], &["high operator-refuses-resource", "spec.snapshot.cron"]);
    finds(&[resource("snapshot: {cron: '0 * * * *', dir: 's3://a'}")], &[]);
    finds(
        &[resource("snapshot: {persistentVolumeClaimSpec: {}, existingPersistentVolumeClaimName: a}")],
        &["one of the two"],
    );
}

#[test]
fn the_memcached_port_is_open_despite_a_password() {
    finds(&[resource("memcachedPort: 11211")], &["high dragonfly-auth-missing", "memcached port 11211"]);
    finds(&[resource("memcachedPort: 11211, image: 'dragonflydb/dragonfly:v1.27.0'")], &[]);
    let exposed = "memcachedPort: 11211, tlsSecretRef: {name: a}, serviceSpec: {type: LoadBalancer}";
    assert!(check(&[resource(exposed)]).to_string().contains("memcached port 11211 outside the cluster"));
    finds(&[resource(&format!("{exposed}, authentication: {{clientCaCertSecret: {{name: a, key: b}}}}"))], &[]);
    for fields in [exposed, "snapshot: {cron: '0 * * * *'}", "serviceSpec: {name: dfly}"] {
        assert_eq!(piped(&["check", "-"], resource(fields).to_string()).code, 14, "{fields}");
    }
}
