//! What enforcing would do, for people: one line for each workload that would notice.

use std::collections::BTreeMap;
use std::io;

use super::impact::{side_effect_lines, write_memory};
use crate::kubernetes::capacity::NodeMemory;
use crate::kubernetes::printable;
use crate::report::RunReport;
use crate::report::page::{BOLD, Page, counted};
use crate::report::refusals::{Refusal, describe_by_rule, describe_total, offer_bounded};
use crate::report::rollout::LOWERED;
use crate::report::triage::adds_maxmemory;
use crate::rules::maxmemory::size;

/// The most workloads that one line names.
const MAX_NAMED: usize = 5;

/// The workloads that get a line of their own. The others are counted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Naming {
    /// All that would notice.
    All,
    /// Those whose rollout is denied or drifts, or whose Pods lose memory or a value, or fit no node.
    Denied,
}

impl Page<'_> {
    /// Writes them with what they add to the memory requests of namespaces and nodes; nothing where there are none to speak of.
    pub(super) fn rollouts(&mut self, report: &RunReport, naming: Naming) -> io::Result<()> {
        let rollouts = &report.rollouts;
        if !report.chosen_rules().is_empty() {
            return Ok(());
        }
        if let Some(refusals) = report.refusals.as_deref().filter(|_| !report.workloads.is_empty()) {
            self.refusals(refusals, report.workloads.len())?;
        }
        if rollouts.is_empty() {
            return Ok(());
        }
        writeln!(self.out, "{BOLD}If the policies are enforced, at the next rollout of{BOLD:#}")?;
        let mut unchanged = 0;
        let mut alike: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for rollout in rollouts.iter().filter(|rollout| !report.excluded.contains_key(&rollout.workload.namespace)) {
            let name = printable(&rollout.workload.to_string());
            let rules = if rollout.denied.is_empty() { &rollout.patched } else { &rollout.denied };
            let mut notes = report.side_effects.get(&rollout.workload).map(side_effect_lines).unwrap_or_default();
            if report.lowered.contains(&rollout.workload) {
                notes.push(LOWERED.to_owned());
            }
            if rules.is_empty() && notes.is_empty() {
                unchanged += 1;
                continue;
            }
            if naming == Naming::Denied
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
                self.wrapped(&printable(&note), 4)?;
            }
            if let Some(bytes) = rollout.exceeds_nodes {
                let bytes = size::rounded_up(bytes);
                writeln!(self.out, "    its Pods will wait for a larger node: each asks for {bytes} then")?;
            }
        }
        for (fate, names) in alike {
            let subject = if let [name] = names.as_slice() { name.clone() } else { counted(names.len(), "workload") };
            writeln!(self.out, "  {subject}: {fate}")?;
        }
        if unchanged > 0 {
            writeln!(self.out, "  {}: nothing changes", counted(unchanged, "workload"))?;
        }
        self.after_rollouts(report, naming)
    }

    /// Writes the workloads that could not be created anew, by rule.
    pub(super) fn refusals(&mut self, refusals: &[Refusal], workloads: usize) -> io::Result<()> {
        writeln!(self.out, "{BOLD}{}{BOLD:#}", describe_total(refusals, workloads))?;
        for line in describe_by_rule(refusals) {
            self.wrapped(&line, 2)?;
        }
        if let Some(offer) = offer_bounded(refusals) {
            self.wrapped(&offer, 2)?;
        }
        writeln!(self.out)
    }

    /// Writes what is left after all rollouts, and the memory that they add.
    fn after_rollouts(&mut self, report: &RunReport, naming: Naming) -> io::Result<()> {
        let RunReport { namespaces, nodes, .. } = report;
        for (namespace, why) in &report.excluded {
            self.wrapped(&format!("namespace {namespace}: nothing changes, as {why}"), 2)?;
        }
        self.without_maxmemory(report)?;
        write_memory(self, namespaces)?;
        let added = namespaces.iter().fold(0, |sum: i64, namespace| sum.saturating_add(namespace.added.bytes));
        if let Some(nodes) = nodes.filter(|nodes| added != 0 || nodes.left_after(0) < 0 || naming == Naming::All) {
            writeln!(self.out, "  {}", describe_nodes(nodes, added))?;
        }
        writeln!(self.out)
    }

    /// Counts the workloads that a rollout leaves without maxmemory, and advises `adopt` where it would help.
    fn without_maxmemory(&mut self, report: &RunReport) -> io::Result<()> {
        let without = report.rollouts.iter().filter(|rollout| rollout.stays_without_maxmemory);
        let (adoptable, others): (Vec<_>, Vec<_>) = without.partition(|rollout| {
            report.adoptable.get(&rollout.workload).into_iter().flatten().any(|rule| adds_maxmemory(rule))
        });
        if !adoptable.is_empty() {
            let fate = match adoptable.len() {
                1 => "1 running workload gets no maxmemory, because its data may not fit".to_owned(),
                count => format!("{count} running workloads get no maxmemory, because their data may not fit"),
            };
            self.wrapped(&format!("{fate}; `plimsoll adopt` measures it"), 2)?;
        }
        if !others.is_empty() {
            let names: Vec<String> = others.iter().take(MAX_NAMED).map(|one| one.workload.to_string()).collect();
            let more = if others.len() > MAX_NAMED { ", …" } else { "" };
            let verb = if others.len() == 1 { "stays" } else { "stay" };
            let staying = format!("{} {verb}", counted(others.len(), "workload"));
            self.wrapped(&format!("{staying} without maxmemory until you set it: {}{more}", names.join(", ")), 2)?;
        }
        Ok(())
    }
}

/// What the nodes have, and what is left of it once these bytes are requested too.
fn describe_nodes(nodes: NodeMemory, added: i64) -> String {
    let (has, asked) = (rounded_down(nodes.allocatable), size::rounded_up(nodes.requested));
    let left = nodes.left_after(added);
    let then = match u64::try_from(left) {
        Err(_) if nodes.left_after(0) < 0 => {
            let missing = format!("{} are missing already", size::rounded_up(nodes.left_after(0).unsigned_abs()));
            if added == 0 { missing } else { format!("{missing}, and {} then", size::rounded_up(left.unsigned_abs())) }
        }
        Ok(left) => format!("{} will be left", rounded_down(left)),
        Err(_) => format!("{} will be missing", size::rounded_up(left.unsigned_abs())),
    };
    format!("nodes that take Pods have {has}; {asked} requested now, {then}")
}

fn rounded_down(bytes: u64) -> String {
    format!("{}Mi", bytes >> 20)
}
