//! The ways in which a workload can grow. Each is cheap alone. Code that goes through one list for each item of another shows
//! only where two of them meet, so the tests and `benches/hostile.rs` try all pairs.

use serde_json::{Map, Value, json};

use super::attacks::{Attack, honest};

/// Items of a list that grows: two such lists still fit into the memory of one review.
const MANY: usize = 600;
/// Bytes of a text that grows.
const LONG: usize = 200_000;

/// The parts of a workload that grow.
struct Parts {
    set: Value,
    pod: Value,
    server: Value,
    /// The data of the ConfigMap `cfg`, which is mounted at /c.
    files: Value,
}

type Growth = (&'static str, fn(&mut Parts));

const OF_SERVER: [Growth; 14] = [
    ("a long container name", |parts| parts.server["name"] = json!("a".repeat(LONG))),
    ("a long limit", |parts| parts.server["resources"]["limits"]["memory"] = json!("1".repeat(LONG))),
    ("arguments", |parts| add(&mut parts.server["args"], MANY, |at| json!(format!("--no{at}")))),
    ("a long argument", |parts| add(&mut parts.server["args"], 1, |_| json!("s1.s".repeat(LONG / 4)))),
    ("open references", |parts| add(&mut parts.server["args"], 1, |_| json!("$(".repeat(LONG / 2)))),
    ("variables", |parts| add(&mut parts.server["env"], MANY, |at| json!({"name": name("V", at), "value": "$(L)"}))),
    ("a long variable", |parts| parts.server["env"][0]["value"] = json!("x".repeat(30_000))),
    ("sources", |parts| add(&mut parts.server["envFrom"], MANY, |_| json!({"configMapRef": {"name": "cfg"}}))),
    ("mounts", |parts| {
        let mount = |at| json!({"name": name("v", at), "mountPath": name("/c/", at), "subPathExpr": "$(L)"});
        add(&mut parts.server["volumeMounts"], MANY, mount);
    }),
    ("a long probe", |parts| {
        parts.server["livenessProbe"] = json!({"exec": {"command": ["sh", "-c", "config ".repeat(LONG / 7)]}});
    }),
    ("a probe with timeouts", |parts| {
        let script = "timeout 1 redis-cli ping;".repeat(MANY * 4);
        parts.server["readinessProbe"] = json!({"exec": {"command": ["sh", "-c", script]}});
    }),
    ("reads", |parts| run_first(parts, "for i in $(seq 200); do cat /c/$i /c/* /data/$i > /data/f$i; done")),
    ("ways to start", |parts| {
        run_first(parts, "for i in $(seq 30); do [ -e $A$i ] && exec redis-server /c/a --hz $i; done");
    }),
    ("a long image", |parts| parts.server["image"] = json!(format!("{}redis:7.4", "a/".repeat(LONG / 2)))),
];

const OF_POD: [Growth; 12] = [
    ("a long name", |parts| parts.set["metadata"]["name"] = json!("a".repeat(LONG))),
    ("a long Service name", |parts| parts.set["spec"]["serviceName"] = json!("a".repeat(LONG))),
    ("a mark", |parts| {
        let entries = (0..64).map(|at| (format!("p{}/d{at}", at / 8), json!({"via": "args", "set": "1"})));
        let mark = entries.chain([("v".to_owned(), json!(1))]).collect::<Value>().to_string();
        parts.set["metadata"]["annotations"] = json!({"plimsoll.dev/applied": mark});
    }),
    ("servers", |parts| add(&mut parts.pod["containers"], 100, |at| container(&name("r", at), "redis-server /c/a"))),
    ("plain servers", |parts| {
        let resources = json!({"limits": {"memory": "1Gi"}});
        add(
            &mut parts.pod["containers"],
            150,
            |at| json!({"name": name("p", at), "image": "redis", "resources": resources}),
        );
    }),
    ("clients", |parts| add(&mut parts.pod["containers"], 100, |at| container(&name("c", at), "redis-cli $A"))),
    ("init containers", |parts| add(&mut parts.pod["initContainers"], 16, |at| container(&name("i", at), "ls /c/*"))),
    ("volumes", |parts| {
        add(&mut parts.pod["volumes"], MANY, |at| json!({"name": name("v", at), "configMap": {"name": "cfg"}}));
    }),
    ("items", |parts| {
        let item = |at| json!({"key": "a", "path": if at + 1 == MANY { "a".to_owned() } else { name("", at) }});
        add(&mut parts.pod["volumes"][0]["configMap"]["items"], MANY, item);
    }),
    ("annotations", |parts| parts.set["spec"]["template"]["metadata"]["annotations"] = keys(MANY * 3, "", "v")),
    ("claims", |parts| {
        add(&mut parts.set["spec"]["volumeClaimTemplates"], MANY, |at| json!({"metadata": {"name": name("v", at)}}));
    }),
    ("replicas", |parts| parts.set["spec"]["replicas"] = json!(1_000_000)),
];

const OF_FILES: [Growth; 6] = [
    ("a long pattern", |parts| parts.files["a"] = json!(format!("include /c/*[{}]", "b".repeat(LONG)))),
    ("a long path behind a pattern", |parts| {
        parts.files["a"] = json!(format!("include /c/*{}", "/x".repeat(LONG / 2)));
    }),
    ("scripts", |parts| {
        let mut files = keys(MANY * 8, ".sh", "sh s1.sh");
        files["a"] = parts.files["a"].take();
        parts.files = files;
    }),
    ("a long script", |parts| parts.files["long.sh"] = json!("config set timeout 0\n".repeat(LONG / 21))),
    ("problems", |parts| parts.files["a"] = json!("no-such 1\n".repeat(MANY))),
    ("includes", |parts| parts.files["a"] = json!("include /c/*.sh\n".repeat(MANY))),
];

/// An honest Redis that has grown in two ways, for all pairs of them, each with its name.
pub(crate) fn grown_pairs() -> impl Iterator<Item = (String, Attack)> {
    let all = [&OF_SERVER[..], &OF_POD, &OF_FILES].concat();
    let mut pairs = Vec::new();
    for (at, one) in all.iter().enumerate() {
        pairs.extend(all[at + 1..].iter().map(|other| [*one, *other]));
    }
    pairs.into_iter().map(|pair| (format!("{} and {}", pair[0].0, pair[1].0), grow(pair)))
}

fn grow(growths: [Growth; 2]) -> Attack {
    let mut attack = honest();
    let mut pod = attack.set["spec"]["template"]["spec"].take();
    let mut server = pod["containers"][0].take();
    server["env"] = json!([{"name": "L", "value": "a"}]);
    let mut parts = Parts { set: attack.set, pod, server, files: attack.surroundings[0]["data"].take() };
    for (_, growth) in growths {
        growth(&mut parts);
    }
    parts.pod["containers"][0] = parts.server;
    parts.set["spec"]["template"]["spec"] = parts.pod;
    attack.surroundings[0]["data"] = parts.files;
    Attack { set: parts.set, ..attack }
}

fn add(list: &mut Value, count: usize, item: impl Fn(usize) -> Value) {
    let mut items = list.as_array().cloned().unwrap_or_default();
    items.extend((0..count).map(item));
    *list = items.into();
}

fn run_first(parts: &mut Parts, line: &str) {
    let script = &mut parts.server["command"][2];
    *script = json!(format!("{line}\n{}", script.as_str().unwrap()));
}

fn container(name: &str, script: &str) -> Value {
    let mounts = json!([{"name": "cfg", "mountPath": "/c"}]);
    json!({"name": name, "image": "redis:7.4", "command": ["sh", "-c", script], "volumeMounts": mounts})
}

fn keys(count: usize, ending: &str, value: &str) -> Value {
    (0..count).map(|at| (format!("s{at}{ending}"), json!(value))).collect::<Map<_, _>>().into()
}

fn name(start: &str, number: usize) -> String {
    format!("{start}{number}")
}
