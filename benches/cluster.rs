//! A create on a real API server: without a hook, with an empty hook, and with Plimsoll; then beside many workloads.
//!
//! All are measured in turn on one API server, each in a namespace of its own: registrations select namespaces by
//! label, so nothing has to be registered anew between two rounds. The empty hook has no match conditions, uses
//! Plimsoll's TLS stack and certificate, and allows at once. Without etcd,
//! kube-apiserver and kubectl (`make control-plane`) nothing is measured, and the output says so.
//! `cargo bench --bench cluster -- crowds` leaves the first part out, and `-- creates` the second. `-- nodes` measures
//! only the memory beside many nodes, and `-- growth` only the create under a quota.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark may end at an error")]

mod builds;
#[path = "cluster/hook.rs"]
mod hook;
#[path = "cluster/load.rs"]
mod load;
#[path = "cluster/nodes.rs"]
mod nodes;
#[expect(dead_code, reason = "benches/check.rs uses the rest")]
mod process;
#[path = "cluster/quota.rs"]
mod quota;
#[expect(dead_code, reason = "the tests use all of it")]
#[path = "../tests/it/support/mod.rs"]
mod support;

use std::io::{self, Write};
use std::time::{Duration, Instant};

use builds::Build;
use hook::EmptyHook;
use load::{Cost, Load, Work};
use process::Process;
use serde_json::{Value, json};
use support::control_plane::{self, ControlPlane};
use support::releases::documents;
use support::webhook::{Serve, Webhook};

/// Every hook is measured that often, in turn: a noisy moment hits all of them.
const ROUNDS: usize = 3;
/// Creates before anything is measured: then connections are open, and match conditions compiled.
const WARM_UP: usize = 40;
/// Objects of one round, all clients together.
const CREATES: usize = 96;
/// What makes a StatefulSet one of Redis, and what another says instead.
const WORDS: [(&str, &str); 3] = [("redis", "nginx"), ("sentinel", "companion"), ("6379", "8080")];

/// A namespace, and the process of the webhook that is asked in it.
struct Hook {
    namespace: String,
    process: Option<Process>,
}

/// Returns the options of `serve`.
fn options(build: &Build) -> Serve {
    Serve::default().flags(build.options())
}

fn find_process(build: &Build) -> Process {
    Process::await_child(&format!("webhook-{}", build.name))
}

fn main() -> io::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [name, folder] = arguments.as_slice()
        && name == hook::NAME
    {
        return hook::serve(folder.as_ref());
    }
    let Some(cluster) = control_plane::shared("a create on a real API server") else { return Ok(()) };
    // Nothing may happen beside the creates: no Pods, no revisions.
    if control_plane::has_controllers() {
        Process::await_child("kube-controller-manager").terminate();
    }
    if arguments.iter().any(|word| word == "nodes") {
        return nodes::measure(&mut io::stdout().lock(), cluster);
    }
    let objects = Objects::read()?;
    let mut hooks = vec![Hook { namespace: cluster.namespace("without-hook"), process: None }];
    let mut webhooks = Vec::new();
    let builds = Build::all();
    for build in &builds {
        let webhook = Webhook::start_program(cluster, &build.name, build.program.clone(), options(build));
        hooks.push(Hook { namespace: webhook.namespace(&build.name), process: Some(find_process(build)) });
        webhook.await_index();
        webhooks.push(webhook);
    }
    let (load, mut output) = (Load::new(cluster), io::stdout().lock());
    if arguments.iter().any(|word| word == "growth") {
        return quota::measure(&mut output, &load, &builds, &webhooks, &objects);
    }
    let empty = EmptyHook::start(cluster, &builds[0].name);
    empty.cover(cluster, hook::NAME, &objects.scripted);
    hooks.insert(1, Hook { namespace: hook::NAME.to_owned(), process: Process::child(hook::NAME) });
    for hook in &hooks {
        store(cluster, &hook.namespace, &objects.surroundings);
        store_reader(cluster, &hook.namespace, &objects);
    }
    if !arguments.iter().any(|word| word == "crowds") {
        measure_creates(&mut output, &load, &hooks, &objects)?;
    }
    if arguments.iter().any(|word| word == "creates") {
        return Ok(());
    }
    quota::measure(&mut output, &load, &builds, &webhooks, &objects)?;
    let mut plimsoll = webhooks.pop().ok_or(io::ErrorKind::NotFound)?;
    drop((empty, webhooks));
    measure_crowd(&mut output, &plimsoll, &load, &objects)?;
    measure_memory(&mut output, &mut plimsoll, &load, &objects)
}

