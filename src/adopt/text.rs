//! The text output of `adopt`: each workload with its next step and its servers, then a summary and shared notes.

use std::collections::BTreeMap;
use std::io;

use anstyle::Style;

use super::decide::AdoptionStep;
use super::notes::{format_note_if_undo_leaves_maxmemory, list_notes_on_restart_rollout_and_eviction};
use super::plan::{AdoptionPlan, WorkloadAdoptionPlan};
use super::rollout::{MaxmemoryAfterRollout, RolloutValue};
use super::server::QueriedServer;
use crate::kubernetes::{Quantity, to_printable_line};
use crate::report::{Page, ToText, format_count_with_noun};
use crate::rules::maxmemory::size;

const BOLD: Style = Style::new().bold();
/// The most workloads that a closing note lists by name. For more, the note gives only their number.
const MAX_WORKLOADS_NAMED_IN_NOTE: usize = 3;

impl ToText for AdoptionPlan {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        let entries = self.list_workloads_sorted_by_step();
        if entries.is_empty() {
            let none = if self.is_undo { "No workload has an adoption to undo." } else { "No Redis server was found." };
            return page.write_wrapped(none, 0);
        }
        let servers = entries.iter().flat_map(|entry| &entry.servers);
        let pod_name_width = servers.map(|server| server.pod.len()).max().unwrap_or(0);
        for entry in &entries {
            self.write_workload_section(page, entry, pod_name_width)?;
        }
        let command = self.command.for_same_workloads();
        if !self.is_undo {
            writeln!(page.out)?;
            page.write_wrapped(&format_summary_line(&entries), 0)?;
        }
        let mut notes: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for entry in &entries {
            let entry_notes = if self.is_undo {
                Vec::from_iter(format_note_if_undo_leaves_maxmemory(entry, &command))
            } else {
                list_notes_on_restart_rollout_and_eviction(entry, &command)
            };
            for note in entry_notes {
                notes.entry(note).or_default().push(entry.subject.workload_ref().to_string());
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
        Ok(())
    }
}

impl AdoptionPlan {
    fn write_workload_section(
        &self,
        page: &mut Page<'_>,
        entry: &WorkloadAdoptionPlan,
        pod_name_width: usize,
    ) -> io::Result<()> {
        let name = to_printable_line(&entry.subject.workload_ref().to_string());
        let heading = format!("{BOLD}{name}{BOLD:#}: {}", to_printable_line(&entry.decision.message));
        if !self.is_undo && page.fits_terminal_width(&heading) {
            writeln!(page.out, "{heading}")?;
        } else {
            writeln!(page.out, "{BOLD}{name}{BOLD:#}")?;
            if !self.is_undo {
                page.write_wrapped(&entry.decision.message, 2)?;
            }
        }
        for server in &entry.servers {
            writeln!(
                page.out,
                "  {:pod_name_width$}  {}",
                to_printable_line(&server.pod),
                to_printable_line(&self.format_server_memory_line(entry, server))
            )?;
        }
        if !self.is_undo && entry.may_adopt_or_lacks_only_allow_eviction() && !entry.subject.rollout.changes.is_empty()
        {
            page.write_wrapped(&format_values_written_at_rollout(entry), 2)?;
        }
        if !entry.changes.is_empty() {
            page.write_wrapped(&format!("done: {}", entry.changes.join("; ")), 2)?;
        }
        for (label, lines) in [("skipped", &entry.skipped), ("failed", &entry.failures)] {
            for line in lines {
                page.write_wrapped(&format!("{label}: {line}"), 2)?;
            }
        }
        if self.is_undo { Ok(()) } else { self.write_next_step(page, entry) }
    }

    fn write_next_step(&self, page: &mut Page<'_>, entry: &WorkloadAdoptionPlan) -> io::Result<()> {
        for line in entry.list_maxmemory_edits_user_must_make_in_manifest() {
            let place =
                entry.subject.workload.gitops.map_or("to keep it".to_owned(), |tool| format!("in Git ({tool})"));
            page.write_wrapped(&format!("{place}: {line}"), 2)?;
        }
        if let Some(effect) = entry.describe_restart().or_else(|| entry.describe_loss_after_adoption()) {
            page.write_wrapped(&format!("a rollout {effect}"), 2)?;
        }
        if let Some(command) = entry.format_resize_command(&self.command) {
            let how = if entry.can_resize_running_servers() {
                "this needs no restart:"
            } else {
                "run this in the folder of its manifests, and deploy them:"
            };
            page.write_wrapped(how, 2)?;
            writeln!(page.out, "    {BOLD}{}{BOLD:#}", to_printable_line(&command))?;
            if let Some(command) = entry.format_resize_without_manifests(&self.command) {
                page.write_wrapped(
                    "or run this if it has no manifests. Check first that its node and its quota have room for the \
                     new request, or it stays down. Deploying the old limit again could kill it:",
                    2,
                )?;
                writeln!(page.out, "    {BOLD}{}{BOLD:#}", to_printable_line(&command))?;
            }
        }
        Ok(())
    }

