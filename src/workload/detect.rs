//! Detects a container's role, such as server, Sentinel or exporter, from its process and image. Weak evidence alone
//! (names, labels, ports) gives [`Role::Unknown`], and such a container is reported but never patched.

use serde_json::Value;

use super::flavours;
use super::image::image_name;
use super::role::Role;
use super::start::entrypoint::ContainerProcess;
use crate::kubernetes::{array_at, iter_strings_at, text_at};
use crate::needs::Needs;
use crate::shell::{base_name, is_server_or_sentinel_program_name, mentions_server_program};

/// Images that are related to Redis but are not Redis servers.
const NON_SERVER_IMAGES: [&str; 8] =
    ["redis-commander", "redisinsight", "redis-operator", "redis-shake", "envoy", "haproxy", "twemproxy", "dragonfly"];

/// The programs shipped with Redis and its forks that are not servers.
const CLIENTS: [&str; 7] = [
    "redis-cli",
    "valkey-cli",
    "keydb-cli",
    "redis-benchmark",
    "valkey-benchmark",
    "redis-check-aof",
    "redis-check-rdb",
];

/// The images of Redis modules, each a server that loads a module. Plimsoll does not model their entrypoints.
const MODULE_IMAGES: [&str; 10] = [
    "rejson",
    "rebloom",
    "redisearch",
    "redistimeseries",
    "redisgraph",
    "redisbloom",
    "redisai",
    "redismod",
    "falkordb",
    "falkordb-server",
];

/// Words that accompany "redis" in the names of server images and containers. Any other word may indicate a tool, a
/// client or an application, as in `redis-ui` or `redis-backup`.
const SERVER_WORDS: [&str; 38] = [
    "server",
    "master",
    "primary",
    "leader",
    "replica",
    "slave",
    "follower",
    "node",
    "cluster",
    "standalone",
    "sentinel",
    "cache",
    "db",
    "database",
    "store",
    "bundle",
    "extensions",
    "stack",
    "library",
    "official",
    "mirror",
    "mirrored",
    "bitnami",
    "photon",
    "alpine",
    "debian",
    "ubuntu",
    "centos",
    "rhel",
    "ubi",
    "fips",
    "custom",
    "my",
    "base",
    "image",
    "docker",
    "dhi",
    "chainguard",
];

/// Detects the role of a container, such as server, Sentinel or exporter.
pub(crate) fn detect_role(container: &Value, process: &ContainerProcess) -> Role {
    match find_role_from_image_and_program(container, process) {
        role @ (Role::Exporter | Role::Proxy) => role,
        _ if process.is_unfinished => guess_role_of_over_budget_script(container),
        Role::Client if process.missing_script.is_some() && declares_redis_or_sentinel_port(container) => Role::Unknown,
        role => role,
    }
}

/// Returns `Role::Server` or `Role::Unknown` for a container whose script is too large to interpret. A known Redis
/// image counts as a server if the script starts one, or if the container declares port 6379 and runs no client.
fn guess_role_of_over_budget_script(container: &Value) -> Role {
    let words: Vec<_> = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args")).collect();
    let has_port = |number: i64| array_at(container, "/ports").iter().any(|port| port["containerPort"] == number);
    let is_sentinel = |program: &str| program.ends_with("-sentinel");
    let may_be_sentinel = has_port(26379)
        || words.iter().any(|word| word.contains("--sentinel") || script_runs_program(word, is_sentinel));
    let runs_client = words.iter().any(|word| script_runs_program(word, |program| program.ends_with("-cli")));
    let serves = (has_port(6379) && !runs_client) || words.iter().any(|word| script_runs_server_or_sentinel(word));
    let is_known = flavours::default_role_of_image(text_at(container, "/image")) == Some(Role::Server);
    if is_known && serves && !may_be_sentinel { Role::Server } else { Role::Unknown }
}

