//! Prints the forecast for enforcing the policies: one line for each workload whose next rollout would be affected.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::impact::{format_side_effects, write_added_memory_requests};
use crate::kubernetes::capacity::NodeMemory;
use crate::kubernetes::to_printable_line;
use crate::report::RunReport;
use crate::report::page::{BOLD, Page, format_count_with_noun};
use crate::report::refusals::{
    DeniedCreation, RECREATION_RISK, describe_denied_creation_total, describe_denied_creations_by_rule,
};
use crate::report::rollout::REQUEST_LOWERED_MESSAGE;
use crate::rules::maxmemory::size;
use crate::rules::rule_adds_maxmemory;

/// The maximum number of workloads that one line lists by name.
const MAX_LISTED_WORKLOADS: usize = 5;

/// Selects the workloads that get their own line in the rollout forecast. The other workloads are only counted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RolloutsToList {
    /// Every workload whose next rollout is patched or denied.
    All,
    /// Only workloads whose rollout is denied or drifts from the manifest, or whose Pods lose memory or a value, or fit
    /// on no node.
    DeniedOrHarmful,
}

impl Page<'_> {
    /// Writes the forecast of each workload's next rollout, and the memory requests that the rollouts add to namespaces
    /// and nodes. Empty sections are omitted.
    pub(super) fn write_rollout_forecast(&mut self, report: &RunReport, listing: RolloutsToList) -> io::Result<()> {
        if !report.selected_rule_ids().is_empty() {
            return Ok(());
        }
        if let Some(refusals) = report.refusals.as_deref()
            && !report.workloads.is_empty()
        {
            self.write_creation_refusals(refusals, report.workloads.len())?;
            self.write_terraform_workloads(report)?;
        }
        if report.rollouts.is_empty() {
            return Ok(());
        }
        writeln!(self.out, "{BOLD}If the policies are enforced, at the next rollout of{BOLD:#}")?;
        self.write_rollout_outcomes(report, listing)?;
        self.write_state_after_rollouts(report, listing)
    }

    /// Names the workloads that Terraform can't create as they are, whether the webhook refuses or patches them.
    fn write_terraform_workloads(&mut self, report: &RunReport) -> io::Result<()> {
        let mut names = Vec::new();
        for (checked, assessment) in report.list_workloads_with_risk() {
            let creation = report.creations.get(&checked.workload.object);
            let is_affected =
                creation.is_some_and(|creation| !creation.denied.is_empty() || !creation.patched.is_empty());
            if assessment.memory_plan.is_terraform_manifest && is_affected {
                names.push(checked.workload.object.to_string());
            }
        }
        if names.is_empty() {
            return Ok(());
        }
        writeln!(self.out, "{BOLD}Terraform's kubernetes_manifest fails on a patched object{BOLD:#}")?;
        let advice = "Write Plimsoll's values into these manifests before you enforce (docs/tools.md#terraform)";
        self.write_wrapped(&to_printable_line(&format!("{advice}: {}", names.join(", "))), 2)?;
        writeln!(self.out)
    }

    /// Writes the outcome of each rollout that `listing` selects, and counts the other rollouts by outcome.
    fn write_rollout_outcomes(&mut self, report: &RunReport, listing: RolloutsToList) -> io::Result<()> {
        let rollouts = &report.rollouts;
        let mut unchanged = 0;
        let mut alike: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for rollout in rollouts.iter().filter(|rollout| !report.excluded.contains_key(&rollout.workload.namespace)) {
            let name = to_printable_line(&rollout.workload.to_string());
            let rules = if rollout.denied.is_empty() { &rollout.patched } else { &rollout.denied };
            let mut notes = report.side_effects.get(&rollout.workload).map(format_side_effects).unwrap_or_default();
            if report.lowered.contains(&rollout.workload) {
                notes.push(REQUEST_LOWERED_MESSAGE.to_owned());
            }
            if rules.is_empty() && notes.is_empty() {
                unchanged += 1;
                continue;
            }
            if listing == RolloutsToList::DeniedOrHarmful
                && rollout.denied.is_empty()
                && notes.is_empty()
                && rollout.exceeds_nodes.is_none()
            {
                alike.entry(format!("patched by {}", rules.join(", "))).or_default().push(name);
                continue;
            }
            if rules.is_empty() {
                writeln!(self.out, "  {name}: patched")?;
            } else {
                writeln!(self.out, "  {name}: {} by {}", rollout.outcome(), rules.join(", "))?;
            }
            for note in notes {
                self.write_wrapped(&to_printable_line(&note), 4)?;
            }
            if let Some(bytes) = rollout.exceeds_nodes {
                let bytes = size::format_mi_rounded_up(bytes);
                writeln!(self.out, "    its Pods will wait for a larger node: each asks for {bytes} then")?;
            }
        }
        for (outcome, names) in alike {
            let subject = if let [name] = names.as_slice() {
                name.clone()
            } else {
                format_count_with_noun(names.len(), "workload")
            };
            writeln!(self.out, "  {subject}: {outcome}")?;
        }
        if unchanged > 0 {
            writeln!(self.out, "  {}: nothing changes", format_count_with_noun(unchanged, "workload"))?;
        }
        Ok(())
    }

    /// Writes the workloads that the webhook would refuse if they were created again, grouped by rule.
    pub(super) fn write_creation_refusals(
        &mut self,
        refusals: &[DeniedCreation],
        workload_count: usize,
    ) -> io::Result<()> {
        writeln!(self.out, "{BOLD}{}{BOLD:#}", describe_denied_creation_total(refusals, workload_count))?;
        for line in describe_denied_creations_by_rule(refusals) {
            self.write_wrapped(&line, 2)?;
        }
        if !refusals.is_empty() {
            self.write_wrapped(RECREATION_RISK, 2)?;
        }
        writeln!(self.out)
    }

    /// Writes the state after all rollouts: excluded namespaces, workloads still without maxmemory, and added memory
    /// requests.
    fn write_state_after_rollouts(&mut self, report: &RunReport, listing: RolloutsToList) -> io::Result<()> {
        let RunReport { namespaces, nodes, .. } = report;
        for (namespace, why) in &report.excluded {
            self.write_wrapped(&format!("namespace {namespace}: nothing changes, as {why}"), 2)?;
        }
        self.write_workloads_still_without_maxmemory(report)?;
        write_added_memory_requests(self, namespaces)?;
        let added = namespaces.iter().fold(0, |sum: i64, namespace| sum.saturating_add(namespace.added.bytes));
        if let Some(nodes) = nodes.filter(|nodes| {
            added != 0 || nodes.unrequested_cluster_bytes_after_adding_requests(0) < 0 || listing == RolloutsToList::All
        }) {
            writeln!(self.out, "  {}", describe_node_memory(nodes, added))?;
        }
        writeln!(self.out)
    }

    /// Writes the number of workloads that still lack a maxmemory after a rollout, and suggests `adopt` if that would
    /// help.
    fn write_workloads_still_without_maxmemory(&mut self, report: &RunReport) -> io::Result<()> {
        let without = report.rollouts.iter().filter(|rollout| rollout.stays_without_maxmemory);
        let mut needs_no_limit = BTreeSet::new();
        for (checked, assessment) in report.list_workloads_with_risk() {
            if checked.workload.operator.is_none() || assessment.memory_plan.late_start.is_some() {
                needs_no_limit.insert(&checked.workload.object);
            }
        }
        let (adoptable, others): (Vec<_>, Vec<_>) = without.partition(|rollout| {
            needs_no_limit.contains(&rollout.workload)
                || report.adoptable.get(&rollout.workload).into_iter().flatten().any(|rule| rule_adds_maxmemory(rule))
        });
        if !adoptable.is_empty() {
            let outcome = match adoptable.len() {
                1 => "1 running workload gets no maxmemory, because its data may not fit".to_owned(),
                count => format!("{count} running workloads get no maxmemory, because their data may not fit"),
            };
            self.write_wrapped(&format!("{outcome}; `plimsoll adopt` measures it"), 2)?;
        }
        if !others.is_empty() {
            let names: Vec<String> =
                others.iter().take(MAX_LISTED_WORKLOADS).map(|rollout| rollout.workload.to_string()).collect();
            let more = if others.len() > MAX_LISTED_WORKLOADS { ", …" } else { "" };
            let verb = if others.len() == 1 { "stays" } else { "stay" };
            let staying = format!("{} {verb}", format_count_with_noun(others.len(), "workload"));
            self.write_wrapped(
                &format!("{staying} without maxmemory until you set it: {}{more}", names.join(", ")),
                2,
            )?;
        }
        Ok(())
    }
}

