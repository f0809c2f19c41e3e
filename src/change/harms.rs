//! Judges the harms of a workload's update, and which of them its owner has accepted.

use crate::engine::{Judged, Provenance, ResourceComponent, judge_manifest_change};
use crate::manifests::ManifestWorkload;
use crate::policy::{IgnoredRule, Policies};
use crate::rules::WorkloadBeforeChange;

/// Each workload comes with the policies of its state. The annotation of a release accepts only the change that adds
/// or alters it, as the workload's own does. An entry of plimsoll.toml holds for all changes.
pub(super) fn judge_harms_of_update(
    (old, old_policies): (&ManifestWorkload, &Policies),
    (new, new_policies): (&ManifestWorkload, &Policies),
    before: WorkloadBeforeChange,
) -> Vec<Judged> {
    let earlier = old.list_ignored_rules(old_policies);
    let is_spent = |ignored: &IgnoredRule| {
        let is_same = |other: &&IgnoredRule| {
            (&other.rule, &other.origin_and_reason) == (&ignored.rule, &ignored.origin_and_reason)
        };
        !ignored.matches_finding_files && earlier.iter().any(is_same)
    };
    new.judge_with_and_suppress_ignored_findings(new_policies, |policies, component| {
        let mut ignored = component.provenance.ignored.to_vec();
        ignored.retain(|ignored| !is_spent(ignored));
        let provenance = Provenance { ignored: &ignored, ..component.provenance };
        let component = ResourceComponent { provenance, ..component };
        judge_manifest_change(policies, component, before, new.inventory_without_operator_objects())
    })
}