/// The objects that are created, and those that they name.
struct Objects {
    /// A StatefulSet like those of the heaviest charts.
    scripted: Value,
    /// The same with an argument that no script reads, and that still makes each command line a new one.
    with_new_scripts: Value,
    /// Its Sentinels are too few, so those of other workloads count.
    two_sentinels: Value,
    plain: Value,
    /// A ConfigMap that is missing, and the stored StatefulSet that mounts it.
    redis_conf: Value,
    reader: Value,
    surroundings: Vec<Value>,
}

impl Objects {
    fn read() -> io::Result<Self> {
        let (scripted, around_scripted) = release(include_str!("../tests/fixtures/releases/wrapped-sentinel.yaml"));
        let with_new_scripts = serde_json::from_str(&scripted.to_string().replace(r#".sh"]"#, r#".sh","SERIAL"]"#))?;
        let (two_sentinels, around_two) = release(include_str!("../tests/fixtures/releases/two-sentinels.yaml"));
        let (plain, around_plain) = release(&named(include_str!("check/redis.yaml"), "plain"));
        let (reader, mut around_reader) = release(&named(include_str!("check/redis.yaml"), "reader"));
        let redis_conf = around_reader.remove(0);
        let surroundings = [around_scripted, around_two, around_plain].concat();
        Ok(Self { scripted, with_new_scripts, two_sentinels, plain, redis_conf, reader, surroundings })
    }
}

/// Fills in the name of an object of `benches/check`, and leaves it without a namespace.
fn named(text: &str, name: &str) -> String {
    text.replace("namespace: NAMESPACE, ", "").replace("NAMESPACE", "default").replace("NAME", name)
}

fn measure_creates(output: &mut impl Write, load: &Load, hooks: &[Hook], objects: &Objects) -> io::Result<()> {
    let columns = "p50 ms | p99 ms | API server CPU ms | hook CPU ms | look-ups | p50 to no hook | p50 to empty hook";
    writeln!(output, "| create | clients | hook | {columns} |\n|{}", "---|".repeat(10))?;
    let config_map = documents(&named(include_str!("check/configmap.yaml"), "web")).remove(0);
    let service = documents(&named(include_str!("check/service.yaml"), "web")).remove(0);
    let template = &stranger(&objects.plain)["spec"]["template"];
    let mut pod =
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"]});
    pod["spec"]["containers"][0]["volumeMounts"] = json!([]);
    for (name, object, clients, is_busy) in [
        ("Redis, plain", &objects.plain, 1, false),
        ("Redis, two Sentinels", &objects.two_sentinels, 1, false),
        ("the same, 20 writes a second", &objects.two_sentinels, 1, true),
        ("Redis, known scripts", &objects.scripted, 1, false),
        ("Redis, known scripts", &objects.scripted, 8, false),
        ("Redis, new scripts", &objects.with_new_scripts, 1, false),
        ("a ConfigMap that a Redis reads", &objects.redis_conf, 1, false),
        ("another StatefulSet", &stranger(&objects.scripted), 1, false),
        ("another ConfigMap", &config_map, 1, false),
        ("another Service", &service, 1, false),
        ("another Pod", &pod, 1, false),
    ] {
        let costs = measure(load, hooks, &Work { namespace: "", object, clients, count: CREATES, is_busy });
        write_rows(output, &format!("{name} | {clients}"), hooks, &costs)?;
    }
    writeln!(output)?;
    for hook in hooks {
        if let Some(process) = &hook.process {
            writeln!(output, "{} peaks at {} MiB", hook.namespace, process.peak_memory() >> 20)?;
        }
    }
    Ok(())
}

/// Measures the redis.conf of a Redis beside 1,000 large StatefulSets, and beside none.
fn measure_crowd(output: &mut impl Write, plimsoll: &Webhook, load: &Load, objects: &Objects) -> io::Result<()> {
    let namespaces = [plimsoll.namespace("empty"), plimsoll.cluster.namespace("crowded")];
    load.store(&namespaces[1], &stranger(&objects.scripted), 1000);
    plimsoll.cover(&namespaces[1]);
    for namespace in &namespaces {
        store_reader(plimsoll.cluster, namespace, objects);
    }
    writeln!(
        output,
        "\n| redis.conf, clients | p50 ms alone | beside 1,000 | ratio | slowest ms |\n|---|---|---|---|---|"
    )?;
    for clients in [1, 8] {
        let mut costs: [Cost; 2] = Default::default();
        for _ in 0..ROUNDS {
            for (cost, namespace) in costs.iter_mut().zip(&namespaces) {
                let work = Work { namespace, object: &objects.redis_conf, clients, count: CREATES, is_busy: true };
                cost.add(load.measure(&work, None));
            }
        }
        let [alone, crowded] = costs.each_ref().map(|cost| millis(cost.percentile(50)));
        let (ratio, slowest) = (crowded / alone, millis(costs[1].percentile(100)));
        writeln!(output, "| {clients} | {alone:.1} | {crowded:.1} | **{ratio:.2}** | {slowest:.0} |")?;
    }
    let metrics = plimsoll.metrics();
    let late = metrics.lines().find(|line| line.starts_with("plimsoll_lookups_total") && line.contains("late"));
    writeln!(output, "late look-ups: {}", late.and_then(|line| line.rsplit(' ').next()).unwrap_or("0"))
}

/// Adds Redis and other StatefulSets up to 10,000, and measures the webhook that followed them, and a new one that lists them.
fn measure_memory(output: &mut impl Write, plimsoll: &mut Webhook, load: &Load, objects: &Objects) -> io::Result<()> {
    for team in 0..10 {
        let namespace = plimsoll.cluster.namespace(&format!("team-{team}"));
        load.store(&namespace, &objects.scripted, 200);
        load.store(&namespace, &stranger(&objects.scripted), 704);
    }
    let build = Build::all().pop().ok_or(io::ErrorKind::NotFound)?;
    let followed = find_process(&build).peak_memory() >> 20;
    let began = Instant::now();
    plimsoll.restart(options(&build), &build.name);
    plimsoll.await_index();
    let (took, listed) = (began.elapsed(), find_process(&build).peak_memory() >> 20);
    writeln!(
        output,
        "\n10,000 StatefulSets, 2,000 of them Redis: the hook peaks at {followed} MiB over the whole run"
    )?;
    writeln!(output, "a new one has indexed them after {took:.0?}, and peaks at {listed} MiB")
}

/// Measures the creates with each hook, all rounds together.
fn measure(load: &Load, hooks: &[Hook], work: &Work<'_>) -> Vec<Cost> {
    let mut costs: Vec<Cost> = hooks.iter().map(|_| Cost::default()).collect();
    for round in 0..=ROUNDS {
        for (hook, total) in hooks.iter().zip(&mut costs) {
            let count = if round == 0 { WARM_UP } else { work.count };
            let cost = load.measure(&Work { namespace: &hook.namespace, count, ..*work }, hook.process.as_ref());
            if round > 0 {
                total.add(cost);
            }
        }
    }
    costs
}

fn write_rows(output: &mut impl Write, name: &str, hooks: &[Hook], costs: &[Cost]) -> io::Result<()> {
    let absent = millis(costs[0].percentile(50));
    let empty = millis(costs[1].percentile(50));
    for (hook, cost) in hooks.iter().zip(costs) {
        let median = millis(cost.percentile(50));
        writeln!(
            output,
            "| {name} | {} | **{median:.1}** | {:.1} | {:.1} | {:.2} | {:.1} | {:.2} | {:.2} |",
            hook.namespace,
            millis(cost.percentile(99)),
            millis(cost.api_server / cost.creates()),
            millis(cost.hook / cost.creates()),
            f64::from(cost.look_ups) / f64::from(cost.creates()),
            median / absent,
            median / empty,
        )?;
    }
    output.flush()
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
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

/// Leaves the reader without its ConfigMap. The profile `bounded` would refuse to create it that way.
fn store_reader(cluster: &ControlPlane, namespace: &str, objects: &Objects) {
    store(cluster, namespace, &[objects.redis_conf.clone(), objects.reader.clone()]);
    let name = objects.redis_conf["metadata"]["name"].as_str().unwrap();
    cluster.kubectl(&["delete", "configmap", name, "-n", namespace], "").done();
}

fn store(cluster: &ControlPlane, namespace: &str, objects: &[Value]) {
    let mut objects = objects.to_vec();
    for object in &mut objects {
        object["metadata"]["namespace"] = json!(namespace);
    }
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    cluster.apply(namespace, &list.to_string());
}
