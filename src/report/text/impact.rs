//! The text output of `policy impact`, which shows only the differences between the old and the new policies.

use std::io;

use crate::impact::{
    ImpactSummary, MemoryQuota, NamespaceMemoryImpact, OwnedValueSideEffects, PolicyImpact, QuotaRemainder,
    RuleChanges, UnderBothPolicies, WorkloadImpact,
};
use crate::kubernetes::to_printable_line;
use crate::report::format::ToText;
use crate::report::page::{Page, format_count_with_noun};
use crate::rules::maxmemory::size;

impl ToText for PolicyImpact {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        let UnderBothPolicies { old, new } = &self.policies;
        let workloads = format_count_with_noun(self.workloads.len(), "Redis workload");
        let namespace = self.scope.as_ref().map(|scope| scope.namespace.as_deref().map(to_printable_line));
        let scope = match &namespace {
            Some(Some(name)) => format!(" of namespace {name}"),
            Some(None) => " of all namespaces".to_owned(),
            None => String::new(),
        };
        writeln!(
            page.out,
            "{new} instead of {old}: {workloads} in {}{scope}",
            format_count_with_noun(self.object_count, "object")
        )?;
        let mut unchanged = 0;
        for workload in &self.workloads {
            let lines = WorkloadImpactLines::new(workload);
            if lines.is_empty() {
                unchanged += 1;
                continue;
            }
            writeln!(
                page.out,
                "\n{} (policy {})",
                to_printable_line(&workload.object.to_string()),
                workload.policy.new
            )?;
            lines.write(page)?;
        }
        if unchanged > 0 {
            writeln!(page.out, "\n{}: as before", format_count_with_noun(unchanged, "workload"))?;
        }
        write_added_memory_requests(page, &self.namespaces)?;
        write_summary(page, &ImpactSummary::from_workload_impacts(&self.workloads))?;
        match namespace.flatten() {
            Some(name) => writeln!(page.out, "Only namespace {name} was read; `-A` reads all."),
            None => Ok(()),
        }
    }
}

/// The output lines for one workload: the effects on its creation, on its next rollout and on its Pods.
struct WorkloadImpactLines {
    create: Vec<String>,
    rollout: Vec<String>,
    changes: Vec<String>,
}

impl WorkloadImpactLines {
    fn new(workload: &WorkloadImpact) -> Self {
        let rollout = workload.rollout.as_ref().map(RuleChanges::from_old_and_new_outcome);
        let mut rollout = rollout.as_ref().map(format_rule_changes).unwrap_or_default();
        rollout.extend(format_side_effects(&workload.owned_values_lost_or_moved_at_rollout()));
        let changes = workload.list_spec_pointers_new_policy_changes_at_rollout();
        Self {
            create: format_rule_changes(&RuleChanges::from_old_and_new_outcome(&workload.create)),
            rollout,
            changes: changes.iter().map(|path| workload.format_pointer_for_display(path)).collect(),
        }
    }

    fn is_empty(&self) -> bool {
        self.create.is_empty() && self.rollout.is_empty() && self.changes.is_empty()
    }

    fn write(&self, page: &mut Page<'_>) -> io::Result<()> {
        let parts = [("created anew", &self.create), ("next rollout", &self.rollout), ("Pods change", &self.changes)];
        for (head, lines) in parts {
            for (index, line) in lines.iter().enumerate() {
                writeln!(page.out, "  {:<12}  {}", if index == 0 { head } else { "" }, to_printable_line(line))?;
            }
        }
        Ok(())
    }
}

/// Returns one line for each kind of change, such as `denied: RULE` or `no longer warned: RULE`.
fn format_rule_changes(changes: &RuleChanges) -> Vec<String> {
    let named = [
        ("denied", &changes.denied),
        ("patched", &changes.patched),
        ("warned", &changes.warned),
        ("no longer denied", &changes.no_longer_denied),
        ("no longer patched", &changes.no_longer_patched),
        ("no longer warned", &changes.no_longer_warned),
    ];
    let mut lines = Vec::new();
    for (label, rules) in named {
        if !rules.is_empty() {
            lines.push(format!("{label}: {}", rules.join(", ")));
        }
    }
    if changes.unsettled {
        lines.push("not patched: its fixes do not settle".to_owned());
    }
    lines
}

