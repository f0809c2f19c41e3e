//! The text output of findings, grouped by workload, the worst first.

use std::collections::BTreeMap;
use std::io;

use anstyle::{AnsiColor, Style};

use super::format_place;
use super::rollouts::RolloutsToList;
use crate::engine::{ReportedFinding, group_findings};
use crate::kubernetes::to_printable_line;
use crate::policy::Action;
use crate::report::changes::Comparison;
use crate::report::format::ToText;
use crate::report::numbered::{Numbered, attach_positions};
use crate::report::page::{BOLD, DIM, Page, format_count_with_noun, wrap_with_indent};
use crate::report::repeats::RepeatedFindings;
use crate::report::saved::{describe_unreadable_redis_inputs, label_fix};
use crate::report::summary::{ConcernTotals, list_undercount_warnings};
use crate::report::{CheckedFinding, CheckedWorkload, Gate, RunReport, RunSettings};
use crate::rules::{self, Applicability, Finding, Severity};

/// The indentation of a finding's message and advice, which aligns them with the rule id.
const INDENT: usize = 10;

/// A report with the options for its text output.
pub(crate) struct ReportText<'a> {
    pub(crate) report: &'a RunReport,
    /// True if minor findings are only counted, and are not listed.
    pub(crate) is_collapsed: bool,
    /// True if each finding is shown with only its location, its effect and its fix.
    pub(crate) is_brief: bool,
    /// The condition that fails the run. Findings that decide the exit code are always listed.
    pub(crate) gate: Gate,
}

impl ToText for ReportText<'_> {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        self.report.write_text_report(page, self)
    }
}

impl RunReport {
    fn write_text_report(&self, page: &mut Page<'_>, text: &ReportText) -> io::Result<()> {
        let ReportText { is_collapsed, gate, .. } = *text;
        if let Some(comparison) = &self.comparison {
            page.write_change_summary(comparison)?;
        }
        page.write_server_count(self)?;
        if self.has_workload_table() {
            page.write_workload_table(self)?;
        }
        page.write_incidents(self, is_collapsed)?;
        page.write_server_verdicts(self, is_collapsed)?;
        if is_collapsed && self.has_workload_table() {
            return self.write_audit_without_findings(page, text);
        }
        // Findings that the user selected with `--rule` are always listed, even if they are minor.
        let is_collapsed = is_collapsed && self.selected_rule_ids().is_empty();
        let mut minor_counts: BTreeMap<&str, usize> = BTreeMap::new();
        let repeats = RepeatedFindings::find_among_unsuppressed(self, is_collapsed);
        // Findings with the same cause are also merged in an audit with `--all`, since an audit with a table lists
        // findings only under that option.
        let repeats = if is_collapsed || (self.triage.is_some() && self.selected_rule_ids().is_empty()) {
            repeats.with_findings_merged_by_cause(self, text.is_brief, |finding| {
                !(is_collapsed && finding.is_unrelated_to_incident)
            })
        } else {
            repeats
        };
        let worst = self.find_highest_failing_severity(gate);
        // Only the scaled-to-zero workloads after the last running one are shortened, since a repeated finding is shown
        // at the first workload that has it.
        let running = self.workloads.iter().rposition(|checked| !checked.is_scaled_to_zero());
        for (index, (checked, findings)) in self.list_numbered_findings_by_workload().into_iter().enumerate() {
            if is_collapsed && text.is_brief && self.comparison.is_none() && Some(index) > running {
                page.write_scaled_to_zero_summary(checked)?;
                continue;
            }
            let shown = findings.iter().filter(|finding| finding.is_unsuppressed() && !finding.is_unknown_fact());
            let shown = shown.filter(|finding| {
                repeats.is_first_occurrence(finding) && !(is_collapsed && finding.is_unrelated_to_incident)
            });
            let (minor, mut shown): (Vec<_>, Vec<_>) =
                shown.partition(|finding| is_collapsed && is_minor_finding(finding, gate, worst));
            shown.sort_by_key(|finding| finding.finding().severity < Severity::High && !is_rule_always_listed(finding));
            for finding in minor {
                *minor_counts.entry(&finding.item.finding().rule).or_default() += 1;
            }
            if !shown.is_empty() {
                // A finding shows its own file, but not the overlay or release that renders it, so the title keeps the
                // location of a rendered workload.
                let spot = if text.is_brief && !checked.is_rendered { None } else { checked.spot.as_ref() };
                page.write_object_title(&checked.display_name(), spot)?;
                page.write_findings(&shown, text, &repeats)?;
            }
        }
        page.write_policy_exception_findings(text)?;
        page.write_minor_finding_counts(&minor_counts)?;
        if is_collapsed && self.are_all_workloads_down() {
            page.write_fix_dry_run_results(&self.repairs)?;
            page.write_summary(text)?;
            return page.write_next_steps(self);
        }
        self.write_closing_sections(page, text, &repeats, is_collapsed)
    }

