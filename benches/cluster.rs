//! A create on a real API server: without a hook, with an empty hook, with one that replays Plimsoll, and with Plimsoll.
//!
//! All are measured in turn on one API server, each in a namespace of its own: registrations select namespaces by
//! label, so nothing has to be registered anew between two rounds. The empty hook is registered for the same calls as
//! Plimsoll, with the same TLS stack and certificate, and allows at once: no webhook can do less. Without etcd,
//! kube-apiserver and kubectl (`make control-plane`) nothing is measured, and the output says so.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark may end at an error")]

#[path = "cluster/hook.rs"]
mod hook;
#[path = "cluster/load.rs"]
mod load;
#[expect(dead_code, reason = "benches/check.rs uses the rest")]
mod process;
#[path = "cluster/replay.rs"]
mod replay;
#[expect(dead_code, reason = "the tests use all of it")]
#[path = "../tests/it/support/mod.rs"]
mod support;

use std::io::{self, Write};
use std::time::Duration;

use hook::FloorHook;
use load::{Cost, Load, Work};
use process::Process;
use serde_json::{Value, json};
use support::control_plane::{self, ControlPlane};
use support::releases::documents;
use support::webhook::Webhook;

/// Every hook is measured that often, in turn: a noisy moment hits all of them.
const ROUNDS: usize = 3;
/// Creates before anything is measured: then connections are open, and match conditions compiled.
const WARM_UP: usize = 40;
/// Clients at once, and how many objects they create together in one round.
const CLIENTS: [(usize, usize); 2] = [(1, 200), (8, 400)];
/// What makes a StatefulSet one of Redis, and what another says instead.
const WORDS: [(&str, &str); 3] = [("redis", "nginx"), ("sentinel", "companion"), ("6379", "8080")];

/// Which webhook is asked in a namespace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Hook {
    Absent,
    Empty,
    Replaying,
    Plimsoll,
}

impl Hook {
    const ALL: [Self; 4] = [Self::Absent, Self::Empty, Self::Replaying, Self::Plimsoll];

    /// The namespace in which it is asked; its registration bears the same name.
    fn namespace(self) -> &'static str {
        match self {
            Self::Absent => "without-hook",
            Self::Empty => hook::EMPTY,
            Self::Replaying => hook::REPLAYING,
            Self::Plimsoll => "with-plimsoll",
        }
    }

    fn process(self) -> Option<Process> {
        match self {
            Self::Absent => None,
            Self::Empty | Self::Replaying => Process::child(self.namespace()),
            Self::Plimsoll => Process::child("plimsoll"),
        }
    }
}

