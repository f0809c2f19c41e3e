//! Reports an update that turns on the append-only file for a server that has only RDB snapshots so far.

use crate::rules::before::ChangeHarm;
use crate::rules::finding::{Fix, Severity};
use crate::rules::info::{Doors, FixSafety, Strongest};
use crate::rules::profile::{Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::scene::{Scene, StartVariant, StartupRole};
use crate::rules::violation::{Violation, ViolationMessage};
use crate::workload::{Container, Persistence, VolumeSource};

rule! {
    /// Turning the append-only file on by a restart loses the data set
    ///
    /// ## What it checks
    /// The rule reports an update that sets `appendonly yes` on a server that has so far kept only snapshots on a
    /// persistent volume. A replica of another workload passes, because it gets its data back from the master.
    ///
    /// The safe way is to run `CONFIG SET appendonly yes` on the server first. The manifest can't show whether you did,
    /// so this rule never denies.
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
    /// Manual fix: act on the running servers, before their Pods are replaced.
    ///
    /// ## Sources
    /// Redis, "Redis persistence", "How I can switch to AOF, if I'm currently using dump.rdb snapshots?".
    pub(crate) struct AofEnabledOverRdb = RuleInfo {
        id: "aof-enabled-over-rdb",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors { admission: Strongest::Warn, ..Doors::ADMISSION },
        change_harm: Some(ChangeHarm::Other),
        is_about_durability: true,
        loses_data: Some(Severity::Medium),
    }
}

impl SceneRule for AofEnabledOverRdb {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some(old_server) = scene.find_server_before_update(server) else { continue };
            if !scene.uses_same_data_location(old_server, server).unwrap_or(old_server.name == server.name) {
                continue;
            }
            let is_turned_on = read_persistence_mode(old_server) == Some(Persistence::Rdb)
                && matches!(read_persistence_mode(server), Some(Persistence::Aof | Persistence::Both));
            if !is_turned_on
                || !has_persistent_data_volume(old_server)
                || matches!(scene.find_startup_role(), Some(StartupRole::Replica(_)))
            {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                "appendonly is turned on, so the next start ignores the snapshot and the server comes up empty",
            );
            let fix = "first run `CONFIG SET appendonly yes` on each server, and wait until INFO shows aof_rewrite_in_progress:0; \
                       let none restart before you apply";
            let at = StartVariant::list_for_container(server)
                .next()
                .map_or_else(|| workload.place(server.at.clone()), |variant| variant.place_of_directive("appendonly"));
            findings.push(Self::finding(workload, &server.name, at, message).with_fix(Fix::display(fix)));
        }
    }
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
    use crate::rules::replication_fixtures::ON_CLAIM;
    use crate::rules::testing::{finds, passes};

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
    fn passes_a_replica_of_another_workload() {
        let follows = "--replicaof, master, '6379'";
        passes::<AofEnabledOverRdb>(&update(follows, &format!("{follows}, {AOF}"), ON_CLAIM));
    }
}
