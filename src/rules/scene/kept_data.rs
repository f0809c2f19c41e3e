//! Finds the earlier version of a server, and decides whether the new server inherits its data files.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::array_at;
use crate::kubernetes::capacity::is_rolling_out;
use crate::rules::define::door::Door;
use crate::workload::{Container, Persistence, VolumeSource, Workload};

/// The volume sources whose files are not kept for the next Pod.
const NON_DURABLE_VOLUME_SOURCES: [&str; 5] = ["configMap", "secret", "projected", "downwardAPI", "emptyDir"];

impl<'a> Scene<'a> {
    /// Returns true if any volume of the Pod may outlive the Pod, whether or not the server writes to that volume.
    pub(crate) fn may_have_durable_volume(&self) -> bool {
        let may_last = |volume: &Value| NON_DURABLE_VOLUME_SOURCES.iter().all(|kind| volume.get(kind).is_none());
        array_at(self.pod_spec(), "/volumes").iter().any(may_last)
            || !array_at(self.object(), "/spec/volumeClaimTemplates").is_empty()
    }

    /// Returns the stored version of `server`, from before the update.
    pub(crate) fn find_server_before_update(&self, server: &Container) -> Option<&'a Container> {
        self.find_matching_server(self.context().old?, server)
    }

    /// Sets the model of the deleted workload that last ran on the same data as this workload.
    pub(crate) fn with_deleted_workload(mut self, deleted_workload: Option<&'a Workload>) -> Self {
        self.deleted_workload = deleted_workload;
        self
    }

    /// Returns the version of `server` in the deleted workload that last ran on the same data.
    pub(crate) fn find_server_in_deleted_workload(&self, server: &Container) -> Option<&'a Container> {
        self.find_matching_server(self.deleted_workload?, server)
    }

    /// Returns the version of `server` in the deleted workload, if that version wrote data files.
    pub(crate) fn find_deleted_server_with_persistence(&self, server: &Container) -> Option<&'a Container> {
        let old_server = self.find_server_in_deleted_workload(server)?;
        (*old_server.config.as_ref()?.persistence.value()? != Persistence::None).then_some(old_server)
    }

    fn find_matching_server(&self, old_workload: &'a Workload, server: &Container) -> Option<&'a Container> {
        let is_renamed = old_workload.servers().count() == 1 && self.workload().servers().count() == 1;
        old_workload.servers().find(|old_server| old_server.name == server.name || is_renamed)
    }

    /// Returns the server's memory limit in bytes, if the old server had neither a memory limit nor a maxmemory.
    pub(crate) fn find_newly_imposed_memory_limit(old_server: &Container, server: &Container) -> Option<u64> {
        let maxmemory = old_server.config.as_ref().and_then(|config| config.maxmemory.value());
        if maxmemory.is_some_and(|setting| setting.value > 0) {
            None
        } else {
            Self::find_first_memory_limit(old_server, server)
        }
    }

    /// Returns the server's memory limit in bytes, if the old server had none.
    pub(crate) fn find_first_memory_limit(old_server: &Container, server: &Container) -> Option<u64> {
        let had_limit = old_server.memory.most_bytes().is_some() || old_server.memory.malformed_limit().is_some();
        if had_limit { None } else { server.memory.most_bytes() }
    }

    /// Returns true while an earlier rollout is unfinished. The object in an update request includes the stored
    /// `status`.
    pub(crate) fn is_rolling_out(&self) -> bool {
        is_rolling_out(self.object(), self.context().old.and_then(|old| old.replicas.value()).copied())
    }

    /// Returns true if the server's files are on the same inline volume, such as NFS, before and after the update.
    pub(crate) fn uses_same_inline_volume(old_server: &Container, server: &Container) -> bool {
        let [old_volume, new_volume] = [old_server, server].map(|server| server.storage.as_ref()?.volume.value());
        let persistence = old_server.config.as_ref().and_then(|config| config.persistence.value());
        persistence.is_some_and(|persistence| *persistence != Persistence::None)
            && old_volume.zip(new_volume).is_some_and(|(old_volume, new_volume)| {
                matches!((&old_volume.source, &new_volume.source), (VolumeSource::Other, VolumeSource::Other))
                    && (&old_volume.name, &old_volume.folder) == (&new_volume.name, &new_volume.folder)
            })
    }

    /// Returns `Some(true)` if `server` may use the data location of `old_server`, which may be in another workload.
    /// Returns `None` at admission and in the cluster audit.
    pub(crate) fn uses_same_data_location(&self, old_server: &Container, server: &Container) -> Option<bool> {
        if self.context().door != Door::Files {
            return None;
        }
        let old_locations = self.scene_before_change()?.list_data_locations(old_server);
        Some(
            self.list_data_locations(server)
                .iter()
                .any(|location| old_locations.iter().any(|old| old.may_be_same_location_as(location))),
        )
    }

    /// Returns the server before the update with its persistence mode, if the new server will find the old server's
    /// files.
    pub(crate) fn find_old_server_with_inherited_files(
        &self,
        server: &Container,
    ) -> Option<(&'a Container, Persistence)> {
        let old_server = self.find_server_before_update(server)?;
        let persistence = *old_server.config.as_ref()?.persistence.value()?;
        if let Some(is_same_place) = self.uses_same_data_location(old_server, server) {
            return (is_same_place && persistence != Persistence::None).then_some((old_server, persistence));
        }
        let [old_volume, new_volume] = [old_server, server].map(|server| server.storage.as_ref()?.volume.value());
        let (old_volume, new_volume) = (old_volume?, new_volume?);
        let is_same_volume = match (&old_volume.source, &new_volume.source) {
            (VolumeSource::Claim(old_claim, _), VolumeSource::Claim(new_claim, _)) => old_claim == new_claim,
            (VolumeSource::ClaimTemplate(_), VolumeSource::ClaimTemplate(_))
            | (VolumeSource::HostPath, VolumeSource::HostPath) => old_volume.name == new_volume.name,
            _ => false,
        };
        (is_same_volume && old_volume.folder == new_volume.folder && persistence != Persistence::None)
            .then_some((old_server, persistence))
    }
}
