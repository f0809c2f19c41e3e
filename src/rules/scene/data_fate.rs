//! Predicts what happens to each server's data when the Pods start after a change.

use super::data_home::DataHome;
use super::deletion::ClaimDeletion;
use super::lists::Scene;
use super::ways::{StartVariant, Written};
use crate::workload::{Container, Persistence, Role, Workload};

/// A server before and after a change, with the effect of the change on the server's data.
pub(crate) struct Succession<'a> {
    pub(crate) old: &'a Container,
    /// The server after the change; `None` if the change removes the server.
    pub(crate) new: Option<&'a Container>,
    pub(crate) fate: DataFate,
}

#[derive(Debug, Clone)]
pub(crate) enum DataFate {
    /// The old server stored no data that outlives its Pod.
    NeverKept,
    /// The server is a replica, so its master still has the data.
    WithMaster,
    Loaded(DataHome),
    /// The change deletes, or may delete, the claim that contains the data.
    Deleted(ClaimDeletion),
    /// The volume is kept, but the persistence settings or the data folder are unknown.
    VolumeKept(DataHome),
    /// The old files are no longer used: the new server has another data location, or no persistent one.
    LeftBehind {
        from: DataHome,
        to: Option<DataHome>,
    },
    /// The new server looks for another file name, because the given directive (such as `dbfilename`) has changed.
    FileRenamed(DataHome, &'static str),
    /// There is only an append-only file, and the new server looks for a snapshot.
    AofIgnored(DataHome),
    /// There is only a snapshot, and the new server looks for an append-only file.
    SnapshotIgnored(DataHome),
    /// The new server loads the snapshot, and never writes another.
    NoLongerSaved(DataHome),
}

impl<'a> Scene<'a> {
    /// Pairs each server before the change with its replacement, including servers with unknown images. The list is
    /// empty if no change is being evaluated.
    pub(crate) fn successions(&self) -> Vec<Succession<'a>> {
        let Some(old_scene) = self.old_scene() else { return Vec::new() };
        let old_servers = list_servers(old_scene.workload());
        let new_servers = if self.is_removed() { Vec::new() } else { list_servers(self.workload()) };
        let mut renamed = new_servers.iter().filter(|new| old_servers.iter().all(|old| old.name != new.name));
        let mut successions = Vec::new();
        for old in old_servers.iter().copied() {
            let new = new_servers.iter().find(|new| new.name == old.name).or_else(|| renamed.next()).copied();
            successions.push(Succession { old, new, fate: self.find_fate(&old_scene, old, new) });
        }
        successions
    }

    fn find_fate(&self, old_scene: &Scene, old: &Container, new: Option<&Container>) -> DataFate {
        let is_replica = match new {
            Some(new) => self.workload().is_plain_replica(new),
            None => old_scene.workload().is_plain_replica(old),
        };
        if is_replica {
            return DataFate::WithMaster;
        }
        let old_locations = old_scene.data_homes(old);
        let Some(old_location) = old_locations.first().cloned() else { return DataFate::NeverKept };
        if persistence_of(old) == Some(Persistence::None) {
            return DataFate::NeverKept;
        }
        let deletion = self.find_deletion(old_scene, &old_location);
        let outcome = self.find_fate_of_files(&old_locations, old_location, old, new);
        match deletion {
            Some(deletion)
                if deletion.is_certain() || matches!(outcome, DataFate::Loaded(_) | DataFate::VolumeKept(_)) =>
            {
                DataFate::Deleted(deletion)
            }
            _ => outcome,
        }
    }

    /// Predicts whether the new server loads the old server's files, assuming that their volume is not deleted.
    /// `old_location` is the first of `old_locations`.
    fn find_fate_of_files(
        &self,
        old_locations: &[DataHome],
        old_location: DataHome,
        old: &Container,
        new: Option<&Container>,
    ) -> DataFate {
        let Some(new) = new else { return DataFate::LeftBehind { from: old_location, to: None } };
        let new_locations = self.data_homes(new);
        let mut reachable =
            new_locations.iter().filter(|location| self.relocation().is_none_or(|to| location.is_shared_with(to)));
        let Some(location) = reachable.find(|location| old_locations.iter().any(|old| old.may_be(location))).cloned()
        else {
            return DataFate::LeftBehind { from: old_location, to: new_locations.into_iter().next() };
        };
        match (persistence_of(old), persistence_of(new)) {
            (None, _) | (_, None) => DataFate::VolumeKept(location),
            (Some(Persistence::Aof), Some(Persistence::Rdb | Persistence::None)) => DataFate::AofIgnored(location),
            (Some(Persistence::Rdb), Some(Persistence::Aof | Persistence::Both)) => DataFate::SnapshotIgnored(location),
            (_, Some(Persistence::None)) => DataFate::NoLongerSaved(location),
            (_, Some(persistence)) => match find_renamed_file(old, new, persistence) {
                Some(directive) => DataFate::FileRenamed(location, directive),
                None if location.folder.is_none() || old_location.folder.is_none() => DataFate::VolumeKept(location),
                None => DataFate::Loaded(location),
            },
        }
    }
}

/// Lists the containers that are Redis servers. If there is none, lists the containers whose role is unknown.
fn list_servers(workload: &Workload) -> Vec<&Container> {
    let has_known = workload.containers.iter().any(|container| container.shown_role() == Role::Server);
    let role = if has_known { Role::Server } else { Role::Unknown };
    workload.containers.iter().filter(|container| container.shown_role() == role).collect()
}

fn persistence_of(server: &Container) -> Option<Persistence> {
    server.config.as_ref()?.persistence.value().copied()
}

/// Returns the file name directive, such as `dbfilename`, whose value differs between the old and the new server.
fn find_renamed_file(old: &Container, new: &Container, persistence: Persistence) -> Option<&'static str> {
    let directives: &[(&str, &str)] = match persistence {
        Persistence::Rdb => &[("dbfilename", "dump.rdb")],
        _ => &[("appendfilename", "appendonly.aof"), ("appenddirname", "appendonlydir")],
    };
    for (directive, default) in directives {
        let names = [old, new].map(|server| match StartVariant::all(server).next()?.value(directive) {
            Written::Unset => Some(*default),
            Written::Text(name) => Some(name),
            _ => None,
        });
        if matches!(names, [Some(old_name), Some(new_name)] if old_name != new_name) {
            return Some(directive);
        }
    }
    None
}
