//! The sections of the text output that only an audit has: incidents, the table of workloads, and the next steps.

use std::io;

use anstyle::{AnsiColor, Style};

use crate::diagnosis::{ServingState, Verdict};
use crate::kubernetes::to_printable_line;
use crate::policy::Action;
use crate::report::page::{BOLD, DIM, Page, counted, fill};
use crate::report::summary::{Concern, list_concerns};
use crate::report::triage::{Assessed, Growth, Incident, IncidentKind, Risk, fold_findings, short_kind};
use crate::report::{CheckedFinding, CheckedWorkload, RunReport};
use crate::rules::{Finding, OutageCause};

/// The maximum number of workloads whose findings and incidents are shown in full without `--all`.
pub(crate) const MAX_IN_FULL: usize = 10;
/// The maximum number of causes that a workload's row in the audit table lists.
const MAX_CAUSES: usize = 3;
/// The maximum width of a name column in the audit table. A name that is longer, or wider than a third of the terminal,
/// does not widen the column.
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

    /// Returns true if an audit may have problems even without findings: there are incidents, or `--rule` hid findings.
    pub(super) fn has_more_than_findings(&self) -> bool {
        !self.chosen_rules().is_empty() || self.assessed().any(|(_, assessed)| !assessed.incidents.is_empty())
    }

    /// Returns the rule ids that the user passed to `--rule`.
    pub(super) fn chosen_rules(&self) -> &[String] {
        self.triage.as_ref().map_or(&[], |triage| &triage.rules)
    }

    /// Returns true if this is an audit, and the workload's next rollout does not fix `finding`.
    pub(super) fn is_left_at_rollout(&self, finding: &Finding) -> bool {
        let mut rollouts = self.rollouts.iter().filter(|rollout| rollout.workload == finding.workload);
        self.triage.is_some() && !rollouts.any(|rollout| rollout.patched.iter().any(|rule| *rule == finding.rule))
    }

    /// Returns the webhook's action on a finding if its workload were created again, as the audit's forecast simulated
    /// it. The finding's own action can differ, since it omits fixes that are unsafe for a server with data.
    pub(super) fn find_action_at_creation(&self, checked: &CheckedFinding) -> Action {
        let (finding, own_action) = (checked.finding(), checked.action());
        let Some(creation) = self.creations.get(&finding.workload) else { return own_action };
        let is_denied = creation.denied.contains(finding.rule.as_str());
        match own_action {
            Action::Deny if is_denied => own_action,
            // The forecast lists only rule ids, and a rule may deny only its worst findings. So this finding is denied
            // only if no other finding of the rule explains the denial.
            _ if is_denied && !self.has_denied_sibling(finding) => Action::Deny,
            _ if creation.patched.contains(finding.rule.as_str()) && finding.fix.is_some() => Action::Mutate,
            // The finding would not be denied at creation: another rule's patch removes it, or it depends on Pods and
            // claims that a new workload lacks.
            Action::Deny => Action::Audit,
            _ => own_action,
        }
    }

    fn has_denied_sibling(&self, finding: &Finding) -> bool {
        let workloads = self.workloads.iter().filter(|checked| checked.workload.object == finding.workload);
        workloads
            .flat_map(|checked| &checked.findings)
            .any(|other| other.finding().rule == finding.rule && other.action() == Action::Deny)
    }

    /// Returns true if this is an audit, and each of its workloads has an outage.
    pub(super) fn is_all_down(&self) -> bool {
        self.has_outage() && self.assessed().all(|(checked, assessment)| assessment.has_outage(checked))
    }

    /// Returns true if `finding` caused an outage, and a next step can end that outage without the finding's fix.
    pub(super) fn has_quicker_cure(&self, finding: &Finding) -> bool {
        // Workloads are sorted by risk, so all those with the risk `Dying` come first.
        let dying = self.assessed().take_while(|(_, assessment)| assessment.risk == Risk::Dying);
        let incidents = dying.flat_map(|(_, assessment)| &assessment.incidents);
        let recoverable = incidents
            .filter(|incident| incident.is_down && incident.cure.is_some() && incident.workload == finding.workload);
        recoverable
            .filter_map(|incident| incident.likely_cause.as_ref())
            .any(|cause| cause.fingerprint == finding.fingerprint())
    }

    fn shown(&self) -> impl Iterator<Item = (&CheckedWorkload, &Assessed)> {
        self.assessed().filter(|(_, assessment)| assessment.is_shown)
    }
}

