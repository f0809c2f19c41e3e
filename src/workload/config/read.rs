//! Reads the configuration of a server or Sentinel: loads it on each execution path, and keeps the values that all
//! paths share.

use super::directives::EffectiveDirectives;
use super::load::{ExecutionPathConfig, missing_input_when_execution_paths_differ};
use super::{Config, ConfigProblem, Persistence};
use crate::kubernetes::Place;
use crate::needs::Needs;
use crate::redis::{self, Loaded};
use crate::shell::AfterServerStart;
use crate::workload::assumption::ModelAssumption;
use crate::workload::fact::{Fact, Setting};
use crate::workload::flags::{find_later_flags_from_elsewhere, is_started_by_script_without_flags_variable};
use crate::workload::flavours;
use crate::workload::resources::read_cpu_limit_millicores;
use crate::workload::start::Startup;
use crate::workload::start::way::StartCommand;

/// The effective configuration of a server, together with the configuration of each execution path of its startup.
pub(crate) struct ServerConfigWithExecutionPaths {
    pub(crate) config: Config,
    /// The configuration that the server loads on each execution path. The list is never empty.
    pub(crate) path_configs: Vec<ExecutionPathConfig>,
}

impl ServerConfigWithExecutionPaths {
    /// Returns the configuration that the server loads on the first execution path.
    pub(crate) fn config_of_first_execution_path(&self) -> Option<&Loaded> {
        self.path_configs.first().map(|path_config| &*path_config.loaded)
    }

    /// Returns true if the server exits at startup, because it rejects its configuration or can't find the file.
    pub(crate) fn has_rejected_or_missing_config(&self) -> bool {
        let is_missing = self
            .path_configs
            .iter()
            .any(|path_config| path_config.loaded.problems.iter().any(is_missing_config_file_error));
        is_missing || missing_input_if_config_is_rejected(&self.config.problems).is_some()
    }

    /// Returns true if `read_value` gives the same result on all execution paths.
    pub(crate) fn is_same_on_all_execution_paths<T: PartialEq>(&self, read_value: impl Fn(&Loaded) -> T) -> bool {
        let mut values = self.path_configs.iter().map(|path_config| read_value(&path_config.loaded));
        let first = values.next();
        values.all(|other| Some(&other) == first.as_ref())
    }
}

/// Reads the configuration that a server or Sentinel container loads at startup.
pub(crate) fn read_server_config(start: &Startup, is_sentinel: bool) -> ServerConfigWithExecutionPaths {
    let process = &start.process;
    let unfollowed = [StartCommand::default()];
    let commands = if process.start_commands.is_empty() { &unfollowed } else { process.start_commands.as_slice() };
    let path_configs: Vec<ExecutionPathConfig> = commands
        .iter()
        .map(|command| ExecutionPathConfig::load_for_start_command(start, command, is_sentinel))
        .collect();
    let hidden = find_input_hiding_all_directives(start);
    let unseen = hidden.clone().or_else(|| path_configs.iter().find_map(ExecutionPathConfig::find_missing_input));
    let is_rest_read = hidden.is_none()
        && commands.iter().all(|command| command.unknown_arguments.is_none())
        && path_configs.iter().all(|path_config| path_config.first_unreadable_file.is_none());
    let problems = collect_fatal_config_problems(&path_configs);
    let directives = EffectiveDirectives {
        missing_input: hidden
            .or_else(|| missing_input_if_config_is_rejected(&problems))
            .or_else(|| missing_input_if_config_file_is_absent(start, &path_configs)),
        path_configs: path_configs.clone(),
        is_scripted: is_started_by_script_without_flags_variable(start),
        overrides: Vec::new(),
    };
    let needs_newest = path_configs
        .iter()
        .any(|path_config| path_config.accepts_appended_options && !path_config.loaded.takes_options);
    let config = Config {
        maxmemory: directives.find_value_common_to_all_execution_paths("maxmemory", |path_config| {
            let (value, origin) = path_config.loaded.maxmemory()?;
            Some(Setting { value: value.0, origin: path_config.places.place_of_directive(origin) })
        }),
        maxmemory_policy: directives.find_value_common_to_all_execution_paths("maxmemory-policy", |path_config| {
            let (value, origin) = path_config.loaded.maxmemory_policy()?;
            Some(Setting { value, origin: path_config.places.place_of_directive(origin) })
        }),
        persistence: find_persistence_common_to_all_execution_paths(&directives, |path_config| {
            find_persistence_including_image_defaults(path_config, start)
        }),
        persistence_chosen: path_configs.iter().any(enables_aof_or_has_save_directive),
        image_command: flavours::find_image_command_unless_overridden(start),
        files: list_config_file_places(&path_configs),
        replica_buffer_bytes: find_replica_output_buffer_hard_limit_bytes(&directives),
        master_from_environment: flavours::find_master_host_in_env(start),
        problems,
        unseen,
        directives,
        assumed: Vec::new(),
        option_append_target: None,
        delivery_if_unread: None,
        later_flags: find_later_flags_from_elsewhere(start).filter(|_| is_rest_read),
        cpu_limit: read_cpu_limit_millicores(start.container),
        has_replicas_elsewhere: false,
        delivery_assumptions: Vec::from_iter(needs_newest.then_some(ModelAssumption::NewestVersion)),
    };
    ServerConfigWithExecutionPaths { config, path_configs }
}

