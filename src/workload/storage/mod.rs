//! The storage of a server's data set: the directory, the volume that contains it, and that volume's claim.

use super::fact::Fact;
use crate::kubernetes::Pointer;
use crate::needs::Needs;

mod claim;
mod directory;
mod obstacle;
pub(crate) mod read;
mod volumes;

pub(crate) use self::claim::Claim;
pub(crate) use self::obstacle::Obstacle;

/// The directory and volume to which a server writes its data set.
#[derive(Debug, Clone)]
pub struct Storage {
    /// The absolute path of the directory of the RDB and AOF files.
    pub directory: Fact<String>,
    /// The volume that contains the server's data directory. Unset if the data is on no volume, and so is lost when the
    /// container restarts. If the container mounts no data volume, this is unset even if the directory is unknown.
    pub(crate) volume: Fact<Volume>,
    /// The JSON pointers to the mounts of persistent claims that go unused because the data directory is on no volume.
    /// Other volumes are not listed, since they may serve other purposes, such as the node's time zone or a secrets
    /// driver.
    pub(crate) missed: Vec<Pointer>,
    /// The reason why the server can't write to its data directory; `None` if no reason is known.
    pub(crate) obstacle: Option<Obstacle>,
}

impl Storage {
    /// Returns the missing input, such as an unreadable PersistentVolumeClaim, that keeps the data volume or its claim
    /// unknown; `None` if nothing is missing.
    #[must_use]
    pub(crate) fn needs(&self) -> Option<&Needs> {
        match &self.volume {
            Fact::Unknown(needs) => Some(needs),
            Fact::Set(Volume { source: VolumeSource::Claim(_, claim), .. }) => claim.needs(),
            Fact::Set(_) | Fact::Unset => None,
        }
    }

    /// Returns true if the data files are on a memory-backed emptyDir.
    #[must_use]
    pub(crate) fn is_in_memory(&self) -> bool {
        matches!(&self.volume, Fact::Set(Volume { source: VolumeSource::Memory, .. }))
    }

    /// Returns the data volume and its claim, if the volume has a claim and that claim is known.
    #[must_use]
    pub(crate) fn claimed(&self) -> Option<(&Volume, &Claim)> {
        let volume = self.volume.value()?;
        Some((volume, volume.source.claim()?))
    }
}

/// The volume that contains a server's data set.
#[derive(Debug, Clone)]
pub(crate) struct Volume {
    /// The volume's name in the Pod template.
    pub(crate) name: String,
    /// The JSON pointer to the container's `volumeMounts` entry for this volume.
    pub(crate) mount: Pointer,
    /// The folder within the volume that the server writes to, without leading or trailing slashes.
    pub(crate) folder: String,
    /// True if the mount has a `subPathExpr`, so that each Pod may have its own folder in the volume.
    pub(crate) is_split: bool,
    /// The volume's type, such as emptyDir or PersistentVolumeClaim, with its claim if it has one.
    pub(crate) source: VolumeSource,
}

/// The type of a volume.
#[derive(Debug, Clone)]
pub(crate) enum VolumeSource {
    /// A volume from a StatefulSet's `volumeClaimTemplates`. The value is the smallest known claim created from the
    /// template, or the template's own spec if no such claim is known.
    ClaimTemplate(Claim),
    /// A PersistentVolumeClaim that the volume refers to by name.
    Claim(String, Fact<Claim>),
    /// A generic ephemeral volume, whose claim is created and deleted with the Pod.
    EphemeralClaim(Claim),
    /// An emptyDir on disk, which is deleted with the Pod.
    EmptyDir,
    /// An emptyDir with `medium: Memory`, whose content counts against the containers' memory limits.
    Memory,
    /// A `hostPath` volume: a directory of the node.
    HostPath,
    /// A volume of any other type, such as NFS or CSI.
    Other,
}

impl VolumeSource {
    /// Returns the volume type's name as `inspect -o json` prints it, such as `claim-template` or `empty-dir`.
    #[must_use]
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::ClaimTemplate(_) => "claim-template",
            Self::Claim(_, _) => "claim",
            Self::EphemeralClaim(_) => "ephemeral-claim",
            Self::EmptyDir | Self::Memory => "empty-dir",
            Self::HostPath => "host-path",
            Self::Other => "other",
        }
    }

    /// Returns the volume's claim, if it has one and that claim is known.
    #[must_use]
    pub(crate) fn claim(&self) -> Option<&Claim> {
        match self {
            Self::ClaimTemplate(claim) | Self::EphemeralClaim(claim) => Some(claim),
            Self::Claim(_, claim) => claim.value(),
            Self::EmptyDir | Self::Memory | Self::HostPath | Self::Other => None,
        }
    }
}

#[cfg(test)]
mod tests;
