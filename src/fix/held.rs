//! Prints what `fix` holds back: each reason once, and then each server with its steps and its command.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::danger::Danger;
use super::left::UnfixedFinding;
use super::measure::{MemoryUsageCheck, describe_larger_size};
use super::next_run::FollowUpRun;
use super::run::FixRunOutcome;
use super::selection::format_workload_argument;
use super::server::{Ambiguity, AmbiguousServers, DeployedServer, Instance, list_instances};
use crate::kubernetes::{quote_for_shell, to_printable_line};
use crate::report::Page;
use crate::rules::{AOF_RULE, Precaution};

/// The command line of a run, from which the commands that go on are built.
#[derive(Default)]
pub(crate) struct FixCommandLine {
    /// The whole command without `--diff`.
    pub(crate) whole: String,
    /// The program, the paths, and the options that don't select what is written.
    pub(crate) start: String,
    pub(crate) follows_advice: bool,
    pub(crate) shows_details: bool,
}

/// What is held back from one server.
#[derive(Default)]
struct HeldServer<'a> {
    findings: Vec<&'a UnfixedFinding>,
    run: Option<&'a FollowUpRun>,
}

pub(super) fn write_held_servers(
    page: &mut Page<'_>,
    outcome: &FixRunOutcome,
    command: &FixCommandLine,
) -> io::Result<()> {
    let mut servers: BTreeMap<&DeployedServer, HeldServer> = BTreeMap::new();
    for finding in outcome.unfixed.iter().filter(|finding| finding.is_held_back() && !finding.is_best_left()) {
        servers.entry(&finding.server).or_default().findings.push(finding);
    }
    for (server, run) in &outcome.next_runs.0 {
        servers.entry(server).or_default().run = Some(run);
    }
    if servers.is_empty() {
        return Ok(());
    }
    writeln!(page.out)?;
    write_reasons(page, &servers, command)?;
    for (server, held) in &servers {
        held.write_row(page, server, &outcome.ambiguous)?;
        if let Some(run) = held.run {
            write_command(page, server, run, outcome.ambiguous.get(server), command)?;
        }
    }
    let checks: Vec<&MemoryUsageCheck> = servers.values().flat_map(HeldServer::list_memory_checks).collect();
    if !checks.is_empty() {
        let size = describe_larger_size(checks);
        page.write_wrapped(&format!("If a server holds more, add --memory to its command, with {size}."), 0)?;
    }
    Ok(())
}

fn write_reasons(
    page: &mut Page<'_>,
    servers: &BTreeMap<&DeployedServer, HeldServer>,
    command: &FixCommandLine,
) -> io::Result<()> {
    let mut reasons = BTreeSet::new();
    for finding in servers.values().flat_map(HeldServer::list_deciding_findings) {
        match finding.describe_harm() {
            Some(harm) => reasons.insert(harm),
            None if command.follows_advice => {
                reasons.insert("some advice needs a step on the running server".to_owned())
            }
            // Without `--suggested`, advice is held only beside the fix that waits for it.
            None => continue,
        };
    }
    if reasons.is_empty() {
        return page.write_wrapped("These servers wait for a memory limit:", 0);
    }
    page.write_wrapped("Held back for the sake of a deployed server:", 0)?;
    reasons.iter().try_for_each(|reason| page.write_wrapped(reason, 2))?;
    if servers.values().all(|held| held.run.is_some_and(|run| run.file_refusal.is_some())) {
        return page.write_wrapped("No command can write these changes. If a server runs, take its steps first:", 0);
    }
    writeln!(page.out, "If nothing runs yet, run `{} --new`.", to_printable_line(&command.whole))?;
    page.write_wrapped("Otherwise take each server's steps, and then run its command:", 0)
}

