//! The parts of the text that only an audit has: incidents, one line for each workload of a fleet, and the next steps.

use std::io;

use anstyle::{AnsiColor, Style};

use crate::diagnosis::{ServingState, Verdict};
use crate::kubernetes::printable;
use crate::policy::Action;
use crate::report::page::{BOLD, DIM, Page, counted, fill};
use crate::report::summary::{Concern, list_concerns};
use crate::report::triage::{Assessed, Growth, Incident, IncidentKind, Risk, fold_findings, short_kind};
use crate::report::{CheckedFinding, CheckedWorkload, RunReport};
use crate::rules::{Fault, Finding};

/// The most workloads whose findings are shown in full without `--all`, and whose incidents are.
pub(crate) const MAX_IN_FULL: usize = 10;
/// The most causes that the line of a workload names.
const MAX_CAUSES: usize = 3;
/// A longer name does not widen its column, nor does one of over a third of the terminal.
const MAX_COLUMN: usize = 48;

const DETAILS: &str =
    "`plimsoll audit KIND/NAME -n NAMESPACE` shows the findings of one workload, `--all` those of all.";
const UNTIL_RESTART: &str = "\"at restart\": only the running servers have a maxmemory. A Pod that restarts loses it, until a \
    rollout writes it into the template.";

impl RunReport {
    /// Returns true if an audit has too many workloads to show their findings in full.
    pub(crate) fn is_of_fleet(&self) -> bool {
        self.shown().count() > MAX_IN_FULL
    }

    /// Returns true if an audit without findings is no all-clear: something has happened, or `--rule` hid findings.
    pub(super) fn has_more_than_findings(&self) -> bool {
        !self.chosen_rules().is_empty() || self.assessed().any(|(_, assessed)| !assessed.incidents.is_empty())
    }

    /// Returns the rules that `--rule` named.
    pub(super) fn chosen_rules(&self) -> &[String] {
        self.triage.as_ref().map_or(&[], |triage| &triage.rules)
    }

    /// Returns true if this is an audit, and the next rollout of the workload does not fix a finding.
    pub(super) fn is_left_at_rollout(&self, finding: &Finding) -> bool {
        let mut rollouts = self.rollouts.iter().filter(|rollout| rollout.workload == finding.workload);
        self.triage.is_some() && !rollouts.any(|rollout| rollout.patched.iter().any(|rule| *rule == finding.rule))
    }

    /// Returns the action on a finding if its workload is created anew. An audit has simulated that for its forecast; a
    /// finding's own action does without the fixes that are unsafe for a server with data.
    pub(super) fn find_action_at_creation(&self, found: &CheckedFinding) -> Action {
        let (finding, own) = (found.finding(), found.action());
        let Some(creation) = self.creations.get(&finding.workload) else { return own };
        let is_denied = creation.denied.contains(finding.rule.as_str());
        match own {
            Action::Deny if is_denied => own,
            // The forecast names only rules, and a rule may deny just its worst findings.
            _ if is_denied && !self.has_denied_sibling(finding) => Action::Deny,
            _ if creation.patched.contains(finding.rule.as_str()) && finding.fix.is_some() => Action::Mutate,
            // Another rule's patch removes it, or it depends on Pods and claims that a new workload lacks.
            Action::Deny => Action::Audit,
            _ => own,
        }
    }

    fn has_denied_sibling(&self, finding: &Finding) -> bool {
        let own = self.workloads.iter().filter(|reported| reported.workload.object == finding.workload);
        own.flat_map(|reported| &reported.findings)
            .any(|other| other.finding().rule == finding.rule && other.action() == Action::Deny)
    }

    /// Returns true if this is an audit, and each of its workloads has an outage.
    pub(super) fn is_all_down(&self) -> bool {
        self.has_outage() && self.assessed().all(|(reported, assessed)| assessed.has_outage(reported))
    }

