//! Releases with a password in each place where one can stand.

use serde_json::{Value, json};

use super::statefulset::statefulset;

/// What no output may hold.
pub(crate) const CANARY: &str = "CANARY7";

/// Where a password stands: the lines of a redis.conf, the words of `args`, the environment.
fn places_by_name(password: &str) -> Vec<(&'static str, Value)> {
    let quoted = format!("\"{password}\"");
    let mut places = Vec::new();
    for line in [
        format!("requirepass {password}"),
        format!("REQUIREPASS {quoted}"),
        format!("masterauth {password}"),
        format!("masteruser {password} extra"),
        format!("user default on >{password} ~* +@all"),
        format!("user {quoted} on nopass nonsense{password}"),
        format!("tls-key-file-pass {password}"),
        format!("sentinel auth-pass main {password}"),
        format!("requirepass={password}"),
        format!("requirepass: {password}"),
        format!("requirepas {password}"),
        format!("requirepass '{password}' {password}"),
        format!("\"requirepass {password}\""),
        format!("requirepass \"{password}"),
    ] {
        places.push(("redis.conf", json!(format!("maxmemory 100mb\n{line}\nappendonly maybe\n"))));
    }
    for words in [
        json!(["--requirepass", password]),
        json!([format!("--requirepass {password}")]),
        json!([format!("--requirepass={password}")]),
        json!([format!("-requirepass {password}")]),
        json!(["--masterauth", password, "--requirepass", password, "--maxmemory", "1gb"]),
        json!(["--user", format!("default on >{password}")]),
        json!(["--user", "default", "on", format!(">{password}"), "~*", "+@all"]),
        json!(["--requirepass", password, "--maxmemory", "512Mi"]),
    ] {
        places.push(("args", words));
    }
    places.push(("env", json!([{"name": "REDIS_PASSWORD", "value": password}])));
    places.push(("env", json!([{"name": "REDIS_EXTRA_FLAGS", "value": format!("--requirepass {password}")}])));
    places.push(("env", json!([{"name": "REDIS_ARGS", "value": format!("--requirepass {password}")}])));
    places
}

/// Commands that log in, for a probe or a hook.
fn commands(password: &str) -> Vec<Value> {
    let quoted = format!("\"{password}\"");
    vec![
        json!(["sh", "-c", format!("timeout 2 redis-cli -a {quoted} ping")]),
        json!(["sh", "-c", format!("K={quoted}; timeout 2 redis-cli -a \"${{K}}\" ping | grep PONG")]),
        json!(["sh", "-c", format!("timeout 2 /health/check.sh {quoted}")]),
        json!(["redis-cli", "auth", password]),
        json!(["redis-cli", "-a", password, "ping"]),
        json!(["sh", "-c", format!("redis-cli --no-auth-warning -a {quoted} ping | grep PONG")]),
        json!(["sh", "-c", format!("REDISCLI_AUTH={quoted} redis-cli ping")]),
        json!(["redis-cli", "--pass", password, "ping"]),
        json!(["redis-cli", format!("-a{password}"), "ping"]),
        json!(["sh", "-c", format!("redis-cli -a{quoted} ping")]),
        json!(["sh", "-c", format!("P={quoted}; redis-cli -a \"$P\" ping")]),
        json!(["sh", "-c", format!("echo {quoted} | redis-cli -x auth")]),
        json!(["sh", "-c", format!("redis-cli --pass={quoted} ping")]),
        json!(["sh", "-c", "redis-cli -a \"$0\" ping", password]),
        json!(["redis-cli", "-u", format!("redis://user:{password}@127.0.0.1:6379"), "ping"]),
    ]
}

/// Lines of a start script that use the variable `K` as a password.
const USES: [&str; 8] = [
    "exec redis-server --requirepass \"${K}\"",
    "L=\"${K}\"; exec redis-server --masterauth \"${L}\"",
    "exec redis-server --user app on \">${K}\" '~*' +@all",
    "echo \"sentinel auth-pass main ${K}\" > /tmp/s.conf; exec redis-server",
    "redis-cli -h old -a \"${K}\" ping; exec redis-server",
    "redis-cli -u \"redis://app:${K}@old\" ping; exec redis-server",
    "printf 'requirepass %s\\n' \"${K}\" > /tmp/r.conf; exec redis-server /tmp/r.conf",
    "echo 'requirepass WORD' | sed \"s/WORD/${K}/\" > /tmp/r.conf; exec redis-server /tmp/r.conf",
];

