//! The files that a server leaves to its successor in an update.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{json, list};
use crate::rules::info::Door;
use crate::workload::{Container, Persistence, VolumeSource, Workload};

/// The kinds of volumes that keep no file for the next Pod.
const PASSING_VOLUMES: [&str; 5] = ["configMap", "secret", "projected", "downwardAPI", "emptyDir"];

impl<'a> Scene<'a> {
    /// Returns false if no volume of the Pod outlives it, wherever the server writes.
    pub(crate) fn may_have_lasting_volume(&self) -> bool {
        let may_last = |volume: &Value| PASSING_VOLUMES.iter().all(|kind| volume.get(kind).is_none());
        list(self.pod_spec(), "/volumes").iter().any(may_last)
            || !list(self.object(), "/spec/volumeClaimTemplates").is_empty()
    }

    /// Returns the server before the update.
    pub(crate) fn predecessor(&self, server: &Container) -> Option<&'a Container> {
        self.find_in(self.context().old?, server)
    }

    /// Sets the workload as it ran on the same data before it was deleted.
    pub(crate) fn created_after(mut self, last_run: Option<&'a Workload>) -> Self {
        self.last_run = last_run;
        self
    }

    /// Returns the server as it ran before its workload was deleted.
    pub(crate) fn last_run_of(&self, server: &Container) -> Option<&'a Container> {
        self.find_in(self.last_run?, server)
    }

    /// Returns the server that left its files before the workload was deleted.
    pub(crate) fn deleted_predecessor(&self, server: &Container) -> Option<&'a Container> {
        let before = self.last_run_of(server)?;
        (*before.config.as_ref()?.persistence.value()? != Persistence::None).then_some(before)
    }

    fn find_in(&self, old: &'a Workload, server: &Container) -> Option<&'a Container> {
        let is_renamed = old.servers().count() == 1 && self.workload().servers().count() == 1;
        old.servers().find(|before| before.name == server.name || is_renamed)
    }

    /// Returns the server's memory limit in bytes, if neither a limit nor a maxmemory bounded its data before.
    pub(crate) fn find_first_limit(before: &Container, server: &Container) -> Option<u64> {
        let maxmemory = before.config.as_ref().and_then(|config| config.maxmemory.value());
        let was_bounded = maxmemory.is_some_and(|setting| setting.value > 0)
            || before.memory.most_bytes().is_some()
            || before.memory.malformed_limit().is_some();
        if was_bounded { None } else { server.memory.most_bytes() }
    }

    /// Returns true while an earlier rollout is unfinished. An update carries the stored status.
    pub(crate) fn is_rolling_out(&self) -> bool {
        let count = |field: &str| json::at(self.object(), field).and_then(Value::as_u64).unwrap_or(0);
        count("/status/readyReplicas").min(count("/status/updatedReplicas")) < count("/status/replicas")
    }

    /// Returns true if the server's files are on the same volume of a driver, such as NFS, before and after the update.
    pub(crate) fn keeps_inline_volume(before: &Container, server: &Container) -> bool {
        let [was, is] = [before, server].map(|server| server.storage.as_ref()?.volume.value());
        let persistence = before.config.as_ref().and_then(|config| config.persistence.value());
        persistence.is_some_and(|persistence| *persistence != Persistence::None)
            && was.zip(is).is_some_and(|(was, is)| {
                matches!((&was.source, &is.source), (VolumeSource::Other, VolumeSource::Other))
                    && (&was.name, &was.folder) == (&is.name, &is.folder)
            })
    }

    /// Tells whether a server in changed files uses the place of its predecessor, which may be in another workload.
    /// Returns `None` at the other doors.
    pub(crate) fn finds_files_of(&self, before: &Container, server: &Container) -> Option<bool> {
        if self.context().door != Door::Files {
            return None;
        }
        let old_homes = self.old_scene()?.data_homes(before);
        Some(self.data_homes(server).iter().any(|home| old_homes.iter().any(|old| old.may_be(home))))
    }

    /// Returns the server before the update and how it persists, if its files outlive the Pod and the new server finds them.
    pub(crate) fn predecessor_with_data(&self, server: &Container) -> Option<(&'a Container, Persistence)> {
        let before = self.predecessor(server)?;
        let persistence = *before.config.as_ref()?.persistence.value()?;
        if let Some(is_same_place) = self.finds_files_of(before, server) {
            return (is_same_place && persistence != Persistence::None).then_some((before, persistence));
        }
        let [was, is] = [before, server].map(|server| server.storage.as_ref()?.volume.value());
        let (was, is) = (was?, is?);
        let is_same_volume = match (&was.source, &is.source) {
            (VolumeSource::Claim(was, _), VolumeSource::Claim(is, _)) => was == is,
            (VolumeSource::ClaimTemplate(_), VolumeSource::ClaimTemplate(_))
            | (VolumeSource::HostPath, VolumeSource::HostPath) => was.name == is.name,
            _ => false,
        };
        (is_same_volume && was.folder == is.folder && persistence != Persistence::None).then_some((before, persistence))
    }
}
