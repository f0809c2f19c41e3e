//! The details of one workload: its servers, the values of its next rollout, and the changes of this run.

use std::io;

use anstyle::Style;

use super::plan::{AdoptionPlan, WorkloadAdoptionPlan};
use super::rollout::{MaxmemoryAfterRollout, RolloutValue};
use super::server::QueriedServer;
use crate::kubernetes::{Quantity, to_printable_line};
use crate::report::Page;
use crate::rules::maxmemory::size;

const BOLD: Style = Style::new().bold();

impl AdoptionPlan {
    pub(super) fn write_workload_section(&self, page: &mut Page<'_>, entry: &WorkloadAdoptionPlan) -> io::Result<()> {
        let pod_name_width = entry.servers.iter().map(|server| server.pod.len()).max().unwrap_or(0);
        let name = to_printable_line(&entry.subject.workload_ref().to_string());
        writeln!(page.out, "{BOLD}{name}{BOLD:#}")?;
        if !self.is_undo && entry.find_remaining_step(&self.command, &self.entries).is_none() {
            page.write_wrapped(&entry.decision.message, 2)?;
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