fn main() -> io::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [name, folder, kubeconfig] = arguments.as_slice()
        && [hook::EMPTY, hook::REPLAYING].contains(&name.as_str())
    {
        return hook::serve(name, folder.as_ref(), kubeconfig.as_ref());
    }
    let Some(cluster) = control_plane::shared("a create on a real API server") else { return Ok(()) };
    // Nothing may happen beside the creates: no Pods, no revisions.
    if control_plane::has_controllers() {
        Process::await_child("kube-controller-manager").terminate();
    }
    let (set, surroundings) = release(include_str!("../tests/fixtures/releases/wrapped-sentinel.yaml"));
    let plain = include_str!("check/redis.yaml").replace("namespace: NAMESPACE, ", "").replace("NAME", "plain");
    let (plain, around_plain) = release(&plain);
    let plimsoll = Webhook::start(cluster, Hook::Plimsoll.namespace(), &["--profile", "baseline", "--mode", "enforce"]);
    let empty = FloorHook::start(cluster, Hook::Empty.namespace(), Hook::Plimsoll.namespace());
    cluster.namespace(Hook::Absent.namespace());
    empty.cover(cluster, Hook::Empty.namespace(), &set);
    let replaying = FloorHook::start(cluster, hook::REPLAYING, Hook::Plimsoll.namespace());
    replaying.cover(cluster, hook::REPLAYING, &set);
    plimsoll.namespace(Hook::Plimsoll.namespace());
    for hook in Hook::ALL {
        store(cluster, hook.namespace(), &[surroundings.as_slice(), &around_plain].concat());
    }

    let load = Load::new(cluster);
    let mut output = io::stdout().lock();
    writeln!(
        output,
        "| create | clients | hook | p50 ms | p99 ms | API server CPU ms | hook CPU ms | look-ups | p50 to replaying |"
    )?;
    writeln!(output, "|---|---|---|---|---|---|---|---|---|")?;
    // An argument that no script reads, and that still makes each command line a new one.
    let with_new_scripts = serde_json::from_str(&set.to_string().replace(r#".sh"]"#, r#".sh","SERIAL"]"#))?;
    let objects = [
        ("a Redis StatefulSet with new scripts", &with_new_scripts),
        ("a Redis StatefulSet with known scripts", &set),
        ("a plain Redis StatefulSet", &plain),
        ("another StatefulSet", &stranger(&set)),
    ];
    for (name, object) in objects {
        for (clients, count) in CLIENTS {
            let costs = measure(&load, object, clients, count);
            write_rows(&mut output, &format!("{name} | {clients}"), &costs)?;
        }
    }
    measure_crowd(&mut output, (cluster, &plimsoll), &load, (&plain, &around_plain[0]))
}

/// The review of a ConfigMap lists the workloads of its namespace: here a thousand, which name another one.
fn measure_crowd(
    output: &mut impl Write,
    (cluster, plimsoll): (&ControlPlane, &Webhook),
    load: &Load,
    (set, config_map): (&Value, &Value),
) -> io::Result<()> {
    let namespace = &cluster.namespace("crowded");
    load.create(&Work { namespace, object: set, clients: 8, count: 1000 });
    plimsoll.cover(namespace);
    let process = Process::await_child("plimsoll");
    let cost = load.measure(&Work { namespace, object: config_map, clients: 4, count: 100 }, Some(&process));
    let [ours, theirs] = [cost.hook, cost.api_server].map(|time| time / cost.creates());
    let (median, peak) = (cost.percentile(50), process.peak_memory() / 1_000_000);
    writeln!(output, "\nfour ConfigMaps at once beside 1,000 StatefulSets: p50 {median:.0?}")?;
    writeln!(output, "hook CPU {ours:.0?}, API server CPU {theirs:.0?}, peak of the hook {peak} MB")
}

/// What the creates with each of [`Hook::ALL`] cost, all rounds together.
fn measure(load: &Load, object: &Value, clients: usize, count: usize) -> [Cost; 4] {
    let mut costs: [Cost; 4] = Default::default();
    let processes = Hook::ALL.map(Hook::process);
    for round in 0..=ROUNDS {
        for (index, hook) in Hook::ALL.into_iter().enumerate() {
            let count = if round == 0 { WARM_UP } else { count };
            let work = Work { namespace: hook.namespace(), object, clients, count };
            let cost = load.measure(&work, processes[index].as_ref());
            if round > 0 {
                costs[index].add(cost);
            }
        }
    }
    costs
}

fn write_rows(output: &mut impl Write, name: &str, costs: &[Cost; 4]) -> io::Result<()> {
    let millis = |duration: Duration| duration.as_secs_f64() * 1e3;
    let [_, _, replaying, _] = costs;
    let replaying = millis(replaying.percentile(50));
    for (hook, cost) in Hook::ALL.into_iter().zip(costs) {
        let median = millis(cost.percentile(50));
        writeln!(
            output,
            "| {name} | {} | **{median:.1}** | {:.1} | {:.1} | {:.2} | {:.1} | {:.2} |",
            hook.namespace().replace('-', " "),
            millis(cost.percentile(99)),
            millis(cost.api_server / cost.creates()),
            millis(cost.hook / cost.creates()),
            f64::from(cost.look_ups) / f64::from(cost.creates()),
            median / replaying,
        )?;
    }
    output.flush()
}

/// The StatefulSet of a release, and the objects around it.
fn release(text: &str) -> (Value, Vec<Value>) {
    let objects = documents(text);
    let (mut sets, surroundings): (Vec<Value>, Vec<Value>) =
        objects.into_iter().partition(|object| object["kind"] == "StatefulSet");
    (sets.remove(0), surroundings)
}

/// The same object without a word of Redis.
fn stranger(object: &Value) -> Value {
    let mut text = object.to_string();
    for (word, other) in WORDS {
        text = text.replace(word, other).replace(&word.to_uppercase(), other);
    }
    serde_json::from_str(&text).unwrap()
}

fn store(cluster: &ControlPlane, namespace: &str, objects: &[Value]) {
    let mut objects = objects.to_vec();
    for object in &mut objects {
        object["metadata"]["namespace"] = json!(namespace);
    }
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    cluster.apply(namespace, &list.to_string());
}
