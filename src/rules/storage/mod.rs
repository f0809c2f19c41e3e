//! Rules on storage: a data set that is written to disk needs a disk that lasts and holds it.

mod backup_missing;
pub(crate) mod dir_off_volume;
pub(crate) mod save_cannot_write;
pub(crate) mod storage_ephemeral;
mod volume_not_ssd;
pub(crate) mod volume_too_small;

use super::registry::Entry;
use crate::operators::Feature;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::new::<storage_ephemeral::StorageEphemeral>()
        .with_values(storage_ephemeral::in_values)
        .fixed_by(Feature::Claim),
    Entry::new::<dir_off_volume::DirOffVolume>(),
    Entry::new::<volume_too_small::VolumeTooSmall>().with_values(volume_too_small::in_values),
    Entry::new::<save_cannot_write::SaveCannotWrite>(),
    Entry::with_scene::<volume_not_ssd::VolumeNotSsd>(),
    Entry::with_scene::<backup_missing::BackupMissing>(),
];
