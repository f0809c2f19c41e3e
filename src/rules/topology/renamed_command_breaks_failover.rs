//! Reports a `rename-command` line that renames a command which Sentinel or an operator needs.

use crate::kubernetes::Place;
use crate::redis::has_placeholder;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, Scene, StartVariant};
use crate::workload::{Container, Role, Topology};

rule! {
    /// A command that the failover depends on is renamed
    ///
    /// ## What it checks
    /// On servers that Sentinels watch, `CONFIG`, `SLAVEOF`, `CLIENT` and `INFO` must keep their names, unless
    /// `sentinel rename-command` tells each Sentinel the new ones. That does not work for a command that is renamed to
    /// `""`. `REPLICAOF` and `SHUTDOWN` may be renamed.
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
        chart_topic: Some(ChartTopic::Line("rename-command")),
    }
}

/// The commands that Sentinel sends during a failover.
const FAILOVER_COMMANDS: [&str; 4] = ["CONFIG", "SLAVEOF", "CLIENT", "INFO"];
/// The kinds of custom resource whose operators send `CONFIG` to running servers.
const KINDS_NEEDING_CONFIG_COMMAND: [&str; 2] = ["RedisFailover", "ValkeyCluster"];

/// One `rename-command` line of a server. The new name is as secret as a password, so no message shows it.
struct RenamedCommand<'a> {
    command: &'static str,
    new_name: &'a str,
    at: Place,
}

impl SceneRule for RenamedCommandBreaksFailover {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let mut renamed = list_renamed_failover_commands(server);
            let (consequence, fix) =
                if scene.custom_resource_kind().is_some_and(|kind| KINDS_NEEDING_CONFIG_COMMAND.contains(&kind)) {
                    renamed.retain(|renamed| renamed.command == "CONFIG");
                    ("the operator can't configure the server", "remove the rename-command line")
                } else {
                    renamed.retain(|renamed| is_new_name_unknown_to_monitoring_sentinels(scene, renamed));
                    (
                        "the Sentinels can't fail over",
                        "remove the rename-command line, or give the command a name and add \
                     `sentinel rename-command <master name> <command> <new name>`",
                    )
                };
            let Some(first) = renamed.first() else { continue };
            let commands: Vec<&str> = renamed.iter().map(|renamed| renamed.command).collect();
            let verb = if commands.len() == 1 { "is" } else { "are" };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("{} {verb} renamed, so {consequence}", commands.join(", ")),
            );
            findings.push(Self::finding(workload, &server.name, first.at.clone(), message).with_fix(Fix::display(fix)));
        }
    }
}

/// Lists the commands that a Sentinel failover needs and that the server renames, without duplicates.
fn list_renamed_failover_commands(server: &Container) -> Vec<RenamedCommand<'_>> {
    let mut renamed: Vec<RenamedCommand> = Vec::new();
    for variant in StartVariant::list_for_container(server) {
        for line in variant.known_config_lines().iter().filter(|line| line.name == "rename-command") {
            let [Some(old_name), Some(new_name)] = [0, 1].map(|index| line.words.get(index)?.text()) else { continue };
            let Some(command) = FAILOVER_COMMANDS.into_iter().find(|command| command.eq_ignore_ascii_case(old_name))
            else {
                continue;
            };
            if !command.eq_ignore_ascii_case(new_name) && renamed.iter().all(|known| known.command != command) {
                renamed.push(RenamedCommand { command, new_name, at: variant.place_of_line(line) });
            }
        }
    }
    renamed
}

fn is_new_name_unknown_to_monitoring_sentinels(scene: &Scene, renamed: &RenamedCommand) -> bool {
    let workload = scene.workload();
    if workload.sentinels.is_some() || (workload.topology == Topology::Sentinel && renamed.new_name.is_empty()) {
        return is_new_name_unknown_to_sentinels_in_workload(scene, renamed);
    }
    scene
        .list_watching_sentinel_workloads()
        .iter()
        .any(|partner| is_new_name_unknown_to_sentinels_in_workload(&scene.scene_for_peer_workload(partner), renamed))
}

