//! Builds the follow-up command that writes the changes that are withheld from a workload. The run is
//! simulated in memory first, so that the command includes the dependent fixes and one restart is enough.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::danger::Danger;
use super::left::UnfixedFinding;
use super::plan::{AppliedFileFix, PlannedFixes};
use super::selection::{FixSelection, format_workload_argument};
use super::server::DeployedServer;
use super::verdict::{EditVerdict, ReachedServers, add_reached_servers, judge_changed_workloads};
use crate::change::RandomFieldDetector;
use crate::engine::FixTrust;
use crate::kubernetes::Quantity;
use crate::manifests::{DocumentId, ManifestSet};
use crate::patch::stages::is_missing_limit;
use crate::policy::{MemorySize, Policies};
use crate::rules::GivenMemory;
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::yaml::Diagnostic;

/// A function that edits the files of a plan in memory, and returns the errors of those that can't be edited.
pub(super) type FileCheck<'a> = &'a dyn Fn(&ManifestSet, &PlannedFixes) -> Vec<Diagnostic>;

/// A later `plimsoll fix` command that writes the withheld changes of one workload.
#[derive(Default)]
pub(crate) struct FollowUpRun {
    pub(super) rules: BTreeSet<String>,
    /// True if the command needs `--new`; false if it needs only `--memory` or an earlier deployment.
    needs_new_flag: bool,
    /// True if the command writes advice, and so needs `--suggested`.
    pub(super) writes_advice: bool,
    /// The size that the command passes to `--memory`.
    pub(super) memory: Option<u64>,
    /// The dangers of deploying the run's changes.
    pub(super) dangers: Vec<Danger>,
    pub(super) reached: ReachedServers,
    /// The withheld rules whose suggestions have no place in the manifests, so that the command omits them.
    pub(super) unwritable_rules: BTreeSet<String>,
    /// The error with which the command would fail to edit a file. It is printed instead of the command.
    pub(super) file_refusal: Option<Diagnostic>,
}

#[derive(Default)]
pub(crate) struct FollowUpRuns(pub(super) BTreeMap<DeployedServer, FollowUpRun>);

/// Returns the limit for a server whose data was not measured. The printed check says when to choose another.
pub(super) fn propose_first_limit(policies: &Policies) -> u64 {
    let default_memory = policies.installation_defaults().default_memory_in_force().map(MemorySize::bytes);
    FirstLimit { default_memory, ..FirstLimit::default() }.bytes()
}

impl PlannedFixes {
    /// Plans the `fix` commands to run after this one. `set` must already contain this run's fixes.
    pub(super) fn plan_follow_up_runs(
        &self,
        set: &ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
        check_files: FileCheck,
    ) -> FollowUpRuns {
        let mut runs = FollowUpRuns::default();
        if !selection.protects_running_servers() || selection.only_counts_fixes {
            return runs;
        }
        let withheld: Vec<&UnfixedFinding> = self.unfixed.iter().filter(|unfixed| unfixed.has_manual_step).collect();
        let mut after_steps = FixSelection { workloads: BTreeSet::new(), resizes: false, ..selection.clone() };
        for UnfixedFinding { server, rule, .. } in &withheld {
            after_steps.workloads.insert(format_workload_argument(&server.workload));
            after_steps.precautions_done.insert((server.workload.clone(), rule.clone()));
            if !selection.rules.is_empty() && !after_steps.rules.contains(rule) {
                after_steps.rules.push(rule.clone());
            }
        }
        let mut unlimited = self.list_servers_without_limit(set, policies);
        for (server, planned) in self.simulate_follow_up_runs(set, policies, &after_steps, check_files) {
            if planned.sets_limit && !planned.has_small_limit {
                unlimited.remove(&server);
            }
            let memory = if planned.sets_limit && !selection.resizes { selection.memory } else { None };
            runs.0.insert(server, FollowUpRun { memory, ..planned.run });
        }
        if selection.memory.is_some() {
            return runs;
        }
        let workloads = unlimited.iter().map(|server| format_workload_argument(&server.workload)).collect();
        let memory = propose_first_limit(policies);
        let with_size = FixSelection { memory: Some(memory), workloads, ..after_steps };
        let policies = &policies.with_given_memory(GivenMemory::FirstLimit(memory));
        for (server, planned) in self.simulate_follow_up_runs(set, policies, &with_size, check_files) {
            if planned.sets_limit && unlimited.contains(&server) {
                let needs_new_flag = planned.run.dangers.iter().any(Danger::can_be_written_after_manual_step);
                runs.0.insert(server, FollowUpRun { needs_new_flag, memory: Some(memory), ..planned.run });
            }
        }
        runs
    }