    /// Writes the sections that follow the findings, from the unknown facts to the next steps.
    fn write_closing_sections(
        &self,
        page: &mut Page<'_>,
        text: &ReportText,
        repeats: &RepeatedFindings,
        is_collapsed: bool,
    ) -> io::Result<()> {
        page.write_dimmed_findings_section("Not determined", self, repeats, |finding| {
            finding.is_unsuppressed() && finding.is_unknown_fact()
        })?;
        page.write_advice_on_unknown_facts(self)?;
        // Findings that a baseline suppresses may number hundreds, so by default only the summary counts them.
        page.write_dimmed_findings_section(
            "Suppressed",
            self,
            &RepeatedFindings::find_among_suppressed(self),
            |finding| finding.suppressed_by().is_some_and(|by| !(is_collapsed && by == "baseline")),
        )?;
        page.write_fix_dry_run_results(&self.repairs)?;
        page.write_rollout_forecast(self, RolloutsToList::All)?;
        page.write_namespace_modes(&self.namespace_modes)?;
        page.write_workloads_at_risk_of_oom_kill(self)?;
        if !is_collapsed {
            page.write_note_on_findings_counted_once(self, repeats)?;
        }
        page.write_summary(text)?;
        page.write_next_steps(self)
    }

    /// Writes the rest of an audit whose table stands for the findings.
    fn write_audit_without_findings(&self, page: &mut Page<'_>, text: &ReportText) -> io::Result<()> {
        if !self.next_steps().is_empty() {
            page.write_numbered_steps("Next steps", self.next_steps())?;
            writeln!(page.out)?;
        }
        page.write_policy_exception_findings(text)?;
        page.write_fix_dry_run_results(&self.repairs)?;
        page.write_rollout_forecast(self, RolloutsToList::DeniedOrHarmful)?;
        page.write_namespace_modes(&self.namespace_modes)?;
        page.write_summary(text)?;
        page.write_details_hint(self)
    }
}

