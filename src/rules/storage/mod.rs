//! Rules on storage: a data set that is written to disk needs a disk that lasts and holds it.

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

use super::before::ChangeHarm;
use super::harm::Harm;
use super::input::Input;
use super::registry::Entry;
use crate::operators::Feature;
use crate::workload::FactName;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<storage_ephemeral::StorageEphemeral>()
        .about_durability()
        .reads(Input::Fact(FactName::Persistence))
        .with_values(storage_ephemeral::in_values)
        .fixed_by(Feature::Claim),
    Entry::with_model::<dir_off_volume::DirOffVolume>().about_durability(),
    Entry::with_model::<volume_too_small::VolumeTooSmall>().with_values(volume_too_small::in_values),
    Entry::with_model::<save_cannot_write::SaveCannotWrite>().leads_to(Harm::FailedStart),
    Entry::with_scene::<volume_not_ssd::VolumeNotSsd>().about_durability(),
    Entry::with_scene::<backup_missing::BackupMissing>().about_durability(),
    Entry::with_scene::<empty_master_wipes_replicas::EmptyMasterWipesReplicas>()
        .about_durability()
        .with_values(empty_master_wipes_replicas::in_values),
    Entry::with_scene::<persistence_off::PersistenceOff>().about_durability().with_values(persistence_off::in_values),
    Entry::with_model::<data_on_memory_volume::DataOnMemoryVolume>().leads_to(Harm::OomKill),
    Entry::with_scene::<aof_never_rewritten::AofNeverRewritten>().with_values(aof_never_rewritten::in_values),
    Entry::with_scene::<aof_enabled_over_rdb::AofEnabledOverRdb>()
        .judging_changes(ChangeHarm::Other)
        .about_durability(),
    Entry::with_scene::<snapshot_not_kept::SnapshotNotKept>().with_values(snapshot_not_kept::in_values),
    Entry::with_scene::<queue_not_durable::QueueNotDurable>(),
    Entry::with_scene::<claim_not_written::ClaimNotWritten>(),
];
