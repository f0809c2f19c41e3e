//! The rules on storage. They check that a server's data is saved to a volume that outlives the Pod and is large
//! enough.

pub(crate) mod aof_enabled_over_rdb;
pub(crate) mod aof_never_rewritten;
mod backup_missing;
mod claim_not_written;
pub(crate) mod data_on_memory_volume;
pub(crate) mod dir_off_volume;
pub(crate) mod empty_master_wipes_replicas;
pub(crate) mod persistence_off;
mod queue_not_durable;
pub(crate) mod save_cannot_write;
mod snapshot_not_kept;
pub(crate) mod storage_ephemeral;
mod volume_not_ssd;
pub(crate) mod volume_too_small;

use super::registry::Entry;

/// The storage rules, in the order in which Plimsoll lists them in its output.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<storage_ephemeral::StorageEphemeral>(),
    Entry::with_model::<dir_off_volume::DirOffVolume>(),
    Entry::with_model::<volume_too_small::VolumeTooSmall>(),
    Entry::with_model::<save_cannot_write::SaveCannotWrite>(),
    Entry::with_scene::<volume_not_ssd::VolumeNotSsd>(),
    Entry::with_scene::<backup_missing::BackupMissing>(),
    Entry::with_scene::<empty_master_wipes_replicas::EmptyMasterWipesReplicas>(),
    Entry::with_scene::<persistence_off::PersistenceOff>(),
    Entry::with_model::<data_on_memory_volume::DataOnMemoryVolume>(),
    Entry::with_scene::<aof_never_rewritten::AofNeverRewritten>(),
    Entry::with_scene::<aof_enabled_over_rdb::AofEnabledOverRdb>(),
    Entry::with_scene::<snapshot_not_kept::SnapshotNotKept>(),
    Entry::with_scene::<queue_not_durable::QueueNotDurable>(),
    Entry::with_scene::<claim_not_written::ClaimNotWritten>(),
];
