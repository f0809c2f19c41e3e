//! Reports an update that turns on the append-only file for a server that has only RDB snapshots so far.

use crate::kubernetes::{Place, Pointer};
use crate::rules::advice::lines::{build_aof_snippets, format_aof_confirmation};
use crate::rules::define::door::Door;
use crate::rules::define::info::{Doors, FixSafety, Strongest};
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::consent::{AOF_RULE, advise_annotation};
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::before::ChangeHarm;
use crate::rules::scene::{AOF_WRITTEN, AofSwitch, Scene, StartVariant, StartupRole};
use crate::workload::{Container, Persistence, VolumeSource, Workload};

const TURN_ON: &str =
    "first run `CONFIG SET appendonly yes` on each server, and wait until INFO shows aof_rewrite_in_progress:0";
const NO_RESTART: &str = "let none restart before you apply";

rule! {
    /// Turning the append-only file on by a restart loses the data set
    ///
    /// ## What it checks
    /// The rule reports an update that sets `appendonly yes` on a server that has so far kept only snapshots on a
    /// persistent volume. That is an update of the workload, of an operator's resource, or of a ConfigMap that the workload
    /// reads. These pass:
    ///
    /// - a cache, and a replica of another workload, which gets its data back from the master;
    /// - a server whose old or new persistence is unknown;
    /// - a line in `dynamicConfig` or `customConfig`, which the operator sends to the running servers;
    /// - a workload whose annotation `plimsoll.dev/aof-written` confirms that its servers have written the file.
    ///
    /// A workload that is created again gets a warning at most, and so does a finding that rests on an assumption.
    ///
    /// ## Why it matters
    /// With `appendonly yes` the server loads only the append-only file. If there is none it starts empty, and its next
    /// snapshot overwrites the old one. Its replicas then copy the empty data set.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--appendonly, "no"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// args: [--appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--appendonly, "yes"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// args: [--appendonly, "yes", --save, ""]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix, in three steps. Let no server restart between the first and the last.
    ///
    /// 1. Run `CONFIG SET appendonly yes` on each server. Wait until `INFO persistence` shows `aof_rewrite_in_progress:0`,
    ///    `aof_rewrite_scheduled:0` and `aof_last_bgrewrite_status:ok`.
    /// 2. Confirm that with `kubectl annotate --overwrite statefulset/NAME plimsoll.dev/aof-written=VERSION`, which restarts
    ///    nothing. VERSION is the workload's `metadata.generation`. If the setting changes in a ConfigMap, VERSION is that
    ///    ConfigMap's `metadata.resourceVersion`, and the annotation goes on each workload that reads it.
    /// 3. Apply the change.
    ///
    /// A denial prints the commands. The update makes a new version, so the annotation covers no later switch, and can stay.
    ///
    /// The webhook sees only the stored objects. If the servers write the file already, the second step is enough. That is so if
    /// you roll back a change that no server has loaded, or move the setting from a ConfigMap into the arguments.
    ///
    /// `check --before` can't see the running workload. Accept its finding with the annotation `plimsoll.dev/ignore`, which `fix`
    /// adds when you give `--new` and `--workload`. A change that brings a new value of `plimsoll.dev/aof-written` passes too.
    ///
    /// ## Sources
    /// Redis, "Redis persistence", "How I can switch to AOF, if I'm currently using dump.rdb snapshots?".
    pub(crate) struct AofEnabledOverRdb = RuleInfo {
        id: "aof-enabled-over-rdb",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        doors: Doors::ADMISSION,
        at_config_map: Strongest::Deny,
        change_harm: Some(ChangeHarm::Other),
        is_essential: true,
        is_about_durability: true,
        loses_data: Some(Severity::Medium),
    }
}

impl SceneRule for AofEnabledOverRdb {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for server in scene.workload().servers() {
            findings.extend(check_server(scene, server));
        }
    }
}

fn check_server(scene: &Scene, server: &Container) -> Option<Finding> {
    let (workload, old_server) = (scene.workload(), scene.find_server_before_update(server)?);
    if !ignores_snapshot(scene, old_server, server) {
        return None;
    }
    let mut at = StartVariant::list_for_container(server)
        .next()
        .map_or_else(|| workload.place(server.at.clone()), |variant| variant.place_of_directive("appendonly"));
    if scene.is_sent_to_running_servers("appendonly", &at) {
        return None;
    }
    let switch = scene.find_aof_switch(&at.object);
    if let Some(switch) = &switch {
        if scene.is_aof_confirmed(switch) {
            return None;
        }
        // A script or a variable may have the directive, and take its value from the ConfigMap.
        if switch.is_config_map() && at.object != switch.name {
            at = Place::new(switch.name.clone(), Pointer::new("/data"));
        }
    }
    let message = ViolationMessage::with_container_label(
        &server.name,
        "appendonly is turned on, so the next start ignores the snapshot and the server comes up empty",
    );
    let mut finding = AofEnabledOverRdb::finding(workload, &server.name, at, message);
    finding.is_never_denied = switch.is_none() || !is_snapshot_proven(scene, old_server);
    Some(match switch {
        Some(switch) => add_steps(finding, scene, old_server, &switch),
        None => finding.with_fix(Fix::display(&format!("{TURN_ON}; {NO_RESTART}"))),
    })
}

