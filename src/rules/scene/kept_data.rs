//! The files that a server leaves to its successor in an update.

use super::lists::Scene;
use crate::workload::{Container, Persistence, VolumeSource};

impl<'a> Scene<'a> {
    /// Returns the server before the update and how it persists, if its files outlive the Pod and the new server finds them.
    pub(crate) fn predecessor_with_data(&self, server: &Container) -> Option<(&'a Container, Persistence)> {
        let old = self.context().old?;
        let is_renamed = old.servers().count() == 1 && self.workload().servers().count() == 1;
        let before = old.servers().find(|before| before.name == server.name || is_renamed)?;
        let persistence = *before.config.as_ref()?.persistence.value()?;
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
