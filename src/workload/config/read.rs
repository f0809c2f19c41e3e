//! What a server or Sentinel reads at start: each of its ways to start handed to the grammar of redis-server, and what
//! they have in common.

use super::directives::Directives;
use super::load::{LoadedWay, distinguish_ways};
use super::{Config, ConfigProblem, Persistence};
use crate::kubernetes::Place;
use crate::needs::Needs;
use crate::redis::{self, Loaded};
use crate::shell::After;
use crate::workload::assumption::Assumption;
use crate::workload::fact::{Fact, Setting};
use crate::workload::flags::is_scripted;
use crate::workload::flavours;
use crate::workload::resources::read_cpu_limit;
use crate::workload::start::Startup;
use crate::workload::start::way::StartCommand;

/// What was read, and what later steps need of it.
pub(crate) struct Read {
    pub(crate) config: Config,
    /// What each way to start comes to; at least one.
    pub(crate) ways: Vec<LoadedWay>,
}

impl Read {
    /// What the first way to start loads.
    pub(crate) fn loaded(&self) -> Option<&Loaded> {
        self.ways.first().map(|way| &*way.loaded)
    }

    /// Returns true if the server ends at once, since it refuses its configuration or finds no file.
    pub(crate) fn fails_to_start(&self) -> bool {
        let is_missing = self.ways.iter().any(|way| way.loaded.problems.iter().any(is_unopened));
        is_missing || find_refusal(&self.config.problems).is_some()
    }

    /// Whether all ways to start say the same of something.
    pub(crate) fn are_alike<T: PartialEq>(&self, of: impl Fn(&Loaded) -> T) -> bool {
        let mut said = self.ways.iter().map(|way| of(&way.loaded));
        let first = said.next();
        said.all(|other| Some(&other) == first.as_ref())
    }
}

/// Reads the configuration of one container.
pub(crate) fn read_config(start: &Startup, sentinel: bool) -> Read {
    let process = &start.process;
    let unfollowed = [StartCommand::default()];
    let given = if process.ways.is_empty() { &unfollowed } else { process.ways.as_slice() };
    let ways: Vec<LoadedWay> = given.iter().map(|way| LoadedWay::read(start, way, sentinel)).collect();
    let is_unfollowed = process.ways.is_empty() && process.scripted && !flavours::makes_command_line(process);
    let is_spent = start.pod.meter.is_spent().then_some(Needs::Budget);
    let hidden = match &process.unseen {
        Some(needs) => Some(needs.clone()),
        None if is_unfollowed => Some(Needs::thing("the start script's command line")),
        None => process.changes.clone(),
    };
    let hidden = is_spent.or(hidden);
    let unseen = hidden.clone().or_else(|| ways.iter().find_map(LoadedWay::unseen));
    let problems = collect_problems(&ways);
    let directives = Directives {
        hidden: hidden.or_else(|| find_refusal(&problems)).or_else(|| find_unopened_file(start, &ways)),
        ways: ways.clone(),
        is_scripted: is_scripted(start),
        assumed: Vec::new(),
    };
    let needs_newest = ways.iter().any(|way| way.takes_options && !way.loaded.takes_options);
    let config = Config {
        maxmemory: directives.known("maxmemory", |way| {
            let (value, origin) = way.loaded.maxmemory()?;
            Some(Setting { value: value.0, origin: way.places.of_origin(origin) })
        }),
        maxmemory_policy: directives.known("maxmemory-policy", |way| {
            let (value, origin) = way.loaded.maxmemory_policy()?;
            Some(Setting { value, origin: way.places.of_origin(origin) })
        }),
        persistence: read_persistence(&directives, |way| derive_persistence(way, start)),
        persistence_chosen: ways.iter().any(chooses_persistence),
        image_command: flavours::running_default_command(start),
        files: files_of(&ways),
        replica_buffer_bytes: replica_buffer(&directives),
        master_from_environment: flavours::master_host(start),
        problems,
        unseen,
        directives,
        assumed: Vec::new(),
        last_word: None,
        cpu_limit: read_cpu_limit(start.container),
        is_followed: false,
        rests_on_shortcuts: false,
        hidden_reading: None,
        delivery_assumptions: Vec::from_iter(needs_newest.then_some(Assumption::NewestVersion)),
    };
    Read { config, ways }
}

