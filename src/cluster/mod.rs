//! A live cluster: how it is reached, look-ups and lists, kinds and policies watched, their status written, and Leases.

mod active_policies;
mod answers;
mod api_error;
mod conditions;
mod connection;
mod dry_run;
mod fair_semaphore;
mod lease;
mod lists;
mod lookups;
mod observed;
mod paths;
mod policy_watch;
mod port_forward;
mod quota_watch;
mod resources;
mod series;
mod status_writer;
mod watched_object;

pub use self::active_policies::PolicyCounts;
pub(crate) use self::active_policies::{ActivePolicies, ClusterState};
pub(crate) use self::api_error::{ApiError, answer_within};
pub use self::connection::{Connection, ConnectionError};
pub(crate) use self::dry_run::AUDIT_MANAGER;
pub use self::dry_run::DryRunError;
pub(crate) use self::fair_semaphore::{FairPermit, FairSemaphore};
pub(crate) use self::lease::{Lease, replica_identity};
pub use self::lists::{ClusterReader, ListScope, ReadError, item_of_list, name_of_item};
pub use self::lookups::ClusterLookups;
pub(crate) use self::observed::{Observed, observed_channel, watch_kind};
pub use self::policy_watch::PolicyWatch;
pub use self::quota_watch::QuotaWatch;
pub(crate) use self::resources::{resource_in_table, to_json};
pub(crate) use self::series::{MAX_SERIES, others_of};
pub(crate) use self::watched_object::WatchedObject;