/// Returns true if the Sentinels in the scene's workload are certain not to be configured with the command's new name.
fn is_new_name_unknown_to_sentinels_in_workload(scene: &Scene, renamed: &RenamedCommand) -> bool {
    if renamed.new_name.is_empty() {
        return true;
    }
    let sentinels = scene.workload().containers.iter().filter(|container| container.role == Role::Sentinel);
    if sentinels.clone().all(|sentinel| scene.lacks_sentinel_line(sentinel, "rename-command")) {
        return true;
    }
    for variant in sentinels.flat_map(StartVariant::list_for_container) {
        let Some(lines) = variant.directive_lines("sentinel") else { return false };
        for line in lines.filter(|line| line.is_sentinel_directive("rename-command")) {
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
    let scripts = scene.script_text(CommandScope::All);
    scripts.is_complete && !scripts.lines().any(|line| line.contains("sentinel set") && line.contains("rename-command"))
}

#[cfg(test)]
mod tests {
    use super::RenamedCommandBreaksFailover;
    use crate::rules::testing::replication_fixtures::{
        master_or_replica_container_yaml, replica_workload_yaml, script_container_yaml, sentinel_workload_yaml,
        server_container_yaml, stateful_set_yaml, three_servers_with_sentinels_yaml,
    };
    use crate::rules::testing::{finds, passes};

    #[test]
    fn only_commands_of_a_failover_count() {
        finds::<RenamedCommandBreaksFailover>(
            &three_servers_with_sentinels_yaml("--rename-command config ''", ""),
            "CONFIG is renamed, so the Sentinels can't fail over",
        );
        finds::<RenamedCommandBreaksFailover>(
            &three_servers_with_sentinels_yaml("--rename-command CLIENT a1 --rename-command INFO a2", ""),
            "CLIENT, INFO are renamed",
        );
        passes::<RenamedCommandBreaksFailover>(&three_servers_with_sentinels_yaml(
            "--rename-command REPLICAOF '' --rename-command SHUTDOWN '' --rename-command FLUSHALL ''",
            "",
        ));
        passes::<RenamedCommandBreaksFailover>(&stateful_set_yaml(
            "cart",
            3,
            &[master_or_replica_container_yaml("--rename-command CONFIG ''", "")],
        ));
    }

    #[test]
    fn sentinels_may_know_the_new_name() {
        let renamed = "--rename-command SLAVEOF follow";
        passes::<RenamedCommandBreaksFailover>(&three_servers_with_sentinels_yaml(
            renamed,
            "sentinel rename-command main slaveof follow",
        ));
        finds::<RenamedCommandBreaksFailover>(
            &three_servers_with_sentinels_yaml(renamed, "sentinel rename-command main SLAVEOF other"),
            "SLAVEOF is renamed",
        );
        passes::<RenamedCommandBreaksFailover>(&stateful_set_yaml(
            "cart",
            3,
            &[
                server_container_yaml(renamed),
                script_container_yaml("sentinel", "exec redis-sentinel /etc/unknown.conf"),
            ],
        ));
    }

    #[test]
    fn sentinels_of_another_workload_count() {
        let renamed = "--rename-command CONFIG setup";
        finds::<RenamedCommandBreaksFailover>(
            &(stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml(renamed, renamed)])
                + &sentinel_workload_yaml("")),
            "CONFIG is renamed",
        );
        let pair = stateful_set_yaml("cart", 1, &[server_container_yaml("")]) + &replica_workload_yaml(2, renamed);
        finds::<RenamedCommandBreaksFailover>(&(pair.clone() + &sentinel_workload_yaml("")), "CONFIG is renamed");
        passes::<RenamedCommandBreaksFailover>(
            &(pair + &sentinel_workload_yaml("sentinel rename-command main CONFIG setup")),
        );
    }

    #[test]
    fn an_operator_needs_config() {
        let owner = "ownerReferences: [{apiVersion: databases.spotahome.com/v1, kind: RedisFailover}], namespace";
        let child = stateful_set_yaml("rfr-cart", 3, &[server_container_yaml("--rename-command CONFIG ''")])
            .replace("namespace", owner);
        finds::<RenamedCommandBreaksFailover>(&child, "the operator can't configure the server");
    }
}