impl Page<'_> {
    /// Writes one line that summarises the findings of a workload which is scaled to zero.
    fn write_scaled_to_zero_summary(&mut self, checked: &CheckedWorkload) -> io::Result<()> {
        let findings =
            checked.findings.iter().filter(|finding| finding.is_unsuppressed() && !finding.is_unknown_fact());
        let Some(worst) = findings.clone().map(|finding| finding.finding().severity).max() else { return Ok(()) };
        let spot = checked.spot.as_ref().map_or(String::new(), |spot| format!(" ({spot})"));
        let count = format_count_with_noun(findings.count(), "finding");
        self.write_wrapped(
            &format!("{}{spot} is scaled to 0; `--all` shows its {count}, up to {worst}", checked.display_name()),
            0,
        )?;
        writeln!(self.out)
    }

    fn write_policy_exception_findings(&mut self, text: &ReportText) -> io::Result<()> {
        for finding in &attach_positions(&text.report.exceptions, 0) {
            self.write_object_title(&finding.finding().at.object, None)?;
            self.write_findings(&[finding], text, &RepeatedFindings::default())?;
        }
        Ok(())
    }

    fn write_findings(
        &mut self,
        findings: &[&Numbered<CheckedFinding>],
        text: &ReportText,
        repeats: &RepeatedFindings,
    ) -> io::Result<()> {
        if !text.is_brief {
            return findings.iter().try_for_each(|checked| self.write_detailed_finding(checked, text, repeats));
        }
        for (index, checked) in findings.iter().enumerate() {
            // A chart's caveat applies to the whole workload, so only the first finding's message includes it.
            let later = checked.judged.assumed.as_ref().filter(|_| index > 0);
            let message =
                later.and_then(|assumed| assumed.without_caveat.as_deref()).unwrap_or(checked.brief_message());
            self.write_brief_finding(checked, message, text, repeats)?;
        }
        writeln!(self.out)
    }

    fn write_brief_finding(
        &mut self,
        checked: &Numbered<CheckedFinding>,
        message: &str,
        text: &ReportText,
        repeats: &RepeatedFindings,
    ) -> io::Result<()> {
        let report = text.report;
        let finding = checked.finding();
        let spot = match &checked.spot {
            Some(spot) => to_printable_line(&spot.to_string()),
            None if finding.at.object == finding.workload => to_printable_line(&finding.at.at.to_string()),
            None => format_place(&finding.at),
        };
        // Under `--fail-on`, the action decides the exit code.
        let action = match text.gate {
            Gate::Action(_) => Some(describe_webhook_action(checked, checked.webhook_action(), report)),
            Gate::Severity(_) => None,
        };
        self.write_finding_heading(finding, &spot, action.as_deref())?;
        self.write_wrapped(message, INDENT)?;
        if let Some(list) = repeats.describe_occurrences(checked) {
            self.write_wrapped(list, INDENT)?;
        }
        if let Some((applicability, advice)) = checked.brief_fix_safety_and_description() {
            // An audit does not promise a fix that the next rollout skips: a fix that is safe for a new server may be
            // unsafe for a running one.
            let action = if report.is_unfixed_by_next_rollout(finding) || report.is_unwritten_by_fix(finding) {
                Action::Warn
            } else {
                checked.webhook_action()
            };
            self.write_fix_advice(checked, report, (applicability, action), advice)?;
        }
        for sentence in repeats.describe_same_cause_findings(checked) {
            self.write_wrapped(&sentence, INDENT)?;
        }
        Ok(())
    }

    /// Writes the severity, the rule, the place and the webhook's action, on one line if they fit.
    fn write_finding_heading(&mut self, finding: &Finding, location: &str, action: Option<&str>) -> io::Result<()> {
        let style = style_for_severity(finding.severity);
        let start = format!("  {style}{:<6}{style:#}  {BOLD}{}{BOLD:#}", finding.severity.name(), finding.rule);
        let end = action.map(|action| format!("  {action}")).unwrap_or_default();
        if location.is_empty() {
            return writeln!(self.out, "{start}{end}");
        }
        let heading = format!("{start}  {DIM}{location}{DIM:#}{end}");
        if self.fits_terminal_width(&heading) {
            return writeln!(self.out, "{heading}");
        }
        match action {
            Some(action) if !self.fits_terminal_width(&format!("{start}{end}")) => {
                writeln!(self.out, "{start}\n{:INDENT$}{action}", "")?;
            }
            _ => writeln!(self.out, "{start}{end}")?,
        }
        writeln!(self.out, "{:INDENT$}{DIM}{location}{DIM:#}", "")
    }

    fn write_fix_advice(
        &mut self,
        checked: &CheckedFinding,
        report: &RunReport,
        (applicability, action): (Applicability, Action),
        advice: &str,
    ) -> io::Result<()> {
        let (introduction, advice) = label_fix(applicability, action, checked.first_step.as_deref(), advice);
        let when = if report.has_recovery_step_for_outage_caused_by(checked.finding()) {
            " for good, after the step below"
        } else {
            ""
        };
        let effect = if checked.restarts { " (restarts its Pods)" } else { "" };
        self.write_wrapped(&format!("{introduction}{when}: {advice}{effect}"), INDENT)
    }

    fn write_detailed_finding(
        &mut self,
        checked: &Numbered<CheckedFinding>,
        text: &ReportText,
        repeats: &RepeatedFindings,
    ) -> io::Result<()> {
        let (finding, report) = (checked.finding(), text.report);
        let action = match text.gate {
            Gate::Action(_) => checked.webhook_action(),
            Gate::Severity(_) => report.find_webhook_action_if_recreated(checked),
        };
        let spot = checked
            .spot
            .as_ref()
            .map_or_else(|| format_place(&finding.at), |spot| to_printable_line(&spot.to_string()));
        self.write_finding_heading(finding, &spot, Some(&describe_webhook_action(checked, action, report)))?;
        self.write_wrapped(&finding.message(), INDENT)?;
        if let Some(list) = repeats.describe_occurrences(checked) {
            self.write_wrapped(list, INDENT)?;
        }
        self.write_source_excerpts(checked, &report.excerpts, style_for_severity(finding.severity))?;
        if let Some(fix) = &finding.fix {
            self.write_fix_advice(
                checked,
                report,
                (
                    fix.applicability,
                    if report.is_unwritten_by_fix(finding) { Action::Warn } else { checked.webhook_action() },
                ),
                &fix.description,
            )?;
        }
        // A lack of capacity is not repeated as the reason, since the fix's description already mentions it.
        let no_room = finding.fix.as_ref().and_then(|fix| fix.no_room.as_ref());
        if let Some(why) = checked.judged.unapplied.as_ref().filter(|why| Some(*why) != no_room) {
            self.write_wrapped(&format!("not applied at admission: {why}"), INDENT)?;
        }
        for sentence in repeats.describe_same_cause_findings(checked) {
            self.write_wrapped(&sentence, INDENT)?;
        }
        writeln!(self.out)
    }

    /// Writes the number of minor findings of each rule, in place of those findings.
    fn write_minor_finding_counts(&mut self, counts_by_rule: &BTreeMap<&str, usize>) -> io::Result<()> {
        if counts_by_rule.is_empty() {
            return Ok(());
        }
        writeln!(
            self.out,
            "{DIM}{} of low or info; `--all` shows each{DIM:#}",
            format_count_with_noun(counts_by_rule.values().sum(), "finding")
        )?;
        let rules: Vec<String> = counts_by_rule.iter().map(|(rule, count)| format!("{rule} ({count})")).collect();
        self.write_wrapped(&rules.join(", "), 2)?;
        writeln!(self.out)
    }

    /// Writes a dimmed section, such as "Suppressed", with the findings for which `should_list` returns true.
    fn write_dimmed_findings_section(
        &mut self,
        title: &str,
        report: &RunReport,
        repeats: &RepeatedFindings,
        should_list: impl Fn(&CheckedFinding) -> bool,
    ) -> io::Result<()> {
        let mut is_empty = true;
        for (checked, findings) in report.list_numbered_findings_by_workload() {
            let mut listed =
                findings.iter().filter(|item| should_list(item) && repeats.is_first_occurrence(item)).peekable();
            if listed.peek().is_none() {
                continue;
            }
            if is_empty {
                writeln!(self.out, "{DIM}{title}{DIM:#}")?;
            }
            is_empty = false;
            self.write_dimmed_workload_title(checked)?;
            let listed: Vec<&Numbered<CheckedFinding>> = listed.collect();
            let findings: Vec<&Finding> = listed.iter().map(|item| item.finding()).collect();
            for group in group_findings(&findings) {
                let line = match group {
                    ReportedFinding::Unseen(text) => text,
                    ReportedFinding::Finding(finding) => {
                        let matching = listed.iter().find(|item| std::ptr::eq(item.finding(), finding));
                        matching.map(|item| format_suppressed_or_unknown_finding(item)).unwrap_or_default()
                    }
                };
                self.write_wrapped(&line, 4)?;
                let source = listed.iter().find(|item| format_suppressed_or_unknown_finding(item) == line);
                if let Some(list) = source.and_then(|item| repeats.describe_occurrences(item)) {
                    self.write_wrapped(list, 6)?;
                }
            }
        }
        if is_empty { Ok(()) } else { writeln!(self.out) }
    }

    fn write_dimmed_workload_title(&mut self, checked: &CheckedWorkload) -> io::Result<()> {
        let spot = checked.spot.as_ref().map_or(String::new(), |spot| format!("  {spot}"));
        let object = to_printable_line(&checked.display_name());
        writeln!(self.out, "  {DIM}{object}{}{DIM:#}", to_printable_line(&spot))
    }

    /// Writes a note if the text lists more findings than the summary counts, because some have the same cause.
    fn write_note_on_findings_counted_once(&mut self, report: &RunReport, shown: &RepeatedFindings) -> io::Result<()> {
        let totals = RepeatedFindings::find_for_counting_totals(report);
        match attach_positions(report.all_findings(), 0)
            .iter()
            .filter(|finding| shown.is_first_occurrence(finding) && !totals.is_first_occurrence(finding))
            .count()
        {
            0 => Ok(()),
            1 => self.write_wrapped("1 finding above has the cause of another, and is counted with it.", 0),
            count => self.write_wrapped(
                &format!("{count} findings above have the cause of another, and are counted with it."),
                0,
            ),
        }
    }

    pub(crate) fn write_run_settings(&mut self, settings: &RunSettings) -> io::Result<()> {
        self.write_wrapped(&settings.describe_as_sentence(), 0)
    }

    fn write_summary(&mut self, text: &ReportText) -> io::Result<()> {
        let report = text.report;
        self.write_run_settings(&report.settings)?;
        let parts = format_finding_counts(report);
        let workloads = format_count_with_noun(report.workloads.len(), "Redis workload");
        let counts = if parts.is_empty() { String::new() } else { format!(": {}", parts.join(", ")) };
        let objects = format_count_with_noun(report.objects, "object");
        let namespace = report.namespace.as_ref().map_or(String::new(), |name| format!(" of namespace {name}"));
        let summary = format!("{BOLD}{workloads}{BOLD:#} in {objects}{}{counts}", to_printable_line(&namespace));
        writeln!(self.out, "{}", self.width.map(|width| wrap_with_indent(&summary, width, "")).unwrap_or(summary))?;
        if report.has_workload_table() && report.selected_rule_ids().is_empty() {
            self.write_wrapped(&ConcernTotals::from_audit_report(report).describe_counts(), 0)?;
            let caveats = list_undercount_warnings(Some(&report.settings), report.count_unknown_facts());
            if !caveats.is_empty() {
                self.write_wrapped(&caveats.join(" "), 0)?;
            }
        }
        for line in report.comparison.iter().flat_map(Comparison::format_summary_footer_lines) {
            self.write_wrapped(&line, 0)?;
        }
        if let Some(why) = describe_unreadable_redis_inputs(report.unread_redis) {
            writeln!(self.out, "{0}Failed: {why}.{0:#}", style_for_severity(Severity::High))?;
        }
        if report.comparison.as_ref().is_none_or(Comparison::is_everything_compared) {
            self.write_unjudged_inputs_warning(report)?;
        }
        if report.workloads.is_empty() && report.namespace.is_some() {
            writeln!(self.out, "{DIM}`-n NAMESPACE` audits another namespace, `-A` all of them.{DIM:#}")?;
        }
        self.write_fix_command_hint(report)?;
        if report.unsuppressed_findings().any(|finding| !finding.is_unknown_fact()) {
            let offer = if text.is_brief {
                "how to fix or silence one; `--details` shows more"
            } else {
                "why a rule matters and how to fix it"
            };
            writeln!(self.out, "{DIM}`plimsoll explain RULE` says {offer}.{DIM:#}")?;
        }
        if !report.selected_rule_ids().is_empty() {
            self.write_wrapped(
                &format!("Only the findings of {} are counted.", report.selected_rule_ids().join(", ")),
                0,
            )?;
        }
        self.write_download_command_hint(report)
    }
}

