//! Objects that a tenant could write to keep a review busy: a few lines of a script or a file that ask for hours or gigabytes.
//! The tests send them to a webhook, and `benches/hostile.rs` measures each.

use std::fmt::Write as _;

use serde_json::{Value, json};

/// A StatefulSet that costs more than it looks like, with the ConfigMaps that it names.
#[derive(Debug, Clone)]
pub(crate) struct Attack {
    pub(crate) name: &'static str,
    pub(crate) set: Value,
    pub(crate) surroundings: Vec<Value>,
}

/// A Redis that starts by a script of its manifest.
fn scripted(name: &'static str, script: &str) -> Attack {
    with_container(name, json!({"command": ["bash", "-c", script]}), Vec::new())
}

/// A Redis whose container has these fields too.
fn with_container(name: &'static str, fields: Value, surroundings: Vec<Value>) -> Attack {
    let mut container = json!({
        "name": "redis", "image": "redis:7.4",
        "resources": {"limits": {"memory": "1Gi"}, "requests": {"memory": "1Gi"}},
    });
    let Value::Object(fields) = fields else { return Attack { name, set: Value::Null, surroundings } };
    for (field, value) in fields {
        container[field] = value;
    }
    let volumes: Vec<Value> = surroundings
        .iter()
        .map(|map| json!({"name": map["metadata"]["name"], "configMap": {"name": map["metadata"]["name"]}}))
        .collect();
    let set = json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": "shop"},
        "spec": {
            "replicas": 1, "serviceName": "a", "selector": {"matchLabels": {"app": "a"}},
            "template": {
                "metadata": {"labels": {"app": "a"}}, "spec": {"containers": [container], "volumes": volumes},
            },
        },
    });
    Attack { name, set, surroundings }
}

fn config_map(name: &str, data: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "shop"}, "data": data})
}

/// A Redis that reads a file of a ConfigMap, which is mounted at /c.
fn configured(name: &'static str, data: &Value) -> Attack {
    let fields = json!({
        "workingDir": "/c", "args": ["redis-server", "a"], "volumeMounts": [{"name": "cfg", "mountPath": "/c"}],
    });
    with_container(name, fields, vec![config_map("cfg", data)])
}

/// So many lines, each with its number.
fn lines(count: usize, line: impl Fn(usize) -> String) -> String {
    let mut text = String::new();
    for number in 0..count {
        let _ = writeln!(text, "{}", line(number));
    }
    text
}

/// A Redis as people write it, to compare with.
pub(crate) fn honest() -> Attack {
    let script = "set -e\ncp /c/a /data/redis.conf\nif [ -n \"$EXTRA\" ]; then echo \"$EXTRA\" >> /data/redis.conf; fi\n\
                  exec redis-server /data/redis.conf --maxmemory 768mb";
    let fields = json!({"command": ["sh", "-c", script], "volumeMounts": [{"name": "cfg", "mountPath": "/c"}]});
    let data = json!({"a": "port 6379\nappendonly yes\nmaxmemory-policy allkeys-lru\n"});
    with_container("an honest Redis", fields, vec![config_map("cfg", &data)])
}

/// Each attack that is known.
pub(crate) fn attacks() -> Vec<Attack> {
    [growing_scripts(), looping_scripts(), tools(), files(), objects()].concat()
}

/// Scripts that are long, or make much of little.
fn growing_scripts() -> Vec<Attack> {
    vec![
        scripted("a variable that doubles", &format!("x=aaaaaaaa\n{}redis-server --port $x", "x=$x$x\n".repeat(60))),
        scripted(
            "a file that doubles",
            &format!(
                "echo aaaaaaaa > /data/a\n{}redis-server /data/a",
                "cat /data/a /data/a > /data/b; mv /data/b /data/a\n".repeat(60)
            ),
        ),
        scripted(
            "a file that is appended to for ever",
            "x=$(printf '%200s' a)\nfor i in $(seq 200); do for j in $(seq 200); do echo \"$x\" >> /data/a; done; done\nredis-server /data/a",
        ),
        scripted(
            "1,500 open branches",
            &format!("{}redis-server", lines(1500, |at| format!("[ -e $A{at} ] && v{at}=$B"))),
        ),
        scripted(
            "1,500 ways to start",
            &lines(1500, |at| {
                format!("[ -e $A{at} ] && echo 'port {at}' >> /data/a && redis-server /data/a --maxmemory {at}mb")
            }),
        ),
        scripted(
            "5,000 arms that may match",
            &format!("case $A in\n{}esac\nredis-server", lines(5000, |at| format!("a{at}) v{at}=1;;"))),
        ),
        scripted(
            "5,000 elifs that may hold",
            &format!(
                "if [ $A ]; then :\n{}fi\nredis-server",
                lines(5000, |at| format!("elif [ $A{at} ]; then v{at}=1"))
            ),
        ),
        scripted("a command that names itself 15,000 times", &format!("{}redis-server", "command ".repeat(15_000))),
        scripted("200 KB of commands of one letter", &"a\n".repeat(100_000)),
    ]
}

