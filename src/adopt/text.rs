//! The text output of `adopt`: a table of the workloads, a total, and the steps that remain.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use anstyle::Style;

use super::decide::AdoptionStep;
use super::eviction::describe_behaviour_at_maxmemory;
use super::notes::{
    format_note_if_undo_leaves_maxmemory, is_undeclared_cache, list_cautions, list_policies_of_new_bounds,
};
use super::plan::{AdoptionPlan, WorkloadAdoptionPlan};
use super::remaining::{Hint, Progress, RemainingStep, StepGroup};
use crate::command::{Adopt, AdoptAction, Command, Printer, Scope, kubectl_short_kind};
use crate::kubernetes::{ObjectRef, Quantity, to_printable_line};
use crate::purpose::PURPOSE;
use crate::report::{Page, ToText, format_count_with_noun};
use crate::rules::maxmemory::size;

const BOLD: Style = Style::new().bold();
/// The most workloads that a note lists by name. For more, the note gives only their number.
const MAX_WORKLOADS_NAMED_IN_NOTE: usize = 3;

impl ToText for AdoptionPlan {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        if self.entries.is_empty() {
            let none = if self.is_undo { "No workload has an adoption to undo." } else { "No Redis server was found." };
            return page.write_wrapped(none, 0);
        }
        if !self.is_undo && self.was_shown {
            self.write_count(page)?;
        } else {
            self.write_plan(page)?;
        }
        if self.is_undo { Ok(()) } else { self.write_total_and_remaining_steps(page) }
    }
}

impl AdoptionPlan {
    /// Writes the plan, which the result then leaves out.
    pub(crate) fn write_before_question(&mut self, page: &mut Page<'_>) -> io::Result<()> {
        self.was_shown = true;
        self.write_plan(page)
    }

    fn list_workloads_by_progress(&self) -> Vec<&WorkloadAdoptionPlan> {
        let mut entries = self.list_workloads_sorted_by_step();
        entries.sort_by_cached_key(|entry| entry.progress());
        entries
    }

    fn write_count(&self, page: &mut Page<'_>) -> io::Result<()> {
        writeln!(page.out, "{BOLD}{}{BOLD:#}", self.count_servers())
    }

    fn write_plan(&self, page: &mut Page<'_>) -> io::Result<()> {
        if !self.is_undo {
            self.write_count(page)?;
        }
        let entries = self.list_workloads_by_progress();
        if self.is_undo || self.command.names_workload() {
            entries.iter().try_for_each(|entry| self.write_workload_section(page, entry))?;
        } else {
            write_table(page, &entries)?;
        }
        let mut notes: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut listed = BTreeSet::new();
        for entry in &entries {
            let entry_notes = if self.is_undo {
                Vec::from_iter(format_note_if_undo_leaves_maxmemory(entry))
            } else {
                list_cautions(entry)
            };
            for note in entry_notes {
                let name = ObjectRef::of(&entry.subject.stored).to_string();
                if listed.insert((note.clone(), name.clone())) {
                    notes.entry(note).or_default().push(name);
                }
            }
        }
        for (note, names) in notes {
            let names = if names.len() > MAX_WORKLOADS_NAMED_IN_NOTE {
                format_count_with_noun(names.len(), "workload")
            } else {
                names.join(", ")
            };
            writeln!(page.out)?;
            page.write_wrapped(&format!("{names}: {note}"), 0)?;
        }
        if self.is_undo { Ok(()) } else { self.write_costs(page, &entries) }
    }

    fn write_costs(&self, page: &mut Page<'_>, entries: &[&WorkloadAdoptionPlan]) -> io::Result<()> {
        let mut sentences = Vec::new();
        let adopted = entries.iter().filter(|entry| entry.may_adopt_or_lacks_only_allow_eviction());
        let requests =
            adopted.map(|entry| entry.memory_request_added_at_rollout_for_all_pods()).fold(0, u64::saturating_add);
        if requests > 0 {
            sentences.push(format!(
                "The next rollouts raise memory requests by {} in all.",
                size::format_mi_rounded_up(requests)
            ));
        }
        let policies: BTreeSet<&str> = entries.iter().flat_map(|entry| list_policies_of_new_bounds(entry)).collect();
        for policy in policies {
            sentences.push(format!("Under {policy}, a full server {}.", describe_behaviour_at_maxmemory(policy)));
        }
        let caches: Vec<_> = entries.iter().filter(|entry| is_undeclared_cache(entry)).collect();
        if !caches.is_empty() {
            sentences
                .push("Declare these known caches before their rollout, so that they evict keys instead:".to_owned());
        }
        if !sentences.is_empty() {
            writeln!(page.out)?;
            page.write_wrapped(&sentences.join(" "), 0)?;
        }
        for cache in caches {
            let annotate = self.command.printer.format_kubectl("annotate", cache.subject.workload_ref());
            write_command(page, &format!("{annotate} {PURPOSE}=cache"))?;
        }
        Ok(())
    }

