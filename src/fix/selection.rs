//! Chooses among the alternatives of a finding, by the user's options.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::growth::LargeStep;
use super::round::Due;
use super::withheld::{Risk, may_lose_snapshots, relies_on_newer_release};
use crate::engine::{Alternative, DetailedFinding, FixTrust, FixableFinding};
use crate::kubernetes::ObjectRef;
use crate::manifests::{DocumentId, ManifestWorkload};
use crate::report::Gate;
use crate::rules::{Applicability, Finding};

/// The options of `--suggested`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Suggestions {
    /// The findings that fail `check`.
    pub(crate) gate: Gate,
    /// True if nothing is deployed yet, so that no suggestion needs a precaution.
    pub(crate) is_new: bool,
}

/// The fixes that the user asks for.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Selection {
    /// Rule ids; empty for all.
    pub(crate) rules: Vec<String>,
    /// Workloads as [`name_workload`] names them; empty for all.
    pub(crate) workloads: BTreeSet<String>,
    /// The workloads and rules whose steps count as taken.
    pub(crate) released: BTreeSet<(ObjectRef, String)>,
    /// True for a stream under an older ruleset. It may have been deployed with the changes that are held back today.
    pub(crate) holds_as_in_0_6: bool,
    pub(crate) allows_unsafe: bool,
    pub(crate) suggestions: Option<Suggestions>,
    /// The bytes of `--memory`.
    pub(crate) memory: Option<u64>,
    /// False for a stream. Helm pipes a release through `fix -` at every upgrade, so a fix less would restart its Pods.
    pub(crate) edits_files: bool,
    /// True if the fixes are only counted, so that nobody reads their effects.
    pub(crate) is_counted: bool,
    /// The objects whose own findings are left alone.
    pub(crate) skipped: BTreeSet<DocumentId>,
    /// The canonical paths of the files that an overlay outside the run may resize, each with that overlay.
    pub(crate) bases: BTreeMap<PathBuf, String>,
}

/// Names a workload for `--workload`.
pub(crate) fn name_workload(workload: &ObjectRef) -> String {
    match workload.namespace.as_str() {
        "" => workload.name.clone(),
        namespace => format!("{namespace}/{}", workload.name),
    }
}

impl Selection {
    /// Returns true if the user says that nothing is deployed.
    pub(super) fn is_new(&self) -> bool {
        self.suggestions.is_some_and(|suggestions| suggestions.is_new)
    }

    /// Returns true if it holds back what would harm a server that runs.
    pub(super) fn protects(&self) -> bool {
        self.suggestions.is_some() && !self.is_new()
    }

    /// Returns true if the user is told what applying the fixes does. A stream may have been applied with them before.
    pub(super) fn predicts(&self) -> bool {
        // `--new --rule` follows the step for a server that runs.
        let may_run = !self.is_new() || !self.rules.is_empty();
        !self.is_counted && (self.protects() || (self.edits_files && may_run))
    }

    /// Returns true for a finding that fails `check`.
    pub(super) fn fails(&self, DetailedFinding { judged, fail_adjustments: weight, .. }: &DetailedFinding) -> bool {
        let fails = |it: Suggestions| it.gate.fails_weighed(judged.finding.severity, judged.action, *weight);
        judged.suppressed_by.is_none() && self.suggestions.is_some_and(fails)
    }

    /// Returns the least trust of the alternatives that it looks at. It counts the Unsafe ones that it leaves.
    pub(super) fn least_trust(&self) -> FixTrust {
        if self.suggestions.is_some() { FixTrust::Conditional } else { FixTrust::Unsafe }
    }

    pub(super) fn has_rule(&self, finding: &Finding) -> bool {
        self.rules.is_empty() || self.rules.iter().any(|id| finding.rule == **id)
    }

    pub(super) fn includes(&self, finding: &Finding) -> bool {
        self.has_rule(finding)
            && (self.workloads.is_empty() || self.workloads.contains(&name_workload(&finding.workload)))
    }

    pub(super) fn is_released(&self, finding: &Finding) -> bool {
        self.released.contains(&(finding.workload.clone(), finding.rule.to_string()))
    }

    /// Returns true if it looks for a suggestion, since the finding fails `check`.
    pub(super) fn wants_suggestion(&self, fixable: &FixableFinding) -> bool {
        match (self.suggestions.map(|suggestions| suggestions.gate), fixable.action) {
            (Some(Gate::Severity(severity)), Some(_)) => fixable.finding.severity >= severity,
            (Some(Gate::Action(least)), Some(action)) => action >= least,
            _ => false,
        }
    }

    pub(super) fn trusts(&self, alternative: &Alternative) -> bool {
        match alternative.trust {
            FixTrust::Safe => true,
            FixTrust::Unsafe => self.allows_unsafe,
            FixTrust::Suggested => self.suggestions.is_some_and(|it| it.is_new || alternative.precautions.is_empty()),
            FixTrust::Conditional => false,
        }
    }