fn chooses_persistence(way: &LoadedWay) -> bool {
    way.loaded.persistence().aof || way.loaded.all("save").next().is_some()
}

/// The files of objects that any way to start reads, each once.
fn files_of(ways: &[LoadedWay]) -> Vec<Place> {
    let mut files: Vec<Place> = Vec::new();
    for way in ways {
        for place in way.loaded.files.iter().filter_map(|path| way.places.of_file(path)) {
            if ways.len() == 1 || !files.contains(&place) {
                files.push(place);
            }
        }
    }
    files
}

fn replica_buffer(directives: &Directives) -> Option<u64> {
    let mut buffers = directives.ways.iter().map(|way| way.loaded.replica_output_buffer().0);
    let first = buffers.next()?;
    let is_seen = directives.hidden.is_none() && directives.ways.iter().all(|way| way.unseen().is_none());
    (is_seen && buffers.all(|other| other == first)).then_some(first)
}

fn read_persistence(directives: &Directives, writes: impl Fn(&LoadedWay) -> Persistence) -> Fact<Persistence> {
    // Whether there are save points is not known where one may be given.
    let needs = directives.needs("appendonly").or_else(|| directives.needs("save"));
    if let Some(needs) = needs {
        return Fact::Unknown(needs);
    }
    let mut found = directives.ways.iter().map(writes);
    let Some(first) = found.next() else { return Fact::Unset };
    if found.all(|other| other == first) { Fact::Set(first) } else { Fact::Unknown(distinguish_ways(&directives.ways)) }
}

/// What it takes to see the values of a configuration that redis-server refuses.
fn find_refusal(problems: &[ConfigProblem]) -> Option<Needs> {
    let is_refused = problems.iter().any(|problem| problem.certain);
    is_refused.then(|| {
        Needs::thing("a configuration that redis-server accepts").because("redis-server rejects the configuration")
    })
}

/// The same of one whose file is not there: the server ends at once.
fn find_unopened_file(start: &Startup, ways: &[LoadedWay]) -> Option<Needs> {
    let way = ways.iter().find(|way| way.loaded.problems.iter().any(is_unopened))?;
    let path = way.loaded.files.first()?;
    Some(
        start
            .mounts
            .missing_key(path)
            .unwrap_or_else(|| Needs::thing("{}, which is not there").because("{} does not exist").with(path)),
    )
}

fn is_unopened(problem: &redis::Problem) -> bool {
    problem.stage == redis::Stage::Open && problem.origin.is_none()
}

fn derive_persistence(way: &LoadedWay, start: &Startup) -> Persistence {
    let found = way.loaded.persistence();
    let is_default = way.is_made && way.loaded.last("appendonly").is_none();
    let aof = found.aof || (is_default && flavours::appends_by_default(start));
    let is_off = way.is_made && way.loaded.all("save").next().is_none() && flavours::has_snapshots_off(start);
    match (aof, found.rdb && !is_off) {
        (true, true) => Persistence::Both,
        (true, false) => Persistence::Aof,
        (false, true) => Persistence::Rdb,
        (false, false) => Persistence::None,
    }
}

/// What redis-server refuses in any way to start. It ends the container for certain where it is refused in all of them, and
/// no other start may come after.
fn collect_problems(ways: &[LoadedWay]) -> Vec<ConfigProblem> {
    let mut problems: Vec<ConfigProblem> = Vec::new();
    let is_refused = ways.iter().all(refuses_to_start);
    for way in ways {
        for problem in way.loaded.problems.iter().filter(|problem| ends_server(problem)) {
            let origin = problem.origin.as_ref();
            let is_made = origin.is_some_and(|origin| way.places.is_made(origin));
            // What can't be seen of a word or of what a script writes is not an error: the fact that needs it says so.
            if problem.placeholder && is_made {
                continue;
            }
            let place = origin.map_or_else(|| way.places.container(), |origin| way.places.of_origin(origin));
            let is_unknown = problem.kind == redis::ProblemKind::UnknownDirective;
            let unknown = problem.directive.as_deref().filter(|_| is_unknown);
            let message = match unknown.and_then(redis::find_meant_directive) {
                Some(meant) => format!("{} (did you mean `{meant}`?)", problem.message),
                None => problem.message.clone(),
            };
            let found = ConfigProblem {
                place: Place { column: problem.column, ..place },
                directive: problem.directive.clone(),
                is_unknown,
                message,
                certain: problem.certain && is_refused,
            };
            if !problems.contains(&found) {
                problems.push(found);
            }
        }
    }
    problems
}