/// Returns true if the new server finds a snapshot of the old one, and looks only for an append-only file.
fn ignores_snapshot(scene: &Scene, old_server: &Container, server: &Container) -> bool {
    read_persistence_mode(old_server) == Some(Persistence::Rdb)
        && matches!(read_persistence_mode(server), Some(Persistence::Aof | Persistence::Both))
        && has_persistent_data_volume(old_server)
        && keeps_data_folder(scene, old_server, server)
        && !matches!(scene.find_startup_role(), Some(StartupRole::Replica(_)))
}

fn keeps_data_folder(scene: &Scene, old_server: &Container, server: &Container) -> bool {
    let Some(before) = scene.scene_before_change() else { return old_server.name == server.name };
    let old_locations = before.list_data_locations(old_server);
    scene.list_data_locations(server).iter().any(|new| old_locations.iter().any(|old| old.may_be_same_location_as(new)))
}

/// Returns true if the old server has only snapshots without any assumption. The engine checks that for the new one.
fn is_snapshot_proven(scene: &Scene, old_server: &Container) -> bool {
    let Some(proven) = scene.context().old.and_then(Workload::to_model_with_assumed_facts_unknown) else { return true };
    let server = proven.servers().find(|server| server.name == old_server.name);
    server.is_some_and(|server| read_persistence_mode(server).is_some() && has_persistent_data_volume(server))
}

fn add_steps(finding: Finding, scene: &Scene, old_server: &Container, switch: &AofSwitch) -> Finding {
    let is_in_files = scene.context().door == Door::Files;
    let version = if is_in_files { None } else { Some(switch.version()) };
    let annotate = format_aof_confirmation(scene.written_object_name(), switch, version);
    let mut steps = vec![TURN_ON.to_owned()];
    // Only an enforcing webhook keeps the annotation from restarting such Pods, and its denial has the command.
    if !scene.operator_may_copy_annotations_to_pods() {
        steps.push(match version {
            Some(version) => format!("then annotate the workload with `{AOF_WRITTEN}={version}`"),
            None => format!("confirm that to the webhook with `{annotate}`"),
        });
    }
    steps.push(NO_RESTART.to_owned());
    if is_in_files {
        steps.push(format!("for `check --before`, {}", advise_annotation(AOF_RULE)));
    }
    let finding = finding.with_fix(Fix::display(&steps.join("; ")));
    if is_in_files {
        return finding;
    }
    // The model of an operator's workload doesn't show the real container and its login.
    let running = if scene.custom_resource_kind().is_none() { scene.scene_before_change() } else { None };
    finding.with_example_lines(build_aof_snippets(running.as_ref(), old_server, annotate))
}

fn read_persistence_mode(server: &Container) -> Option<Persistence> {
    server.config.as_ref()?.persistence.value().copied()
}

fn has_persistent_data_volume(server: &Container) -> bool {
    let volume = server.storage.as_ref().and_then(|storage| storage.volume.value());
    volume.is_some_and(|volume| {
        !matches!(volume.source, VolumeSource::EmptyDir | VolumeSource::Memory | VolumeSource::EphemeralClaim(_))
    })
}

#[cfg(test)]
mod tests {
    use super::AofEnabledOverRdb;
    use crate::rules::testing::replication_fixtures::ON_CLAIM;
    use crate::rules::testing::{advises, finds, passes};

    const AOF: &str = "--appendonly, 'yes'";

    fn update(old_args: &str, new_args: &str, volume: &str) -> String {
        format!("args: [{old_args}]\n{volume}\n---\nargs: [{new_args}]\n{volume}")
    }

    #[test]
    fn reports_only_a_server_with_snapshots_on_a_persistent_volume() {
        finds::<AofEnabledOverRdb>(&update("--save, '60 1'", AOF, ON_CLAIM), "comes up empty");
        passes::<AofEnabledOverRdb>(&update("--save, ''", AOF, ON_CLAIM));
        passes::<AofEnabledOverRdb>(&update("--save, '60 1'", AOF, ""));
        passes::<AofEnabledOverRdb>(&update("/etc/unknown.conf", AOF, ON_CLAIM));
        passes::<AofEnabledOverRdb>(&format!("args: [{AOF}]\n{ON_CLAIM}"));
    }

    #[test]
    fn passes_a_server_that_moves_to_another_folder() {
        passes::<AofEnabledOverRdb>(&update("--save, '60 1'", &format!("{AOF}, --dir, /tmp"), ON_CLAIM));
    }

    #[test]
    fn advice_names_the_annotation() {
        advises::<AofEnabledOverRdb>(&update("--save, '60 1'", AOF, ON_CLAIM), "`plimsoll.dev/aof-written=0`");
    }

    #[test]
    fn passes_a_replica_of_another_workload() {
        let follows = "--replicaof, master, '6379'";
        passes::<AofEnabledOverRdb>(&update(follows, &format!("{follows}, {AOF}"), ON_CLAIM));
    }
}
