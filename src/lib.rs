//! The load line for Redis on Kubernetes: one engine behind an admission webhook and commands for manifests and
//! policies.
//!
//! Data flows one way: `kubernetes` and `redis` → `workload` → `rules` → `patch` and `policy` → `engine` → a door.
//! The middle rooms do no I/O; the doors do all of it and decide nothing. `docs/architecture.md` is the map,
//! and a test (`tests/it/architecture/`) holds which room may import which.
//!
//! # Example
//!
//! Read a workload, and judge it by a shipped profile:
//!
//! ```
//! use std::sync::Arc;
//!
//! use plimsoll::{engine, kubernetes::Snapshot, policy::Policies, workload::Workload};
//!
//! let pod = Arc::new(serde_json::json!({
//!     "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "cache", "namespace": "shop"},
//!     "spec": {"containers": [{
//!         "name": "redis", "image": "redis:7.4.5", "args": ["--maxmemory", "2gb"],
//!         "resources": {"limits": {"memory": "1Gi"}},
//!     }]},
//! }));
//! // Add the ConfigMaps, Services and claims that the workload refers to.
//! let objects = Snapshot::complete([&pod]);
//!
//! let workload = Workload::read(&pod, &objects).expect("the Pod runs Redis");
//! let policies = Policies::profile("production").expect("the profile is shipped");
//! let judged = engine::judge(&policies, &workload, &pod, &objects);
//!
//! let too_large = judged.iter().find(|judged| judged.finding.rule == "maxmemory-above-ratio").unwrap();
//! assert_eq!(too_large.action, plimsoll::policy::Action::Deny);
//! ```

pub mod admission;
mod adopt;
mod audit;
pub mod budget;
mod cel;
mod change;
mod check;
pub mod cli;
pub mod cluster;
pub mod engine;
mod fix;
mod impact;
pub mod kubernetes;
#[cfg(test)]
#[expect(dead_code, reason = "the integration tests use all of it")]
#[path = "../tests/it/support/left_out.rs"]
mod left_out;
mod live;
mod manifests;
mod needs;
mod operators;
pub mod patch;
pub mod policy;
mod purpose;
pub mod redis;
pub mod report;
pub mod rules;
mod sandbox;
mod shell;
mod sizing;
mod trust;
pub mod workload;
pub mod yaml;