/// Describes the allocatable memory of the nodes, and how much remains once `added_bytes` are requested too.
fn describe_node_memory(nodes: NodeMemory, added_bytes: i64) -> String {
    let (allocatable, requested) =
        (format_mebibytes_rounded_down(nodes.allocatable), size::format_mi_rounded_up(nodes.requested));
    let remaining = nodes.unrequested_cluster_bytes_after_adding_requests(added_bytes);
    let outlook = match u64::try_from(remaining) {
        Err(_) if nodes.unrequested_cluster_bytes_after_adding_requests(0) < 0 => {
            let missing = format!(
                "{} are missing already",
                size::format_mi_rounded_up(nodes.unrequested_cluster_bytes_after_adding_requests(0).unsigned_abs())
            );
            if added_bytes == 0 {
                missing
            } else {
                format!("{missing}, and {} then", size::format_mi_rounded_up(remaining.unsigned_abs()))
            }
        }
        Ok(remaining) => format!("{} will be left", format_mebibytes_rounded_down(remaining)),
        Err(_) => format!("{} will be missing", size::format_mi_rounded_up(remaining.unsigned_abs())),
    };
    format!("nodes that take Pods have {allocatable}; {requested} requested now, {outlook}")
}

fn format_mebibytes_rounded_down(bytes: u64) -> String {
    format!("{}Mi", bytes >> 20)
}