    fn format_server_memory_line(&self, entry: &WorkloadAdoptionPlan, server: &QueriedServer) -> String {
        let limit = entry
            .subject
            .lower_of_running_and_template_memory_limit(server)
            .map_or("none".to_owned(), |bytes| Quantity::of_bytes(bytes).to_string());
        let container = if entry.subject.workload.servers().count() > 1 {
            format!("  ({})", server.container)
        } else {
            String::new()
        };
        let Ok(sample) = &server.info else {
            return format!("data {:>6}  peak {:>6}  limit {limit:>6}{container}", "?", "?");
        };
        let mut maxmemory =
            if sample.maxmemory == 0 { "none".to_owned() } else { size::format_redis_size(sample.maxmemory) };
        match entry.planned_maxmemory(server).filter(|bytes| *bytes != sample.maxmemory && !self.is_undo) {
            Some(bytes) if entry.does_decision_allow_setting_maxmemory_on(server) => {
                maxmemory = format!("{maxmemory} -> {}", size::format_redis_size(bytes));
            }
            Some(bytes) => maxmemory = format!("{maxmemory} (would be {})", size::format_redis_size(bytes)),
            None => {}
        }
        let (data, peak) =
            (size::format_mb_rounded_up(sample.used_bytes), size::format_mb_rounded_up(sample.peak_bytes));
        let role = if sample.is_replica { "  replica" } else { "" };
        format!(
            "data {data:>6}  peak {peak:>6}  limit {limit:>6}  maxmemory {maxmemory}  {}{role}{container}",
            sample.eviction_policy
        )
    }
}

fn format_summary_line(entries: &[&WorkloadAdoptionPlan]) -> String {
    let groups: [(&[AdoptionStep], &str); 8] = [
        (&[AdoptionStep::AdoptNow, AdoptionStep::AdoptAtRollout], "to adopt"),
        (&[AdoptionStep::AdoptedWithMaxmemoryPending], "adopted but not yet bounded"),
        (&[AdoptionStep::NeedsAllowEvictionFlag], "waiting for --allow-eviction"),
        (&[AdoptionStep::RaiseLimit, AdoptionStep::NeedsLimit], "waiting for a limit"),
        (&[AdoptionStep::NeedsManualConfiguration], "to configure"),
        (&[AdoptionStep::CannotMeasure], "skipped"),
        (&[AdoptionStep::Excluded], "left alone"),
        (&[AdoptionStep::Adopted, AdoptionStep::HasUserSetMaxmemory], "bounded"),
    ];
    let mut parts = Vec::new();
    for (steps, label) in groups {
        let count = entries.iter().filter(|entry| steps.contains(&entry.decision.step)).count();
        if count > 0 {
            parts.push(format!("{count} {label}"));
        }
    }
    let can_adopt_now =
        entries.iter().any(|entry| entry.decision.step == AdoptionStep::AdoptNow && entry.failures.is_empty());
    let hint =
        if can_adopt_now { " With --apply --now, those that fit get their maxmemory without a restart." } else { "" };
    let shown = entries.iter().filter(|entry| entry.may_adopt_or_lacks_only_allow_eviction());
    let requests =
        match shown.map(|entry| entry.memory_request_added_at_rollout_for_all_pods()).fold(0, u64::saturating_add) {
            0 => String::new(),
            bytes => {
                format!(
                    " After adoption, the next rollouts raise memory requests by {} in all.",
                    size::format_mi_rounded_up(bytes)
                )
            }
        };
    format!("{}: {}.{hint}{requests}", format_count_with_noun(entries.len(), "workload"), parts.join(", "))
}

/// Returns one line of text that lists the values that the webhook writes at the next rollout.
fn format_values_written_at_rollout(entry: &WorkloadAdoptionPlan) -> String {
    let rollout = &entry.subject.rollout;
    let mut values = Vec::new();
    for RolloutValue { container, setting, value } in &rollout.changes {
        let place = if entry.subject.workload.redis_containers().count() > 1 {
            format!(" ({container})")
        } else {
            String::new()
        };
        let value = if value.is_empty() { "\"\"" } else { value };
        values.push(format!("{setting} {value}{place}"));
    }
    let verb = if matches!(rollout.outlook, MaxmemoryAfterRollout::Unknown(_)) { "may write" } else { "writes" };
    format!("the next rollout {verb}: {}", values.join(", "))
}
