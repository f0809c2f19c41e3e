//! Prints the human-readable summary of a `fix` run.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;

use anstyle::Style;

use super::cause::format_stream_command;
use super::held::{FixCommandLine, write_held_servers};
use super::left::{UnfixedFinding, write_unfixed_by_workload, write_unfixed_grouped_by_advice};
use super::plan::AppliedFileFix;
use super::run::FixRunOutcome;
use super::server::{AmbiguousServers, Instance, list_instances};
use super::verdict::RolloutEffect;
use super::waiting::ServerAwaitingLimit;
use super::withheld::{FileFixRisk, WithheldRiskyFix};
use crate::engine::FixTrust;
use crate::kubernetes::to_printable_line;
use crate::patch::stages::is_missing_limit;
use crate::report::{Page, format_count_with_noun};
use crate::rules::maxmemory::size;
use crate::rules::{Edit, FixSideEffect, MAXMEMORY_POLICY};

const BOLD: Style = Style::new().bold();

/// Selects between "Fixed" for fixes that were written and "Would fix" for a dry run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SummaryTense {
    Fixed,
    WouldFix,
}

/// Writes what the run has done, and then what it holds back.
pub(crate) fn write_summary(
    page: &mut Page<'_>,
    outcome: &FixRunOutcome,
    command: &FixCommandLine,
    tense: SummaryTense,
) -> io::Result<()> {
    // The way on is all that a run has to tell if it holds everything back.
    let is_all_held = outcome.applied.is_empty() && outcome.unfixed.iter().any(UnfixedFinding::is_held_back);
    let counts_rest = is_all_held && !command.shows_details;
    if command.follows_advice && !command.shows_details {
        write_rules_by_workload(page, outcome)?;
    } else {
        write_each_fix(page, outcome)?;
        if !counts_rest {
            write_withheld_fixes(page, &outcome.withheld)?;
        }
    }
    for server in &outcome.waiting {
        if server.ignores_memory_option || command.shows_details || !command.follows_advice {
            write_server_awaiting_limit(page, server)?;
        }
    }
    outcome.over_quota.iter().try_for_each(|sentence| page.write_wrapped(sentence, 0))?;
    write_totals(page, outcome, tense)?;
    if command.shows_details {
        write_unfixed_by_workload(page, &outcome.unfixed)?;
    } else if counts_rest {
        write_rules_left(page, outcome)?;
    } else {
        if command.follows_advice && !(outcome.applied.is_empty() && outcome.unfixed.is_empty()) {
            page.write_wrapped("--details shows costs, and the lines for decisions.", 0)?;
        }
        write_unfixed_grouped_by_advice(page, &outcome.unfixed)?;
    }
    write_changes_best_left(page, &outcome.unfixed)?;
    write_held_servers(page, outcome, command)
}

fn write_changes_best_left(page: &mut Page<'_>, unfixed: &[UnfixedFinding]) -> io::Result<()> {
    let left = unfixed.iter().filter(|finding| finding.is_best_left());
    let rules = Vec::from_iter(left.map(|finding| finding.rule.as_str()).collect::<BTreeSet<_>>()).join(", ");
    if rules.is_empty() {
        return Ok(());
    }
    let reason = "the API server refuses that update, and `check` passes without it";
    page.write_wrapped(&format!("Only --new writes {rules}: {reason}."), 0)
}

/// Names the rules that are left to the user, apart from those that a printed command writes.
fn write_rules_left(page: &mut Page<'_>, outcome: &FixRunOutcome) -> io::Result<()> {
    let mut rules: BTreeSet<&str> = outcome.withheld.iter().map(|fix| fix.rule.as_str()).collect();
    for unfixed in outcome.unfixed.iter().filter(|unfixed| !unfixed.is_held_back()) {
        if !outcome.next_runs.0.get(&unfixed.server).is_some_and(|run| run.writes_rule(&unfixed.rule)) {
            rules.insert(&unfixed.rule);
        }
    }
    if rules.is_empty() {
        return Ok(());
    }
    page.write_wrapped(&format!("--details shows what is left to you: {}.", Vec::from_iter(rules).join(", ")), 0)
}

