//! `plimsoll adopt` on a fleet that ran before the webhook. The node is its own, since `-A` reaches every namespace.

mod effects;
mod fixed;
mod forecasts;
mod kills;
mod lasting;
mod logins;
mod mixed;
mod operators;
mod printed;
mod readme;
mod reinstall;
mod shop;
mod small_limits;
mod ways_back;

use std::collections::BTreeMap;
use std::fs;
use std::process::{Child, Stdio};
use std::sync::{OnceLock, PoisonError};

use serde_json::{Value, json};

use super::{BUSY, Node, PATIENCE, start_once};
use crate::support::command::conforms;
use crate::support::control_plane::{Ran, run, wait_until};
use crate::support::webhook::{BASELINE, Webhook};

const NAMESPACE: &str = "fleet";
const PASSWORD: &str = "only-in-the-secret";
/// The maxmemory that a limit of 128Mi gives.
const BOUND: &str = "100663296";
/// The Pods that get a maxmemory at once. That of `unlimited-0` follows from the limit of 288Mi that its data needs.
const FITTING: [(&str, &str); 7] = [
    ("plain-0", BOUND),
    ("charted-0", BOUND),
    ("locked-0", BOUND),
    ("watched-0", BOUND),
    ("watched-1", BOUND),
    ("watched-2", BOUND),
    ("unlimited-0", "226492416"),
];
/// The other Pods that answer, with the maxmemory that they keep.
const OTHERS: [(&str, &str); 3] = [("full-0", "0"), ("renamed-0", "0"), ("own-0", "52428800")];
/// The Pods that are written to all the time.
const LOADED: [&str; 5] = ["plain-0", "charted-0", "locked-0", "watched-0", "full-0"];

fn set(name: &str, args: &[&str]) -> Value {
    let args = [&["--save", "", "--protected-mode", "no", "--repl-diskless-sync-delay", "0"], args].concat();
    let container = json!({"name": "redis", "image": "redis:7.4", "args": args,
        "resources": {"requests": {"memory": "32Mi"}, "limits": {"memory": "128Mi"}}});
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "spec": {
        "serviceName": name, "podManagementPolicy": "Parallel", "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}},
            "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]}},
    }})
}

fn containers(set: &mut Value) -> &mut Vec<Value> {
    set["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap()
}

fn sidecar(name: &str, script: &str) -> Value {
    json!({"name": name, "image": "redis:7.4", "command": ["sh", "-c", script]})
}

/// A script that writes so many values of 100 kB, each in a command of its own.
fn fill(values: u32) -> String {
    format!("i=0; while [ $i -lt {values} ]; do i=$((i+1)); echo setrange k$i 99999 x; done | redis-cli")
}

fn manifests() -> String {
    let mut watched = set("watched", &[]);
    watched["spec"]["replicas"] = 3.into();
    containers(&mut watched).push(sidecar("sentinel", "echo port 26379 >s.conf; exec redis-sentinel s.conf"));
    let mut locked = set("locked", &["--requirepass", "$(PW)"]);
    containers(&mut locked)[0]["env"] =
        json!([{"name": "PW", "valueFrom": {"secretKeyRef": {"name": "locked", "key": "word"}}}]);
    locked["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "fleet"});
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "locked"}, "stringData": {"word": PASSWORD}});
    let mut unlimited = set("unlimited", &[]);
    containers(&mut unlimited)[0]["resources"] = json!({});
    let mut dying = set("dying", &[]);
    containers(&mut dying).push(sidecar("writer", &format!("while sleep 1; do {} >/dev/null 2>&1; done", fill(2000))));
    let renamed = set("renamed", &["--rename-command", "CONFIG", "hidden"]);
    let items =
        [secret, set("plain", &[]), watched, locked, unlimited, set("full", &[]), dying, renamed, set("own", &[])];
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}

/// The servers, and the clients that write to them until it is dropped.
struct Fleet {
    node: &'static Node,
    clients: Vec<Child>,
}

impl Drop for Fleet {
    fn drop(&mut self) {
        for client in &mut self.clients {
            drop(client.kill());
            drop(client.wait());
        }
    }
}

