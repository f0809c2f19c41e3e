//! Where a server writes its data set: the directory, the volume that it is in, and the claim behind that.

use super::fact::Fact;
use crate::kubernetes::Pointer;
use crate::needs::Needs;

mod claim;
mod directory;
mod obstacle;
pub(crate) mod read;
mod volumes;

pub use self::claim::Claim;
pub use self::obstacle::Obstacle;

/// Where a server writes its data set.
#[derive(Debug, Clone)]
pub struct Storage {
    /// The directory of its RDB and AOF files, absolute.
    pub directory: Fact<String>,
    /// The volume that the directory is in; nothing where that is its data is on no volume, and is lost when the
    /// container restarts.
    /// Known without the directory where the container mounts nothing that a server could write to.
    pub volume: Fact<Volume>,
    /// The mounts of claims that outlive a Pod, where the directory is in no volume. Other volumes may be there for other
    /// reasons: the node's time zone, secrets through a driver.
    pub missed: Vec<Pointer>,
    /// What keeps the server from writing to the directory, where something does.
    pub obstacle: Option<Obstacle>,
}

impl Storage {
    /// What it would take to see the volume, and the claim behind it.
    #[must_use]
    pub fn needs(&self) -> Option<&Needs> {
        match &self.volume {
            Fact::Unknown(needs) => Some(needs),
            Fact::Set(Volume { source: VolumeSource::Claim(_, claim), .. }) => claim.needs(),
            Fact::Set(_) | Fact::Unset => None,
        }
    }

    /// Whether the data files are in memory.
    #[must_use]
    pub fn is_in_memory(&self) -> bool {
        matches!(&self.volume, Fact::Set(Volume { source: VolumeSource::Memory, .. }))
    }

    /// The volume and the claim behind it, where there is one and it is seen.
    #[must_use]
    pub fn claimed(&self) -> Option<(&Volume, &Claim)> {
        let volume = self.volume.value()?;
        Some((volume, volume.source.claim()?))
    }
}

/// The volume that holds a data set.
#[derive(Debug, Clone)]
pub struct Volume {
    /// Its name in the Pod template.
    pub name: String,
    /// The mount in the container.
    pub mount: Pointer,
    /// The folder in it that the server writes to, without slashes around it.
    pub folder: String,
    /// Whether each Pod may have a folder of its own in it: the mount has a `subPathExpr`.
    pub is_split: bool,
    /// What it is.
    pub source: VolumeSource,
}

/// What a volume is.
#[derive(Debug, Clone)]
pub enum VolumeSource {
    /// A claim for each Pod of a StatefulSet: the smallest of those that are seen, else the template.
    ClaimTemplate(Claim),
    /// A claim by its name.
    Claim(String, Fact<Claim>),
    /// A claim that is made for a Pod and ends with it.
    EphemeralClaim(Claim),
    /// A directory that ends with the Pod.
    EmptyDir,
    /// The same in memory, where its content counts against the containers' limits.
    Memory,
    /// A directory of the node.
    HostPath,
    /// Any other kind.
    Other,
}

impl VolumeSource {
    /// The name in the model's JSON.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::ClaimTemplate(_) => "claim-template",
            Self::Claim(_, _) => "claim",
            Self::EphemeralClaim(_) => "ephemeral-claim",
            Self::EmptyDir | Self::Memory => "empty-dir",
            Self::HostPath => "host-path",
            Self::Other => "other",
        }
    }

    /// The claim behind it, where there is one and it is seen.
    #[must_use]
    pub fn claim(&self) -> Option<&Claim> {
        match self {
            Self::ClaimTemplate(claim) | Self::EphemeralClaim(claim) => Some(claim),
            Self::Claim(_, claim) => claim.value(),
            Self::EmptyDir | Self::Memory | Self::HostPath | Self::Other => None,
        }
    }
}

#[cfg(test)]
mod tests;
