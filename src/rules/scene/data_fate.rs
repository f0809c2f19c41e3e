//! Predicts what happens to each server's data when the Pods start after a change.

use super::data_home::DataLocation;
use super::deletion::ClaimDeletion;
use super::lists::Scene;
use super::ways::{ConfiguredValue, StartVariant};
use crate::workload::{Container, Persistence, Role, Workload};

/// A server before and after a change, with the effect of the change on the server's data.
pub(crate) struct ServerChange<'a> {
    pub(crate) old: &'a Container,
    /// The server after the change; `None` if the change removes the server.
    pub(crate) new: Option<&'a Container>,
    pub(crate) data_outcome: PredictedDataOutcome,
}

#[derive(Debug, Clone)]
pub(crate) enum PredictedDataOutcome {
    /// The old server stored no data that outlives its Pod.
    NeverKept,
    /// The server is a replica, so its master still has the data.
    WithMaster,
    Loaded(DataLocation),
    /// The change deletes, or may delete, the claim that contains the data.
    Deleted(ClaimDeletion),
    /// The volume is kept, but the persistence settings or the data folder are unknown.
    VolumeKept(DataLocation),
    /// The old files are no longer used: the new server has another data location, or no persistent one.
    LeftBehind {
        from: DataLocation,
        to: Option<DataLocation>,
    },
    /// The new server looks for another file name, because the given directive (such as `dbfilename`) has changed.
    FileRenamed(DataLocation, &'static str),
    /// There is only an append-only file, and the new server looks for a snapshot.
    AofIgnored(DataLocation),
    /// There is only a snapshot, and the new server looks for an append-only file.
    SnapshotIgnored(DataLocation),
    /// The new server loads the snapshot, and never writes another.
    NoLongerSaved(DataLocation),
}

impl<'a> Scene<'a> {
    /// Pairs each server before the change with its replacement, including servers with unknown images. The list is
    /// empty if no change is being evaluated.
    pub(crate) fn list_server_changes(&self) -> Vec<ServerChange<'a>> {
        let Some(old_scene) = self.scene_before_change() else { return Vec::new() };
        let old_servers = list_data_containers(old_scene.workload());
        let new_servers = if self.is_workload_removed() { Vec::new() } else { list_data_containers(self.workload()) };
        let mut renamed = new_servers.iter().filter(|new| old_servers.iter().all(|old| old.name != new.name));
        let mut successions = Vec::new();
        for old in old_servers.iter().copied() {
            let new = new_servers.iter().find(|new| new.name == old.name).or_else(|| renamed.next()).copied();
            successions.push(ServerChange { old, new, data_outcome: self.predict_data_outcome(&old_scene, old, new) });
        }
        successions
    }

    /// Returns true if a server stores no data that outlives its Pod.
    pub(super) fn keeps_no_files(&self, server: &Container) -> bool {
        self.persistence_at_start(server) == Some(Persistence::None) || self.list_data_locations(server).is_empty()
    }

    /// `CONFIG SET` may have changed what the configuration says.
    fn persistence_now(&self, server: &Container) -> Option<Persistence> {
        self.workload().read_running_persistence(server).or(configured_persistence(server))
    }

    /// The running server stands in for a configuration that can't be read.
    fn persistence_at_start(&self, server: &Container) -> Option<Persistence> {
        configured_persistence(server).or_else(|| self.workload().read_running_persistence(server))
    }

    fn predict_data_outcome(
        &self,
        old_scene: &Scene,
        old: &Container,
        new: Option<&Container>,
    ) -> PredictedDataOutcome {
        let is_replica = match new {
            Some(new) => self.workload().is_permanent_replica_of_other_workload(new),
            None => old_scene.workload().is_permanent_replica_of_other_workload(old),
        };
        if is_replica {
            return PredictedDataOutcome::WithMaster;
        }
        let old_locations = old_scene.list_data_locations(old);
        let Some(old_location) = old_locations.first().cloned() else { return PredictedDataOutcome::NeverKept };
        let old_persistence = old_scene.persistence_now(old);
        if old_persistence == Some(Persistence::None) {
            return PredictedDataOutcome::NeverKept;
        }
        let deletion = self.find_claim_deletion(old_scene, &old_location);
        let outcome = self.predict_outcome_on_kept_volume(&old_locations, old_location, old_persistence, old, new);
        match deletion {
            Some(deletion)
                if deletion.is_certain()
                    || matches!(outcome, PredictedDataOutcome::Loaded(_) | PredictedDataOutcome::VolumeKept(_)) =>
            {
                PredictedDataOutcome::Deleted(deletion)
            }
            _ => outcome,
        }
    }