/// Scripts that do the same again and again.
fn looping_scripts() -> Vec<Attack> {
    vec![
        scripted(
            "loops in loops",
            "for a in $(seq 250); do for b in $(seq 250); do for c in $(seq 250); do x=$a$b; done; done; done\nredis-server",
        ),
        scripted(
            "an array that grows",
            "a=(1)\nfor i in $(seq 250); do for j in $(seq 250); do a+=(\"$i\"); done; done\nredis-server \"${a[@]}\"",
        ),
        scripted(
            "words that are joined again and again",
            &format!(
                "x={}\nset -- $(seq 2000)\nfor i in $(seq 200); do set -- \"$@\" \"$x\"; y=\"$*\"; done\nredis-server",
                "a".repeat(1000)
            ),
        ),
        scripted(
            "patterns that are tried everywhere",
            &format!(
                "x={}\nfor i in $(seq 250); do y=${{x//*a*a*a*b/c}}; z=${{x##*a*a*a*b}}; done\nredis-server",
                "a".repeat(20_000)
            ),
        ),
        scripted(
            "expressions that are tried everywhere",
            &format!(
                "x={}\nfor i in $(seq 250); do echo $x | sed -E 's/((a|b|ab)*|(a|aa)*)*c/d/g' | grep -E '((a{{1,60}}){{1,60}})b'; done\nredis-server",
                "a".repeat(5000)
            ),
        ),
        scripted(
            "sums of sums",
            &format!(
                "a0=1\n{}for i in $(seq 250); do y=$((a39)); done\nredis-server",
                lines(39, |at| format!("a{}='a{at}+a{at}'", at + 1))
            ),
        ),
        scripted("text inside text", &format!("f() {{ eval \"f; f; f\"; }}\n{}redis-server", "f &\n".repeat(500))),
        scripted(
            "functions that are defined for ever",
            &format!("for i in $(seq 250); do eval \"f$i() {{ {} }}\"; done\nredis-server", "a; ".repeat(5000)),
        ),
        scripted(
            "commands that run beside each other",
            &format!(
                "{}redis-server /data/a",
                lines(2000, |at| format!("echo {at} > /data/f{at} | cat /data/f{} &", at + 1))
            ),
        ),
    ]
}

/// Tools that make much of a long text, `$a`, or that are given a long program.
fn tools() -> Vec<Attack> {
    let with_text = |name, line: &str| scripted(name, &format!("a={}\n{line}\nredis-server", "a".repeat(20_000)));
    let often = |line: String| format!("for i in `seq 200`; do {line}; done");
    vec![
        with_text("sed with a long replacement", "echo $a | sed s/a/$a/g"),
        with_text(
            "awk that prints a line 12,000 times",
            &format!("echo $a | awk '{{print {}}}'", "$0 ".repeat(12_000)),
        ),
        with_text(
            "sed with 1,500 expressions",
            &often(format!("echo a | sed -E '{}'", "s/(.{30}){9}//;".repeat(1500))),
        ),
        with_text("cut with 15,000 ranges", &often(format!("echo $a | cut -c {}1", "1,".repeat(15_000)))),
        with_text("a long working directory", "mkdir -p /tmp/$a; cd /tmp/$a; ls `seq 3000`"),
        with_text(
            "a replacement in 512 pieces",
            &format!("x=,,,,,,,,,,`hostname`; {}y=${{x//,/$a}}", "x=$x$x; ".repeat(9)),
        ),
    ]
}

