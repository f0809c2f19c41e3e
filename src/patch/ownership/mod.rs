//! Which values of a workload are owned, and how they survive an update: neither lost nor the reason for a rollout.

mod chart_values;
pub(super) mod digests;
mod follow;
mod kept;
pub(crate) mod mark;
pub(crate) mod order;
pub(crate) mod owned;
mod past_revision;
pub(crate) mod receipt;
mod record;
pub(crate) mod report;
mod resubmitted;
mod returned;
mod rollout;
pub(super) mod startup_probe;
mod takeover;
mod template;
mod update;

pub use self::chart_values::{ChartValues, chart_values};
pub(crate) use self::digests::digest;
pub use self::follow::follow_limits;
pub(crate) use self::kept::{OverwrittenRequest, overwritten_requests};
pub(crate) use self::owned::holds;
pub use self::owned::{owned_values, still_owned};
pub(crate) use self::past_revision::PastRevision;
pub(crate) use self::record::RolloutFindings;
pub use self::record::{Record, forget_record};
pub use self::resubmitted::take_out_resubmitted;
pub(crate) use self::resubmitted::{WithoutResubmitted, take_out};
pub(crate) use self::rollout::{LIMIT, REQUEST, is_in_manifest};
pub use self::rollout::{ObjectStates, Rollout, roll_out};
pub use self::takeover::extract_owned_lines;
pub(crate) use self::template::same_template;
pub use self::update::{Update, update};
pub(crate) use self::update::{begin_update, with_owned};