    /// Predicts whether the new server loads the old server's files, assuming that their volume is not deleted.
    /// `old_location` is the first of `old_locations`.
    fn predict_outcome_on_kept_volume(
        &self,
        old_locations: &[DataLocation],
        old_location: DataLocation,
        old_persistence: Option<Persistence>,
        old: &Container,
        new: Option<&Container>,
    ) -> PredictedDataOutcome {
        let Some(new) = new else { return PredictedDataOutcome::LeftBehind { from: old_location, to: None } };
        let new_locations = self.list_data_locations(new);
        let mut reachable = new_locations.iter().filter(|location| {
            self.workload_relocation().is_none_or(|to| location.may_be_reachable_after_relocation(to))
        });
        let Some(location) =
            reachable.find(|location| old_locations.iter().any(|old| old.may_be_same_location_as(location))).cloned()
        else {
            return PredictedDataOutcome::LeftBehind { from: old_location, to: new_locations.into_iter().next() };
        };
        match (old_persistence, self.persistence_at_start(new)) {
            (None, _) | (_, None) => PredictedDataOutcome::VolumeKept(location),
            (Some(Persistence::Aof), Some(Persistence::Rdb | Persistence::None)) => {
                PredictedDataOutcome::AofIgnored(location)
            }
            (Some(Persistence::Rdb), Some(Persistence::Aof | Persistence::Both)) => {
                PredictedDataOutcome::SnapshotIgnored(location)
            }
            (_, Some(Persistence::None)) => PredictedDataOutcome::NoLongerSaved(location),
            (_, Some(persistence)) => match find_changed_file_name_directive(old, new, persistence) {
                Some(directive) => PredictedDataOutcome::FileRenamed(location, directive),
                None if location.folder.is_none() || old_location.folder.is_none() => {
                    PredictedDataOutcome::VolumeKept(location)
                }
                None => PredictedDataOutcome::Loaded(location),
            },
        }
    }
}

/// Lists the containers that are Redis servers. If there is none, lists the containers whose role is unknown.
fn list_data_containers(workload: &Workload) -> Vec<&Container> {
    let has_known =
        workload.containers.iter().any(|container| container.role_with_dragonfly_as_server() == Role::Server);
    let role = if has_known { Role::Server } else { Role::Unknown };
    workload.containers.iter().filter(|container| container.role_with_dragonfly_as_server() == role).collect()
}

fn configured_persistence(server: &Container) -> Option<Persistence> {
    server.config.as_ref()?.persistence.value().copied()
}

/// Returns the file name directive, such as `dbfilename`, whose value differs between the old and the new server.
fn find_changed_file_name_directive(
    old: &Container,
    new: &Container,
    persistence: Persistence,
) -> Option<&'static str> {
    let directives: &[(&str, &str)] = match persistence {
        Persistence::Rdb => &[("dbfilename", "dump.rdb")],
        _ => &[("appendfilename", "appendonly.aof"), ("appenddirname", "appendonlydir")],
    };
    for (directive, default) in directives {
        let names = [old, new].map(|server| {
            match StartVariant::list_for_container(server).next()?.directive_value(directive) {
                ConfiguredValue::Unset => Some(*default),
                ConfiguredValue::Text(name) => Some(name),
                _ => None,
            }
        });
        if matches!(names, [Some(old_name), Some(new_name)] if old_name != new_name) {
            return Some(directive);
        }
    }
    None
}
