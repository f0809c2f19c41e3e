//! Reports a `rename-command` line that renames a command which Sentinel or an operator needs.

use crate::kubernetes::Place;
use crate::redis::has_placeholder;
use crate::rules::finding::{Fix, Severity};
use crate::rules::info::FixSafety;
use crate::rules::profile::{DENY, Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::scene::{Commands, Scene, StartVariant};
use crate::rules::violation::{Message, Violation};
use crate::workload::{Container, Role, Topology};

rule! {
    /// A command that the failover depends on is renamed
    ///
    /// ## What it checks
    /// On servers that Sentinels watch, `CONFIG`, `SLAVEOF`, `CLIENT` and `INFO` keep their names, or each Sentinel
    /// knows the new ones by `sentinel rename-command`. A command that is renamed to `""` can't be made known.
    /// `REPLICAOF` and `SHUTDOWN` may be renamed.
    ///
    /// The operators of a `RedisFailover` and a `ValkeyCluster` need `CONFIG` themselves.
    ///
    /// ## Why it matters
    /// Sentinel promotes a replica with one transaction of `SLAVEOF`, `CONFIG REWRITE` and `CLIENT KILL`, and learns
    /// the roles from `INFO`. If the server refuses one of them, every failover is aborted. Nothing shows that before
    /// the master fails.
    ///
    /// ## Fails
    /// ```yaml
    /// set: {replicas: 3}
    /// pod:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4", args: [--rename-command, CONFIG, SETUP]}
    ///     - name: sentinel
    ///       image: redis:7.4
    ///       command: [sh, -c]
    ///       args:
    ///         - |
    ///           echo 'sentinel monitor main 10.0.0.7 6379 2' > /tmp/s.conf
    ///           exec redis-sentinel /tmp/s.conf
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// set: {replicas: 3}
    /// pod:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4", args: [--rename-command, CONFIG, SETUP]}
    ///     - name: sentinel
    ///       image: redis:7.4
    ///       command: [sh, -c]
    ///       args:
    ///         - |
    ///           echo 'sentinel monitor main 10.0.0.7 6379 2' > /tmp/s.conf
    ///           echo 'sentinel rename-command main CONFIG SETUP' >> /tmp/s.conf
    ///           exec redis-sentinel /tmp/s.conf
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: an ACL keeps a command from clients without hiding it from Sentinel.
    ///
    /// ## Sources
    /// sentinel.conf, `sentinel rename-command`. Tried on Redis 7.0, 8.8 and Valkey 9.1.
    pub(crate) struct RenamedCommandBreaksFailover = RuleInfo {
        id: "renamed-command-breaks-failover",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        since: (0, 2),
    }
}

/// The commands that Sentinel sends during a failover.
const NEEDED: [&str; 4] = ["CONFIG", "SLAVEOF", "CLIENT", "INFO"];
/// The kinds of custom resource whose operators send `CONFIG` to running servers.
const NEED_CONFIG: [&str; 2] = ["RedisFailover", "ValkeyCluster"];

/// One `rename-command` line of a server. The new name is as secret as a password, so no message shows it.
struct Renamed<'a> {
    command: &'static str,
    new_name: &'a str,
    at: Place,
}

impl SceneRule for RenamedCommandBreaksFailover {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let mut renamed = read_renamed(server);
            let (consequence, fix) = if scene.operator_kind().is_some_and(|kind| NEED_CONFIG.contains(&kind)) {
                renamed.retain(|renamed| renamed.command == "CONFIG");
                ("the operator can't configure the server", "remove the rename-command line")
            } else {
                renamed.retain(|renamed| is_unknown_to_sentinels(scene, renamed));
                (
                    "the Sentinels can't fail over",
                    "remove the rename-command line, or give the command a name and add \
                     `sentinel rename-command <master name> <command> <new name>`",
                )
            };
            let Some(first) = renamed.first() else { continue };
            let commands: Vec<&str> = renamed.iter().map(|renamed| renamed.command).collect();
            let verb = if commands.len() == 1 { "is" } else { "are" };
            let message = Message::in_container(
                &server.name,
                format!("{} {verb} renamed, so {consequence}", commands.join(", ")),
            );
            findings.push(Self::finding(workload, &server.name, first.at.clone(), message).fix(Fix::display(fix)));
        }
    }
}

/// Lists the commands that a Sentinel failover needs and that the server renames, without duplicates.
fn read_renamed(server: &Container) -> Vec<Renamed<'_>> {
    let mut renamed: Vec<Renamed> = Vec::new();
    for variant in StartVariant::all(server) {
        for line in variant.lines_read().iter().filter(|line| line.name == "rename-command") {
            let [Some(old_name), Some(new_name)] = [0, 1].map(|index| line.words.get(index)?.text()) else { continue };
            let Some(command) = NEEDED.into_iter().find(|command| command.eq_ignore_ascii_case(old_name)) else {
                continue;
            };
            if !command.eq_ignore_ascii_case(new_name) && renamed.iter().all(|known| known.command != command) {
                renamed.push(Renamed { command, new_name, at: variant.place(line) });
            }
        }
    }
    renamed
}

