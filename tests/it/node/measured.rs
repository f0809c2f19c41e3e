//! The `adopt` commands that the webhook prints for a first limit and for a lower one, followed on servers with data.

use serde_json::{Value, json};

use super::{Node, PATIENCE, shared};
use crate::support::control_plane::{Ran, run, wait_until};
use crate::support::settings::TestSettings;
use crate::support::statefulset::read_memory;
use crate::support::webhook::Webhook;

const FIRST_LIMIT: &str = include_str!("../../fixtures/measured/first-limit.yaml");
const ROLLBACK: &str = include_str!("../../fixtures/measured/rollback.yaml");

/// A StatefulSet with one Pod and its volume.
struct Store {
    node: &'static Node,
    namespace: String,
    name: &'static str,
    pod: String,
}

impl Store {
    fn new(node: &'static Node, namespace: String, name: &'static str) -> Self {
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": namespace}, "spec": {
            "capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"],
            "claimRef": {"namespace": namespace, "name": format!("data-{name}-0")},
            "hostPath": {"path": node.cluster.folder().join(&namespace), "type": "DirectoryOrCreate"},
        }});
        node.cluster.apply(&namespace, &volume.to_string());
        Self { node, namespace, name, pod: format!("{name}-0") }
    }

    /// Applies the manifest with an image that the node has, and waits for the server unless that is refused.
    fn deploy(&self, manifest: &str, tag: &str) -> Ran {
        let manifest = manifest.replace("7.4.11", tag).replace(", namespace: web", "");
        let (cluster, set) = (&self.node.cluster, format!("statefulset/{}", self.name));
        let ran = cluster.kubectl(&["apply", "-n", &self.namespace, "-f", "-"], &manifest);
        if ran.ok {
            cluster.kubectl(&["rollout", "status", &set, "-n", &self.namespace, "--timeout=180s"], "").done();
            self.count_keys();
        }
        ran
    }

    fn cli(&self, words: &[&str], stdin: &str) -> Ran {
        self.node.redis_cli(&self.namespace, &self.pod, words, stdin)
    }

    fn write_and_save(&self, values_of_10_mb: u32) {
        let lines: Vec<String> = (0..values_of_10_mb).map(|key| format!("setrange k{key} 9999999 x")).collect();
        self.cli(&[], &format!("{}\nsave\n", lines.join("\n"))).done();
    }

    /// Waits until the server has loaded its data.
    fn count_keys(&self) -> u32 {
        wait_until("the data to be loaded", PATIENCE, || {
            let answer = self.cli(&["dbsize"], "").stdout;
            answer.trim().parse().map_err(|error| format!("{error}: {answer}"))
        })
    }

    fn read(&self, kind: &str, name: &str) -> Value {
        self.node.cluster.get(kind, &self.namespace, name)
    }

    fn limit(&self) -> String {
        read_memory(&self.read("pod", &self.pod))[0].to_owned()
    }

    #[track_caller]
    fn plimsoll(&self, arguments: &str) -> Ran {
        let cluster = &self.node.cluster;
        let mut command = cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
        command.args(arguments.split(' ')).env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder());
        run(&mut command, "")
    }

    #[track_caller]
    fn follow(&self, message: &str) -> String {
        let quoted = message.split('`').find_map(|part| part.strip_prefix("plimsoll adopt "));
        self.plimsoll(&format!("adopt {} --yes", quoted.unwrap_or_else(|| panic!("{message}")))).done()
    }
}

#[test]
fn a_server_that_outgrew_its_adoption_keeps_its_keys() {
    let Some(node) = shared("a_server_that_outgrew_its_adoption_keeps_its_keys") else { return };
    let store = Store::new(node, node.cluster.namespace("first-limit"), "ledger");
    store.deploy(FIRST_LIMIT, "7.4").done();
    let webhook = Webhook::start(&node.cluster, "first-limit", TestSettings::recommended());
    webhook.cover(&store.namespace);
    store.plimsoll(&format!("adopt -n {} --apply --now --yes", store.namespace)).done();

    store.cli(&["shutdown"], "");
    wait_until("the restart", PATIENCE, || {
        let status = store.read("pod", &store.pod)["status"]["containerStatuses"][0].clone();
        if status["restartCount"] == 1 && status["ready"] == true { Ok(()) } else { Err(status.to_string()) }
    });
    store.count_keys();
    store.write_and_save(60);
    let values = store.plimsoll(&format!("generate values sts/ledger -n {}", store.namespace)).stdout;
    assert!(values.contains("238mb") && !values.contains("512Mi"), "{values}");

    let warnings = store.deploy(FIRST_LIMIT, "7.4.1").stderr;
    let first = warnings.lines().next().unwrap();
    assert!(first.contains("Pod ledger-0 has restarted"), "{warnings}");
    assert_eq!((store.limit().as_str(), store.count_keys()), ("-", 60));

    let adopted = store.follow(first);
    node.cluster.kubectl(&["rollout", "restart", "statefulset/ledger", "-n", &store.namespace], "").done();
    store.deploy(FIRST_LIMIT, "7.4.1").done();
    assert!(!["-", "512Mi"].contains(&store.limit().as_str()), "{}\n{adopted}", store.limit());
    assert_eq!(store.count_keys(), 60);
    assert_eq!(store.cli(&["set", "one", "more"], "").stdout.trim(), "OK");
    assert!(adopted.contains("kubectl rollout restart"), "{adopted}");
}

#[test]
fn a_raise_is_undone_after_the_printed_measurement() {
    let Some(node) = shared("a_raise_is_undone_after_the_printed_measurement") else { return };
    let webhook = Webhook::start(&node.cluster, "peak", TestSettings::recommended());
    let store = Store::new(node, webhook.namespace("peak"), "jobs");
    store.deploy(ROLLBACK, "7.4").done();
    store.deploy(&ROLLBACK.replace("256Mi", "512Mi"), "7.4").done();
    store.write_and_save(4);
    let refused = store.deploy(ROLLBACK, "7.4");
    assert!(!refused.ok && refused.stderr.contains("memory-limit-below-data"), "{}", refused.stderr);

    let before = store.read("statefulset", "jobs");
    store.follow(&refused.stderr);
    let measured = store.read("statefulset", "jobs");
    assert_eq!(measured["spec"], before["spec"]);
    assert!(measured["metadata"]["annotations"].get("plimsoll.dev/adopt").is_none(), "{measured}");
    store.plimsoll(&format!("adopt -n {} --undo --yes", store.namespace)).done();
    assert!(!store.deploy(ROLLBACK, "7.4").ok, "the undo has left the peak");

    store.follow(&refused.stderr);
    store.deploy(ROLLBACK, "7.4").done();
    assert_eq!((store.limit().as_str(), store.count_keys()), ("256Mi", 4));
}
