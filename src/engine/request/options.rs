//! The inputs of a review besides its request: options that change the verdict, and cached reads that only save time.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::intent::Intent;
use super::marks::RequestMarks;
use super::prior::PriorState;
use super::sender::Client;
use crate::engine::findings::evaluate::Scope;
use crate::patch::ownership::Update;
use crate::rules::Lifecycle;
use crate::workload::Workload;

/// The options of a review. The type has no default, so that each caller states every option.
pub(crate) struct ReviewOptions<'a> {
    /// The rules that run. A simulation needs fewer rules than a real request.
    pub(crate) scope: Scope<'a>,
    /// The time of the request. The engine has no clock, so this is `None` unless the door passes the time.
    pub(crate) now: Option<Timestamp>,
    /// True for the dry run of an apply, which may change other objects too.
    pub(crate) is_dry_run: bool,
    pub(crate) client: Client,
    pub(crate) prior: PriorSource,
}

/// The source of a review's prior state.
pub(crate) enum PriorSource {
    /// The prior state is read from the request and the inventory.
    Inventory,
    /// There is no prior state: the workload counts as new, even if its Pods or claims remain.
    NewWorkload,
    /// Like `Inventory`, but with the lifecycle that a simulation has derived from the manifests.
    InventoryWithLifecycle(Lifecycle),
    /// A simulation supplies the prior state. Only an operator's orphaned workloads are still read from the inventory.
    Simulated(PriorState),
}

/// Values from a previous round of the same request that no look-up can change; empty by default.
#[derive(Default)]
pub(crate) struct CachedReads<'a> {
    /// The workloads that mention the name of the ConfigMap, Service or claim under review.
    pub(crate) candidates: Option<&'a [Arc<Value>]>,
    /// For a mutation, the effect of the update on the owned values.
    pub(crate) update: Option<Update>,
    pub(crate) marks: Option<RequestMarks>,
    pub(crate) intent: Option<Intent>,
    /// The model of a plain workload.
    pub(crate) model: Option<&'a Arc<Workload>>,
}