/// Writes each fix under the names of the servers that it reaches.
fn write_each_fix(page: &mut Page<'_>, outcome: &FixRunOutcome) -> io::Result<()> {
    let FixRunOutcome {
        applied,
        manual_fixes: by_hand,
        fixes_under_deployer_patches: patched,
        fixes_in_refused_files: in_refused,
        ambiguous,
        ..
    } = outcome;
    for fixes in applied.chunk_by(belong_to_same_workload) {
        write_workload_fixes(page, fixes, "", ambiguous)?;
    }
    for fixes in in_refused.chunk_by(belong_to_same_workload) {
        write_workload_fixes(page, fixes, "not fixed: in ", ambiguous)?;
    }
    for fixes in by_hand.chunk_by(belong_to_same_workload) {
        write_workload_fixes(page, fixes, "not fixed: rendered from ", ambiguous)?;
    }
    outcome.unproved_patches.iter().try_for_each(|patch| patch.write_for_pasting(page))?;
    for fixes in patched.chunk_by(belong_to_same_workload) {
        write_workload_fixes(page, fixes, "not fixed: patched at deployment, from ", ambiguous)?;
    }
    outcome.unwritten.iter().try_for_each(|release| release.write_reasons_and_values_to_paste(page))
}

/// Writes the rules of each workload's fixes, with the most serious effect first.
fn write_rules_by_workload(page: &mut Page<'_>, outcome: &FixRunOutcome) -> io::Result<()> {
    let FixRunOutcome {
        applied,
        manual_fixes: by_hand,
        fixes_under_deployer_patches: patched,
        fixes_in_refused_files: in_refused,
        ..
    } = outcome;
    let lists = [(applied, "fixes"), (in_refused, "not fixed:"), (by_hand, "not fixed:"), (patched, "not fixed:")];
    for (list, label) in lists {
        let mut workloads: Vec<&[AppliedFileFix]> = list.chunk_by(belong_to_same_workload).collect();
        workloads.sort_by_key(|fixes| Reverse(find_most_serious_effect(fixes)));
        for fixes in workloads {
            let Some(AppliedFileFix { file, .. }) = fixes.first() else { continue };
            for (Instance { title, namespace }, effect) in list_reached_instances(fixes, &outcome.ambiguous) {
                let result = effect.map_or(String::new(), |effect| format!(": applying this {}", effect.description));
                page.write_wrapped(&format!("{title} in {file}{result}"), 0)?;
                write_memory_check(page, effect, &namespace)?;
            }
            let rules: BTreeSet<&str> = fixes.iter().map(|fix| fix.fixable.label()).collect();
            page.write_wrapped(&format!("{label} {}", Vec::from_iter(rules).join(", ")), 2)?;
        }
    }
    if lists.iter().any(|(list, _)| !list.is_empty()) {
        writeln!(page.out)?;
    }
    outcome.unwritten.iter().try_for_each(|release| release.write_reasons_and_values_to_paste(page))
}

fn find_most_serious_effect(fixes: &[AppliedFileFix]) -> Option<&RolloutEffect> {
    fixes.iter().flat_map(|applied| applied.servers.values().flatten()).max()
}

/// Lists each running copy of the servers that `fixes` reach, which are the same for all of them. Fixes that reach no
/// file have only their workload.
fn list_reached_instances<'a>(
    fixes: &'a [AppliedFileFix],
    ambiguous: &AmbiguousServers,
) -> Vec<(Instance, Option<&'a RolloutEffect>)> {
    let Some(first) = fixes.first() else { return Vec::new() };
    let mut instances = Vec::new();
    for (server, effect) in &first.servers {
        instances.extend(list_instances(server, ambiguous).into_iter().map(|instance| (instance, effect.as_ref())));
    }
    if instances.is_empty() {
        let workload = &first.fixable.finding.workload;
        instances.push((Instance { title: workload.to_string(), namespace: workload.namespace.clone() }, None));
    }
    instances
}

fn write_memory_check(page: &mut Page<'_>, effect: Option<&RolloutEffect>, namespace: &str) -> io::Result<()> {
    match effect.and_then(|effect| effect.memory_check.as_ref()) {
        Some(check) => check.write_for_written_edit(page, namespace),
        None => Ok(()),
    }
}

fn sets_memory_limit(applied: &AppliedFileFix) -> bool {
    let mut edits = applied.chosen.edits.iter();
    edits.any(|edit| matches!(edit, Edit::Set { at, .. } if at.as_str().ends_with("/limits/memory")))
}

fn sets_memory_limit_or_maxmemory(applied: &AppliedFileFix) -> bool {
    is_missing_limit(&applied.fixable.finding)
        || applied
            .chosen
            .edits
            .iter()
            .any(|edit| matches!(edit, Edit::Directive { name, .. } if name == size::MAXMEMORY))
}