    fn write_total_and_remaining_steps(&self, page: &mut Page<'_>) -> io::Result<()> {
        let entries = self.list_workloads_by_progress();
        let mut counts: BTreeMap<Progress, usize> = BTreeMap::new();
        for entry in &entries {
            *counts.entry(entry.progress()).or_default() += 1;
        }
        let parts: Vec<String> =
            counts.iter().map(|(progress, count)| format!("{count} {}", progress.label())).collect();
        writeln!(page.out)?;
        page.write_wrapped(
            &format!("{}: {}.", format_count_with_noun(entries.len(), "workload"), parts.join(", ")),
            0,
        )?;
        if counts.contains_key(&Progress::AwaitsRollout) {
            page.write_wrapped("Until its rollout, a container that restarts can lose its maxmemory.", 0)?;
        }
        let steps = self.list_remaining_steps(&entries);
        let mut said = BTreeSet::new();
        write_steps(page, &steps, StepGroup::KeepsData, &mut said)?;
        write_steps(page, &steps, StepGroup::Other, &mut said)?;
        // A server that still lacks its maxmemory after `--apply --now` counts as failed.
        if let Some(count) = counts.get(&Progress::ToAdopt) {
            writeln!(page.out)?;
            page.write_wrapped(
                &format!("This adopts {} without a restart:", format_count_with_noun(*count, "workload")),
                0,
            )?;
            write_command(page, &self.format_apply_command())?;
        }
        write_steps(page, &steps, StepGroup::DeletesData, &mut said)
    }

    /// The components of a resource often share their step, which is then listed once.
    fn list_remaining_steps<'e>(
        &self,
        entries: &[&'e WorkloadAdoptionPlan],
    ) -> Vec<(&'e WorkloadAdoptionPlan, RemainingStep)> {
        let (mut steps, mut listed) = (Vec::new(), BTreeSet::new());
        for entry in entries {
            if let Some(step) = entry.find_remaining_step(&self.command, &self.entries)
                && listed.insert((ObjectRef::of(&entry.subject.stored), step.advice.clone()))
            {
                steps.push((*entry, step));
            }
        }
        steps
    }

    fn format_apply_command(&self) -> String {
        let subject = self.entries.first().map(|entry| &entry.subject);
        self.command.printer.format(&Command::Adopt(Adopt {
            memory: subject.and_then(|subject| subject.given_memory),
            allows_eviction: subject.is_some_and(|subject| subject.allows_eviction),
            ..Adopt::new(self.command.scope.clone(), AdoptAction::SetNow)
        }))
    }
}

/// Writes the steps of one group. `said` collects the hints that were given.
fn write_steps(
    page: &mut Page<'_>,
    steps: &[(&WorkloadAdoptionPlan, RemainingStep)],
    group: StepGroup,
    said: &mut BTreeSet<Hint>,
) -> io::Result<()> {
    let mut steps: Vec<_> = steps.iter().filter(|(_, step)| step.group == group).collect();
    // The bare commands follow the heading.
    steps.sort_by_key(|(_, step)| !step.advice.is_empty());
    let heading = match group {
        StepGroup::KeepsData => {
            Some("These rollouts make the maxmemory permanent. The data comes back from a volume or a master:")
        }
        StepGroup::Other => None,
        StepGroup::DeletesData => {
            Some("These steps delete data, or may. Until they are taken, their servers can run out of memory:")
        }
    };
    if let Some(heading) = heading.filter(|_| !steps.is_empty()) {
        writeln!(page.out)?;
        page.write_wrapped(heading, 0)?;
    }
    let mut previous = None;
    let mut steps = steps.into_iter().peekable();
    while let Some((entry, step)) = steps.next() {
        if !step.advice.is_empty() {
            if previous.replace(entry.progress()) != Some(entry.progress()) && heading.is_none() {
                writeln!(page.out)?;
            }
            let mut text = format!("{}: {}", ObjectRef::of(&entry.subject.stored), step.advice);
            let general: Vec<&str> =
                step.hints.iter().copied().filter(|hint| said.insert(*hint)).map(Hint::describe).collect();
            if !general.is_empty() {
                text = format!("{text}. {}", general.join(" "));
            }
            page.write_wrapped(&text, if heading.is_some() { 2 } else { 0 })?;
        }
        for line in &step.values {
            writeln!(page.out, "    {}", to_printable_line(line))?;
        }
        // The workloads of one release share their command.
        if steps.peek().is_none_or(|(_, next)| next.command != step.command) {
            step.command.iter().try_for_each(|command| write_command(page, command))?;
        }
    }
    Ok(())
}