    /// Lists the servers whose missing limit is left unfixed, or keeps another change waiting.
    fn list_servers_without_limit(&self, set: &ManifestSet, policies: &Policies) -> BTreeSet<DeployedServer> {
        let (mut unlimited, mut waiting) = (BTreeSet::new(), BTreeSet::new());
        for unfixed in &self.unfixed {
            if unfixed.lacks_limit {
                unlimited.insert(unfixed.server.clone());
            } else if unfixed.has_manual_step {
                waiting.insert(&unfixed.server);
            }
        }
        if !waiting.is_empty() {
            for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
                let server = DeployedServer::of_workload(&workload);
                let mut limits = workload.workload.servers().map(|server| server.memory.limit_bytes());
                if waiting.contains(&server) && limits.any(|limit| limit.is_none()) {
                    unlimited.insert(server);
                }
            }
        }
        unlimited
    }

    /// Applies the selected changes to a copy of `set`, except those that no manual step makes safe, and judges the
    /// result.
    fn simulate_follow_up_runs(
        &self,
        set: &ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
        check_files: FileCheck,
    ) -> BTreeMap<DeployedServer, SimulatedRun> {
        let mut runs: BTreeMap<DeployedServer, SimulatedRun> = BTreeMap::new();
        if selection.workloads.is_empty() {
            return runs;
        }
        let mut plan = Self { blocked: self.blocked.clone(), ..Self::default() };
        let without_step = self
            .withheld_as_harmful
            .iter()
            .filter(|(_, danger)| !danger.can_be_written_after_manual_step() || danger.is_rejected_by_api_server());
        plan.blocked.extend(without_step.map(|(key, _)| key.clone()));
        // An object that a fix creates is not in the manifest set yet, so the finding that it resolves is still
        // reported.
        plan.blocked.extend(self.applied.iter().filter(|(_, fix)| fix.creates_objects()).map(|(key, _)| key.clone()));
        let blocked_from_start = plan.blocked.clone();
        let mut next = set.clone_documents_and_origin();
        plan.apply_fixes_until_stable(&mut next, policies, selection);
        let verdicts = judge_changed_workloads([set, &next], &RandomFieldDetector::default(), policies, |edited| {
            // Nothing is planned again here, so the new findings count beside any other danger.
            [edited.list_dangers(selection), edited.list_new_failing_findings(selection)].concat()
        });
        plan.record_reached_servers(&next, &verdicts);
        for applied in plan.applied.values() {
            if let Some(server) = DeployedServer::of_document(&next, applied.owner) {
                runs.entry(server).or_default().record_applied_fix(applied, selection);
            }
        }
        for EditVerdict { server, dangers, .. } in verdicts {
            if let Some(planned) = runs.get_mut(&server) {
                planned.run.dangers.extend(dangers);
            }
        }
        flag_small_limits(&mut runs, &next, policies);
        refuse_stand_ins(&mut runs, &next, policies);
        // A suggestion in a chart's values, such as the CPU request that follows a limit, can't be applied without
        // rendering the chart again. So only its rule is added.
        let known: BTreeSet<_> =
            self.unfixed.iter().filter(|left| left.is_in_values).map(UnfixedFinding::key).collect();
        for later in plan.unfixed.iter().filter(|unfixed| unfixed.is_in_values && !known.contains(&unfixed.key())) {
            if let Some(planned) = runs.get_mut(&later.server) {
                planned.run.writes_advice = true;
                planned.run.rules.insert(later.rule.clone());
            }
        }
        for (owner, rule, _) in plan.blocked.difference(&blocked_from_start) {
            let Some(server) = DeployedServer::of_document(&next, *owner) else { continue };
            if selection.precautions_done.contains(&(server.workload.clone(), rule.clone())) {
                runs.entry(server).or_default().run.unwritable_rules.insert(rule.clone());
            }
        }
        for (owner, refusal) in self.find_file_refusals_by_owner(&plan, &next, check_files) {
            if let Some(planned) = DeployedServer::of_document(&next, owner).and_then(|server| runs.get_mut(&server)) {
                planned.run.file_refusal = Some(refusal);
            }
        }
        runs
    }

    /// Returns the error of each workload whose changes in the later plan can't be written into its files.
    fn find_file_refusals_by_owner(
        &self,
        later: &Self,
        set: &ManifestSet,
        check_files: FileCheck,
    ) -> BTreeMap<DocumentId, Diagnostic> {
        // The files don't have this run's fixes yet, so an edit starts from the object that was read.
        let check = |documents: &[DocumentId]| {
            let mut originals = BTreeMap::new();
            for document in documents {
                let original = self.originals.get(document).or(later.originals.get(document));
                originals.extend(original.map(|object| (*document, Arc::clone(object))));
            }
            check_files(set, &Self { originals, ..Self::default() })
        };
        let mut refusals = BTreeMap::new();
        if check(&later.changes.iter().map(|change| change.document).collect::<Vec<_>>()).is_empty() {
            return refusals;
        }
        // Each workload has its own command, which an error in another workload of the file does not stop.
        let mut changed: BTreeMap<_, _> = later.applied.values().map(|applied| (applied.owner, Vec::new())).collect();
        for change in &later.changes {
            if let Some(documents) = changed.get_mut(&change.key.0) {
                documents.push(change.document);
            }
        }
        for (owner, documents) in changed {
            refusals.extend(check(&documents).into_iter().next().map(|error| (owner, error)));
        }
        refusals
    }
}