pub(super) fn format_side_effects(effects: &OwnedValueSideEffects) -> Vec<String> {
    let mut lines = Vec::new();
    if effects.drifts {
        lines.push("drifts from its manifest: Plimsoll's values move from the plan into the Pod template".to_owned());
    }
    if !effects.lost.is_empty() {
        let names: Vec<&str> = effects.lost.iter().map(String::as_str).collect();
        lines.push(format!("loses what Plimsoll wrote: {}", names.join(", ")));
    }
    lines
}

fn write_summary(page: &mut Page<'_>, summary: &ImpactSummary) -> io::Result<()> {
    let pods = match summary.changed_at_rollout {
        0 => "no Pods".to_owned(),
        changed => format!("the Pods of {}", format_count_with_noun(changed, "workload")),
    };
    writeln!(
        page.out,
        "\nNew: {} denied when created, {} at the next rollout; {} patched when created;\n\
         {pods} change at the next rollout; {} warned.\n\
         Nothing restarts by a policy alone: running Pods stay until their next rollout.",
        summary.denied, summary.denied_at_rollout, summary.patched, summary.warned
    )?;
    let ImpactSummary { drifting, losing_values, .. } = *summary;
    if drifting + losing_values > 0 {
        writeln!(
            page.out,
            "At that rollout {drifting} will drift, and {losing_values} will lose values that Plimsoll wrote."
        )?;
    }
    let (given, without) = (summary.given_maxmemory, summary.still_without_maxmemory);
    if given + without == 0 {
        return Ok(());
    }
    let (gets, its) = if given == 1 { ("gets", "its") } else { ("get", "their") };
    let stay = if without == 1 { "stays" } else { "stay" };
    let given = format_count_with_noun(given, "existing server");
    writeln!(
        page.out,
        "{given} {gets} a maxmemory at {its} next rollout, {without} {stay} without (spec.maxmemory.existing)."
    )
}

pub(super) fn write_added_memory_requests(page: &mut Page<'_>, namespaces: &[NamespaceMemoryImpact]) -> io::Result<()> {
    if namespaces.is_empty() {
        return Ok(());
    }
    writeln!(page.out, "\nMemory requests, once all are rolled out")?;
    let mut assumes_no_default_class = false;
    for memory in namespaces {
        let namespace = if memory.namespace.is_empty() { "(no namespace)" } else { &memory.namespace };
        let nodes = match memory.added.each_node {
            0 => String::new(),
            amount => format!(", {} of it for each node (counted once)", format_signed_size(amount)),
        };
        writeln!(page.out, "  {}  {}{nodes}", to_printable_line(namespace), format_signed_size(memory.added.bytes))?;
        for quota in &memory.quotas {
            writeln!(page.out, "    {}", to_printable_line(&describe_quota(quota)))?;
            assumes_no_default_class |=
                quota.remaining.as_ref().is_ok_and(|remaining| remaining.assumes_no_default_class);
        }
    }
    if assumes_no_default_class {
        writeln!(
            page.out,
            "  Pods that name no PriorityClass are taken to have none: {}.",
            QuotaRemainder::NO_DEFAULT_PRIORITY_CLASS
        )?;
    }
    Ok(())
}

fn describe_quota(quota: &MemoryQuota) -> String {
    let hard = format!("quota {} of {}", quota.name, size::format_quantity(quota.hard));
    let remaining = match &quota.remaining {
        Ok(remaining) => remaining,
        Err(why) => return format!("{hard}: can't be counted, since {why}"),
    };
    let scopes =
        if remaining.scopes.is_empty() { String::new() } else { format!(" ({})", remaining.scopes.join("; ")) };
    let bytes = size::format_quantity(remaining.bytes.unsigned_abs());
    let bytes = if remaining.bytes < 0 { format!("exceeded by {bytes}") } else { format!("{bytes} left") };
    let nodes = match remaining.each_node {
        0 => String::new(),
        amount => format!(" with one node, {} for each node more", format_signed_size(amount.saturating_neg())),
    };
    format!("{hard}{scopes}: {bytes}{nodes}")
}

/// Formats a number of bytes as a quantity with a leading `+` or `-`.
fn format_signed_size(bytes: i64) -> String {
    format!("{}{}", if bytes < 0 { '-' } else { '+' }, size::format_quantity(bytes.unsigned_abs()))
}