/// Returns the missing input that would show whether a container with `Role::Unknown` runs a Redis server, such as its
/// unreadable start script.
pub(crate) fn missing_input_for_unknown_role(container: &Value, process: &ContainerProcess) -> Needs {
    let is_run = process.has_command || flavours::entrypoint_passes_options_to_server(text_at(container, "/image"));
    let program = process.argv.first().filter(|_| is_run && !process.is_scripted);
    match program.and_then(|program| program.split_once(' ')) {
        Some((name, _)) if is_server_or_sentinel_program_name(base_name(name)) => {
            let needs =
                "its command as a list, one word an entry: no program is called `{} …`, so the container can't start";
            let reason =
                "no program is called `{} …`, so the container can't start; write the command as a list of words";
            Needs::thing(needs).with_custom_reason_for_unknown_fact(reason).with(name)
        }
        _ => process.unseen.clone().unwrap_or_else(|| Needs::answer("whether this container runs a Redis server")),
    }
}

/// Returns true if the image is an exporter, a proxy or a tool, even if its name contains "redis".
pub(crate) fn is_exporter_proxy_or_tool_image(image: &str) -> bool {
    let name = image_name(image);
    name.contains("exporter")
        || name.ends_with("-proxy")
        || name.starts_with("redisinsight")
        || NON_SERVER_IMAGES.contains(&name)
}

/// Returns true if a container's name or its image alone suggests a server.
pub(crate) fn is_named_like_server(name: &str, image: &str) -> bool {
    image.contains("dragonflydb/dragonfly")
        || flavours::default_role_of_image(image).is_some()
        || name_suggests_only_a_redis_server(image_name(image))
        || (name_suggests_only_a_redis_server(name) && !is_exporter_proxy_or_tool_image(image))
}

fn find_role_from_image_and_program(container: &Value, process: &ContainerProcess) -> Role {
    let image = text_at(container, "/image");
    let name = image_name(image);
    let program = process.argv.first().map(String::as_str);
    if name.contains("exporter") || program.is_some_and(|program| base_name(program).contains("redis_exporter")) {
        let is_redis = name.contains("redis")
            || name.contains("valkey")
            || program.is_some_and(|program| program.contains("redis"));
        return if is_redis { Role::Exporter } else { Role::Other };
    }
    if name.ends_with("-proxy") || matches!(name, "envoy" | "haproxy" | "twemproxy") {
        return if has_redis_name_or_port(container) { Role::Proxy } else { Role::Other };
    }
    if is_exporter_proxy_or_tool_image(image) || flavours::dragonfly::runs_dragonfly(container, process) {
        return Role::Other;
    }
    if flavours::runs_server_script(process) {
        return server_or_sentinel_from_arguments(process);
    }
    match program.map(base_name) {
        Some("redis-server" | "valkey-server" | "keydb-server") => server_or_sentinel_from_arguments(process),
        Some("redis-sentinel" | "valkey-sentinel" | "keydb-sentinel") => Role::Sentinel,
        Some(_) if !process.is_scripted => find_role_if_argv_starts_with_no_server_program(image, container, process),
        Some(_) => Role::Other,
        None if process.is_scripted => guess_role_if_script_shows_no_server_start(image, container, process),
        None => flavours::default_role_of_image(image).unwrap_or_else(|| guess_role_of_unknown_image(container)),
    }
}

fn server_or_sentinel_from_arguments(process: &ContainerProcess) -> Role {
    if process.argv.iter().any(|word| word == "--sentinel") { Role::Sentinel } else { Role::Server }
}

/// Returns the role (server, Sentinel, client and so on) of a container whose `command` or `args` do not begin with a
/// server program such as `redis-server`.
fn find_role_if_argv_starts_with_no_server_program(image: &str, container: &Value, process: &ContainerProcess) -> Role {
    let first = process.argv.first().map_or("", String::as_str);
    let role_of_image = flavours::default_role_of_image(image);
    if !process.has_command && (first.starts_with('-') || first.ends_with(".conf")) {
        // The image's entrypoint passes options and configuration files to the server.
        match role_of_image {
            Some(Role::Server) => return server_or_sentinel_from_arguments(process),
            Some(role) => return role,
            None => {}
        }
    }
    if let Some(role) = process
        .argv
        .iter()
        .chain(&process.unknown_programs)
        .find_map(|word| flavours::role_started_by_image_script(word))
    {
        return role;
    }
    if CLIENTS.contains(&base_name(first)) {
        return Role::Client;
    }
    if role_of_image.is_some() || has_server_program_in_arguments(&process.argv) {
        return if process.unfollowed.is_some() { Role::Unknown } else { Role::Client };
    }
    if !process.has_command {
        return guess_role_of_unknown_image(container);
    }
    // A program such as supervisord may start a server, if the container's name suggests one.
    let may_start_server =
        process.unfollowed.is_some() && name_suggests_only_a_redis_server(text_at(container, "/name"));
    if may_start_server { Role::Unknown } else { Role::Other }
}