/// Where only its use shows that a text is a password.
fn places_by_use(password: &str) -> Vec<(&'static str, Value)> {
    let env = json!([{"name": "K", "value": password}]);
    let mut places = vec![
        ("container", json!({"env": env, "args": ["--requirepass", "$(K)"]})),
        ("container", json!({"env": [env[0], {"name": "L", "value": "$(K)"}], "args": ["--masterauth", "$(L)"]})),
        (
            "container",
            json!({"env": env, "readinessProbe": {"exec": {"command": ["redis-cli", "-a", "$(K)", "ping"]}}}),
        ),
        ("container", json!({"command": ["sh", "-c", "exec redis-server --requirepass \"${1}\"", "sh", password]})),
        ("container", json!({"image": "valkey/valkey:8.1", "args": ["--primaryauth", password]})),
    ];
    for (image, name) in [("valkey/valkey:8.1", "VALKEY_EXTRA_FLAGS"), ("bitnami/redis:8.0", "REDIS_EXTRA_FLAGS")] {
        let flags = json!({"name": name, "value": format!("--requirepass {password}\n")});
        places.push(("container", json!({"image": image, "env": [flags]})));
    }
    let escaped = password.replace('\'', r"'\''");
    for script in [
        "echo -n 'WORD' > /tmp/p; exec redis-server --requirepass \"$(cat /tmp/p)\"",
        "start() { exec redis-server --requirepass \"$1\"; }\nstart 'WORD'",
    ] {
        places.push(("container", json!({"command": ["sh", "-c", script.replace("WORD", &escaped)]})));
    }
    for line in USES {
        places.push(("container", json!({"command": ["sh", "-c", format!("K='{escaped}'\n{line}")]})));
        places.push(("variable", json!({"env": env, "start.sh": line})));
    }
    places
}

/// Returns a ConfigMap and a StatefulSet for each place, and an operator's resource. All are named `cache-NUMBER`.
pub(crate) fn releases(password: &str) -> Vec<Vec<Value>> {
    let mut places = places_by_name(password);
    places.extend(places_by_use(password));
    for script in [
        format!("echo requirepass \"{password}\" >> /data/x.conf\nexec redis-server /data/x.conf\n"),
        format!("exec redis-server --requirepass \"{password}\" --maxmemory 1tb\n"),
    ] {
        places.push(("variable", json!({"env": [], "start.sh": script})));
    }
    let commands = commands(password);
    for command in &commands {
        let handler = json!({"exec": {"command": command}});
        places.push(("container", json!({"livenessProbe": handler, "lifecycle": {"preStop": handler}})));
    }
    let mut releases = Vec::new();
    for (number, (place, holding)) in places.iter().enumerate() {
        releases.push(release(&format!("cache-{number}"), place, holding));
    }
    let redis = json!({
        "replicas": 2,
        "resources": {"limits": {"memory": "1Gi"}},
        "customReadinessProbe": {"exec": {"command": commands[0]}},
        "command": ["redis-server", "/redis/redis.conf", "--requirepass", password],
    });
    releases.push(vec![json!({
        "apiVersion": "databases.spotahome.com/v1",
        "kind": "RedisFailover",
        "metadata": {"name": format!("cache-{}", places.len()), "namespace": "shop"},
        "spec": {"sentinel": {"replicas": 3}, "redis": redis},
    })]);
    releases
}

fn release(name: &str, place: &str, holding: &Value) -> Vec<Value> {
    let mut data = json!({"redis.conf": "maxmemory-policy allkeys-lru\n"});
    let mut set = statefulset(name).namespace("shop").request("64Mi");
    set = set.volume("conf", "/conf", json!({"configMap": {"name": name}}));
    match place {
        "redis.conf" => {
            data["redis.conf"] = holding.clone();
            set = set.limit("100Mi").args(&["/conf/redis.conf"]);
        }
        "args" => set = set.container("args", holding.clone()),
        "env" => {
            let is_stack = holding[0]["name"] == "REDIS_ARGS";
            set = set.image(if is_stack { "redis-stack:7" } else { "bitnami/redis:8" });
            set = set.container("env", holding.clone());
        }
        "variable" => {
            data["start.sh"] = holding["start.sh"].clone();
            set = set.container("env", holding["env"].clone()).command(&["/bin/sh", "/conf/start.sh"]);
        }
        _ => {
            for (field, value) in holding.as_object().unwrap() {
                set = set.container(field, value.clone());
            }
        }
    }
    let metadata = json!({"name": name, "namespace": "shop"});
    vec![json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}), set.build()]
}