    /// Returns true if a finding has caused an outage that a step ends without its fix.
    pub(super) fn has_quicker_cure(&self, finding: &Finding) -> bool {
        // Workloads that are dying come first.
        let dying = self.assessed().take_while(|(_, assessed)| assessed.risk == Risk::Dying);
        let incidents = dying.flat_map(|(_, assessed)| &assessed.incidents);
        let cured = incidents.filter(|it| it.is_down && it.cure.is_some() && it.workload == finding.workload);
        cured.filter_map(|it| it.likely_cause.as_ref()).any(|cause| cause.fingerprint == finding.fingerprint())
    }

    fn shown(&self) -> impl Iterator<Item = (&CheckedWorkload, &Assessed)> {
        self.assessed().filter(|(_, assessed)| assessed.is_shown)
    }
}

impl Page<'_> {
    /// Writes what has happened to Pods.
    pub(super) fn incidents(&mut self, report: &RunReport, is_folded: bool) -> io::Result<()> {
        let mut affected = report.shown().filter(|(_, assessed)| !assessed.incidents.is_empty()).peekable();
        if affected.peek().is_none() {
            return Ok(());
        }
        let is_short = is_folded && report.is_of_fleet();
        writeln!(self.out, "{BOLD}What has happened{BOLD:#}")?;
        for (reported, assessed) in affected.by_ref().take(if is_folded { MAX_IN_FULL } else { usize::MAX }) {
            let style = if assessed.risk == Risk::Dying { color(Risk::Dying) } else { BOLD };
            writeln!(self.out, "  {style}{}{style:#}", printable(&reported.title()))?;
            let mut explained = None;
            for incident in &assessed.incidents {
                if is_short && follows_from_crash(incident, &assessed.incidents) {
                    continue;
                }
                self.wrapped(&incident.message, 4)?;
                if incident.fault.is_none() || incident.fault != explained {
                    self.cause(incident, is_short)?;
                }
                explained = incident.fault.filter(|_| incident.explanation.is_some());
            }
            let aside = reported.findings.iter().filter(|found| found.is_aside).count();
            if is_folded && aside > 0 && !report.is_of_fleet() {
                self.wrapped(&format!("{} not shown; `--all` shows each", counted(aside, "other finding")), 4)?;
            }
        }
        match affected.count() {
            0 => writeln!(self.out),
            others => writeln!(self.out, "  and {others} more; `--all` shows each\n"),
        }
    }

    fn cause(&mut self, incident: &Incident, is_short: bool) -> io::Result<()> {
        if let Some(explanation) = &incident.explanation {
            self.wrapped(explanation, 6)?;
        }
        let is_explained = incident.obstacle.is_some() || incident.explanation.is_some() || incident.fault.is_some();
        if let Some(cause) = &incident.likely_cause {
            self.wrapped(&format!("likely cause: {}: {}", cause.rule, cause.message), 6)?;
        } else if incident.is_current && !is_explained {
            self.wrapped("nothing that was read shows the cause", 6)?;
        }
        if is_short && incident.likely_cause.is_some() {
            return Ok(());
        }
        match &incident.log_command {
            Some(command) => writeln!(self.out, "      its log: {}", printable(command)),
            None => Ok(()),
        }
    }

    /// Writes the verdicts that are no incidents, the worst first.
    pub(super) fn verdicts(&mut self, report: &RunReport, is_folded: bool) -> io::Result<()> {
        let mut verdicts: Vec<&Verdict> =
            report.shown().filter_map(|(_, assessed)| assessed.verdict.as_ref()).collect();
        verdicts.retain(|verdict| !verdict.diagnosis.is_incident());
        if is_folded && report.is_of_fleet() {
            // They are counted below the table.
            verdicts.retain(|verdict| !is_serving(verdict));
        }
        if verdicts.is_empty() {
            return Ok(());
        }
        verdicts.sort_by_key(|verdict| verdict.diagnosis.state);
        let folded = verdicts.split_off(if is_folded { verdicts.len().min(MAX_IN_FULL) } else { verdicts.len() });
        writeln!(self.out, "{BOLD}Running servers{BOLD:#}")?;
        for Verdict { workload, diagnosis, .. } in verdicts {
            self.wrapped(&format!("{workload}: {}: {}", diagnosis.state.words(), diagnosis.message), 2)?;
        }
        for alike in folded.chunk_by(|one, other| one.diagnosis.state == other.diagnosis.state) {
            let state = alike.first().map_or("", |verdict| verdict.diagnosis.state.words());
            writeln!(self.out, "  and {} more: {state}", alike.len())?;
        }
        writeln!(self.out)
    }

    /// Writes one line for each workload.
    pub(super) fn fleet(&mut self, report: &RunReport) -> io::Result<()> {
        let mut names = vec![["NAMESPACE".to_owned(), "WORKLOAD".to_owned()]];
        names.extend(report.shown().map(|(reported, _)| name_in_columns(reported)));
        let widest = self.width.map_or(MAX_COLUMN, |width| MAX_COLUMN.min(width / 3));
        let [namespaces, workloads] = [0, 1].map(|column| {
            let widths = names.iter().filter_map(|name| Some(name.get(column)?.chars().count()));
            widths.filter(|width| *width <= widest).max().unwrap_or(0)
        });
        let mut names = names.iter().map(|[namespace, name]| format!("{namespace:namespaces$}  {name:workloads$}"));
        writeln!(self.out, "{BOLD}{:10}  {}  FINDINGS{BOLD:#}", "RISK", names.next().unwrap_or_default())?;
        for ((reported, assessed), name) in report.shown().zip(names) {
            let start = format!("{0}{1:10}{0:#}  {name}", color(assessed.risk), assessed.risk.words());
            if !report.chosen_rules().is_empty() {
                let first = fold_findings(reported).into_iter().next();
                writeln!(self.out, "{start}  {}", printable(first.map_or("", |folded| &folded.lead.message)))?;
                continue;
            }
            let mut lines =
                (1..=MAX_CAUSES).rev().map(|most| format!("{start}  {}", summarise(reported, assessed, most)));
            let line = lines.find(|line| self.fits(line));
            writeln!(self.out, "{}", line.unwrap_or_else(|| format!("{start}  {}", summarise(reported, assessed, 1))))?;
        }
        writeln!(self.out)?;
        if report.shown().any(|(_, assessed)| assessed.risk == Risk::UntilRestart) {
            self.wrapped(UNTIL_RESTART, 0)?;
        }
        match report.shown().filter(|(_, assessed)| assessed.verdict.as_ref().is_some_and(is_serving)).count() {
            0 => self.wrapped(DETAILS, 0)?,
            1 => self.wrapped(&format!("1 set of servers is serving. {DETAILS}"), 0)?,
            serving => self.wrapped(&format!("{serving} sets of servers are serving. {DETAILS}"), 0)?,
        }
        writeln!(self.out)
    }

    /// Lists the workloads that nothing stops from outgrowing their memory, the most urgent first.
    pub(super) fn deaths(&mut self, report: &RunReport) -> io::Result<()> {
        self.by_growth("Will be OOMKilled as their data grows", report, Growth::is_deadly)?;
        self.by_growth("Bounded until a restart", report, |growth| matches!(growth, Growth::StopsUntilRestart(_)))
    }

    fn by_growth(&mut self, title: &str, report: &RunReport, belongs: fn(Growth) -> bool) -> io::Result<()> {
        let mut workloads = report.shown().filter(|(_, assessed)| belongs(assessed.growth)).peekable();
        if workloads.peek().is_none() {
            return Ok(());
        }
        writeln!(self.out, "{BOLD}{title}{BOLD:#}")?;
        for (reported, assessed) in workloads {
            self.wrapped(&format!("{}: {}", reported.title(), assessed.memory), 2)?;
        }
        writeln!(self.out)
    }

    /// Writes the next steps. A command is never broken, so that it can be copied.
    pub(super) fn next_steps(&mut self, report: &RunReport) -> io::Result<()> {
        let Some(triage) = &report.triage else { return Ok(()) };
        if !triage.rules.is_empty() {
            self.wrapped(&format!("Only the findings of {} are counted.", triage.rules.join(", ")), 0)?;
        }
        if !triage.steps.is_empty() {
            writeln!(self.out, "\n{BOLD}Next steps{BOLD:#}")?;
        }
        for (step, number) in triage.steps.iter().zip(1..) {
            let message = printable(&step.message);
            let message = self.width.map_or_else(|| message.clone(), |width| hang(&message, width));
            writeln!(self.out, "  {0}{number}.{0:#} {message}", color(step.risk))?;
            if !step.command.is_empty() {
                writeln!(self.out, "       {BOLD}{}{BOLD:#}", printable(&step.command))?;
            }
        }
        Ok(())
    }
}

