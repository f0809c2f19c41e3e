//! The sections of the text output that only an audit has: incidents, the table of workloads, and the next steps.

use std::io;

use anstyle::{AnsiColor, Style};

use crate::command::kubectl_short_kind;
use crate::diagnosis::{ServerSetVerdict, ServingState};
use crate::kubernetes::to_printable_line;
use crate::next::ServerCount;
use crate::policy::Action;
use crate::report::page::{BOLD, DIM, Page, format_count_with_noun, wrap_with_indent};
use crate::report::summary::{Concern, list_workload_concerns};
use crate::report::triage::{
    AuditNextStep, DataGrowthOutlook, Incident, IncidentKind, RiskAssessment, WorkloadRisk, group_findings_by_cause,
};
use crate::report::{CheckedFinding, CheckedWorkload, RunReport};
use crate::rules::{Finding, OutageCause};

/// The maximum number of workloads whose findings and incidents are shown in full without `--all`.
pub(crate) const MAX_WORKLOADS_IN_FULL: usize = 10;
/// The maximum number of causes that a workload's row in the audit table lists.
const MAX_CAUSES: usize = 3;
/// The maximum width of a name column in the audit table. A name that is longer, or wider than a third of the terminal,
/// does not widen the column.
const MAX_COLUMN_WIDTH: usize = 48;

const DETAILS_HINT: &str =
    "`plimsoll audit KIND/NAME -n NAMESPACE` shows the findings of one workload, `--all` those of all.";
const UNTIL_RESTART_NOTE: &str = "\"bounded now\": the running servers have a maxmemory. It is permanent once a rollout has written it into the template.";

impl RunReport {
    /// Returns true if an audit has too many workloads to show their findings in full.
    fn has_too_many_workloads_for_details(&self) -> bool {
        self.list_shown_workloads().count() > MAX_WORKLOADS_IN_FULL
    }

    /// Returns true if the text begins with the table of workloads, which stands for their findings. A user who names a
    /// few workloads or a rule has asked for the findings.
    pub(crate) fn has_workload_table(&self) -> bool {
        if self.has_named_workloads || !self.selected_rule_ids().is_empty() {
            return self.has_too_many_workloads_for_details();
        }
        self.list_shown_workloads().count() > 1
    }

    /// Returns true if an audit may have problems even without findings: there are incidents, or `--rule` hid findings.
    pub(super) fn has_incidents_or_rule_filter(&self) -> bool {
        !self.selected_rule_ids().is_empty()
            || self.list_workloads_with_risk().any(|(_, assessed)| !assessed.incidents.is_empty())
    }

    pub(super) fn next_steps(&self) -> &[AuditNextStep] {
        self.triage.as_ref().map_or(&[], |triage| &triage.steps)
    }

    /// Returns the rule ids that the user passed to `--rule`.
    pub(super) fn selected_rule_ids(&self) -> &[String] {
        self.triage.as_ref().map_or(&[], |triage| &triage.rules)
    }

    /// Returns true if this is an audit, and the workload's next rollout does not fix `finding`.
    pub(super) fn is_unfixed_by_next_rollout(&self, finding: &Finding) -> bool {
        let Some(triage) = &self.triage else { return false };
        !triage.fixed_by_rollout.contains(&(finding.workload.clone(), finding.rule.to_string()))
    }

    /// Returns the webhook's action on a finding if its workload were created again, as the audit's forecast simulated
    /// it. The finding's own action can differ, since it omits fixes that are unsafe for a server with data.
    pub(super) fn find_webhook_action_if_recreated(&self, checked: &CheckedFinding) -> Action {
        let (finding, own_action) = (checked.finding(), checked.webhook_action());
        let Some(creation) = self.creations.get(&finding.workload) else { return own_action };
        let is_denied = creation.denied.contains(finding.rule.as_str());
        match own_action {
            Action::Deny if is_denied => own_action,
            // The forecast lists only rule ids, and a rule may deny only its worst findings. So this finding is denied
            // only if no other finding of the rule explains the denial.
            _ if is_denied && !self.has_denied_finding_of_same_rule(finding) => Action::Deny,
            _ if creation.patched.contains(finding.rule.as_str()) && finding.fix.is_some() => Action::Mutate,
            // The finding would not be denied at creation: another rule's patch removes it, or it depends on Pods and
            // claims that a new workload lacks.
            Action::Deny => Action::Audit,
            _ => own_action,
        }
    }

    fn has_denied_finding_of_same_rule(&self, finding: &Finding) -> bool {
        let workloads = self.workloads.iter().filter(|checked| checked.workload.object == finding.workload);
        workloads
            .flat_map(|checked| &checked.findings)
            .any(|other| other.finding().rule == finding.rule && other.webhook_action() == Action::Deny)
    }

