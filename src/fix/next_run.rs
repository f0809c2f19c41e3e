//! Builds the follow-up command that writes the changes that `--suggested` withheld from a workload. The run is
//! simulated in memory first, so that the command includes the dependent fixes and one restart is enough.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use super::danger::Danger;
use super::left::UnfixedFinding;
use super::measure::MemoryUsageCheck;
use super::plan::{AppliedFileFix, PlannedFixes};
use super::selection::{FixSelection, format_workload_argument};
use super::verdict::{EditVerdict, RolloutEffect, judge_changed_workloads};
use crate::change::RandomFieldDetector;
use crate::kubernetes::{ObjectRef, Quantity, quote_for_shell};
use crate::manifests::{DocumentId, ManifestSet};
use crate::patch::stages::is_missing_limit;
use crate::policy::{MemorySize, Policies};
use crate::report::Page;
use crate::rules::GivenMemory;
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::yaml::Diagnostic;

const HEADING: &str = "These commands write what waits. Deploy the earlier changes. Then, for each workload, take its \
                       steps above and below, and run its command. If you skip a step, leave its rule out of the command:";

/// A function that edits the files of a plan in memory, and returns the errors of those that can't be edited.
pub(super) type FileCheck<'a> = &'a dyn Fn(&ManifestSet, &PlannedFixes) -> Vec<Diagnostic>;

/// A later `plimsoll fix` command that writes the withheld changes of one workload.
#[derive(Default)]
pub(crate) struct FollowUpRun {
    rules: BTreeSet<String>,
    /// True if the command needs `--new`; false if it needs only `--memory` or an earlier deployment.
    needs_new_flag: bool,
    needs_planned_stop: bool,
    /// The size that the command passes to `--memory`.
    memory: Option<u64>,
    /// The danger of the restart with its manual step, unless a withheld change has already reported one.
    manual_step: Option<String>,
    /// The effects of deploying the run's changes. Same-named workloads in several overlays may each have their own.
    effects: BTreeSet<RolloutEffect>,
    /// The withheld rules whose suggestions have no place in the manifests, so that the command omits them.
    unwritable_rules: BTreeSet<String>,
    /// The error with which the command would fail to edit a file. It is printed instead of the command.
    file_refusal: Option<Diagnostic>,
}

#[derive(Default)]
pub(crate) struct FollowUpRuns(BTreeMap<ObjectRef, FollowUpRun>);