fn refuses_to_start(way: &LoadedWay) -> bool {
    let is_certain = way.loaded.problems.iter().any(|problem| problem.certain);
    is_certain && way.after != After::GoesOn && way.hidden.is_none()
}

/// Whether a server that reads this ends at once: it refuses it, or crashes.
fn ends_server(problem: &redis::Problem) -> bool {
    matches!(problem.stage, redis::Stage::Config | redis::Stage::Crash)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use crate::kubernetes::Snapshot;
    use crate::workload::{Config, Workload};

    /// The container of a Pod that starts with this script.
    fn config_of(script: &str) -> Config {
        let container = json!({"name": "a", "image": "redis:7.4", "command": ["sh", "-c", script]});
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {"containers": [container]},
        });
        let workload = Workload::read(&pod, &Snapshot::complete([])).unwrap();
        workload.containers[0].config.clone().unwrap()
    }

    #[test]
    fn what_a_branch_adds_hides_nothing_else() {
        let config =
            config_of("E=; if [ -f /data/m ]; then E='--replicaof m 6379'; fi\nexec redis-server --maxmemory 700mb $E");
        assert_eq!(config.maxmemory.value().map(|setting| setting.value), Some(700 << 20));
        let config = config_of("E=; [ -f /data/m ] && E='--maxmemory 1gb'; exec redis-server --maxmemory 700mb $E");
        assert!(config.maxmemory.is_unknown());
    }

    #[test]
    fn what_well_known_charts_ask_around_hides_nothing() {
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
            let config = config_of(&format!("{file}\n{script}\n{start}"));
            assert_eq!(config.maxmemory.is_known(), is_known, "{script}: {:?}", config.maxmemory);
        }
    }

    #[test]
    fn what_a_container_beside_it_may_set_is_unknown() {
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
    fn a_refusal_is_certain_where_every_way_meets_one() {
        let is_certain = |script: &str| config_of(script).problems.iter().any(|problem| problem.certain);
        assert!(is_certain("E=; [ -f /data/m ] && E='--appendonly yes'; exec redis-server --maxmemory 1x $E"));
        assert!(!is_certain("E=; [ -f /data/m ] && E='--maxmemory 1x'; exec redis-server $E"));
    }

    #[test]
    fn what_is_set_while_the_server_runs_is_unknown() {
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
            let config = config_of(&format!("{runs}\n{then}\ntail -f /dev/null"));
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

    /// The configuration of a container that mounts a ConfigMap with an empty `redis.conf` at `/c`.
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

    /// What it takes to see the maxmemory of a server that this script starts.
    fn needs_of_script(script: &str) -> Option<String> {
        config_of(script).maxmemory.needs().map(ToString::to_string)
    }

    #[test]
    fn a_file_that_is_not_there_leaves_maxmemory_open_and_is_named() {
        let needs = |file: &str| config_with_file(json!({"args": [file]})).maxmemory.needs().map(ToString::to_string);
        assert_eq!(needs("/c/redis.conf"), None);
        assert_eq!(needs("/c/none.conf").as_deref(), Some("key none.conf of ConfigMap c, which has redis.conf"));
    }

    #[test]
    fn several_servers_are_distinguished_from_branches() {
        let read_needs = |script: &str| needs_of_script(script).unwrap();
        let beside = read_needs("redis-server --maxmemory 300mb & redis-server --port 6380 --maxmemory 100mb; wait");
        assert!(beside.contains("several side by side"), "{beside}");
        let behind = read_needs("redis-server --maxmemory 300mb || redis-server");
        assert!(behind.contains("when the first ends"), "{behind}");
        let branch =
            read_needs("if [ \"$(id -u)\" = 0 ]; then exec redis-server; else exec redis-server --maxmemory 1gb; fi");
        assert_eq!(branch, "to know which branch of the start script runs");
    }

    #[test]
    fn a_value_that_is_not_known_is_not_missing() {
        let config = config_of("exec redis-server --maxmemory $(cat /etc/limit)");
        assert!(config.maxmemory.is_unknown());
        assert_eq!(config.problems, []);
    }
}
