//! Checks and fixes Redis on Kubernetes. An admission webhook, a cluster audit and a CLI share one engine.
//!
//! Data flows in one direction: `kubernetes` and `redis` → `workload` → `rules` → `patch` and `policy` → `engine` → an
//! entry point. The modules up to `engine` do no I/O. `docs/development/architecture.md` describes each module, and
//! `tests/it/architecture/` checks the imports between them.
//!
//! # Example
//!
//! Read a workload, and judge it by a shipped profile. These names are the whole API, and any other may change.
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

// These modules hold the parsers, interpreters and basic types.
#[doc(hidden)]
pub mod budget;
mod cel;
mod command;
pub mod kubernetes;
mod needs;
mod purpose;
#[doc(hidden)]
pub mod redis;
mod shell;
#[doc(hidden)]
pub mod yaml;

// These modules build the model of a Redis workload.
mod operators;
pub mod workload;

// These modules produce findings, fixes and decisions. Like the modules above, they do no I/O.
mod diagnosis;
pub mod engine;
#[doc(hidden)]
pub mod patch;
pub mod policy;
pub mod rules;

// These modules read input from files, the API server and running Redis servers.
#[doc(hidden)]
pub mod cluster;
mod live;
mod manifests;
mod trust;

// These modules compute and format results.
mod impact;
mod next;
#[doc(hidden)]
pub mod report;

// These modules implement the webhook and the CLI's commands.
#[doc(hidden)]
pub mod admission;
mod adopt;
mod audit;
mod change;
mod check;
mod fix;
mod sandbox;
mod sizing;

// This module parses the command line and runs the command.
#[doc(hidden)]
pub mod cli;

#[cfg(test)]
#[expect(dead_code, reason = "the integration tests use all of it")]
#[path = "../tests/it/support/left_out.rs"]
mod left_out;

#[cfg(test)]
#[path = "../tests/it/support/processor_time.rs"]
mod processor_time;

// Lets the unit tests share the settings of the integration tests.
#[cfg(test)]
extern crate self as plimsoll;
