//! Configurations that a real kubelet mounts and a real server reads, against Plimsoll's model and its patch.
//!
//! Each image holds Debian's server, behind a stand-in for its start script (tests/node/image.sh).

use std::collections::BTreeMap;
use std::fs;
use std::sync::{Arc, OnceLock};

use plimsoll::kubernetes::Snapshot;
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use super::{Node, PATIENCE, start_once};
use crate::cluster::manifests::list;
use crate::support::control_plane::{run, wait_until};
use crate::support::random::Random;
use crate::support::settings::TestSettings;
use crate::support::shapes::{OWN_MAXMEMORY, OWN_PASSWORD, OWN_POLICY, Shape, Volume, list_shapes};
use crate::support::statefulset::{StatefulSet, headless_service, in_namespace, statefulset};
use crate::support::webhook::Webhook;

const BATCHES: usize = 8;
const BATCH: usize = 10;
const SECRET_CONFIG: &str = include_str!("../../fixtures/unread/secret-config.yaml");

fn start(test: &str) -> Option<(&'static Node, &'static Webhook)> {
    static NODE: OnceLock<Result<Node, String>> = OnceLock::new();
    static WEBHOOK: OnceLock<Webhook> = OnceLock::new();
    let node = start_once(&NODE, "shapes", test)?;
    Some((node, WEBHOOK.get_or_init(|| Webhook::start(&node.cluster, "shapes", TestSettings::recommended()))))
}

fn ask(node: &Node, namespace: &str, pod: &str, words: &[&str]) -> String {
    let words = [&["--no-auth-warning", "-a", OWN_PASSWORD], words].concat();
    node.redis_cli(namespace, pod, &words, "").stdout
}

fn read_directives(node: &Node, namespace: &str, pod: &str) -> BTreeMap<String, String> {
    wait_until(&format!("the server of {namespace}/{pod}"), PATIENCE, || {
        let text = ask(node, namespace, pod, &["config", "get", "maxmemory", "maxmemory-policy", "requirepass", "hz"]);
        let lines: Vec<&str> = text.lines().collect();
        if lines.len() != 8 {
            return Err(node.cluster.try_get("pod", namespace, pod)?["status"].to_string());
        }
        Ok(lines.chunks(2).map(|pair| (pair[0].to_owned(), pair[1].to_owned())).collect())
    })
}

/// Returns a claim and the volume that is reserved for it.
fn build_claim(node: &Node, namespace: &str, name: &str) -> [Value; 2] {
    let volume = format!("{namespace}-{name}");
    let place = json!({"path": node.cluster.folder().join(&volume), "type": "DirectoryOrCreate"});
    [
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume},
            "spec": {"hostPath": place, "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "20Gi"},
                "claimRef": {"namespace": namespace, "name": name}}}),
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": {
            "volumeName": volume, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "20Gi"}}}}),
    ]
}

/// Returns false if the webhook refuses the Pod.
fn create(node: &Node, namespace: &str, name: &str, shape: &Shape) -> bool {
    let folder = node.cluster.folder().join(format!("{namespace}-{name}"));
    let (path, text) = shape.host_file(&folder);
    fs::create_dir_all(&folder).unwrap();
    fs::write(path, text).unwrap();
    let [config_map, secret, pod] = shape.list_objects(name, &folder);
    let [volume, claim] = build_claim(node, namespace, name);
    node.cluster.apply(namespace, &list(&[config_map, secret, volume, claim]));
    let created = node.cluster.kubectl(&["create", "-n", namespace, "-f", "-"], &pod.to_string());
    // Only a server that is known to have no maxmemory, and can't be given one, may be refused.
    assert!(
        created.ok || (!shape.has_maxmemory && created.stderr.contains("maxmemory-missing")),
        "{shape:?}: {created:?}"
    );
    created.ok
}