fn is_unknown_to_sentinels(scene: &Scene, renamed: &Renamed) -> bool {
    let workload = scene.workload();
    if workload.sentinels.is_some() || (workload.topology == Topology::Sentinel && renamed.new_name.is_empty()) {
        return is_unknown_in(scene, renamed);
    }
    scene.sentinel_partners().iter().any(|partner| is_unknown_in(&scene.of(partner), renamed))
}

/// Returns true if the Sentinels in the scene's workload are certain not to be configured with the command's new name.
fn is_unknown_in(scene: &Scene, renamed: &Renamed) -> bool {
    if renamed.new_name.is_empty() {
        return true;
    }
    let sentinels = scene.workload().containers.iter().filter(|container| container.role == Role::Sentinel);
    if sentinels.clone().all(|sentinel| scene.lacks_sentinel_line(sentinel, "rename-command")) {
        return true;
    }
    for variant in sentinels.flat_map(StartVariant::all) {
        let Some(lines) = variant.lines("sentinel") else { return false };
        for line in lines.filter(|line| line.is_sentinel("rename-command")) {
            let [Some(old_name), Some(new_name)] = [2, 3].map(|index| line.words.get(index)?.text()) else {
                return false;
            };
            let may_match = new_name.eq_ignore_ascii_case(renamed.new_name)
                || [new_name, renamed.new_name].iter().any(|name| has_placeholder(name.as_bytes()));
            if may_match && old_name.eq_ignore_ascii_case(renamed.command) {
                return false;
            }
        }
    }
    let scripts = scene.scripts(Commands::All);
    scripts.is_complete && !scripts.lines().any(|line| line.contains("sentinel set") && line.contains("rename-command"))
}

#[cfg(test)]
mod tests {
    use super::RenamedCommandBreaksFailover;
    use crate::rules::replication_fixtures::{by_ordinal, replicas, script, server, set, trio, watchers};
    use crate::rules::testing::{finds, passes};

    #[test]
    fn only_commands_of_a_failover_count() {
        finds::<RenamedCommandBreaksFailover>(
            &trio("--rename-command config ''", ""),
            "CONFIG is renamed, so the Sentinels can't fail over",
        );
        finds::<RenamedCommandBreaksFailover>(
            &trio("--rename-command CLIENT a1 --rename-command INFO a2", ""),
            "CLIENT, INFO are renamed",
        );
        passes::<RenamedCommandBreaksFailover>(&trio(
            "--rename-command REPLICAOF '' --rename-command SHUTDOWN '' --rename-command FLUSHALL ''",
            "",
        ));
        passes::<RenamedCommandBreaksFailover>(&set("cart", 3, &[by_ordinal("--rename-command CONFIG ''", "")]));
    }

    #[test]
    fn sentinels_may_know_the_new_name() {
        let renamed = "--rename-command SLAVEOF follow";
        passes::<RenamedCommandBreaksFailover>(&trio(renamed, "sentinel rename-command main slaveof follow"));
        finds::<RenamedCommandBreaksFailover>(
            &trio(renamed, "sentinel rename-command main SLAVEOF other"),
            "SLAVEOF is renamed",
        );
        passes::<RenamedCommandBreaksFailover>(&set(
            "cart",
            3,
            &[server(renamed), script("sentinel", "exec redis-sentinel /etc/unknown.conf")],
        ));
    }

    #[test]
    fn sentinels_of_another_workload_count() {
        let renamed = "--rename-command CONFIG setup";
        finds::<RenamedCommandBreaksFailover>(
            &(set("cart", 3, &[by_ordinal(renamed, renamed)]) + &watchers("")),
            "CONFIG is renamed",
        );
        let pair = set("cart", 1, &[server("")]) + &replicas(2, renamed);
        finds::<RenamedCommandBreaksFailover>(&(pair.clone() + &watchers("")), "CONFIG is renamed");
        passes::<RenamedCommandBreaksFailover>(&(pair + &watchers("sentinel rename-command main CONFIG setup")));
    }

    #[test]
    fn an_operator_needs_config() {
        let owner = "ownerReferences: [{apiVersion: databases.spotahome.com/v1, kind: RedisFailover}], namespace";
        let child = set("rfr-cart", 3, &[server("--rename-command CONFIG ''")]).replace("namespace", owner);
        finds::<RenamedCommandBreaksFailover>(&child, "the operator can't configure the server");
    }
}
