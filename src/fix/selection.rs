//! Chooses which fix or suggestion of a finding is applied, according to the user's options.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::growth::LargeMemoryChange;
use super::round::PendingFileFix;
use super::server::DeployedServer;
use super::withheld::{FileFixRisk, disables_snapshots_in_shared_source, relies_on_unknown_redis_release};
use crate::engine::{Alternative, FixTrust, FixableFinding, Judged};
use crate::kubernetes::ObjectRef;
use crate::manifests::{DocumentId, ManifestWorkload};
use crate::report::Gate;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, Applicability, Finding, OutputBufferClass, Severity, Stage};

/// The options of a `fix` run that select the fixes to apply.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct FixSelection {
    /// The ids of the rules to fix; empty for all rules.
    pub(crate) rules: Vec<String>,
    /// The workloads to fix, as formatted by [`format_workload_argument`]; empty for all workloads.
    pub(crate) workloads: BTreeSet<String>,
    /// The pairs of workload and rule whose manual precautions count as done, so that their fixes are not withheld.
    pub(crate) precautions_done: BTreeSet<(ObjectRef, String)>,
    /// The servers that have a name of `workloads`, but are not meant.
    pub(crate) namesakes: BTreeSet<DeployedServer>,
    pub(crate) allows_unsafe: bool,
    /// True if the advice of each finding that fails `check` is followed too (`--suggested`).
    pub(crate) follows_advice: bool,
    /// True if nothing is deployed yet, or the printed steps are taken (`--new`).
    pub(crate) is_new: bool,
    /// The threshold that decides which findings fail `check`.
    pub(crate) gate: Gate,
    /// The memory limit from `--memory`, in bytes.
    pub(crate) memory: Option<u64>,
    /// True if the user has chosen the size of `workloads`. The run then writes the suggestions that more data makes
    /// necessary, and accepts what the restart does to the data.
    pub(crate) resizes: bool,
    /// False if standard input is fixed. Helm pipes a release through `fix -` at every upgrade, so omitting an earlier
    /// fix would restart its Pods.
    pub(crate) edits_files: bool,
    /// True if the fixes are only counted, so no follow-up commands are needed.
    pub(crate) only_counts_fixes: bool,
    /// The objects whose own findings are not fixed.
    pub(crate) skipped: BTreeSet<DocumentId>,
    /// The files that an overlay outside this run reads and may patch with other sizes: canonical path to overlay name.
    pub(crate) files_of_other_overlays: BTreeMap<PathBuf, String>,
}

/// Formats a workload as `--workload` takes it: `namespace/name`, or only the name.
pub(crate) fn format_workload_argument(workload: &ObjectRef) -> String {
    match workload.namespace.as_str() {
        "" => workload.name.clone(),
        namespace => format!("{namespace}/{}", workload.name),
    }
}

impl FixSelection {
    /// Adds the rules that write a server's memory, and the values that follow from it.
    pub(crate) fn add_rules_of_resize(&mut self) {
        for entry in rules::entries() {
            let writes_memory = match entry.info.adds_directive {
                Some(name) => name == MAXMEMORY || OutputBufferClass::from_directive_name(name).is_some(),
                None => entry.info.group == "memory" && matches!(entry.info.stage, Some(Stage::Limit | Stage::Request)),
            };
            if writes_memory || entry.info.follows_data_size {
                self.rules.push(entry.info.id.to_owned());
            }
        }
    }

    pub(super) fn may_write_suggestions(&self) -> bool {
        self.follows_advice || self.resizes || !self.precautions_done.is_empty()
    }

    /// Returns true if changes that could harm a running server are withheld.
    pub(super) fn protects_running_servers(&self) -> bool {
        self.edits_files && !self.is_new
    }

    pub(super) fn finding_fails_check(&self, judged: &Judged) -> bool {
        judged.suppressed_by.is_none()
            && !judged.is_advisory
            && self.gate.fails(judged.finding.severity, judged.action_for_fail_on())
    }

    pub(super) fn fails_check(&self, fixable: &FixableFinding) -> bool {
        fixable.action.is_some_and(|action| self.gate.fails(fixable.finding.severity, action))
    }

    /// Returns the lowest trust level to look at. Unsafe fixes are always included, so that the skipped ones can be
    /// counted.
    pub(super) fn lowest_trust_to_consider(&self) -> FixTrust {
        if self.may_write_suggestions() { FixTrust::Conditional } else { FixTrust::Unsafe }
    }

