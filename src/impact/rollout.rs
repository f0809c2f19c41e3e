//! The next rollout of a workload: its Pod template changed by somebody, as `kubectl rollout restart` does.

use std::sync::Arc;

use crate::engine::{Outcome, ask, ask_with_lookups, restart_pods};
use crate::kubernetes::capacity::take_out_uncounted;
use crate::kubernetes::json;
use crate::manifests::{ManifestWorkload, map_in_parallel};
use crate::policy::Policies;

/// What these policies do to the next rollout of each workload as it is stored; `None` for a bare Pod, and for all
/// components of a resource but the first. Of a workload as it would be stored, only the fields are kept by which Pods are counted.
pub(crate) fn next_rollouts(policies: &Policies, workloads: &[ManifestWorkload]) -> Vec<Option<Outcome>> {
    map_in_parallel(workloads, |workload| {
        let stored = workload.resource();
        let restarted = Arc::new(restart_pods(stored).filter(|_| workload.is_first())?);
        if workload.component().is_some() {
            return Some(ask(policies, &restarted, Some(stored), workload.manifests()));
        }
        let mut outcome =
            ask_with_lookups(policies, (&restarted, Some(stored)), workload.inventory(), &workload.workload.references);
        let mut counted = Arc::unwrap_or_clone(outcome.stored);
        take_out_uncounted(&mut counted);
        outcome.stored = Arc::new(json::compact(counted));
        Some(outcome)
    })
}