/// Returns true if an argument names a server program such as `redis-server`, alone or in a line of code. After an
/// option, as in `-h redis-server`, the name is taken for a host name.
fn has_server_program_in_arguments(argv: &[String]) -> bool {
    let mut before = "-";
    for word in argv {
        let is_code = word.contains([' ', '(']) && mentions_server_program(word);
        if is_code || (is_server_or_sentinel_program_name(base_name(word)) && !before.starts_with('-')) {
            return true;
        }
        before = word;
    }
    false
}

/// Guesses the role (server, Sentinel, client and so on) of a container in whose script the shell interpreter found no
/// start of a server.
fn guess_role_if_script_shows_no_server_start(image: &str, container: &Value, process: &ContainerProcess) -> Role {
    if let Some(role) =
        process.unknown_programs.iter().rev().find_map(|path| flavours::role_started_by_image_script(path))
    {
        return role;
    }
    match (&process.unseen, flavours::default_role_of_image(image)) {
        // The script is unreadable, and a Redis image without a Redis port or probe may just as well run a backup, so
        // the container's role is unknown.
        (Some(_), Some(_))
            if !declares_redis_or_sentinel_port(container) && !has_redis_cli_liveness_or_readiness_probe(container) =>
        {
            Role::Unknown
        }
        (Some(_), Some(role)) => {
            let mut words = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args"));
            if words.any(|word| word.contains("sentinel")) { Role::Sentinel } else { role }
        }
        (Some(_), None) => guess_role_of_unknown_image(container),
        // The script seems to start a server, but the interpreter did not get that far, because a command fails or a
        // wait never ends. So it is unknown whether the container is a server.
        (None, Some(_))
            if has_redis_only_option_in_args_or_env(container)
                || iter_strings_at(container, "/command")
                    .chain(iter_strings_at(container, "/args"))
                    .any(|script| script_runs_server_or_sentinel(&script)) =>
        {
            Role::Unknown
        }
        (None, Some(_)) => Role::Client,
        (None, None) => Role::Other,
    }
}

/// Returns true if a command of the script runs a server program. A mere mention, as in a client's arguments, does not
/// count.
pub(crate) fn script_runs_server_or_sentinel(script: &str) -> bool {
    script_runs_program(script, is_server_or_sentinel_program_name)
}

fn script_runs_program(script: &str, is_wanted_program: impl Fn(&str) -> bool) -> bool {
    const BEFORE: [&str; 6] = ["exec", "then", "do", "else", "nohup", "nice"];
    script.split(['\n', ';', '|', '&', '(', '{']).any(|command| {
        let program = command.split_whitespace().find(|word| !BEFORE.contains(word) && !word.contains('='));
        program.is_some_and(|program| is_wanted_program(base_name(program)))
    })
}

/// Guesses the role for an unknown image: `Role::Unknown` if its names, ports, probes or options suggest a Redis
/// server, and otherwise `Role::Other`.
fn guess_role_of_unknown_image(container: &Value) -> Role {
    let [name, image] = [text_at(container, "/name"), image_name(text_at(container, "/image"))];
    let looks_like_server = MODULE_IMAGES.contains(&image)
        || name_suggests_only_a_redis_server(image)
        || (contains_redis_product_name(image) && name_suggests_only_a_redis_server(name))
        || has_redis_cli_liveness_or_readiness_probe(container);
    let is_named = contains_redis_product_name(name) || contains_redis_product_name(image);
    if looks_like_server
        || (is_named && (declares_redis_or_sentinel_port(container) || has_redis_only_option_in_args_or_env(container)))
    {
        Role::Unknown
    } else {
        Role::Other
    }
}

/// Returns true if a container's names, ports, probes or options suggest a server. A role is also unknown without such a
/// sign, if a script or a Pod is too large to read.
pub(crate) fn has_sign_of_server(container: &Value) -> bool {
    guess_role_of_unknown_image(container) == Role::Unknown
        || name_suggests_only_a_redis_server(text_at(container, "/name"))
}

