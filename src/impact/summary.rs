//! The differences between two policies: the changed rules of one workload, and the counts over all workloads.

use std::collections::BTreeSet;

use super::change::UnderBothPolicies;
use super::workload::WorkloadImpact;
use crate::engine::Outcome;

/// The numbers of workloads that the new policy denies, patches or warns about, unlike the old policy.
#[derive(Debug, Default)]
pub(crate) struct ImpactSummary {
    pub(crate) denied: usize,
    pub(crate) denied_at_rollout: usize,
    pub(crate) patched: usize,
    /// The number of workloads whose Pods change at the next rollout.
    pub(crate) changed_at_rollout: usize,
    pub(crate) warned: usize,
    /// The number of workloads whose owned values move from a plan into the Pod template.
    pub(crate) drifting: usize,
    /// The number of workloads that lose an owned value.
    pub(crate) losing_values: usize,
    /// The number of workloads that get a maxmemory at the next rollout under the new policy, regardless of the old
    /// policy.
    pub(crate) given_maxmemory: usize,
    /// The number of workloads that still lack a maxmemory after the next rollout under the new policy.
    pub(crate) still_without_maxmemory: usize,
}

/// The rules that act on a workload only under the new policy, and the rules that act only under the old policy.
#[derive(Debug, Default)]
pub(crate) struct RuleChanges<'a> {
    pub(crate) denied: Vec<&'a str>,
    pub(crate) warned: Vec<&'a str>,
    pub(crate) patched: Vec<&'a str>,
    pub(crate) no_longer_denied: Vec<&'a str>,
    pub(crate) no_longer_warned: Vec<&'a str>,
    pub(crate) no_longer_patched: Vec<&'a str>,
    /// True if repeatedly applying the fixes to the workload reaches a stable object under the old policy, but not
    /// under the new policy.
    pub(crate) unsettled: bool,
}

impl ImpactSummary {
    pub(crate) fn from_workload_impacts(workloads: &[WorkloadImpact]) -> Self {
        let mut summary = Self::default();
        for workload in workloads {
            let create = RuleChanges::from_old_and_new_outcome(&workload.create);
            let rollout = workload.rollout.as_ref().map(RuleChanges::from_old_and_new_outcome).unwrap_or_default();
            summary.denied += usize::from(!create.denied.is_empty());
            summary.denied_at_rollout += usize::from(!rollout.denied.is_empty());
            summary.patched += usize::from(!create.patched.is_empty());
            summary.changed_at_rollout +=
                usize::from(!workload.list_spec_pointers_new_policy_changes_at_rollout().is_empty());
            summary.warned += usize::from(!(create.warned.is_empty() && rollout.warned.is_empty()));
            let side_effects = workload.owned_values_lost_or_moved_at_rollout();
            summary.drifting += usize::from(side_effects.drifts);
            summary.losing_values += usize::from(!side_effects.lost.is_empty());
            if let Some(UnderBothPolicies { new, .. }) = &workload.rollout {
                summary.given_maxmemory += usize::from(new.has_added_directive("maxmemory"));
                summary.still_without_maxmemory += usize::from(new.still_lacks_directive("maxmemory"));
            }
        }
        summary
    }
}

impl<'a> RuleChanges<'a> {
    pub(crate) fn from_old_and_new_outcome(outcomes: &'a UnderBothPolicies<Outcome>) -> Self {
        let UnderBothPolicies { old, new } = outcomes;
        Self {
            denied: subtract_rules(&new.denied, &[&old.denied]),
            warned: subtract_rules(&new.warned, &[&old.warned]),
            patched: subtract_rules(&new.patched, &[&old.patched]),
            no_longer_denied: subtract_rules(&old.denied, &[&new.denied]),
            // A rule that now denies or fixes the workload is not also reported as "no longer warned".
            no_longer_warned: subtract_rules(&old.warned, &[&new.warned, &new.denied, &new.patched]),
            no_longer_patched: subtract_rules(&old.patched, &[&new.patched]),
            unsettled: new.unsettled && !old.unsettled,
        }
    }
}

/// Returns the rules that are in none of `excluded_sets`.
fn subtract_rules<'a>(rules: &'a BTreeSet<String>, excluded_sets: &[&BTreeSet<String>]) -> Vec<&'a str> {
    let rest = rules.iter().filter(|rule| !excluded_sets.iter().any(|excluded| excluded.contains(*rule)));
    rest.map(String::as_str).collect()
}