fn find_input_hiding_all_directives(start: &Startup) -> Option<Needs> {
    let process = &start.process;
    if start.pod.meter.is_spent() {
        return Some(Needs::Budget);
    }
    let is_unfollowed = process.start_commands.is_empty()
        && process.is_scripted
        && !flavours::image_script_builds_command_line(process);
    match &process.unseen {
        Some(needs) => Some(needs.clone()),
        None if is_unfollowed => Some(Needs::thing("the start script's command line")),
        None => process.runtime_config_changes.clone(),
    }
}

fn enables_aof_or_has_save_directive(path_config: &ExecutionPathConfig) -> bool {
    path_config.loaded.persistence().aof || path_config.loaded.all("save").next().is_some()
}

/// Lists the places of the configuration files from Kubernetes objects that the server reads on any execution path.
fn list_config_file_places(path_configs: &[ExecutionPathConfig]) -> Vec<Place> {
    let mut files: Vec<Place> = Vec::new();
    for path_config in path_configs {
        for place in path_config.loaded.files.iter().filter_map(|path| path_config.places.place_of_file(path)) {
            if path_configs.len() == 1 || !files.contains(&place) {
                files.push(place);
            }
        }
    }
    files
}

fn find_replica_output_buffer_hard_limit_bytes(directives: &EffectiveDirectives) -> Option<u64> {
    let mut buffers = directives.path_configs.iter().map(|path_config| path_config.loaded.replica_output_buffer().0);
    let first = buffers.next()?;
    let is_seen = directives.missing_input.is_none()
        && directives.path_configs.iter().all(|path_config| path_config.find_missing_input().is_none());
    (is_seen && buffers.all(|other| other == first)).then_some(first)
}

fn find_persistence_common_to_all_execution_paths(
    directives: &EffectiveDirectives,
    persistence_of_path: impl Fn(&ExecutionPathConfig) -> Persistence,
) -> Fact<Persistence> {
    // Persistence is unknown if either `appendonly` or `save` may be set in a part that could not be read.
    let needs = directives
        .find_missing_input_for_directive("appendonly")
        .or_else(|| directives.find_missing_input_for_directive("save"));
    if let Some(needs) = needs {
        return Fact::Unknown(needs);
    }
    let mut modes = directives.path_configs.iter().map(persistence_of_path);
    let Some(first) = modes.next() else { return Fact::Unset };
    if modes.all(|other| other == first) {
        Fact::Set(first)
    } else {
        Fact::Unknown(missing_input_when_execution_paths_differ(&directives.path_configs))
    }
}

/// Returns the missing input that makes all values unknown if redis-server rejects the configuration; otherwise `None`.
fn missing_input_if_config_is_rejected(problems: &[ConfigProblem]) -> Option<Needs> {
    let is_refused = problems.iter().any(|problem| problem.certain);
    is_refused.then(|| {
        Needs::thing("a configuration that redis-server accepts")
            .with_custom_reason_for_unknown_fact("redis-server rejects the configuration")
    })
}