/// Returns true if the container declares the port of Redis (6379) or of Sentinel (26379).
fn declares_redis_or_sentinel_port(container: &Value) -> bool {
    let mut ports = array_at(container, "/ports").iter().map(|port| port.get("containerPort").and_then(Value::as_i64));
    ports.any(|port| matches!(port, Some(6379 | 26379)))
}

/// Returns true if a name denotes a Redis server and nothing else, such as `redis-7`, `mirrored-library-redis` or
/// `valkey-bundle`.
pub(super) fn name_suggests_only_a_redis_server(name: &str) -> bool {
    let mut is_server = false;
    for word in name.split(['-', '_', '.']) {
        match word.trim_end_matches(|letter: char| letter.is_ascii_digit()) {
            "redis" | "valkey" | "keydb" => is_server = true,
            // Allow numbers, `SERVER_WORDS` such as `master`, and distribution suffixes such as `c9s` and `el8`.
            other if other.is_empty() || SERVER_WORDS.contains(&other) => {}
            _ if word.len() <= 4 && word.contains(|letter: char| letter.is_ascii_digit()) => {}
            _ => return false,
        }
    }
    is_server
}

/// Returns true if an argument or an environment variable contains an option that only Redis servers have.
fn has_redis_only_option_in_args_or_env(container: &Value) -> bool {
    let variables = array_at(container, "/env").iter().map(|entry| text_at(entry, "/value"));
    let mut options = variables.flat_map(str::split_whitespace);
    iter_strings_at(container, "/args").any(|word| is_maxmemory_append_or_replicaof_option(&word))
        || options.any(is_maxmemory_append_or_replicaof_option)
}

fn is_maxmemory_append_or_replicaof_option(word: &str) -> bool {
    let name = word.strip_prefix("--");
    name.is_some_and(|name| name.contains("maxmemory") || name.starts_with("append") || name == "replicaof")
}

fn contains_redis_product_name(text: &str) -> bool {
    ["redis", "valkey", "keydb"].iter().any(|name| text.contains(name))
}

/// Returns true if the liveness or readiness probe runs `redis-cli` or `valkey-cli`.
fn has_redis_cli_liveness_or_readiness_probe(container: &Value) -> bool {
    let commands = ["/livenessProbe/exec/command", "/readinessProbe/exec/command"];
    let mut words = commands.iter().flat_map(|command| iter_strings_at(container, command));
    words.any(|word| word.contains("redis-cli") || word.contains("valkey-cli"))
}