/// Configurations that take long to read.
fn files() -> Vec<Attack> {
    vec![
        configured(
            "files that include each other twice",
            &json!({"a": "include a\ninclude b\n", "b": "include a\ninclude b\n"}),
        ),
        configured("10,000 unknown directives", &json!({"a": lines(10_000, |at| format!("no-such-{at} 1"))})),
        configured("900 KB of short directives", &json!({"a": "port 1\n".repeat(130_000)})),
        configured(
            "20,000 Sentinels' directives",
            &json!({"a": lines(20_000, |at| format!("sentinel monitor m{at} h 1 2"))}),
        ),
        configured(
            "an ACL file of 45,000 users",
            &json!({"a": "aclfile /c/b", "b": lines(45_000, |at| format!("user u{at}"))}),
        ),
        configured("20,000 users", &json!({"a": lines(20_000, |at| format!("user u{at} on nopass ~* +@all"))})),
    ]
}

/// Objects with too much of something, or with too many around them.
fn objects() -> Vec<Attack> {
    let mut attacks = Vec::new();
    let large = json!({"data": "x".repeat(900_000)});
    let names: Vec<String> = (0..100).map(|at| format!("m{at}")).collect();
    let sources: Vec<Value> =
        names.iter().map(|name| json!({"configMapRef": {"name": name}, "prefix": name})).collect();
    let maps = names.iter().map(|name| config_map(name, &large)).collect();
    attacks.push(with_container("100 large ConfigMaps as variables", json!({"envFrom": sources}), maps));
    let small: Value = (0..5000).map(|at| (format!("k{at}"), json!("v"))).collect::<serde_json::Map<_, _>>().into();
    let maps = names.iter().map(|name| config_map(name, &small)).collect();
    attacks.push(with_container("100 ConfigMaps of 5,000 variables", json!({"envFrom": sources}), maps));
    let scripts: Value = (0..5000)
        .map(|at| (format!("s{at}.sh"), json!(format!("sh s{}.sh # {}", at + 1, "x".repeat(100)))))
        .collect::<serde_json::Map<_, _>>()
        .into();
    let fields = json!({"command": ["sh", "/c/s0.sh"], "volumeMounts": [{"name": "cfg", "mountPath": "/c"}], "livenessProbe": {"exec": {"command": ["sh", "/c/s0.sh"]}}});
    attacks.push(with_container("5,000 scripts that name each other", fields, vec![config_map("cfg", &scripts)]));
    let fields = json!({"image": "bitnami/redis:7.4", "envFrom": [{"configMapRef": {"name": "cfg"}}]});
    let policy = config_map("cfg", &json!({"REDIS_RDB_POLICY": "a ".repeat(450_000)}));
    attacks.push(with_container("a variable that an image splits into words", fields, vec![policy]));
    let mut files = small.clone();
    files["a"] = json!(format!("include /c/*/{}", "x".repeat(100_000)));
    attacks.push(configured("5,000 matches with a long path behind each", &files));
    attacks.push(with_container("100,000 arguments", json!({"args": vec!["a"; 100_000]}), Vec::new()));
    let options: Vec<String> = (0..20_000).map(|at| format!("--no-such-{at}")).collect();
    attacks.push(with_container("20,000 unknown options", json!({"args": options}), Vec::new()));
    let mounts: Vec<Value> =
        (0..5000).map(|at| json!({"name": "cfg", "mountPath": format!("/c/{at}"), "subPath": "a"})).collect();
    let script = format!("{}redis-server", lines(2000, |at| format!("cat /c/{at} > /data/{at}")));
    let fields = json!({"command": ["sh", "-c", script], "volumeMounts": mounts});
    attacks.push(with_container("5,000 mounts", fields, vec![config_map("cfg", &json!({"a": "port 1"}))]));
    let mut many = scripted(
        "200 containers that each take their time",
        "for a in $(seq 250); do for b in $(seq 60); do x=$a$b; done; done; redis-server",
    );
    let container = many.set["spec"]["template"]["spec"]["containers"][0].clone();
    many.set["spec"]["template"]["spec"]["containers"] = json!(vec![container; 200]);
    attacks.push(many);
    attacks
}