/// A command is never wrapped, so that it can be copied.
fn write_command(page: &mut Page<'_>, command: &str) -> io::Result<()> {
    writeln!(page.out, "    {BOLD}{}{BOLD:#}", to_printable_line(command))
}

fn write_table(page: &mut Page<'_>, entries: &[&WorkloadAdoptionPlan]) -> io::Result<()> {
    let mut rows = vec![["NAMESPACE", "WORKLOAD", "DATA", "LIMIT", "MAXMEMORY", "STEP"].map(str::to_owned)];
    rows.extend(entries.iter().map(|entry| list_cells(entry).map(|cell| to_printable_line(&cell))));
    let mut widths = [0; 6];
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.len().max(*width);
        }
    }
    for (index, row) in rows.iter().enumerate() {
        let cells: Vec<String> = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        let style = if index == 0 { BOLD } else { Style::new() };
        writeln!(page.out, "{style}{}{style:#}", cells.join("  ").trim_end())?;
    }
    let scope = Scope { target: Some("KIND/NAME".to_owned()), ..Scope::namespace("NAMESPACE") };
    let command = Printer::default().format(&Command::Adopt(Adopt::new(scope, AdoptAction::Show)));
    page.write_wrapped(&format!("`{command}` shows the details of one workload."), 0)
}

/// Describes a workload by its most data, its lowest limit and its lowest maxmemory.
fn list_cells(entry: &WorkloadAdoptionPlan) -> [String; 6] {
    let WorkloadAdoptionPlan { subject, servers, decision, .. } = entry;
    let samples = || servers.iter().flat_map(|server| &server.info);
    let changes = entry.may_adopt_or_lacks_only_allow_eviction();
    let limit = servers.iter().map(|server| server.limit.unwrap_or(0)).min();
    let next_limit = servers.iter().filter_map(|server| subject.present_or_first_limit(server)).min();
    let maxmemory = samples().map(|sample| sample.maxmemory).min();
    let next_maxmemory = servers.iter().filter_map(|server| entry.planned_maxmemory(server)).min();
    let step = match (entry.progress(), decision.needed_limit) {
        (Progress::ToAdopt, _) if decision.step == AdoptionStep::AdoptAtRollout => "adopt at a rollout".to_owned(),
        (Progress::ToAdopt, _) => "adopt now".to_owned(),
        (Progress::AwaitsLimit, Some(needed)) => format!("needs a limit of {}", Quantity::of_bytes(needed)),
        (progress, _) => progress.label().to_owned(),
    };
    let name = subject.workload_ref();
    [
        name.namespace.clone(),
        format!("{}/{}", kubectl_short_kind(name), name.name),
        format_change(samples().map(|sample| sample.used_bytes).max(), None, size::format_mb_rounded_up),
        format_change(limit, next_limit.filter(|_| changes), |bytes| Quantity::of_bytes(bytes).to_string()),
        format_change(maxmemory, next_maxmemory.filter(|_| changes), size::format_redis_size),
        step,
    ]
}

fn format_change(present: Option<u64>, next: Option<u64>, format: fn(u64) -> String) -> String {
    let text = match present {
        None => "?".to_owned(),
        Some(0) => "none".to_owned(),
        Some(bytes) => format(bytes),
    };
    match next {
        Some(bytes) if next != present => format!("{text} -> {}", format(bytes)),
        _ => text,
    }
}