fn has_redis_name_or_port(container: &Value) -> bool {
    ["/image", "/name"].iter().any(|at| text_at(container, at).contains("redis"))
        || array_at(container, "/ports")
            .iter()
            .any(|port| port.get("containerPort").and_then(Value::as_i64) == Some(6379))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::strings_at;

    fn detect(container: &Value) -> Role {
        let argv: Vec<String> =
            strings_at(container, "/command").into_iter().chain(strings_at(container, "/args")).collect();
        let has_command = container.get("command").is_some();
        detect_role(container, &ContainerProcess { argv, has_command, ..ContainerProcess::default() })
    }

    #[test]
    fn detects_roles_from_image_and_command() {
        for (container, expected) in [
            (json!({"image": "redis:7.4"}), Role::Server),
            (json!({"image": "redis:7.4", "args": ["--appendonly", "yes"]}), Role::Server),
            (json!({"image": "redis", "args": ["/etc/redis.conf", "--sentinel"]}), Role::Sentinel),
            (json!({"image": "x.example:5000/a/valkey@sha256:0"}), Role::Server),
            (json!({"image": "redis:7.4", "command": ["redis-cli", "ping"]}), Role::Client),
            (json!({"image": "redis:7.4", "command": ["redis-sentinel", "/s.conf"]}), Role::Sentinel),
            (json!({"image": "mine/base", "command": ["/usr/bin/redis-server"]}), Role::Server),
            (json!({"image": "oliver006/redis_exporter:v1"}), Role::Exporter),
            (json!({"image": "bitnami/redis-sentinel:7"}), Role::Sentinel),
            (json!({"image": "rediscommander/redis-commander"}), Role::Other),
            (json!({"image": "mine/redis-fork", "name": "redis", "ports": [{"containerPort": 6379}]}), Role::Unknown),
            (json!({"image": "registry.redhat.io/rhel9/redis-7:1", "name": "redis"}), Role::Server),
            (json!({"image": "quay.io/sclorg/redis-6-c9s", "name": "store"}), Role::Server),
            (json!({"image": "registry.corp/team/redis-7:1", "name": "store"}), Role::Unknown),
            (json!({"image": "rancher/mirrored-library-redis:7.2.4", "name": "redis"}), Role::Unknown),
            (json!({"image": "registry1.dso.mil/opensource/redis/redis7:7.2.4", "name": "redis"}), Role::Unknown),
            (json!({"image": "cgr.dev/chainguard/valkey-bitnami:8", "name": "redis"}), Role::Unknown),
            (json!({"image": "mine/shop-redis:3", "name": "redis-master"}), Role::Unknown),
            (json!({"image": "mine/shop-redis:3", "name": "shop"}), Role::Other),
            (json!({"image": "mine/redis-backup:3", "name": "backup"}), Role::Other),
            (json!({"image": "mine/redis-ui:3", "name": "redis-ui"}), Role::Other),
            (json!({"image": "mine/redis-operator-tools", "name": "redis-init"}), Role::Other),
            (json!({"image": "falkordb/falkordb:v4.2.1", "name": "graph"}), Role::Unknown),
            (json!({"image": "valkey/valkey-bundle:8.1", "name": "redis"}), Role::Server),
            (
                json!({"image": "mine/store", "name": "redis", "env": [{"name": "ARGS", "value": "--hz 10 --maxmemory 1gb"}]}),
                Role::Unknown,
            ),
            (json!({"image": "redislabs/rejson:2.6.0"}), Role::Unknown),
            (json!({"image": "redislabs/rejson:2.6.0", "args": ["--maxmemory", "1gb"]}), Role::Unknown),
            (json!({"image": "redislabs/rejson:2.6.0", "command": ["sleep", "1"]}), Role::Other),
            (json!({"image": "mine/store", "name": "redis", "args": ["--maxmemory", "1gb"]}), Role::Unknown),
            (json!({"image": "mine/store", "name": "redis-backup", "args": ["--dir", "/data"]}), Role::Other),
            (json!({"image": "nginx", "ports": [{"containerPort": 6379}]}), Role::Other),
            (json!({"image": "envoyproxy/envoy", "name": "redis-proxy"}), Role::Proxy),
            (json!({}), Role::Other),
        ] {
            assert_eq!(detect(&container), expected, "{container}");
        }
    }

    #[test]
    fn an_unreadable_script_is_a_server_only_with_a_port_or_probe() {
        let process =
            ContainerProcess { is_scripted: true, unseen: Some(Needs::Budget), ..ContainerProcess::default() };
        for (container, role) in [
            (json!({"image": "redis:7.4", "command": ["sh", "/scripts/backup.sh"]}), Role::Unknown),
            (json!({"image": "redis:7.4", "ports": [{"containerPort": 6379}]}), Role::Server),
            (
                json!({"image": "redis:7.4", "livenessProbe": {"exec": {"command": ["redis-cli", "ping"]}}}),
                Role::Server,
            ),
        ] {
            assert_eq!(detect_role(&container, &process), role, "{container}");
        }
    }

    #[test]
    fn distinguishes_running_a_server_from_mentioning_it() {
        for (script, runs) in [
            ("sed -i s/a/b/ /conf/redis.conf && exec redis-server /conf/redis.conf", true),
            ("if true; then PORT=1 /usr/local/bin/valkey-server; fi", true),
            ("echo 'redis-server is ready'; redis-cli -h redis-server ping", false),
        ] {
            assert_eq!(script_runs_server_or_sentinel(script), runs, "{script}");
        }
    }

    #[test]
    fn reports_a_command_line_written_as_one_string() {
        let needs = |argv: &[&str]| {
            let argv = argv.iter().map(|word| (*word).to_owned()).collect();
            missing_input_for_unknown_role(
                &json!({"image": "redis"}),
                &ContainerProcess { argv, has_command: true, ..ContainerProcess::default() },
            )
        };
        let message = needs(&["redis-server --requirepass x"]).to_string();
        assert!(
            message.contains("no program is called `redis-server …`") && !message.contains("requirepass"),
            "{message}"
        );
        assert_eq!(needs(&["run me"]), Needs::answer("whether this container runs a Redis server"));
    }
}