/// Returns the limit for a server whose data was not measured. The printed check says when to choose another.
fn propose_first_limit(policies: &Policies) -> u64 {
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
        let released = withheld.iter().map(|unfixed| (unfixed.workload.clone(), unfixed.rule.clone())).collect();
        let workloads = withheld.iter().map(|unfixed| format_workload_argument(&unfixed.workload)).collect();
        let after_steps = FixSelection { workloads, precautions_done: released, ..selection.clone() };
        let mut unlimited: Vec<&UnfixedFinding> = self.unfixed.iter().filter(|unfixed| unfixed.lacks_limit).collect();
        for (workload, planned) in self.simulate_follow_up_runs(set, policies, &after_steps, check_files) {
            unlimited.retain(|unfixed| unfixed.workload != workload || !planned.sets_limit || planned.has_small_limit);
            runs.0.insert(workload, planned.run);
        }
        if selection.memory.is_some() {
            return runs;
        }
        let workloads = unlimited.iter().map(|unfixed| format_workload_argument(&unfixed.workload)).collect();
        let memory = propose_first_limit(policies);
        let with_size = FixSelection { memory: Some(memory), workloads, ..after_steps };
        let policies = &policies.with_given_memory(GivenMemory::FirstLimit(memory));
        for (workload, planned) in self.simulate_follow_up_runs(set, policies, &with_size, check_files) {
            if !planned.sets_limit {
                continue;
            }
            let has_step = withheld.iter().any(|unfixed| unfixed.workload == workload && !unfixed.is_postponed);
            let danger = planned.dangers.iter().find(|danger| danger.can_be_written_after_manual_step());
            let needs_new = has_step || danger.is_some() || !selection.rules.is_empty();
            let step = if has_step { None } else { danger.map(Danger::to_string) };
            runs.0.insert(
                workload,
                FollowUpRun { needs_new_flag: needs_new, memory: Some(memory), manual_step: step, ..planned.run },
            );
        }
        runs
    }

    /// Applies the selected changes to a copy of `set`, except those that no manual step makes safe, and judges the
    /// result.
    fn simulate_follow_up_runs(
        &self,
        set: &ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
        check_files: FileCheck,
    ) -> BTreeMap<ObjectRef, SimulatedRun> {
        let mut runs: BTreeMap<ObjectRef, SimulatedRun> = BTreeMap::new();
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
            edited.list_dangers(selection)
        });
        for applied in plan.applied.values() {
            runs.entry(applied.fixable.finding.workload.clone()).or_default().record_applied_fix(applied, &verdicts);
        }
        flag_small_limits(&mut runs, &next, policies);
        refuse_shared_names(&mut runs, &next, policies);
        // A suggestion in a chart's values, such as the CPU request that follows a limit, can't be applied without
        // rendering the chart again. So only its rule is added.
        for later in plan.unfixed.iter().filter(|unfixed| unfixed.is_in_values) {
            let is_new = !self.unfixed.iter().any(|unfixed| unfixed.is_in_values && unfixed.is_same_finding(later));
            if is_new && let Some(planned) = runs.get_mut(&later.workload) {
                planned.run.rules.insert(later.rule.clone());
            }
        }
        for (owner, rule, _) in plan.blocked.difference(&blocked_from_start) {
            let Some(workload) = next.document(*owner).map(|document| document.name.clone()) else { continue };
            if selection.precautions_done.contains(&(workload.clone(), rule.clone())) {
                runs.entry(workload).or_default().run.unwritable_rules.insert(rule.clone());
            }
        }
        for (owner, refusal) in self.find_file_refusals_by_owner(&plan, &next, check_files) {
            if let Some(planned) = next.document(owner).and_then(|document| runs.get_mut(&document.name)) {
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
        let check_changes_of = |owner: Option<DocumentId>| {
            let mut originals = BTreeMap::new();
            for change in later.changes.iter().filter(|change| owner.is_none_or(|owner| owner == change.key.0)) {
                let original = self.originals.get(&change.document).or(later.originals.get(&change.document));
                originals.extend(original.map(|object| (change.document, Arc::clone(object))));
            }
            check_files(set, &Self { originals, ..Self::default() })
        };
        let mut refusals = BTreeMap::new();
        if check_changes_of(None).is_empty() {
            return refusals;
        }
        // Each workload has its own command, which an error in another workload of the file does not stop.
        let owners: BTreeSet<DocumentId> = later.applied.values().map(|applied| applied.owner).collect();
        for owner in owners {
            refusals.extend(check_changes_of(Some(owner)).into_iter().next().map(|error| (owner, error)));
        }
        refusals
    }
}

fn flag_small_limits(runs: &mut BTreeMap<ObjectRef, SimulatedRun>, fixed: &ManifestSet, policies: &Policies) {
    if !runs.values().any(|run| run.sets_limit) {
        return;
    }
    let smallest = propose_first_limit(policies);
    for workload in fixed.redis_workloads_with_image_aliases(Some(policies)) {
        if let Some(run) = runs.get_mut(workload.name()) {
            let mut limits = workload.workload.servers().filter_map(|server| server.memory.limit_bytes());
            run.has_small_limit |= limits.any(|limit| limit < smallest);
        }
    }
}