impl Page<'_> {
    /// Writes the section "What has happened", which lists the incidents of each workload.
    pub(super) fn incidents(&mut self, report: &RunReport, is_collapsed: bool) -> io::Result<()> {
        let mut affected = report.shown().filter(|(_, assessment)| !assessment.incidents.is_empty()).peekable();
        if affected.peek().is_none() {
            return Ok(());
        }
        let is_short = is_collapsed && report.is_of_fleet();
        writeln!(self.out, "{BOLD}What has happened{BOLD:#}")?;
        for (checked, assessment) in affected.by_ref().take(if is_collapsed { MAX_IN_FULL } else { usize::MAX }) {
            let style = if assessment.risk == Risk::Dying { color(Risk::Dying) } else { BOLD };
            writeln!(self.out, "  {style}{}{style:#}", to_printable_line(&checked.title()))?;
            let mut explained = None;
            for incident in &assessment.incidents {
                if is_short && follows_from_crash(incident, &assessment.incidents) {
                    continue;
                }
                self.wrapped(&incident.message, 4)?;
                if incident.fault.is_none() || incident.fault != explained {
                    self.cause(incident, is_short)?;
                }
                explained = incident.fault.filter(|_| incident.explanation.is_some());
            }
            let aside = checked.findings.iter().filter(|finding| finding.is_aside).count();
            if is_collapsed && aside > 0 && !report.is_of_fleet() {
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
            Some(command) => writeln!(self.out, "      its log: {}", to_printable_line(command)),
            None => Ok(()),
        }
    }

    /// Writes the verdicts on running servers that are not already shown as incidents, the worst first.
    pub(super) fn verdicts(&mut self, report: &RunReport, is_collapsed: bool) -> io::Result<()> {
        let mut verdicts: Vec<&Verdict> =
            report.shown().filter_map(|(_, assessment)| assessment.verdict.as_ref()).collect();
        verdicts.retain(|verdict| !verdict.diagnosis.is_incident());
        if is_collapsed && report.is_of_fleet() {
            // Servers that are serving are only counted, below the table of workloads.
            verdicts.retain(|verdict| !is_serving(verdict));
        }
        if verdicts.is_empty() {
            return Ok(());
        }
        verdicts.sort_by_key(|verdict| verdict.diagnosis.state);
        let omitted = verdicts.split_off(if is_collapsed { verdicts.len().min(MAX_IN_FULL) } else { verdicts.len() });
        writeln!(self.out, "{BOLD}Running servers{BOLD:#}")?;
        for Verdict { workload, diagnosis, .. } in verdicts {
            self.wrapped(&format!("{workload}: {}: {}", diagnosis.state.words(), diagnosis.message), 2)?;
        }
        for alike in omitted.chunk_by(|first, other| first.diagnosis.state == other.diagnosis.state) {
            let state = alike.first().map_or("", |verdict| verdict.diagnosis.state.words());
            writeln!(self.out, "  and {} more: {state}", alike.len())?;
        }
        writeln!(self.out)
    }

    /// Writes the audit table, with one row for each workload.
    pub(super) fn fleet(&mut self, report: &RunReport) -> io::Result<()> {
        let mut names = vec![["NAMESPACE".to_owned(), "WORKLOAD".to_owned()]];
        names.extend(report.shown().map(|(checked, _)| name_in_columns(checked)));
        let widest = self.width.map_or(MAX_COLUMN, |width| MAX_COLUMN.min(width / 3));
        let [namespaces, workloads] = [0, 1].map(|column| {
            let widths = names.iter().filter_map(|name| Some(name.get(column)?.chars().count()));
            widths.filter(|width| *width <= widest).max().unwrap_or(0)
        });
        let mut names = names.iter().map(|[namespace, name]| format!("{namespace:namespaces$}  {name:workloads$}"));
        writeln!(self.out, "{BOLD}{:10}  {}  FINDINGS{BOLD:#}", "RISK", names.next().unwrap_or_default())?;
        for ((checked, assessment), name) in report.shown().zip(names) {
            let start = format!("{0}{1:10}{0:#}  {name}", color(assessment.risk), assessment.risk.words());
            if !report.chosen_rules().is_empty() {
                let first = fold_findings(checked).into_iter().next();
                writeln!(self.out, "{start}  {}", to_printable_line(first.map_or("", |cause| &cause.lead.message)))?;
                continue;
            }
            let mut lines = (1..=MAX_CAUSES)
                .rev()
                .map(|max_items| format!("{start}  {}", summarise(checked, assessment, max_items)));
            let line = lines.find(|line| self.fits(line));
            writeln!(
                self.out,
                "{}",
                line.unwrap_or_else(|| format!("{start}  {}", summarise(checked, assessment, 1)))
            )?;
        }
        writeln!(self.out)?;
        if report.shown().any(|(_, assessment)| assessment.risk == Risk::UntilRestart) {
            self.wrapped(UNTIL_RESTART, 0)?;
        }
        match report.shown().filter(|(_, assessment)| assessment.verdict.as_ref().is_some_and(is_serving)).count() {
            0 => self.wrapped(DETAILS, 0)?,
            1 => self.wrapped(&format!("1 set of servers is serving. {DETAILS}"), 0)?,
            serving => self.wrapped(&format!("{serving} sets of servers are serving. {DETAILS}"), 0)?,
        }
        writeln!(self.out)
    }

    /// Writes the workloads that will run out of memory as their data grows, now or after a restart, the most urgent
    /// first.
    pub(super) fn deaths(&mut self, report: &RunReport) -> io::Result<()> {
        self.by_growth("Will be OOMKilled as their data grows", report, Growth::is_deadly)?;
        self.by_growth("Bounded until a restart", report, |growth| matches!(growth, Growth::StopsUntilRestart(_)))
    }

    fn by_growth(&mut self, title: &str, report: &RunReport, should_list: fn(Growth) -> bool) -> io::Result<()> {
        let mut workloads = report.shown().filter(|(_, assessment)| should_list(assessment.growth)).peekable();
        if workloads.peek().is_none() {
            return Ok(());
        }
        writeln!(self.out, "{BOLD}{title}{BOLD:#}")?;
        for (checked, assessment) in workloads {
            self.wrapped(&format!("{}: {}", checked.title(), assessment.memory), 2)?;
        }
        writeln!(self.out)
    }

    /// Writes the next steps. Commands are never wrapped, so that the user can copy them.
    pub(super) fn next_steps(&mut self, report: &RunReport) -> io::Result<()> {
        let Some(triage) = &report.triage else { return Ok(()) };
        if !triage.rules.is_empty() {
            self.wrapped(&format!("Only the findings of {} are counted.", triage.rules.join(", ")), 0)?;
        }
        if !triage.steps.is_empty() {
            writeln!(self.out, "\n{BOLD}Next steps{BOLD:#}")?;
        }
        for (step, number) in triage.steps.iter().zip(1..) {
            let message = to_printable_line(&step.message);
            let message = self.width.map_or_else(|| message.clone(), |width| hang(&message, width));
            writeln!(self.out, "  {0}{number}.{0:#} {message}", color(step.risk))?;
            if !step.command.is_empty() {
                writeln!(self.out, "       {BOLD}{}{BOLD:#}", to_printable_line(&step.command))?;
            }
        }
        Ok(())
    }
}