/// Lists the summary's counts: the findings by severity, then the unknown, suppressed, unjudged and unreadable items.
fn format_finding_counts(report: &RunReport) -> Vec<String> {
    let repeats = RepeatedFindings::find_for_counting_totals(report);
    let mut shown = attach_positions(report.all_findings(), 0);
    shown.retain(|finding| finding.is_unsuppressed() && repeats.is_first_occurrence(finding));
    let mut parts = Vec::new();
    for severity in Severity::ALL.into_iter().rev() {
        let known = shown.iter().filter(|finding| !finding.is_unknown_fact());
        let count = known.filter(|finding| finding.finding().severity == severity).count();
        if count > 0 {
            parts.push(format!("{0}{count} {severity}{0:#}", style_for_severity(severity)));
        }
    }
    let is_all_seen = report.count_unknown_facts() == 0 && report.passed_over == 0 && report.unreadable.is_empty();
    if parts.is_empty() && !report.workloads.is_empty() && is_all_seen && !report.has_incidents_or_rule_filter() {
        parts.push(if report.comparison.is_some() { "no new finding" } else { "nothing wrong" }.to_owned());
    }
    let others = [
        (shown.iter().filter(|finding| finding.is_unknown_fact()).count(), "unknown"),
        (report.count_suppressed_findings(), "suppressed"),
        (report.passed_over, "not judged"),
        (report.unreadable.len(), "unreadable"),
    ];
    for (count, name) in others {
        if count > 0 {
            parts.push(format!("{count} {name}"));
        }
    }
    parts
}