    pub(super) fn includes_rule_of(&self, finding: &Finding) -> bool {
        self.rules.is_empty() || self.rules.iter().any(|id| finding.rule == **id)
    }

    pub(super) fn includes_finding(&self, finding: &Finding) -> bool {
        self.includes_rule_of(finding) && self.includes_name(&finding.workload)
    }

    fn includes_name(&self, workload: &ObjectRef) -> bool {
        self.workloads.is_empty() || self.workloads.contains(&format_workload_argument(workload))
    }

    pub(super) fn includes_workload(&self, workload: &ManifestWorkload) -> bool {
        self.includes_name(workload.name()) && !self.is_namesake(workload)
    }

    pub(super) fn is_namesake(&self, workload: &ManifestWorkload) -> bool {
        !self.namesakes.is_empty() && self.namesakes.contains(&DeployedServer::of_workload(workload))
    }

    pub(super) fn are_precautions_done_for(&self, finding: &Finding) -> bool {
        self.precautions_done.contains(&(finding.workload.clone(), finding.rule.to_string()))
    }

    pub(super) fn should_apply_suggestion_for(&self, fixable: &FixableFinding) -> bool {
        let finding = &fixable.finding;
        if self.follows_advice || self.are_precautions_done_for(finding) {
            // A rule that the user names counts below the threshold too.
            let is_named = !self.rules.is_empty() && fixable.action.is_some();
            return is_named || self.fails_check(fixable);
        }
        self.resizes
            && fixable.action.is_some()
            && finding.severity >= Severity::Medium
            && rules::entry(&finding.rule).is_some_and(|entry| entry.info.follows_data_size)
    }

    pub(super) fn accepts_trust_level_of(&self, alternative: &Alternative) -> bool {
        match alternative.trust {
            FixTrust::Safe => true,
            FixTrust::Unsafe => self.allows_unsafe,
            FixTrust::Suggested => {
                (self.follows_advice && self.is_new)
                    || (self.may_write_suggestions() && alternative.precautions.is_empty())
            }
            FixTrust::Conditional => false,
        }
    }

