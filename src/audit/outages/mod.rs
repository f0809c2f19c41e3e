//! Workloads that have lacked ready Pods for some minutes, with the reason that Kubernetes gives.
//!
//! `subject` picks the workloads whose status lacks ready Pods, and `evidence` reads their Pods and Events. From these,
//! `find` works out how long the outage has lasted and `reason` its cause. The scheduler is not simulated.

mod event;
mod evidence;
mod find;
mod probe_failure;
mod readiness;
mod reason;
mod subject;

pub(crate) use self::evidence::OutageEvidence;
pub(super) use self::find::{Outage, find_outages};
pub(super) use self::probe_failure::FailedRun;
pub(super) use self::readiness::is_within_grace_period;
pub(crate) use self::subject::MonitoredWorkload;