fn flag_small_limits(runs: &mut BTreeMap<DeployedServer, SimulatedRun>, fixed: &ManifestSet, policies: &Policies) {
    if !runs.values().any(|run| run.sets_limit) {
        return;
    }
    let smallest = propose_first_limit(policies);
    for workload in fixed.redis_workloads_with_image_aliases(Some(policies)) {
        if let Some(run) = runs.get_mut(&DeployedServer::of_workload(&workload)) {
            let mut limits = workload.workload.servers().filter_map(|server| server.memory.limit_bytes());
            run.has_small_limit |= limits.any(|limit| limit < smallest);
        }
    }
}

/// Withholds the command for a server that another chart has rendered, since it would write nothing.
fn refuse_stand_ins(runs: &mut BTreeMap<DeployedServer, SimulatedRun>, set: &ManifestSet, policies: &Policies) {
    if set.rendering_source_file().is_none() {
        return;
    }
    for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
        if let Some(message) = workload.explain_stand_in()
            && let Some(planned) = runs.get_mut(&DeployedServer::of_workload(&workload))
        {
            planned.run.file_refusal = Some(Diagnostic { message, ..Diagnostic::default() });
        }
    }
}

/// A follow-up run, with the results of simulating it in memory.
#[derive(Default)]
struct SimulatedRun {
    run: FollowUpRun,
    sets_limit: bool,
    /// True if a limit ends up below the first limit that `--memory` would give, as one from a small request does.
    has_small_limit: bool,
}

impl SimulatedRun {
    fn record_applied_fix(&mut self, applied: &AppliedFileFix, selection: &FixSelection) {
        let finding = &applied.fixable.finding;
        self.run.needs_new_flag = true;
        self.run.writes_advice |= match applied.chosen.trust {
            FixTrust::Safe => false,
            FixTrust::Unsafe => !selection.allows_unsafe,
            FixTrust::Suggested | FixTrust::Conditional => true,
        };
        self.run.rules.insert(finding.rule.to_string());
        add_reached_servers(&mut self.run.reached, applied.servers.clone());
        self.sets_limit |= is_missing_limit(finding);
    }
}

impl FollowUpRuns {
    pub(super) fn merge(&mut self, other: Self) {
        for (server, added) in other.0 {
            let run = self.0.entry(server).or_default();
            run.rules.extend(added.rules);
            run.needs_new_flag |= added.needs_new_flag;
            run.writes_advice |= added.writes_advice;
            run.memory = run.memory.max(added.memory);
            run.dangers.extend(added.dangers);
            add_reached_servers(&mut run.reached, added.reached);
            run.unwritable_rules.extend(added.unwritable_rules);
            run.file_refusal = run.file_refusal.take().or(added.file_refusal);
        }
    }

    /// Adds the withheld changes that the simulation can't make: changes to a chart's values, and changes to Sentinels.
    pub(crate) fn add_withheld_findings(&mut self, unfixed: &[UnfixedFinding]) {
        for withheld in unfixed.iter().filter(|finding| finding.has_manual_step) {
            let run = self.0.entry(withheld.server.clone()).or_default();
            if !run.unwritable_rules.contains(&withheld.rule) {
                run.rules.insert(withheld.rule.clone());
            }
            // A named size is the step for data that may not fit.
            let is_met_by_size = withheld.is_postponed() || withheld.danger == Some(Danger::DataMayNotFit);
            run.needs_new_flag |= run.memory.is_none() || !is_met_by_size;
            run.writes_advice |= withheld.danger.is_none();
        }
        for withheld in unfixed.iter().filter(|finding| !finding.has_manual_step) {
            if withheld.is_postponed()
                && let Some(run) = self.0.get_mut(&withheld.server)
            {
                run.rules.insert(withheld.rule.clone());
            } else if matches!(withheld.danger, Some(Danger::RestartsWithServers(_))) {
                let run = self.0.entry(withheld.server.clone()).or_default();
                // With `--new`, an operator's custom resource would again restart the Sentinels and the servers together.
                if !run.needs_new_flag {
                    run.rules.insert(withheld.rule.clone());
                }
            }
        }
    }
}

impl FollowUpRun {
    pub(super) fn writes_rule(&self, rule: &str) -> bool {
        self.rules.contains(rule)
    }

    /// Formats the options that follow `--workload`; `None` if the run would write nothing. `follows_advice` is true if
    /// the present run has `--suggested`.
    pub(super) fn format_options(&self, follows_advice: bool) -> Option<String> {
        let mut options = Vec::new();
        if follows_advice || self.writes_advice {
            options.push("--suggested".to_owned());
        }
        if let Some(memory) = self.memory {
            options.push(format!("--memory {}", Quantity::of_bytes(memory)));
        }
        if self.needs_new_flag {
            options.push("--new".to_owned());
        }
        let rules: Vec<&str> = self.rules.iter().map(String::as_str).collect();
        options.push(format!("--rule {}", rules.join(",")));
        (!rules.is_empty()).then(|| options.join(" "))
    }
}