/// Withholds the command for a server if `--workload` can't tell it from one of another kind in the same file.
fn refuse_shared_names(runs: &mut BTreeMap<ObjectRef, SimulatedRun>, set: &ManifestSet, policies: &Policies) {
    let mut by_name: BTreeMap<(String, String), BTreeSet<ObjectRef>> = BTreeMap::new();
    for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
        let file = set.rendering_source_file().unwrap_or(workload.file()).to_owned();
        if workload.workload.servers().next().is_some() {
            by_name
                .entry((file, format_workload_argument(workload.name())))
                .or_default()
                .insert(workload.name().clone());
        }
    }
    for ((file, name), servers) in by_name.iter().filter(|(_, servers)| servers.len() > 1) {
        let message = format!("{file} has several servers named {name}, so give this one its own file first");
        for server in servers {
            if let Some(planned) = runs.get_mut(server) {
                planned.run.file_refusal = Some(Diagnostic { message: message.clone(), ..Diagnostic::default() });
            }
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
    dangers: Vec<Danger>,
}

impl SimulatedRun {
    fn record_applied_fix(&mut self, applied: &AppliedFileFix, verdicts: &[EditVerdict]) {
        let finding = &applied.fixable.finding;
        self.run.needs_new_flag = true;
        self.run.rules.insert(finding.rule.to_string());
        self.sets_limit |= is_missing_limit(finding);
        for verdict in verdicts.iter().filter(|verdict| verdict.owner == applied.owner) {
            if self.run.effects.insert(verdict.effect.clone()) {
                self.dangers.extend(verdict.dangers.iter().cloned());
            }
        }
    }
}

impl FollowUpRuns {
    pub(super) fn merge(&mut self, other: Self) {
        for (workload, added) in other.0 {
            let run = self.0.entry(workload).or_default();
            run.rules.extend(added.rules);
            run.needs_new_flag |= added.needs_new_flag;
            run.needs_planned_stop |= added.needs_planned_stop;
            run.memory = run.memory.max(added.memory);
            run.manual_step = run.manual_step.take().or(added.manual_step);
            run.effects.extend(added.effects);
            run.unwritable_rules.extend(added.unwritable_rules);
            run.file_refusal = run.file_refusal.take().or(added.file_refusal);
        }
    }

    /// Adds the withheld changes that the simulation can't make: changes to a chart's values, and changes to Sentinels.
    pub(crate) fn add_withheld_findings(&mut self, unfixed: &[UnfixedFinding]) {
        for withheld in unfixed.iter().filter(|finding| finding.has_manual_step) {
            let run = self.0.entry(withheld.workload.clone()).or_default();
            if !run.unwritable_rules.contains(&withheld.rule) {
                run.rules.insert(withheld.rule.clone());
            }
            run.needs_new_flag |= run.memory.is_none() || !withheld.is_postponed;
            run.needs_planned_stop |= withheld.needs_planned_stop;
        }
        for withheld in unfixed.iter().filter(|finding| finding.is_postponed && !finding.has_manual_step) {
            if let Some(run) = self.0.get_mut(&withheld.workload) {
                run.rules.insert(withheld.rule.clone());
            }
        }
        for withheld in unfixed.iter().filter(|finding| finding.waits_for_server_rollout) {
            let run = self.0.entry(withheld.workload.clone()).or_default();
            // With `--new`, an operator's custom resource would again restart the Sentinels and the servers together.
            if !run.needs_new_flag {
                run.rules.insert(withheld.rule.clone());
            }
        }
    }

    /// Prints the follow-up command of each workload. `base_command` is the current command line, without the options
    /// that select what to write.
    pub(super) fn print_commands(&self, page: &mut Page<'_>, base_command: &str) -> io::Result<()> {
        if !self.0.is_empty() {
            writeln!(page.out)?;
            page.write_wrapped(HEADING, 0)?;
        }
        for (workload, run) in &self.0 {
            let loses_data = run.effects.iter().any(RolloutEffect::loses_data);
            let loss = if loses_data { " (its restart may lose keys, so take its steps above first)" } else { "" };
            let prefix = format!("{workload}{loss}");
            let measures: BTreeSet<&MemoryUsageCheck> =
                run.effects.iter().filter_map(|effect| effect.memory_check.as_ref()).collect();
            if measures.is_empty() {
                page.write_wrapped(&prefix, 2)?;
            }
            measures.into_iter().try_for_each(|measure| measure.print_for_pending_edit(page, &prefix))?;
            if let Some(step) = &run.manual_step {
                page.write_wrapped(step, 4)?;
            }
            if run.needs_planned_stop {
                page.write_wrapped("don't roll this out: deploy the servers and the Sentinels together in a planned stop (docs/fix.md#a-planned-stop)", 4)?;
            }
            for rule in &run.unwritable_rules {
                page.write_wrapped(
                    &format!("follow the advice of {rule} by hand, because no command can write it"),
                    4,
                )?;
            }
            if let Some(refusal) = &run.file_refusal {
                page.write_wrapped(&refusal.to_string(), 4)?;
            } else if run.memory.is_some() || !run.rules.is_empty() {
                // The command is not wrapped, so that it can be pasted into a shell.
                writeln!(page.out, "    run `{base_command}{}`", run.format_command_options(workload))?;
            }
        }
        Ok(())
    }
}

impl FollowUpRun {
    fn format_command_options(&self, workload: &ObjectRef) -> String {
        let name = format_workload_argument(workload);
        let separator = if name.starts_with('-') { '=' } else { ' ' };
        let mut options = vec![format!(" --workload{separator}{}", quote_for_shell(&name))];
        if let Some(memory) = self.memory {
            options.push(format!("--memory {}", Quantity::of_bytes(memory)));
        }
        if self.needs_new_flag {
            options.push("--new".to_owned());
        }
        if self.needs_new_flag || self.memory.is_none() {
            let rules: Vec<&str> = self.rules.iter().map(String::as_str).collect();
            options.push(format!("--rule {}", rules.join(",")));
        }
        options.join(" ")
    }
}