    /// Returns true if this is an audit, and each of its workloads has an outage.
    pub(super) fn are_all_workloads_down(&self) -> bool {
        self.has_outage() && self.list_workloads_with_risk().all(|(checked, assessment)| assessment.has_outage(checked))
    }

    /// Returns true if `finding` caused an outage, and a next step can end that outage without the finding's fix.
    pub(super) fn has_recovery_step_for_outage_caused_by(&self, finding: &Finding) -> bool {
        // The failing workloads come first.
        let dying = self.list_workloads_with_risk().take_while(|(_, assessment)| assessment.is_failing);
        let incidents = dying.flat_map(|(_, assessment)| &assessment.incidents);
        let recoverable = incidents.filter(|incident| {
            incident.is_down && incident.recovery.is_some() && incident.workload == finding.workload
        });
        recoverable
            .filter_map(|incident| incident.likely_cause.as_ref())
            .any(|cause| cause.fingerprint == finding.fingerprint())
    }

    fn list_shown_workloads(&self) -> impl Iterator<Item = (&CheckedWorkload, &RiskAssessment)> {
        self.list_workloads_with_risk().filter(|(_, assessment)| assessment.is_shown)
    }
}

impl Page<'_> {
    pub(super) fn write_server_count(&mut self, report: &RunReport) -> io::Result<()> {
        let count: ServerCount = report.list_workloads_with_risk().map(|(_, risk)| risk.count_servers()).sum();
        if count.total == 0 { Ok(()) } else { writeln!(self.out, "{BOLD}{count}{BOLD:#}\n") }
    }

    /// Writes the section "What has happened", which lists the incidents of each workload.
    pub(super) fn write_incidents(&mut self, report: &RunReport, is_collapsed: bool) -> io::Result<()> {
        let mut affected =
            report.list_shown_workloads().filter(|(_, assessment)| !assessment.incidents.is_empty()).peekable();
        if affected.peek().is_none() {
            return Ok(());
        }
        let is_short = is_collapsed && report.has_too_many_workloads_for_details();
        writeln!(self.out, "{BOLD}What has happened{BOLD:#}")?;
        for (checked, assessment) in
            affected.by_ref().take(if is_collapsed { MAX_WORKLOADS_IN_FULL } else { usize::MAX })
        {
            let style = if assessment.risk == WorkloadRisk::Dying { style_for_risk(WorkloadRisk::Dying) } else { BOLD };
            writeln!(self.out, "  {style}{}{style:#}", to_printable_line(&checked.display_name()))?;
            let mut explained = None;
            for incident in &assessment.incidents {
                if is_short && is_consequence_of_container_failure(incident, &assessment.incidents) {
                    continue;
                }
                self.write_wrapped(&incident.message, 4)?;
                if incident.fault.is_none() || incident.fault != explained {
                    self.write_incident_cause(incident, is_short)?;
                }
                explained = incident.fault.filter(|_| incident.explanation.is_some());
            }
            let aside = checked.findings.iter().filter(|finding| finding.is_unrelated_to_incident).count();
            if is_collapsed && aside > 0 && !report.has_workload_table() {
                self.write_wrapped(
                    &format!("{} not shown; `--all` shows each", format_count_with_noun(aside, "other finding")),
                    4,
                )?;
            }
        }
        match affected.count() {
            0 => writeln!(self.out),
            others => writeln!(self.out, "  and {others} more; `--all` shows each\n"),
        }
    }

    fn write_incident_cause(&mut self, incident: &Incident, is_short: bool) -> io::Result<()> {
        if let Some(explanation) = &incident.explanation {
            self.write_wrapped(explanation, 6)?;
        }
        let is_explained = incident.obstacle.is_some() || incident.explanation.is_some() || incident.fault.is_some();
        if let Some(cause) = &incident.likely_cause {
            self.write_wrapped(&format!("likely cause: {}: {}", cause.rule, cause.message), 6)?;
        } else if incident.is_current && !is_explained {
            self.write_wrapped("nothing that was read shows the cause", 6)?;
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
    pub(super) fn write_server_verdicts(&mut self, report: &RunReport, is_collapsed: bool) -> io::Result<()> {
        let mut verdicts: Vec<&ServerSetVerdict> =
            report.list_shown_workloads().filter_map(|(_, assessment)| assessment.verdict.as_ref()).collect();
        verdicts.retain(|verdict| !verdict.diagnosis.should_report_as_incident());
        if is_collapsed && report.has_workload_table() {
            // Servers that are serving are only counted, at the end.
            verdicts.retain(|verdict| !is_serving(verdict));
        }
        if verdicts.is_empty() {
            return Ok(());
        }
        verdicts.sort_by_key(|verdict| verdict.diagnosis.state);
        let omitted =
            verdicts.split_off(if is_collapsed { verdicts.len().min(MAX_WORKLOADS_IN_FULL) } else { verdicts.len() });
        writeln!(self.out, "{BOLD}Running servers{BOLD:#}")?;
        for ServerSetVerdict { workload, diagnosis, .. } in verdicts {
            self.write_wrapped(&format!("{workload}: {}: {}", diagnosis.state.display_name(), diagnosis.message), 2)?;
        }
        for alike in omitted.chunk_by(|first, other| first.diagnosis.state == other.diagnosis.state) {
            let state = alike.first().map_or("", |verdict| verdict.diagnosis.state.display_name());
            writeln!(self.out, "  and {} more: {state}", alike.len())?;
        }
        writeln!(self.out)
    }

    /// Writes the audit table, with one row for each workload.
    pub(super) fn write_workload_table(&mut self, report: &RunReport) -> io::Result<()> {
        let mut names = vec![["NAMESPACE".to_owned(), "WORKLOAD".to_owned()]];
        names.extend(report.list_shown_workloads().map(|(checked, _)| format_namespace_and_name_columns(checked)));
        let widest = self.width.map_or(MAX_COLUMN_WIDTH, |width| MAX_COLUMN_WIDTH.min(width / 3));
        let [namespaces, workloads] = [0, 1].map(|column| {
            let widths = names.iter().filter_map(|name| Some(name.get(column)?.chars().count()));
            widths.filter(|width| *width <= widest).max().unwrap_or(0)
        });
        let mut names = names.iter().map(|[namespace, name]| format!("{namespace:namespaces$}  {name:workloads$}"));
        let labels = report.list_shown_workloads().map(|(_, assessment)| assessment.risk.display_label().len());
        let risks = labels.fold(10, usize::max);
        writeln!(self.out, "{BOLD}{:risks$}  {}  FINDINGS{BOLD:#}", "RISK", names.next().unwrap_or_default())?;
        for ((checked, assessment), name) in report.list_shown_workloads().zip(names) {
            let start =
                format!("{0}{1:risks$}{0:#}  {name}", style_for_risk(assessment.risk), assessment.risk.display_label());
            if !report.selected_rule_ids().is_empty() {
                let first = group_findings_by_cause(checked).into_iter().next();
                writeln!(
                    self.out,
                    "{start}  {}",
                    to_printable_line(first.map_or("", |cause| cause.worst_finding.plain_message()))
                )?;
                continue;
            }
            let mut lines = (1..=MAX_CAUSES)
                .rev()
                .map(|max_items| format!("{start}  {}", summarise_workload_problems(checked, assessment, max_items)));
            let line = lines.find(|line| self.fits_terminal_width(line));
            writeln!(
                self.out,
                "{}",
                line.unwrap_or_else(|| format!("{start}  {}", summarise_workload_problems(checked, assessment, 1)))
            )?;
        }
        if report.list_shown_workloads().any(|(_, assessment)| assessment.risk == WorkloadRisk::UntilRestart) {
            self.write_wrapped(UNTIL_RESTART_NOTE, 0)?;
        }
        writeln!(self.out)
    }

    /// Writes how to see the findings that the table only names.
    pub(super) fn write_details_hint(&mut self, report: &RunReport) -> io::Result<()> {
        match report
            .list_shown_workloads()
            .filter(|(_, assessment)| assessment.verdict.as_ref().is_some_and(is_serving))
            .count()
        {
            0 => self.write_wrapped(DETAILS_HINT, 0),
            1 => self.write_wrapped(&format!("1 set of servers is serving. {DETAILS_HINT}"), 0),
            serving => self.write_wrapped(&format!("{serving} sets of servers are serving. {DETAILS_HINT}"), 0),
        }
    }

    /// Writes the workloads that will run out of memory as their data grows, now or after a restart, the most urgent
    /// first.
    pub(super) fn write_workloads_at_risk_of_oom_kill(&mut self, report: &RunReport) -> io::Result<()> {
        self.write_workloads_with_matching_growth("Will be OOMKilled as their data grows", report, |assessment| {
            assessment.growth.leads_to_oom_kill()
        })?;
        self.write_workloads_with_matching_growth("Bounded until a restart", report, |assessment| {
            matches!(assessment.growth, DataGrowthOutlook::BoundedUntilRestart(_)) && !assessment.is_adopted
        })?;
        self.write_workloads_with_matching_growth(
            "Bounded; the next rollout makes that permanent",
            report,
            |assessment| assessment.is_adopted,
        )
    }

    fn write_workloads_with_matching_growth(
        &mut self,
        title: &str,
        report: &RunReport,
        should_list: fn(&RiskAssessment) -> bool,
    ) -> io::Result<()> {
        let mut workloads = report.list_shown_workloads().filter(|(_, assessment)| should_list(assessment)).peekable();
        if workloads.peek().is_none() {
            return Ok(());
        }
        writeln!(self.out, "{BOLD}{title}{BOLD:#}")?;
        for (checked, assessment) in workloads {
            self.write_wrapped(&format!("{}: {}", checked.display_name(), assessment.memory_problem), 2)?;
        }
        writeln!(self.out)
    }

    pub(super) fn write_next_steps(&mut self, report: &RunReport) -> io::Result<()> {
        if report.next_steps().is_empty() {
            return Ok(());
        }
        writeln!(self.out)?;
        self.write_numbered_steps("Next steps", report.next_steps())
    }

    /// Writes steps under `title`. Commands are never wrapped, so that the user can copy them.
    pub(super) fn write_numbered_steps(&mut self, title: &str, steps: &[AuditNextStep]) -> io::Result<()> {
        writeln!(self.out, "{BOLD}{}{BOLD:#}", to_printable_line(title))?;
        for (step, number) in steps.iter().zip(1..) {
            let message = to_printable_line(&step.message);
            let message = self.width.map_or_else(|| message.clone(), |width| wrap_with_hanging_indent(&message, width));
            writeln!(self.out, "  {0}{number}.{0:#} {message}", style_for_risk(step.risk))?;
            for line in step.list_lines() {
                writeln!(self.out, "       {BOLD}{line}{BOLD:#}")?;
            }
        }
        Ok(())
    }
}

fn is_serving(verdict: &ServerSetVerdict) -> bool {
    verdict.diagnosis.state == ServingState::Serving
}

/// Returns true if `incident` only reports that a server is down, and another incident explains why its container
/// stopped.
fn is_consequence_of_container_failure(incident: &Incident, all_incidents: &[Incident]) -> bool {
    incident.kind == IncidentKind::NotServing
        && incident.fault == Some(OutageCause::ServerDown)
        && all_incidents.iter().any(|other| other.kind != incident.kind && other.is_down && other.container.is_some())
}

/// Wraps the message of a next step, and indents the further lines to align after the step's number.
fn wrap_with_hanging_indent(message: &str, width: usize) -> String {
    wrap_with_indent(message, width, "     ").trim_start().to_owned()
}

fn format_namespace_and_name_columns(checked: &CheckedWorkload) -> [String; 2] {
    let workload = &checked.workload;
    let component = checked.component.as_ref().map_or(String::new(), |name| format!(" ({name})"));
    let name = format!("{}/{}{component}", kubectl_short_kind(&workload.object), workload.object.name);
    [to_printable_line(&workload.object.namespace), to_printable_line(&name)]
}

/// Lists a workload's worst incident and causes, at most `max_items` in all, and counts the remaining findings.
fn summarise_workload_problems(checked: &CheckedWorkload, assessment: &RiskAssessment, mut max_items: usize) -> String {
    let mut parts = Vec::from_iter(assessment.incidents.first().map(|incident| incident.short_label().to_owned()));
    parts.extend(
        assessment
            .memory_usage_percent
            .filter(|_| assessment.growth.leads_to_oom_kill())
            .map(|fill| format!("{fill}% full")),
    );
    if list_workload_concerns(checked, assessment).contains(&Concern::DataLoss) {
        parts.push(Concern::DataLoss.display_phrase().to_owned());
        max_items += 1;
    }
    let mut others = 0;
    for cause in group_findings_by_cause(checked) {
        let rule = to_printable_line(&cause.worst_finding.rule);
        match cause.count {
            count if parts.len() >= max_items => others += count,
            1 => parts.push(rule),
            count => parts.push(format!("{rule} +{}", count - 1)),
        }
    }
    if others > 0 {
        parts.push(format!("{DIM}{others} more{DIM:#}"));
    }
    if parts.is_empty() && !assessment.memory_problem.is_empty() {
        return assessment.memory_problem.clone();
    }
    if parts.is_empty() {
        let unknown =
            checked.findings.iter().filter(|finding| finding.is_unsuppressed() && finding.is_unknown_fact()).count();
        return if unknown == 0 { "none".to_owned() } else { format_count_with_noun(unknown, "unknown fact") };
    }
    parts.join(", ")
}

fn style_for_risk(risk: WorkloadRisk) -> Style {
    match risk {
        WorkloadRisk::Dying | WorkloadRisk::Open => AnsiColor::Red.on_default().bold(),
        WorkloadRisk::WillDie => AnsiColor::Red.on_default(),
        WorkloadRisk::UntilRestart | WorkloadRisk::Endangered => AnsiColor::Yellow.on_default(),
        WorkloadRisk::Unknown | WorkloadRisk::Low | WorkloadRisk::Idle => DIM,
    }
}
