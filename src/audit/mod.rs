//! Audits the Redis workloads of a cluster: once (`run/`), or continuously with a report object for each (`watch/`).
//!
//! Each kind in `Kind::all` is listed page by page, and only the objects that a rule may need stay in memory. If a kind
//! can't be read, the facts that depend on it are unknown and the audit continues. Secrets are never read.

mod choice;
mod config_maps;
mod dropped_values;
mod incidents;
mod installation;
mod kill_suspects;
mod late_maxmemory;
mod memory_plan;
mod oom_loop;
mod outages;
mod pods;
mod proxies;
mod quote;
mod restarts;
mod revisions;
mod rights;
mod run;
mod scan;
mod selector;
mod shard;
mod steps;
mod watch;

pub(crate) use self::incidents::read_workload_histories;
pub(crate) use self::installation::{
    find_webhook_settings_in_dump, read_webhook_configurations, read_webhook_settings,
};
pub(crate) use self::outages::{MonitoredWorkload, OutageEvidence};
pub(crate) use self::pods::RedisPodIndex;
pub(crate) use self::rights::{OptionalPermissions, build_audit_cluster_role, build_continuous_audit_roles};
pub(crate) use self::run::{AuditCommand, AuditRun, ClusterSession, LiveQueryResults, dry_run_fixes};
pub(crate) use self::scan::{AuditScope, measure_node_memory_in_dump, scan_cluster};
pub(crate) use self::selector::parse_selector;
pub(crate) use self::shard::Shard;
pub(crate) use self::steps::{LocalPasswordSource, SuggestedCommandBuilder, add_next_steps};
pub(crate) use self::watch::{AuditStatus, ContinuousAudit, LiveQuerySettings};