fn assert_model_agrees(node: &Node, namespace: &str, name: &str, reported: &BTreeMap<String, String>, shape: &Shape) {
    let config_map = Arc::new(node.cluster.get("configmap", namespace, name));
    let model = Workload::read(&node.cluster.get("pod", namespace, name), &Snapshot::complete([&config_map])).unwrap();
    let config = model.containers[0].config.as_ref().unwrap();
    if config.maxmemory.is_known() {
        let bytes = config.maxmemory.value().map_or(0, |setting| setting.value);
        assert_eq!(bytes.to_string(), reported["maxmemory"], "{shape:?}");
    }
    for (directive, default) in [("maxmemory-policy", "noeviction"), ("hz", "10")] {
        let fact = config.directive(directive);
        let value = fact.value().map_or(default, |setting| &setting.value);
        assert!(fact.is_unknown() || value == reported[directive], "{shape:?}: {directive} {value}");
    }
    assert!(!config.directive("requirepass").is_unset(), "{shape:?}");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn server_keeps_its_owners_directives_however_they_are_mounted() {
    let Some((node, webhook)) = start("server_keeps_its_owners_directives_however_they_are_mounted") else { return };
    let mut shapes = list_shapes();
    shapes.retain(Shape::runs_on_node);
    // Only these get a patch, so they are a third of the sample.
    let mut readable = shapes.clone();
    readable.retain(|shape| matches!(shape.volume, Volume::ConfigMap | Volume::Copy(Volume::ConfigMap, _)));
    let mut random = Random::for_test(1);
    let (unpatched, patched) = (node.cluster.namespace("shapes-as-written"), webhook.namespace("shapes"));
    let mut bounded = 0;
    for batch in 0..BATCHES {
        let mut sample = Vec::new();
        for index in batch * BATCH..(batch + 1) * BATCH {
            let (name, shape) =
                (format!("shape-{index}"), random.pick(if index % 3 == 0 { &readable } else { &shapes }));
            if create(node, &patched, &name, &shape) {
                assert!(create(node, &unpatched, &name, &shape));
                sample.push((name, shape));
            }
        }
        for (name, shape) in &sample {
            let [mut before, after] = [&unpatched, &patched].map(|namespace| {
                let reported = read_directives(node, namespace, name);
                assert_model_agrees(node, namespace, name, &reported, shape);
                reported
            });
            let maxmemory = if shape.has_maxmemory { OWN_MAXMEMORY } else { 0 }.to_string();
            let own = ["maxmemory", "maxmemory-policy", "requirepass"].map(|directive| before[directive].as_str());
            assert_eq!(own, [&maxmemory, OWN_POLICY, OWN_PASSWORD], "{shape:?} is not what it claims");
            if !shape.has_maxmemory && after["maxmemory"] != "0" {
                bounded += 1;
                before.insert("maxmemory".to_owned(), after["maxmemory"].clone());
            }
            assert_eq!(after, before, "{shape:?}");
        }
        for namespace in [&unpatched, &patched] {
            node.cluster.kubectl(&["delete", "pods", "--all", "--now", "--wait=false", "-n", namespace], "").done();
        }
    }
    assert!(bounded > 0, "no shape of the sample was patched");
}

/// Waits for the only Pod of a workload to run with this maxmemory, and returns its name and uid.
#[track_caller]
fn await_maxmemory(node: &Node, namespace: &str, mib: u64) -> (String, Value) {
    wait_until(&format!("maxmemory {mib}mb"), PATIENCE, || {
        let pods = node.cluster.list("pods", namespace)?;
        let [pod] = pods.as_slice() else { return Err(format!("{} Pods", pods.len())) };
        let name = pod["metadata"]["name"].as_str().unwrap();
        let answer = ask(node, namespace, name, &["config", "get", "maxmemory"]);
        let is_ready =
            answer.lines().nth(1) == Some(&(mib << 20).to_string()) && pod["metadata"]["deletionTimestamp"].is_null();
        if is_ready { Ok((name.to_owned(), pod["metadata"]["uid"].clone())) } else { Err(answer) }
    })
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn server_with_a_file_from_a_secret_runs_with_its_owners_maxmemory() {
    let Some((node, webhook)) = start("server_with_a_file_from_a_secret_runs_with_its_owners_maxmemory") else {
        return;
    };
    let namespace = webhook.namespace("secret-config");
    node.cluster.apply(&namespace, SECRET_CONFIG);
    await_maxmemory(node, &namespace, 2048);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn valkeys_own_flags_win_over_the_maxmemory_in_its_args() {
    let Some((node, webhook)) = start("valkeys_own_flags_win_over_the_maxmemory_in_its_args") else { return };
    for (own, mib) in [("", 481), (" --maxmemory 300mb", 300)] {
        let namespace = webhook.namespace(&format!("valkey-{mib}"));
        let flags = json!({"VALKEY_EXTRA_FLAGS": format!("--requirepass {OWN_PASSWORD}{own}")});
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "flags"}, "stringData": flags});
        let set = statefulset("cart").image("valkey/valkey:8.1.4");
        let set = set.container("envFrom", json!([{"secretRef": {"name": "flags"}}])).build_as("Deployment");
        node.cluster.apply(&namespace, &list(&[secret, set]));
        await_maxmemory(node, &namespace, mib);
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn adoption_beside_an_unread_file_lasts_until_it_is_handed_over() {
    let Some((node, webhook)) = start("adoption_beside_an_unread_file_lasts_until_it_is_handed_over") else { return };
    let cluster = &node.cluster;
    let namespace = cluster.namespace("hand-over");
    let kubectl = |line: &str| cluster.kubectl(&[line.split(' ').collect(), vec!["-n", &namespace]].concat(), "");
    let apply_secret = |lines: &str| {
        let file = json!({"redis.conf": format!("requirepass {OWN_PASSWORD}\nappendonly yes\n{lines}")});
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "cart"}, "stringData": file});
        cluster.apply(&namespace, &secret.to_string());
    };
    let set = statefulset("cart").args(&["redis-server", "/etc/shop/redis.conf"]);
    let set = set.volume("data", "/data", json!({"persistentVolumeClaim": {"claimName": "data"}}));
    let set = set.file("settings", "/etc/shop/redis.conf", json!({"secret": {"secretName": "cart"}}));
    let deploy =
        |set: StatefulSet| cluster.apply(&namespace, &in_namespace(set.build(), &namespace).to_string()).stderr;
    apply_secret("");
    cluster
        .apply(&namespace, &list(&[&build_claim(node, &namespace, "data")[..], &[headless_service("cart")]].concat()));
    deploy(set.clone());
    let (pod, first) = await_maxmemory(node, &namespace, 0);
    ask(node, &namespace, &pod, &["set", "kept", "yes"]);

    webhook.cover(&namespace);
    let with_variable = |line: &str| {
        let mut command = cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
        command.args(line.split(' ')).args(["-n", &namespace]).args(TestSettings::recommended().flags());
        run(command.env("KUBECONFIG", cluster.kubeconfig()).env("REDISCLI_AUTH", OWN_PASSWORD), "")
    };
    let adopt = || with_variable("adopt sts/cart --apply --now --yes").stdout;
    // The server answers before the kubelet has reported its Pod as running.
    kubectl("rollout status statefulset/cart --timeout=3m").done();
    for (line, is_used) in [("adopt", false), ("audit --live -o json", false), ("audit cart --live -o json", true)] {
        let ran = with_variable(line);
        let is_said = [ran.stdout.contains("a password for"), ran.stderr.contains("$REDISCLI_AUTH was not used")];
        assert_eq!(is_said, [!is_used; 2], "{line}: {}{}", ran.stdout, ran.stderr);
    }
    let printed = adopt();
    assert!(printed.contains("rollout restart"), "{printed}");
    deploy(set.clone());
    assert_eq!(await_maxmemory(node, &namespace, 481).1, first, "{printed}");
    kubectl("delete pod cart-0").done();
    await_maxmemory(node, &namespace, 481);
    kubectl("wait pod/cart-0 --for=condition=Ready --timeout=3m").done();
    assert!(adopt().contains("rollout restart"));

    apply_secret("maxmemory 2gb\n");
    let warnings = deploy(set.clone().limit("3Gi"));
    assert!(warnings.lines().any(|line| line.contains("maxmemory 481mb overrides")), "{warnings}");
    kubectl("rollout status statefulset/cart --timeout=3m").done();
    await_maxmemory(node, &namespace, 481);
    let command = warnings.split("`kubectl ").nth(1).unwrap().split('`').next().unwrap();
    kubectl(command).done();
    let (_, handed_over) = await_maxmemory(node, &namespace, 2048);
    deploy(set.limit("3Gi"));
    assert_eq!(await_maxmemory(node, &namespace, 2048).1, handed_over);
    assert_eq!(ask(node, &namespace, &pod, &["get", "kept"]).trim(), "yes");
}
