//! The command that writes what `--suggested` has held back from a workload. It is planned in memory first, so that it names
//! the fixes that follow from the held ones, and one restart is enough.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::danger::{Danger, EditVerdict, Effect, judge_sets};
use super::left::Left;
use super::measure::Measure;
use super::plan::{Applied, PlannedFixes};
use super::selection::{Selection, name_workload};
use crate::change::RandomPlaces;
use crate::kubernetes::{ObjectRef, Quantity, shell_word};
use crate::manifests::ManifestSet;
use crate::patch::stages::stage_of_finding;
use crate::policy::Policies;
use crate::report::Page;
use crate::rules::Stage;

/// The size for a server without a memory limit, as in the advice of the rules. The step says when to choose another.
const FIRST_LIMIT: u64 = 1 << 30;

const HEADING: &str = "These commands write what waits. For one workload at a time, deploy the earlier changes, take its \
                       steps, and run its command without the rules whose steps you skip:";

/// One run of `fix` for one workload.
#[derive(Default)]
pub(crate) struct NextRun {
    rules: BTreeSet<String>,
    /// False if nothing will be held back from it, since it needs only a size or an earlier deployment.
    needs_new: bool,
    gives_size: bool,
    /// The danger of its restart, if no held change has named one.
    step: Option<String>,
    /// Namesakes in several overlays may have one each.
    effects: BTreeSet<Effect>,
}

#[derive(Default)]
pub(crate) struct NextRuns(BTreeMap<ObjectRef, NextRun>);

impl PlannedFixes {
    /// Plans the runs that follow this one. `set` has its fixes.
    pub(super) fn plan_next_runs(&self, set: &ManifestSet, policies: &Policies, selection: &Selection) -> NextRuns {
        let mut runs = NextRuns::default();
        if !selection.protects() || selection.is_counted {
            return runs;
        }
        let held: Vec<&Left> = self.left.iter().filter(|left| left.has_step).collect();
        let released = held.iter().map(|left| (left.workload.clone(), left.rule.clone())).collect();
        let workloads = held.iter().map(|left| name_workload(&left.workload)).collect();
        let after_steps = Selection { workloads, released, ..selection.clone() };
        let mut unlimited: Vec<&Left> = self.left.iter().filter(|left| left.lacks_limit).collect();
        for (workload, planned) in self.plan_next(set, policies, &after_steps) {
            unlimited.retain(|left| left.workload != workload || !planned.sets_limit);
            runs.0.insert(workload, planned.run);
        }
        if selection.memory.is_some() {
            return runs;
        }
        let workloads = unlimited.iter().map(|left| name_workload(&left.workload)).collect();
        let with_size = Selection { memory: Some(FIRST_LIMIT), workloads, ..after_steps };
        for (workload, planned) in self.plan_next(set, &policies.with_first_limit(FIRST_LIMIT), &with_size) {
            if !planned.sets_limit {
                continue;
            }
            let has_step = held.iter().any(|left| left.workload == workload && !left.is_postponed);
            let danger = planned.dangers.iter().find(|danger| danger.has_step());
            let needs_new = has_step || danger.is_some() || !selection.rules.is_empty();
            let step = if has_step { None } else { danger.map(Danger::to_string) };
            runs.0.insert(workload, NextRun { needs_new, gives_size: true, step, ..planned.run });
        }
        runs
    }

    /// Applies all that is selected and has a step to a copy of the set, and judges the result.
    fn plan_next(&self, set: &ManifestSet, policies: &Policies, selection: &Selection) -> BTreeMap<ObjectRef, Planned> {
        let mut all: BTreeMap<ObjectRef, Planned> = BTreeMap::new();
        if selection.workloads.is_empty() {
            return all;
        }
        let mut plan = Self { locked: self.locked.clone(), blocked: self.blocked.clone(), ..Self::default() };
        let without_step = self.held.iter().filter(|(_, danger)| !danger.has_step() || danger.is_refused());
        plan.blocked.extend(without_step.map(|(key, _)| key.clone()));
        // A new object is in no set yet, so the finding that it ends is still there.
        plan.blocked.extend(self.applied.iter().filter(|(_, fix)| fix.creates_objects()).map(|(key, _)| key.clone()));
        let mut next = set.copy();
        plan.settle(&mut next, policies, selection);
        let verdicts =
            judge_sets([set, &next], &RandomPlaces::default(), policies, |edited| edited.list_dangers(selection));
        for applied in plan.applied.values() {
            all.entry(applied.fixable.finding.workload.clone()).or_default().add(applied, &verdicts);
        }
        // Only a new rendering applies a suggestion in a chart's values, such as the CPU request that follows a limit.
        for later in plan.left.iter().filter(|left| left.is_in_values) {
            let is_new = !self.left.iter().any(|left| left.is_in_values && left.is_same_finding(later));
            if is_new && let Some(planned) = all.get_mut(&later.workload) {
                planned.run.rules.insert(later.rule.clone());
            }
        }
        all
    }
}