impl HeldServer<'_> {
    /// Leaves out the changes that only wait for the others, if there are others.
    fn list_deciding_findings(&self) -> Vec<&UnfixedFinding> {
        let mut findings = self.findings.clone();
        if findings.iter().any(|finding| finding.danger.is_some() && !finding.is_postponed()) {
            findings.retain(|finding| !finding.is_postponed());
        }
        findings
    }

    fn list_memory_checks(&self) -> Vec<&MemoryUsageCheck> {
        let effects = self.run.iter().flat_map(|run| run.reached.values().flatten());
        effects.filter_map(|effect| effect.memory_check.as_ref()).collect()
    }

    /// Lists the steps before the server's command, apart from the measurement if that `is_printed` with its size.
    fn list_steps(&self, is_printed: bool) -> Vec<String> {
        let mut taken = Vec::from_iter(is_printed.then_some(Precaution::CheckUsedMemory));
        // The step of this harm includes the precaution, and goes on to the confirmation that the webhook needs.
        if self.run.is_some_and(|run| run.dangers.iter().any(is_aof_switch)) {
            taken.push(Precaution::TurnOnAof);
        }
        let mut steps = Vec::new();
        for finding in self.findings.iter().filter(|finding| finding.has_manual_step) {
            let mut instructions = Vec::new();
            for precaution in &finding.precautions {
                if !taken.contains(precaution) {
                    taken.push(precaution.clone());
                    instructions.push(precaution.format_instruction(false));
                }
            }
            if !instructions.is_empty() {
                steps.push(format!("for {}, {}", finding.rule, instructions.join(" and ")));
            }
        }
        let has_advice = !steps.is_empty();
        let findings = self.list_deciding_findings();
        let mut dangers: Vec<&Danger> = findings.iter().filter_map(|finding| finding.danger.as_ref()).collect();
        if let Some(run) = self.run {
            dangers.extend(run.dangers.iter().filter(|danger| match danger {
                // The precautions of advice are the steps for the harm that it does.
                Danger::Harm { .. } => !has_advice || is_aof_switch(danger),
                Danger::NewFinding(id) => !run.writes_rule(&id.rule),
                _ => danger.can_be_written_after_manual_step(),
            }));
        }
        for danger in dangers {
            let step = danger.describe_step();
            let is_in_command = self.run.is_some() && danger.only_waits_for_another_change();
            if !is_in_command && !danger.is_covered_by(&taken) && !steps.iter().any(|earlier| earlier.ends_with(&step))
            {
                steps.push(step);
            }
        }
        steps
    }

    fn write_row(&self, page: &mut Page<'_>, server: &DeployedServer, ambiguous: &AmbiguousServers) -> io::Result<()> {
        let effect = self.run.and_then(|run| run.reached.get(server)?.as_ref());
        let check = effect.and_then(|effect| effect.memory_check.as_ref());
        let mut steps = self.list_steps(check.is_some());
        steps.extend(check.map(MemoryUsageCheck::describe_step));
        let instances = list_instances(server, ambiguous);
        let mut row = instances.iter().map(|instance| instance.title.as_str()).collect::<Vec<_>>().join(", ");
        if let Some(effect) = effect.filter(|effect| effect.loses_data()) {
            row = format!("{row} (applying this {})", effect.description);
        }
        if !steps.is_empty() {
            row = format!("{row}: {}", steps.join("; "));
        }
        page.write_wrapped(&row, 2)?;
        write_measurements(page, check, &instances)?;
        let Some(run) = self.run else { return Ok(()) };
        for (other, effect) in run.reached.iter().filter(|(other, _)| *other != server) {
            let Some(effect) = effect else { continue };
            let check = effect.memory_check.as_ref();
            let step = check.map(|check| format!("; {}", check.describe_step())).unwrap_or_default();
            page.write_wrapped(
                &format!("it also reaches {}: applying this {}{step}", other.workload, effect.description),
                4,
            )?;
            write_measurements(page, check, &list_instances(other, ambiguous))?;
        }
        Ok(())
    }
}

fn is_aof_switch(danger: &Danger) -> bool {
    matches!(danger, Danger::Harm { id, .. } if id.rule == AOF_RULE)
}

fn write_measurements(page: &mut Page<'_>, check: Option<&MemoryUsageCheck>, instances: &[Instance]) -> io::Result<()> {
    let Some(check) = check else { return Ok(()) };
    instances.iter().try_for_each(|instance| check.write_command(page, &instance.namespace))
}

fn write_command(
    page: &mut Page<'_>,
    server: &DeployedServer,
    run: &FollowUpRun,
    ambiguity: Option<&Ambiguity>,
    command: &FixCommandLine,
) -> io::Result<()> {
    for rule in &run.unwritable_rules {
        page.write_wrapped(&format!("follow the advice of {rule} by hand, because no command can write it"), 4)?;
    }
    if let Some(refusal) = &run.file_refusal {
        return page.write_wrapped(&refusal.to_string(), 4);
    }
    let Some(options) = run.format_options(command.follows_advice) else { return Ok(()) };
    let (name, source) = (format_workload_argument(&server.workload), &server.source);
    let name = match ambiguity {
        None => name,
        Some(Ambiguity::InOtherFile | Ambiguity::Deployers(_)) => format!("{source}:{name}"),
        Some(Ambiguity::InSameFile) => {
            let advice = format!("{source} has several servers named {name}, so give this one its own file first");
            return page.write_wrapped(&advice, 4);
        }
    };
    let separator = if name.starts_with('-') { '=' } else { ' ' };
    let command = format!("{} --workload{separator}{} {options}", command.start, quote_for_shell(&name));
    // The command is not wrapped, so that it can be pasted into a shell.
    writeln!(page.out, "    run `{}`", to_printable_line(&command))
}