fn is_serving(verdict: &Verdict) -> bool {
    verdict.diagnosis.state == ServingState::Serving
}

/// Returns true for the verdict that a server is down, if another incident says what stopped its container.
fn follows_from_crash(incident: &Incident, all: &[Incident]) -> bool {
    incident.kind == IncidentKind::NotServing
        && incident.fault == Some(Fault::ServerDown)
        && all.iter().any(|other| other.kind != incident.kind && other.is_down && other.container.is_some())
}

/// Breaks the message of a step, which follows its number.
fn hang(message: &str, width: usize) -> String {
    fill(message, width, "     ").trim_start().to_owned()
}

fn name_in_columns(reported: &CheckedWorkload) -> [String; 2] {
    let workload = &reported.workload;
    let component = reported.component.as_ref().map_or(String::new(), |name| format!(" ({name})"));
    let name = format!("{}/{}{component}", short_kind(&workload.object), workload.object.name);
    [printable(&workload.object.namespace), printable(&name)]
}

/// Names the worst incident and causes of a workload, `most` in all, and counts the other findings.
fn summarise(reported: &CheckedWorkload, assessed: &Assessed, mut most: usize) -> String {
    let mut parts = Vec::from_iter(assessed.incidents.first().map(|incident| incident.label().to_owned()));
    parts.extend(assessed.fill.filter(|_| assessed.growth.is_deadly()).map(|fill| format!("{fill}% full")));
    if list_concerns(reported, assessed).contains(&Concern::DataLoss) {
        parts.push(Concern::DataLoss.words().to_owned());
        most += 1;
    }
    let mut others = 0;
    for folded in fold_findings(reported) {
        let rule = printable(&folded.lead.rule);
        match folded.count {
            count if parts.len() >= most => others += count,
            1 => parts.push(rule),
            count => parts.push(format!("{rule} +{}", count - 1)),
        }
    }
    if others > 0 {
        parts.push(format!("{DIM}{others} more{DIM:#}"));
    }
    if parts.is_empty() && !assessed.memory.is_empty() {
        return assessed.memory.clone();
    }
    if parts.is_empty() {
        let unknown = reported.findings.iter().filter(|found| found.counts() && found.is_unknown()).count();
        return if unknown == 0 { "none".to_owned() } else { counted(unknown, "unknown fact") };
    }
    parts.join(", ")
}

fn color(risk: Risk) -> Style {
    match risk {
        Risk::Dying | Risk::Open => AnsiColor::Red.on_default().bold(),
        Risk::WillDie => AnsiColor::Red.on_default(),
        Risk::UntilRestart | Risk::Endangered => AnsiColor::Yellow.on_default(),
        Risk::Unknown | Risk::Low | Risk::Idle => DIM,
    }
}