    /// Returns the finding's first suggestion if it is trusted. Later suggestions are meant for other kinds of servers.
    pub(super) fn choose_suggestion<'f>(&self, fixable: &'f FixableFinding) -> Option<&'f Alternative> {
        let first = fixable.suggestions().next()?;
        let is_released = first.trust == FixTrust::Suggested && self.are_precautions_done_for(&fixable.finding);
        (is_released || self.accepts_trust_level_of(first)).then_some(first)
    }

    /// Returns the reason to withhold a fix although its trust level is accepted; `None` if it can be written.
    pub(super) fn find_reason_to_withhold(&self, pending: &PendingFileFix) -> Option<FileFixRisk> {
        if !self.edits_files {
            return relies_on_unknown_redis_release(pending).then_some(FileFixRisk::NewerDirective);
        }
        if disables_snapshots_in_shared_source(pending) {
            return Some(FileFixRisk::LostSnapshots);
        }
        if self.allows_unsafe {
            return None;
        }
        LargeMemoryChange::detect_in_fix(pending, self.memory).map(FileFixRisk::LargeStep)
    }

    /// Returns `Safe` if a plain `fix` tries the finding's fix, `Unsafe` if it needs `--unsafe`, and `None` if it is
    /// never tried.
    pub(crate) fn classify_fix_as_safe_or_unsafe(
        &self,
        workload: &ManifestWorkload,
        fixable: &FixableFinding,
    ) -> Option<Applicability> {
        let fix = fixable.automatic_fix().filter(|fix| fix.capacity_shortage.is_none())?;
        let owner = workload.manifest_set().find_document_id_for_workload(workload, workload.name())?;
        match self.find_reason_to_withhold(&PendingFileFix {
            workload,
            owner,
            fixable: fixable.clone(),
            chosen: fix.clone(),
        }) {
            None if fix.trust == FixTrust::Safe => Some(Applicability::Safe),
            None | Some(FileFixRisk::LargeStep(_)) => Some(Applicability::Unsafe),
            Some(FileFixRisk::LostSnapshots | FileFixRisk::NewerDirective) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifests::ManifestSet;
    use crate::policy::{Action, Policies};

    const STORE: &str = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: jobs, namespace: shop, annotations: \
        {plimsoll.dev/purpose: store}}, spec: {template: {spec: {containers: [{name: redis, image: 'redis:8.2.9', \
        resources: {limits: {memory: 1Gi, cpu: 200m}}}]}}}}";

    fn find_fixable_finding(rule: &str, least: FixTrust) -> Option<FixableFinding> {
        let policies = Policies::profile("resilient").unwrap();
        let set = ManifestSet::from_text("jobs.yaml", STORE, None);
        set.redis_workloads()[0]
            .list_fixable_findings(&policies, least)
            .into_iter()
            .find(|fixable| fixable.finding.rule == rule)
    }

    fn suggested_selection(gate: Gate, is_new: bool) -> FixSelection {
        FixSelection { follows_advice: true, is_new, gate, ..FixSelection::default() }
    }

    #[test]
    fn each_option_adds_one_level_of_trust() {
        let unsafe_ = FixSelection { allows_unsafe: true, ..FixSelection::default() };
        let selections =
            [FixSelection::default(), unsafe_, suggested_selection(Gate::Severity(Severity::Medium), true)];
        for (trust, expected) in [
            (FixTrust::Safe, [true, true, true]),
            (FixTrust::Unsafe, [false, true, false]),
            (FixTrust::Suggested, [false, false, true]),
            (FixTrust::Conditional, [false, false, false]),
        ] {
            let alternative = Alternative { trust, ..Alternative::default() };
            assert_eq!(
                selections.each_ref().map(|selection| selection.accepts_trust_level_of(&alternative)),
                expected,
                "{trust:?}"
            );
        }
    }

    #[test]
    fn lists_the_fix_and_the_suggestions_of_a_finding_together() {
        let trusts = |rule, least| {
            Some(
                find_fixable_finding(rule, least)?
                    .alternatives
                    .iter()
                    .map(|alternative| alternative.trust)
                    .collect::<Vec<_>>(),
            )
        };
        assert_eq!(trusts("maxmemory-missing", FixTrust::Unsafe), Some(vec![FixTrust::Safe]));
        assert_eq!(trusts("maxmemory-missing", FixTrust::Suggested), Some(vec![FixTrust::Safe, FixTrust::Suggested]));
        assert_eq!(trusts("auth-missing", FixTrust::Unsafe), None);
        assert_eq!(trusts("auth-missing", FixTrust::Suggested), Some(Vec::new()));
    }

    #[test]
    fn chooses_a_suggestion_with_a_precaution_only_for_a_new_server() {
        let claim = find_fixable_finding("storage-ephemeral", FixTrust::Suggested).unwrap();
        let gate = Gate::Severity(Severity::Medium);
        assert!(suggested_selection(gate, false).choose_suggestion(&claim).is_none());
        assert!(
            suggested_selection(gate, true)
                .choose_suggestion(&claim)
                .unwrap()
                .description
                .contains("PersistentVolumeClaim")
        );
    }

    #[test]
    fn chooses_no_suggestion_if_the_first_is_untrusted() {
        let mut fixable = find_fixable_finding("storage-ephemeral", FixTrust::Suggested).unwrap();
        fixable.alternatives.insert(0, Alternative { trust: FixTrust::Conditional, ..Alternative::default() });
        assert!(suggested_selection(Gate::Severity(Severity::Medium), true).choose_suggestion(&fixable).is_none());
    }

    #[test]
    fn only_a_finding_that_fails_the_run_gets_a_suggestion() {
        let mut fixable = find_fixable_finding("storage-ephemeral", FixTrust::Suggested).unwrap();
        (fixable.finding.severity, fixable.action) = (Severity::Medium, Some(Action::Warn));
        for (gate, expected) in [
            (Gate::Severity(Severity::Medium), true),
            (Gate::Severity(Severity::High), false),
            (Gate::Action(Action::Warn), true),
            (Gate::Action(Action::Deny), false),
        ] {
            assert_eq!(suggested_selection(gate, false).should_apply_suggestion_for(&fixable), expected, "{gate:?}");
            assert!(
                !suggested_selection(gate, false)
                    .should_apply_suggestion_for(&FixableFinding { action: None, ..fixable.clone() })
            );
        }
        assert!(!FixSelection::default().should_apply_suggestion_for(&fixable));
    }
}