fn describe_webhook_action(checked: &CheckedFinding, action: Action, report: &RunReport) -> String {
    let style = if action == Action::Deny { BOLD } else { DIM };
    let is_unfixed = action == Action::Mutate && report.is_unfixed_by_next_rollout(checked.finding());
    let when = if is_unfixed { " on create" } else { "" };
    format!("{style}webhook: {}{when}{style:#}", describe_action(action))
}

fn describe_action(action: Action) -> &'static str {
    match action {
        Action::Deny => "denies",
        Action::Mutate => "fixes",
        Action::Warn => "warns",
        Action::Audit | Action::Off => "allows",
    }
}

/// Formats a suppressed finding or an unknown fact as one line.
fn format_suppressed_or_unknown_finding(checked: &CheckedFinding) -> String {
    let finding = checked.finding();
    match (checked.suppressed_by(), &checked.spot) {
        (Some(by), _) => format!("{} {} by {by}: {}", finding.severity, finding.rule, finding.message()),
        (None, Some(spot)) if finding.at.line.is_some() => format!("{} ({spot})", finding.message()),
        (None, _) => finding.message(),
    }
}

pub(super) fn style_for_severity(severity: Severity) -> Style {
    match severity {
        Severity::High => AnsiColor::Red.on_default().bold(),
        Severity::Medium => AnsiColor::Yellow.on_default(),
        Severity::Low => AnsiColor::Cyan.on_default(),
        Severity::Info => DIM,
    }
}

/// Returns true for a finding of severity low or info that is not denied and does not decide the exit code.
fn is_minor_finding(checked: &CheckedFinding, gate: Gate, worst_failing_severity: Option<Severity>) -> bool {
    let severity = checked.finding().severity;
    let decides =
        checked.fails_run(gate) && (matches!(gate, Gate::Action(_)) || worst_failing_severity == Some(severity));
    severity <= Severity::Low && checked.webhook_action() != Action::Deny && !decides && !is_rule_always_listed(checked)
}

fn is_rule_always_listed(checked: &CheckedFinding) -> bool {
    rules::entry(&checked.finding().rule).is_some_and(|entry| entry.info.is_never_minor)
}