    /// Returns the first suggestion, if it is trusted. The later ones suit other servers.
    pub(super) fn choose_suggestion<'f>(&self, fixable: &'f FixableFinding) -> Option<&'f Alternative> {
        let first = fixable.suggestions().next()?;
        let is_released = first.trust == FixTrust::Suggested && self.is_released(&fixable.finding);
        (is_released || self.trusts(first)).then_some(first)
    }

    /// Returns the reason to leave out a fix that is trusted.
    pub(super) fn find_risk(&self, due: &Due) -> Option<Risk> {
        if !self.edits_files {
            return relies_on_newer_release(due).then_some(Risk::NewerDirective);
        }
        if may_lose_snapshots(due) {
            return Some(Risk::LostSnapshots);
        }
        if self.allows_unsafe {
            return None;
        }
        LargeStep::find(due, self.memory).map(Risk::LargeStep)
    }

    /// Says whether a fix is tried as it is, or only with `--unsafe`; `None` if it never is.
    pub(crate) fn grade(&self, workload: &ManifestWorkload, fixable: &FixableFinding) -> Option<Applicability> {
        let fix = fixable.automatic_fix().filter(|fix| fix.capacity_shortage.is_none())?;
        let owner = workload.set().find_id(workload, workload.name())?;
        match self.find_risk(&Due { workload, owner, fixable: fixable.clone(), chosen: fix.clone() }) {
            None if fix.trust == FixTrust::Safe => Some(Applicability::Safe),
            None | Some(Risk::LargeStep(_)) => Some(Applicability::Unsafe),
            Some(Risk::LostSnapshots | Risk::NewerDirective) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifests::ManifestSet;
    use crate::policy::{Action, Policies};
    use crate::rules::{Ruleset, Severity};

    const QUEUE: &str = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: jobs, namespace: shop, annotations: \
        {plimsoll.dev/purpose: queue}}, spec: {template: {spec: {containers: [{name: redis, image: 'redis:8.2.9', \
        resources: {limits: {memory: 1Gi, cpu: 200m}}}]}}}}";

    fn find(rule: &str, least: FixTrust) -> Option<FixableFinding> {
        let policies = Policies::pinned_profile("resilient", Some(Ruleset::V0_4)).unwrap();
        let set = ManifestSet::of_text("jobs.yaml", QUEUE, None);
        set.workloads()[0].find_fixable(&policies, least).into_iter().find(|fixable| fixable.finding.rule == rule)
    }

    fn suggested(gate: Gate, is_new: bool) -> Selection {
        Selection { suggestions: Some(Suggestions { gate, is_new }), ..Selection::default() }
    }

    #[test]
    fn each_option_adds_one_level_of_trust() {
        let unsafe_ = Selection { allows_unsafe: true, ..Selection::default() };
        let selections = [Selection::default(), unsafe_, suggested(Gate::Severity(Severity::Medium), true)];
        for (trust, expected) in [
            (FixTrust::Safe, [true, true, true]),
            (FixTrust::Unsafe, [false, true, false]),
            (FixTrust::Suggested, [false, false, true]),
            (FixTrust::Conditional, [false, false, false]),
        ] {
            let alternative = Alternative { trust, ..Alternative::default() };
            assert_eq!(selections.each_ref().map(|selection| selection.trusts(&alternative)), expected, "{trust:?}");
        }
    }

    #[test]
    fn a_finding_has_its_fix_and_its_suggestions_in_one_list() {
        let trusts = |rule, least| Some(find(rule, least)?.alternatives.iter().map(|it| it.trust).collect::<Vec<_>>());
        assert_eq!(trusts("maxmemory-missing", FixTrust::Unsafe), Some(vec![FixTrust::Safe]));
        assert_eq!(trusts("maxmemory-missing", FixTrust::Suggested), Some(vec![FixTrust::Safe, FixTrust::Suggested]));
        assert_eq!(trusts("auth-missing", FixTrust::Unsafe), None);
        assert_eq!(trusts("auth-missing", FixTrust::Suggested), Some(Vec::new()));
    }

    #[test]
    fn a_suggestion_with_a_precaution_is_only_for_a_new_server() {
        let claim = find("storage-ephemeral", FixTrust::Suggested).unwrap();
        let gate = Gate::Severity(Severity::Medium);
        assert!(suggested(gate, false).choose_suggestion(&claim).is_none());
        assert!(suggested(gate, true).choose_suggestion(&claim).unwrap().description.contains("PersistentVolumeClaim"));
    }

    #[test]
    fn a_later_suggestion_never_stands_in_for_the_first() {
        let mut fixable = find("storage-ephemeral", FixTrust::Suggested).unwrap();
        fixable.alternatives.insert(0, Alternative { trust: FixTrust::Conditional, ..Alternative::default() });
        assert!(suggested(Gate::Severity(Severity::Medium), true).choose_suggestion(&fixable).is_none());
    }

    #[test]
    fn only_a_finding_that_fails_the_run_gets_a_suggestion() {
        let mut fixable = find("storage-ephemeral", FixTrust::Suggested).unwrap();
        (fixable.finding.severity, fixable.action) = (Severity::Medium, Some(Action::Warn));
        for (gate, expected) in [
            (Gate::Severity(Severity::Medium), true),
            (Gate::Severity(Severity::High), false),
            (Gate::Action(Action::Warn), true),
            (Gate::Action(Action::Deny), false),
        ] {
            assert_eq!(suggested(gate, false).wants_suggestion(&fixable), expected, "{gate:?}");
            assert!(!suggested(gate, false).wants_suggestion(&FixableFinding { action: None, ..fixable.clone() }));
        }
        assert!(!Selection::default().wants_suggestion(&fixable));
    }
}