/// Returns the missing input that makes all values unknown if the configuration file does not exist; otherwise `None`.
fn missing_input_if_config_file_is_absent(start: &Startup, path_configs: &[ExecutionPathConfig]) -> Option<Needs> {
    let path_config =
        path_configs.iter().find(|path_config| path_config.loaded.problems.iter().any(is_missing_config_file_error))?;
    let path = path_config.loaded.files.first()?;
    Some(start.mounts.describe_missing_config_map_key(path).unwrap_or_else(|| {
        Needs::thing("{}, which is not there").with_custom_reason_for_unknown_fact("{} does not exist").with(path)
    }))
}

fn is_missing_config_file_error(problem: &redis::Problem) -> bool {
    problem.stage == redis::Stage::Open && problem.origin.is_none()
}

fn find_persistence_including_image_defaults(path_config: &ExecutionPathConfig, start: &Startup) -> Persistence {
    let configured = path_config.loaded.persistence();
    let is_default = path_config.is_config_generated && path_config.loaded.last("appendonly").is_none();
    let aof = configured.aof || (is_default && flavours::enables_aof_by_default(start));
    let is_off = path_config.is_config_generated
        && path_config.loaded.all("save").next().is_none()
        && flavours::disables_snapshots_by_default(start);
    match (aof, configured.rdb && !is_off) {
        (true, true) => Persistence::Both,
        (true, false) => Persistence::Aof,
        (false, true) => Persistence::Rdb,
        (false, false) => Persistence::None,
    }
}

/// Collects the fatal configuration errors of all execution paths. An error is certain only if the server fails on
/// every path, and the script can't start another server afterwards.
fn collect_fatal_config_problems(path_configs: &[ExecutionPathConfig]) -> Vec<ConfigProblem> {
    let mut problems: Vec<ConfigProblem> = Vec::new();
    let is_refused = path_configs.iter().all(certainly_exits_on_config_error);
    for path_config in path_configs {
        for problem in path_config.loaded.problems.iter().filter(|problem| is_fatal_problem(problem)) {
            let origin = problem.origin.as_ref();
            let is_made =
                origin.is_some_and(|origin| path_config.places.is_from_argument_or_script_written_line(origin));
            // An unresolved placeholder such as `${X}` in an argument or a script's output is no configuration error:
            // the affected fact is reported as unknown instead.
            if problem.placeholder && is_made {
                continue;
            }
            let place = origin.map_or_else(
                || path_config.places.place_of_container(),
                |origin| path_config.places.place_of_directive(origin),
            );
            let is_unknown = problem.kind == redis::ProblemKind::UnknownDirective;
            let unknown = problem.directive.as_deref().filter(|_| is_unknown);
            let message = match unknown.and_then(redis::find_intended_directive_for_typo) {
                Some(meant) => format!("{} (did you mean `{meant}`?)", problem.message),
                None => problem.message.clone(),
            };
            let config_problem = ConfigProblem {
                place: Place { column: problem.column, ..place },
                directive: problem.directive.clone(),
                is_unknown,
                message,
                certain: problem.certain && is_refused,
            };
            if !problems.contains(&config_problem) {
                problems.push(config_problem);
            }
        }
    }
    problems
}

fn certainly_exits_on_config_error(path_config: &ExecutionPathConfig) -> bool {
    let is_certain = path_config.loaded.problems.iter().any(|problem| problem.certain);
    is_certain && path_config.after != AfterServerStart::ContinuesAfterExit && path_config.missing_input.is_none()
}