fn is_serving(verdict: &Verdict) -> bool {
    verdict.diagnosis.state == ServingState::Serving
}

/// Returns true if `incident` only reports that a server is down, and another incident explains why its container
/// stopped.
fn follows_from_crash(incident: &Incident, all_incidents: &[Incident]) -> bool {
    incident.kind == IncidentKind::NotServing
        && incident.fault == Some(OutageCause::ServerDown)
        && all_incidents.iter().any(|other| other.kind != incident.kind && other.is_down && other.container.is_some())
}

/// Wraps the message of a next step, and indents the further lines to align after the step's number.
fn hang(message: &str, width: usize) -> String {
    fill(message, width, "     ").trim_start().to_owned()
}

fn name_in_columns(checked: &CheckedWorkload) -> [String; 2] {
    let workload = &checked.workload;
    let component = checked.component.as_ref().map_or(String::new(), |name| format!(" ({name})"));
    let name = format!("{}/{}{component}", short_kind(&workload.object), workload.object.name);
    [to_printable_line(&workload.object.namespace), to_printable_line(&name)]
}

/// Lists a workload's worst incident and causes, at most `max_items` in all, and counts the remaining findings.
fn summarise(checked: &CheckedWorkload, assessment: &Assessed, mut max_items: usize) -> String {
    let mut parts = Vec::from_iter(assessment.incidents.first().map(|incident| incident.label().to_owned()));
    parts.extend(assessment.fill.filter(|_| assessment.growth.is_deadly()).map(|fill| format!("{fill}% full")));
    if list_concerns(checked, assessment).contains(&Concern::DataLoss) {
        parts.push(Concern::DataLoss.words().to_owned());
        max_items += 1;
    }
    let mut others = 0;
    for cause in fold_findings(checked) {
        let rule = to_printable_line(&cause.lead.rule);
        match cause.count {
            count if parts.len() >= max_items => others += count,
            1 => parts.push(rule),
            count => parts.push(format!("{rule} +{}", count - 1)),
        }
    }
    if others > 0 {
        parts.push(format!("{DIM}{others} more{DIM:#}"));
    }
    if parts.is_empty() && !assessment.memory.is_empty() {
        return assessment.memory.clone();
    }
    if parts.is_empty() {
        let unknown = checked.findings.iter().filter(|finding| finding.counts() && finding.is_unknown()).count();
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