fn write_totals(page: &mut Page<'_>, outcome: &FixRunOutcome, tense: SummaryTense) -> io::Result<()> {
    let FixRunOutcome {
        applied,
        manual_fixes: by_hand,
        fixes_under_deployer_patches: patched,
        skipped_unsafe_count: unsafe_left,
        ..
    } = outcome;
    let total = describe_fixed_total(outcome, tense);
    let large_steps = outcome.withheld.iter().filter(|fix| matches!(fix.risk, FileFixRisk::LargeStep(_))).count();
    let more = match unsafe_left + large_steps {
        // A restart that is held back would hold back the unsafe fixes too.
        _ if applied.is_empty() && !outcome.unfixed.is_empty() => String::new(),
        0 => String::new(),
        count => format!(" --unsafe would fix {count} more."),
    };
    page.write_wrapped(&format!("{total}{more}"), 0)?;
    let awaiting_size = outcome.waiting.iter().filter(|server| server.blocker.is_none());
    let findings: usize = awaiting_size.map(|server| server.rules.len()).sum();
    if findings > 0 {
        let (count, verb) = (format_count_with_noun(findings, "finding"), if findings == 1 { "waits" } else { "wait" });
        let advice = "give one with --memory. `plimsoll size --data 300mb` computes it from the size of the data";
        page.write_wrapped(&format!("{count} {verb} for a memory limit: {advice}."), 0)?;
    }
    if !by_hand.is_empty() {
        let count = format_count_with_noun(by_hand.len(), "finding");
        // A rendering still has its old limit, from which `plimsoll fix -` would derive too low a maxmemory.
        let advice = if by_hand.iter().any(sets_memory_limit) {
            "change their values or patches. If a chart has no value for maxmemory, set only its limit and request, deploy it, \
             and run `plimsoll adopt`; see \
             docs/adopt.md#a-limit-that-is-too-small"
        } else if applied.iter().any(|fix| fix.fixable.finding.is_resize)
            && by_hand.iter().any(sets_memory_limit_or_maxmemory)
        {
            "deploy the raised limit, and then run `plimsoll adopt`, which needs no value in the chart. One more \
             rollout makes its maxmemory permanent"
        } else {
            &format!("change their values or patches, or pipe the rendering through `{}`", format_stream_command())
        };
        page.write_wrapped(&format!("Charts and overlays have {count} left to fix: {advice}."), 0)?;
    }
    if !patched.is_empty() {
        let count = format_count_with_noun(patched.len(), "finding");
        let advice = "the values above ignore those patches, so adjust them first";
        page.write_wrapped(
            &format!("Objects that Flux or Argo CD may patch have {count} left to fix by hand: {advice}."),
            0,
        )?;
    }
    // The general warning is only needed if a fix has no predicted effect, which would come with its own instructions.
    if applied.iter().any(|fix| fix.servers.values().all(Option::is_none) && sets_memory_limit_or_maxmemory(fix)) {
        page.write_wrapped(
            "If a server already runs, compare its used_memory with the new maxmemory and limit before you apply this.",
            0,
        )?;
    }
    if applied.is_empty() && large_steps == 0 {
        return Ok(());
    }
    write_added_memory_requests(page, outcome, tense)
}

fn describe_fixed_total(outcome: &FixRunOutcome, tense: SummaryTense) -> String {
    let FixRunOutcome {
        files,
        applied,
        manual_fixes: by_hand,
        fixes_under_deployer_patches: patched,
        refused,
        over_quota,
        is_partial,
        ..
    } = outcome;
    let verb = if tense == SummaryTense::Fixed { "Fixed" } else { "Would fix" };
    match (applied.len(), refused.len() + over_quota.len() + by_hand.len() + patched.len()) {
        (0, 0)
            if !is_partial
                && outcome.waiting.is_empty()
                && outcome.withheld.is_empty()
                && outcome.unwritten.is_empty()
                && outcome.unfixed.is_empty() =>
        {
            "Nothing to fix.".to_owned()
        }
        (0, _) => "Nothing was fixed.".to_owned(),
        (fixes, _) => format!(
            "{verb} {} in {}.",
            format_count_with_noun(fixes, "finding"),
            format_count_with_noun(files.len(), "file")
        ),
    }
}

fn write_added_memory_requests(page: &mut Page<'_>, outcome: &FixRunOutcome, tense: SummaryTense) -> io::Result<()> {
    let verb = if tense == SummaryTense::Fixed { "adds" } else { "would add" };
    if outcome.applied.is_empty() || outcome.added_memory == 0 {
        return page.write_wrapped(&format!("This run {verb} no memory requests."), 0);
    }
    let added = size::format_mi_rounded_up(outcome.added_memory);
    page.write_wrapped(&format!("This run {verb} {added} of memory requests, over all replicas."), 0)
}