/// Returns true if the problem stops the server at startup, by a rejected configuration or a crash.
fn is_fatal_problem(problem: &redis::Problem) -> bool {
    matches!(problem.stage, redis::Stage::Config | redis::Stage::Crash)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use crate::kubernetes::Snapshot;
    use crate::workload::{Config, Workload};

    /// Returns the configuration of a container that runs `script` with `sh -c`.
    fn read_config_of_script(script: &str) -> Config {
        let container = json!({"name": "a", "image": "redis:7.4", "command": ["sh", "-c", script]});
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {"containers": [container]},
        });
        let workload = Workload::read(&pod, &Snapshot::complete([])).unwrap();
        workload.containers[0].config.clone().unwrap()
    }

    #[test]
    fn a_conditional_option_makes_only_its_own_directive_unknown() {
        let config = read_config_of_script(
            "E=; if [ -f /data/m ]; then E='--replicaof m 6379'; fi\nexec redis-server --maxmemory 700mb $E",
        );
        assert_eq!(config.maxmemory.value().map(|setting| setting.value), Some(700 << 20));
        let config =
            read_config_of_script("E=; [ -f /data/m ] && E='--maxmemory 1gb'; exec redis-server --maxmemory 700mb $E");
        assert!(config.maxmemory.is_unknown());
    }

    #[test]
    fn common_chart_script_commands_keep_maxmemory_known() {
        let file = "F=/tmp/redis.conf; rm -f $F /tmp/init.log";
        let start = "echo 'maxmemory 700mb' >> $F; exec redis-server $F";
        for (script, is_known) in [
            ("I=$(getent hosts $HOSTNAME | awk '{ print $1 }'); echo \"replica-announce-ip $I\" >> $F", true),
            ("I=$(redis-cli -h s info | head -1 || echo ''); [ -z \"$I\" ] || echo \"replicaof $I 6379\" >> $F", true),
            ("I=$(redis-cli -h s info); echo \"dir $I\" >> $F", false),
            ("[ -f /usr/local/etc/redis/redis.conf ] && cat /usr/local/etc/redis/redis.conf >> $F", true),
            ("[ -f /etc/redis/redis.conf ] && cat /etc/redis/redis.conf >> $F", false),
            ("F=${CONFIG_PATH:-/tmp/redis.conf}", true),
            ("F=${REDIS_VERSION:-/tmp/redis.conf}", false),
            ("F=${CACHE_PORT:-/tmp/redis.conf}", false),
        ] {
            let config = read_config_of_script(&format!("{file}\n{script}\n{start}"));
            assert_eq!(config.maxmemory.is_known(), is_known, "{script}: {:?}", config.maxmemory);
        }
    }

    #[test]
    fn maxmemory_is_unknown_if_a_sidecar_may_set_it() {
        let is_known = |image: &str, script: &str| {
            let server = json!({"name": "a", "image": "redis:7.4", "args": ["--maxmemory", "700mb"]});
            let tune = json!([{"name": "TUNE", "value": "config set maxmemory 0"}]);
            let mounts = json!([{"name": "scripts", "mountPath": "/scripts"}]);
            let beside = json!({
                "name": "b", "image": image, "command": ["sh", "-c", script], "env": tune, "volumeMounts": mounts,
            });
            let volume = json!({"name": "scripts", "configMap": {"name": "scripts"}});
            let spec = json!({"containers": [server, beside], "volumes": [volume]});
            let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": spec});
            let workload = Workload::read(&pod, &Snapshot::new()).unwrap();
            workload.containers[0].config.as_ref().unwrap().maxmemory.is_known()
        };
        for script in [
            "redis-cli $TUNE",
            "C=config; redis-cli $C set maxmemory 0",
            "eval \"redis-cli $TUNE\"",
            "sh /scripts/tune.sh",
        ] {
            assert!(!is_known("redis:7.4", script), "{script}");
        }
        for (image, script) in [
            ("redis:7.4", "while true; do redis-cli -a \"$PASSWORD\" --rdb /backup/$(date +%F).rdb; sleep 3600; done"),
            ("redis:7.4", "until redis-cli -h \"$HOST\" ping; do sleep 1; done; redis-cli monitor"),
            ("mine/exporter", "exec exporter --password=$PASSWORD"),
        ] {
            assert!(is_known(image, script), "{script}");
        }
    }

    #[test]
    fn a_config_error_is_certain_only_if_every_path_has_one() {
        let is_certain = |script: &str| read_config_of_script(script).problems.iter().any(|problem| problem.certain);
        assert!(is_certain("E=; [ -f /data/m ] && E='--appendonly yes'; exec redis-server --maxmemory 1x $E"));
        assert!(!is_certain("E=; [ -f /data/m ] && E='--maxmemory 1x'; exec redis-server $E"));
    }

    #[test]
    fn maxmemory_is_unknown_if_the_script_may_change_it_at_runtime() {
        let runs = "redis-server --daemonize yes --maxmemory 700mb";
        for (then, is_known) in [
            ("redis-cli ping", true),
            ("echo PING | redis-cli -p 6379", true),
            ("nc -z localhost 6379", true),
            ("redis-cli config set maxmemory 0", false),
            ("echo 'CONFIG SET maxmemory 0' | redis-cli", false),
            ("redis-cli -h localhost <<EOF\nCONFIG  SET maxmemory 0\nEOF", false),
            ("redis-cli < /data/commands.txt", false),
            ("printf 0 | redis-cli -x CONFIG SET maxmemory", false),
            ("echo 'config set maxmemory 0' | nc localhost 6379", false),
            ("echo maxmemory 0 | xargs redis-cli config set", false),
            ("redis-server --port 6380", false),
            ("redis-cli shutdown\nredis-server --maxmemory 700mb", true),
            ("redis-sentinel /data/sentinel.conf", true),
        ] {
            let config = read_config_of_script(&format!("{runs}\n{then}\ntail -f /dev/null"));
            assert_eq!(config.maxmemory.is_known(), is_known, "{then}: {:?}", config.maxmemory);
        }
    }

    #[test]
    fn a_file_that_includes_itself_crashes_the_server() {
        let map = json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"},
            "data": {"redis.conf": "maxmemory 700mb\ninclude /c/*.conf\n"},
        });
        let mount = json!({"name": "c", "mountPath": "/c"});
        let container = json!({"name": "a", "image": "redis:7.4", "args": ["/c/redis.conf"], "volumeMounts": [mount]});
        let spec = json!({"containers": [container], "volumes": [{"name": "c", "configMap": {"name": "c"}}]});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": spec});
        let workload = Workload::read(&pod, &Snapshot::complete([&Arc::new(map)])).unwrap();
        let config = workload.containers[0].config.as_ref().unwrap();
        assert!(config.maxmemory.is_unknown());
        assert!(config.problems.iter().any(|problem| problem.certain && problem.message.contains("without end")));
    }

    /// Returns the configuration of a container that mounts a ConfigMap with an empty `redis.conf` at `/c`.
    fn config_with_file(container: serde_json::Value) -> Config {
        let map =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"redis.conf": ""}});
        let mut container = container;
        container["name"] = json!("a");
        container["image"] = json!("redis:7.4");
        container["volumeMounts"] = json!([{"name": "c", "mountPath": "/c"}]);
        let spec = json!({"containers": [container], "volumes": [{"name": "c", "configMap": {"name": "c"}}]});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": spec});
        let workload = Workload::read(&pod, &Snapshot::complete([&Arc::new(map)])).unwrap();
        workload.containers[0].config.clone().unwrap()
    }

    /// Returns the missing input for the maxmemory of the server that `script` starts; `None` if maxmemory is known.
    fn find_missing_input_for_maxmemory(script: &str) -> Option<String> {
        read_config_of_script(script).maxmemory.needs().map(ToString::to_string)
    }

    #[test]
    fn a_missing_config_file_is_named_as_the_missing_input() {
        let needs = |file: &str| config_with_file(json!({"args": [file]})).maxmemory.needs().map(ToString::to_string);
        assert_eq!(needs("/c/redis.conf"), None);
        assert_eq!(needs("/c/none.conf").as_deref(), Some("key none.conf of ConfigMap c, which has redis.conf"));
    }

    #[test]
    fn several_servers_are_distinguished_from_branches() {
        let read_needs = |script: &str| find_missing_input_for_maxmemory(script).unwrap();
        let beside = read_needs("redis-server --maxmemory 300mb & redis-server --port 6380 --maxmemory 100mb; wait");
        assert!(beside.contains("several side by side"), "{beside}");
        let behind = read_needs("redis-server --maxmemory 300mb || redis-server");
        assert!(behind.contains("when the first ends"), "{behind}");
        let branch =
            read_needs("if [ \"$(id -u)\" = 0 ]; then exec redis-server; else exec redis-server --maxmemory 1gb; fi");
        assert_eq!(branch, "to know which branch of the start script runs");
    }

    #[test]
    fn an_unknown_option_value_is_not_a_config_error() {
        let config = read_config_of_script("exec redis-server --maxmemory $(cat /etc/limit)");
        assert!(config.maxmemory.is_unknown());
        assert_eq!(config.problems, []);
    }
}
