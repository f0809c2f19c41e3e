//! Tracks the owned values of a workload, and preserves them through updates so that they are not lost and never cause
//! a rollout.

mod annotation;
mod chart_values;
pub(super) mod digests;
pub(crate) mod drift;
mod earlier_revision;
mod follow;
pub(crate) mod mark;
mod marked;
pub(crate) mod order;
mod outdated;
pub(crate) mod owned;
pub(super) mod probe_argument;
pub(crate) mod receipt;
mod record;
pub(crate) mod rename;
pub(crate) mod report;
mod restore_fields;
mod restore_originals;
mod resubmitted;
mod rollout;
pub(super) mod startup_probe;
mod takeover;
mod template;
mod template_digests;
mod update;

pub(crate) use self::annotation::{MarkContent, mark_text};
pub(crate) use self::chart_values::{ChartValues, chart_values};
pub(crate) use self::digests::digest;
pub(crate) use self::earlier_revision::EarlierRevision;
pub(crate) use self::follow::follow_limits;
pub(crate) use self::follow::replace_directive;
pub(crate) use self::marked::owned_values;
pub use self::marked::still_owned;
pub(crate) use self::marked::{MarkedObject, ParsedMark};
pub(crate) use self::owned::has_marked_value;
pub use self::record::Record;
pub(crate) use self::record::RolloutFindings;
pub(crate) use self::record::forget_record;
pub(crate) use self::restore_fields::{OverwrittenRequest, list_user_requests_overwritten_by_patch};
pub(crate) use self::resubmitted::{WithoutResubmitted, remove_values_not_owned_in_stored, revert_owned_values};
pub use self::rollout::roll_out;
pub(crate) use self::rollout::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, manifest_has_owned_value};
pub(crate) use self::rollout::{ObjectStates, Rollout};
pub(crate) use self::takeover::{extract_owned_lines, without_owned_values};
pub(crate) use self::template::have_same_pod_template;
pub(crate) use self::update::Update;
#[cfg(test)]
pub(crate) use self::update::update;
pub(crate) use self::update::{begin_rollout_from_stored_mark, classify_update, with_owned_values_restored};