/// A run with the facts that its planning has shown.
#[derive(Default)]
struct Planned {
    run: NextRun,
    sets_limit: bool,
    dangers: Vec<Danger>,
}

impl Planned {
    fn add(&mut self, applied: &Applied, verdicts: &[EditVerdict]) {
        let finding = &applied.fixable.finding;
        self.run.needs_new = true;
        self.run.rules.insert(finding.rule.to_string());
        self.sets_limit |= stage_of_finding(finding) == Some(Stage::Limit);
        for verdict in verdicts.iter().filter(|verdict| verdict.owner == applied.owner) {
            if self.run.effects.insert(verdict.effect.clone()) {
                self.dangers.extend(verdict.dangers.iter().cloned());
            }
        }
    }
}

impl NextRuns {
    pub(super) fn append(&mut self, other: Self) {
        for (workload, added) in other.0 {
            let run = self.0.entry(workload).or_default();
            run.rules.extend(added.rules);
            run.needs_new |= added.needs_new;
            run.gives_size |= added.gives_size;
            run.step = run.step.take().or(added.step);
            run.effects.extend(added.effects);
        }
    }

    /// Adds the held changes that no plan in memory makes: those of a chart's values, and those of Sentinels.
    pub(crate) fn add_held(&mut self, left: &[Left]) {
        for held in left.iter().filter(|left| left.has_step) {
            let run = self.0.entry(held.workload.clone()).or_default();
            run.rules.insert(held.rule.clone());
            run.needs_new |= !run.gives_size || !held.is_postponed;
        }
        for held in left.iter().filter(|left| left.is_postponed && !left.has_step) {
            if let Some(run) = self.0.get_mut(&held.workload) {
                run.rules.insert(held.rule.clone());
            }
        }
        for held in left.iter().filter(|left| left.follows_servers) {
            let run = self.0.entry(held.workload.clone()).or_default();
            // With `--new`, an operator's resource would restart both again.
            if !run.needs_new {
                run.rules.insert(held.rule.clone());
            }
        }
    }

    /// `command` is the present one, up to the options that choose what it writes.
    pub(super) fn write(&self, page: &mut Page<'_>, command: &str) -> io::Result<()> {
        if !self.0.is_empty() {
            writeln!(page.out)?;
            page.wrapped(HEADING, 0)?;
        }
        for (workload, run) in &self.0 {
            let loses_data = run.effects.iter().any(Effect::loses_data);
            let loss = if loses_data { " (its restart may lose the keys that you have not moved)" } else { "" };
            let start = format!("{workload}{loss}");
            let measures: BTreeSet<&Measure> =
                run.effects.iter().filter_map(|effect| effect.measure.as_ref()).collect();
            if measures.is_empty() {
                page.wrapped(&start, 2)?;
            }
            measures.into_iter().try_for_each(|measure| measure.write_before_edit(page, &start))?;
            if let Some(step) = &run.step {
                page.wrapped(step, 4)?;
            }
            // A command that is broken into lines can't be pasted.
            writeln!(page.out, "    run `{command}{}`", run.write_options(workload))?;
        }
        Ok(())
    }
}

impl NextRun {
    fn write_options(&self, workload: &ObjectRef) -> String {
        let name = name_workload(workload);
        let separator = if name.starts_with('-') { '=' } else { ' ' };
        let mut options = vec![format!(" --workload{separator}{}", shell_word(&name))];
        if self.gives_size {
            options.push(format!("--memory {}", Quantity::of_bytes(FIRST_LIMIT)));
        }
        if self.needs_new {
            options.push("--new".to_owned());
        }
        if self.needs_new || !self.gives_size {
            let rules: Vec<&str> = self.rules.iter().map(String::as_str).collect();
            options.push(format!("--rule {}", rules.join(",")));
        }
        options.join(" ")
    }
}
