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

use super::define::registry::Entry;

/// The storage rules, in the order in which Plimsoll lists them in its output.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<storage_ephemeral::StorageEphemeral>(),
    Entry::for_model_rule::<dir_off_volume::DirOffVolume>(),
    Entry::for_model_rule::<volume_too_small::VolumeTooSmall>(),
    Entry::for_model_rule::<save_cannot_write::SaveCannotWrite>(),
    Entry::for_scene_rule::<volume_not_ssd::VolumeNotSsd>(),
    Entry::for_scene_rule::<backup_missing::BackupMissing>(),
    Entry::for_scene_rule::<empty_master_wipes_replicas::EmptyMasterWipesReplicas>(),
    Entry::for_scene_rule::<persistence_off::PersistenceOff>(),
    Entry::for_model_rule::<data_on_memory_volume::DataOnMemoryVolume>(),
    Entry::for_scene_rule::<aof_never_rewritten::AofNeverRewritten>(),
    Entry::for_scene_rule::<aof_enabled_over_rdb::AofEnabledOverRdb>(),
    Entry::for_scene_rule::<snapshot_not_kept::SnapshotNotKept>(),
    Entry::for_scene_rule::<queue_not_durable::QueueNotDurable>(),
    Entry::for_scene_rule::<claim_not_written::ClaimNotWritten>(),
];