impl Fleet {
    fn start(node: &'static Node) -> Self {
        let mut fleet = Self { node, clients: Vec::new() };
        node.cluster.namespace(NAMESPACE);
        fleet.deploy(0);
        for (pod, _) in FITTING.into_iter().chain(OTHERS) {
            fleet.await_field(pod, "loading", "0");
        }
        let master = node.cluster.get("pod", NAMESPACE, "watched-0")["status"]["podIP"].as_str().unwrap().to_owned();
        for pod in ["watched-1", "watched-2"] {
            fleet.shell(pod, &format!("redis-cli replicaof {master} 6379")).done();
            fleet.await_field(pod, "master_link_status", "up");
        }
        for pod in ["watched-0", "watched-1", "watched-2"] {
            fleet.shell(pod, &format!("redis-cli -p 26379 sentinel monitor main {master} 6379 2")).done();
        }
        for (pod, values) in [("plain-0", 300), ("charted-0", 500), ("unlimited-0", 1400), ("full-0", 880)] {
            fleet.shell(pod, &fill(values)).done();
        }
        fleet.shell("own-0", "redis-cli config set maxmemory 50mb").done();
        for pod in LOADED {
            let script = "REDISCLI_AUTH=$PW exec redis-cli -r -1 -i 0.02 incr load";
            let mut client = node.cluster.command("kubectl", &["exec", "-n", NAMESPACE, pod, "--", "sh", "-c", script]);
            fleet
                .clients
                .push(client.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        }
        fleet.await_writes();
        wait_until("a crash loop", PATIENCE, || {
            let pod = node.cluster.try_get("pod", NAMESPACE, "dying-0")?;
            let status = &pod["status"]["containerStatuses"][0];
            if status["restartCount"].as_u64() >= Some(2) { Ok(()) } else { Err(status.to_string()) }
        });
        fleet
    }

    /// Applies the manifests and upgrades the release, each with a new label.
    fn deploy(&self, revision: u32) {
        let cluster = &self.node.cluster;
        let labelled = format!(r#""metadata":{{"name":"plain","labels":{{"revision":"{revision}"}}}}"#);
        cluster.apply(NAMESPACE, &manifests().replace(r#""metadata":{"name":"plain"}"#, &labelled));
        let chart = cluster.folder().join("charted");
        let mut charted = set("charted", &["--maxmemory-policy", "allkeys-lru"]);
        charted["metadata"]["labels"] = json!({"revision": revision.to_string()});
        fs::create_dir_all(chart.join("templates")).unwrap();
        fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: charted, version: 1.0.0}").unwrap();
        fs::write(chart.join("templates/set.yaml"), serde_json::to_string_pretty(&charted).unwrap()).unwrap();
        cluster.helm(&["upgrade", "--install", "charted", chart.to_str().unwrap(), "-n", NAMESPACE]).done();
    }

    fn shell(&self, pod: &str, script: &str) -> Ran {
        let script = format!("[ -z \"$PW\" ] || export REDISCLI_AUTH=$PW; {script}");
        self.node.cluster.kubectl(&["exec", "-n", NAMESPACE, pod, "-c", "redis", "--", "sh", "-c", &script], "")
    }

    fn info(&self, pod: &str) -> BTreeMap<String, String> {
        let text = self.shell(pod, "redis-cli info").stdout;
        text.lines().filter_map(|line| line.split_once(':')).map(|(name, value)| (name.into(), value.into())).collect()
    }

    fn await_field(&self, pod: &str, name: &str, value: &str) {
        wait_until(&format!("{name}:{value} in {pod}"), PATIENCE, || match self.info(pod).remove(name) {
            Some(found) if found == value => Ok(()),
            found => Err(format!("{found:?}")),
        });
    }

    /// Waits until each client has written again.
    fn await_writes(&self) {
        for pod in LOADED {
            let read = || self.shell(pod, "redis-cli get load").done();
            let before = read();
            wait_until("a write", PATIENCE, || if read() == before { Err(pod.to_owned()) } else { Ok(()) });
        }
    }

    fn plimsoll(&self, arguments: &[&str]) -> Ran {
        let cluster = &self.node.cluster;
        let mut command = cluster.place.command(env!("CARGO_BIN_EXE_plimsoll"));
        // The webhook is a process here, so no Deployment tells the commands its profile.
        command.env("PLIMSOLL_PROFILE", BASELINE.profile);
        let ran =
            run(command.args(arguments).env("KUBECONFIG", cluster.kubeconfig()).env("HOME", cluster.folder()), "");
        assert!(!ran.stdout.contains(PASSWORD) && !ran.stderr.contains(PASSWORD));
        ran
    }

    /// Runs `adopt`, and returns its workloads by name.
    #[track_caller]
    fn adopt(&self, flags: &[&str]) -> BTreeMap<String, Value> {
        let plan: Value =
            serde_json::from_str(&self.plimsoll(&[&["adopt", "-o", "json"], flags].concat()).done()).unwrap();
        conforms(&plan, "adopt.schema.json");
        let workloads = plan["workloads"].as_array().unwrap().iter();
        workloads.map(|one| (one["workload"]["name"].as_str().unwrap().to_owned(), one.clone())).collect()
    }

    fn annotations(&self, name: &str) -> Vec<String> {
        let set = self.node.cluster.get("statefulset", NAMESPACE, name);
        let names = set["metadata"]["annotations"].as_object().into_iter().flat_map(|all| all.keys());
        names.filter_map(|name| name.strip_prefix("plimsoll.dev/")).map(str::to_owned).collect()
    }

    /// Lists the processes of all servers that answer.
    fn runs(&self) -> Vec<String> {
        let pods = FITTING.into_iter().chain(OTHERS);
        pods.map(|(pod, _)| self.info(pod).remove("run_id").unwrap()).collect()
    }

    /// Checks the maxmemory of all servers, and that none has lost a key or a write.
    #[track_caller]
    fn runs_with(&self, of_fitting: [(&str, &str); 7]) {
        self.await_writes();
        for (pod, maxmemory) in of_fitting.into_iter().chain(OTHERS) {
            let info = self.info(pod);
            assert_eq!((&*info["maxmemory"], &*info["evicted_keys"]), (maxmemory, "0"), "{pod}");
            assert_eq!(info.get("errorstat_OOM"), None, "{pod}");
            assert_eq!(info["maxmemory_policy"], if pod == "charted-0" { "allkeys-lru" } else { "noeviction" });
        }
    }
}

#[track_caller]
fn has_step(plan: &BTreeMap<String, Value>, name: &str, step: &str, words: &str) {
    assert!(plan[name]["step"] == step && plan[name]["message"].as_str().unwrap().contains(words), "{:#}", plan[name]);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn adopt_sets_maxmemory_on_a_fleet_without_a_restart() {
    static OWN: OnceLock<Result<Node, String>> = OnceLock::new();
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let Some(node) = start_once(&OWN, "adopt", "adopt_sets_maxmemory_on_a_fleet_without_a_restart") else { return };
    let fleet = Fleet::start(node);
    let runs = fleet.runs();

    let audit = fleet.plimsoll(&["audit", "-A"]).stdout;
    let first_screen: String = audit.lines().take(24).collect();
    assert!(first_screen.contains("fleet/dying") && first_screen.contains("OOM"), "{audit}");

    let plan = fleet.adopt(&["-A"]);
    has_step(&plan, "locked", "cannot-ask", "--live-secrets");
    has_step(&plan, "renamed", "configure", "refuses CONFIG");
    assert_eq!(plan["plain"]["next_rollout_reason"], "no enforcing webhook patches it");
    let webhook = Webhook::start(&node.cluster, "adopt", BASELINE);
    webhook.cover(NAMESPACE);
    the_plan_changes_nothing(&fleet);
    those_that_fit_are_bounded(&fleet);
    undo_restores_them(&fleet);
    a_refused_write_is_not_on_record(&fleet);

    fleet.adopt(&["-A", "--live-secrets", "--apply", "--now", "--yes", "--allow-eviction"]);
    fleet.deploy(1);
    for name in ["plain", "charted"] {
        assert_eq!(fleet.annotations(name), ["adopt", "measured"], "{name}");
    }
    fleet.runs_with(FITTING);
    assert!(fleet.shell("plain-0", &fill(2000)).stdout.contains("OOM command not allowed"));
    assert!(!fleet.shell("charted-0", &fill(2000)).done().contains("OOM"));
    assert_eq!(fleet.runs(), runs, "a server has restarted");

    has_step(
        &fleet.adopt(&["sts/plain", "-n", NAMESPACE, "--apply", "--yes"]),
        "plain",
        "raise-limit",
        "plain-0 holds",
    );
    for name in ["plain", "renamed"] {
        let (set, pod) = (format!("statefulset/{name}"), format!("{name}-0"));
        let restarted = node.cluster.kubectl(&["rollout", "restart", &set, "-n", NAMESPACE], "");
        assert!(restarted.ok && !restarted.stderr.contains("measured"), "{}", restarted.stderr);
        node.cluster.kubectl(&["rollout", "status", &set, "-n", NAMESPACE, "--timeout=180s"], "").done();
        fleet.await_field(&pod, "maxmemory", BOUND);
        assert!(!runs.contains(&fleet.info(&pod)["run_id"]));
    }
    has_step(&fleet.adopt(&["-A"]), "plain", "bounded", "nothing to do");
}

fn the_plan_changes_nothing(fleet: &Fleet) {
    let text = fleet.plimsoll(&["adopt", "-A", "--live-secrets"]).done();
    let row = text.lines().find(|line| line.contains(" sts/plain ")).unwrap();
    assert!(row.contains("none -> 96mb") && row.ends_with("adopt now"), "{text}");
    let locked = fleet.plimsoll(&["adopt", "sts/locked", "-n", NAMESPACE, "--live-secrets", "-o", "json"]).done();
    assert!(locked.contains("add `--maxmemory 96mb` to args"), "{locked}");
    assert_eq!(fleet.annotations("plain"), [""; 0]);
    fleet.runs_with(FITTING.map(|(pod, _)| (pod, "0")));
    let asks_for_password = |flags: &[&str]| {
        fleet.plimsoll(&[&["audit", "-A", "--live", "-o", "json"], flags].concat()).stdout.contains("a password for")
    };
    assert!(asks_for_password(&[]) && !asks_for_password(&["--live-secrets"]));
}

fn those_that_fit_are_bounded(fleet: &Fleet) {
    // As if a run had been interrupted after the annotations.
    has_step(&fleet.adopt(&["sts/watched", "-n", NAMESPACE, "--apply", "--yes"]), "watched", "roll-out", "--now");
    assert_eq!(fleet.info("watched-0")["maxmemory"], "0");
    let done = fleet.adopt(&["-A", "--live-secrets", "--apply", "--now", "--yes", "--allow-eviction"]);
    fleet.runs_with(FITTING);
    for name in ["plain", "charted", "locked", "watched", "unlimited"] {
        has_step(&done, name, "adopted", "adopted");
        assert_eq!(done[name]["next_rollout"], "kept");
    }
    assert_eq!(done["watched"]["servers"].as_array().unwrap().len(), 3);
    assert_eq!(done["watched"]["changes"][3], "set maxmemory 96mb on watched-0", "the master is the last");
    has_step(&done, "renamed", "roll-out", "renamed-0 refuses CONFIG");
    has_step(&done, "full", "raise-limit", "raise the limit to 256Mi first");
    has_step(&done, "dying", "raise-limit", "dying-0 was OOM-killed at 128Mi");
    has_step(&done, "own", "configure", "maxmemory 50mb");
    for name in ["full", "dying", "own"] {
        assert_eq!(fleet.annotations(name), [""; 0], "{name}");
    }
    let again = fleet.adopt(&["-A", "--live-secrets", "--apply", "--now", "--yes"]);
    assert_eq!(again["watched"]["changes"], json!(["recorded its data"]));
}

fn a_refused_write_is_not_on_record(fleet: &Fleet) {
    fleet.shell("watched-1", "redis-cli acl setuser default '-config|set'").done();
    let ran = fleet.plimsoll(&["adopt", "sts/watched", "-n", NAMESPACE, "--apply", "--now", "--yes"]);
    assert!(ran.code == 1 && ran.stdout.contains("watched-1 was skipped"), "{}{}", ran.stdout, ran.stderr);
    let set = fleet.node.cluster.get("statefulset", NAMESPACE, "watched");
    let record = set["metadata"]["annotations"]["plimsoll.dev/measured"].as_str().unwrap();
    assert!(record.contains("watched-0") && !record.contains("watched-1"), "{record}");
    assert_eq!(fleet.info("watched-0")["maxmemory"], BOUND);
    fleet.shell("watched-1", "redis-cli acl setuser default +@all").done();
}

fn undo_restores_them(fleet: &Fleet) {
    let without_password = fleet.plimsoll(&["adopt", "-A", "--undo", "--yes"]);
    assert!(without_password.code == 1 && without_password.stdout.contains("locked-0 may keep its maxmemory"));
    let left: Vec<_> = fleet.adopt(&["-A", "--live-secrets", "--undo", "--yes"]).into_keys().collect();
    assert_eq!(left, ["locked"]);
    fleet.runs_with(FITTING.map(|(pod, _)| (pod, "0")));
    for name in ["plain", "charted", "locked", "watched", "unlimited", "renamed"] {
        assert_eq!(fleet.annotations(name), [""; 0], "{name}");
    }
}