fn write_withheld_fixes(page: &mut Page<'_>, withheld: &[WithheldRiskyFix]) -> io::Result<()> {
    for WithheldRiskyFix { workload, file, rule, subject, risk, .. } in withheld {
        let workload = to_printable_line(&workload.to_string());
        writeln!(page.out, "{BOLD}{workload}{BOLD:#}  left to you, in {}", to_printable_line(file))?;
        page.write_wrapped(&format!("{rule} ({subject})"), 2)?;
        page.write_wrapped(&risk.to_string(), 4)?;
        writeln!(page.out)?;
    }
    Ok(())
}

fn write_server_awaiting_limit(page: &mut Page<'_>, waiting: &ServerAwaitingLimit) -> io::Result<()> {
    let ServerAwaitingLimit { workload, file, server, rules, blocker: obstacle, .. } = waiting;
    let workload = to_printable_line(&workload.to_string());
    writeln!(page.out, "{BOLD}{workload}{BOLD:#}  waits for a memory limit, in {}", to_printable_line(file))?;
    page.write_wrapped(&format!("{} ({server})", rules.join(", ")), 2)?;
    if let Some(obstacle) = obstacle {
        page.write_wrapped(obstacle, 4)?;
    }
    writeln!(page.out)
}

fn belong_to_same_workload(first: &AppliedFileFix, second: &AppliedFileFix) -> bool {
    first.file == second.file
        && first.fixable.finding.workload == second.fixable.finding.workload
        && first.servers == second.servers
}

fn write_workload_fixes(
    page: &mut Page<'_>,
    fixes: &[AppliedFileFix],
    label: &str,
    ambiguous: &AmbiguousServers,
) -> io::Result<()> {
    let Some(first) = fixes.first() else { return Ok(()) };
    for (Instance { title, namespace }, effect) in list_reached_instances(fixes, ambiguous) {
        writeln!(page.out, "{BOLD}{}{BOLD:#}  {label}{}", to_printable_line(&title), to_printable_line(&first.file))?;
        if let Some(effect) = effect {
            page.write_wrapped(&format!("applying this {}", effect.description), 2)?;
        }
        write_memory_check(page, effect, &namespace)?;
    }
    for applied @ AppliedFileFix { fixable, chosen, note, file, changed_file, .. } in fixes {
        let finding = &fixable.finding;
        let trust = match chosen.trust {
            FixTrust::Safe => "",
            FixTrust::Unsafe => ", unsafe",
            FixTrust::Suggested | FixTrust::Conditional => ", suggested",
        };
        page.write_wrapped(&format!("{} ({}{trust})", fixable.label(), finding.subject), 2)?;
        let elsewhere = if changed_file == file { String::new() } else { format!(", in {changed_file}") };
        page.write_wrapped(&format!("{}{elsewhere}", chosen.description), 4)?;
        if let Some(in_values) = fixable.fix_as_helm_values()
            && in_values.trust == chosen.trust
        {
            page.write_wrapped(&format!("or {}", in_values.description), 4)?;
        }
        for cost in list_costs_of_fix(applied, fixes) {
            page.write_wrapped(&format!("cost: {}", cost.format_for_fix_command()), 4)?;
        }
        if let Some(note) = note {
            page.write_wrapped(&format!("note: {note}"), 4)?;
        }
    }
    writeln!(page.out)
}

/// Lists the costs of one fix. The costs of a new maxmemory are dropped if another of `workload_fixes` sets the same
/// server's eviction policy, since that policy decides what happens when memory is full.
fn list_costs_of_fix<'a>(
    AppliedFileFix { fixable, chosen, .. }: &'a AppliedFileFix,
    workload_fixes: &[AppliedFileFix],
) -> Vec<&'a FixSideEffect> {
    let mut costs: Vec<&FixSideEffect> = chosen.costs.iter().collect();
    for applied in workload_fixes {
        let (other, mut edits) = (&applied.fixable.finding, applied.chosen.edits.iter());
        let adds_policy = edits.any(|edit| matches!(edit, Edit::Directive { name, .. } if name == MAXMEMORY_POLICY));
        if adds_policy && other.subject == fixable.finding.subject && other.rule != fixable.finding.rule {
            costs.retain(|cost| {
                !matches!(cost, FixSideEffect::RefusesWrites { .. } | FixSideEffect::ActivatesEviction(_))
            });
        }
    }
    costs
}
