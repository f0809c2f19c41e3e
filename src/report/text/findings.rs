//! The text output of findings, grouped by workload, the worst first.

use std::collections::BTreeMap;
use std::io;

use anstyle::{AnsiColor, Style};

use super::place;
use super::rollouts::Naming;
use crate::engine::{ReportedFinding, group_findings};
use crate::kubernetes::to_printable_line;
use crate::policy::{Action, RulesetSource};
use crate::report::changes::Comparison;
use crate::report::format::ToText;
use crate::report::numbered::{Numbered, number};
use crate::report::page::{BOLD, DIM, Page, counted, fill};
use crate::report::repeats::Repeats;
use crate::report::saved::{describe_unread_redis, introduce_fix};
use crate::report::summary::{Totals, list_caveats};
use crate::report::{CheckedFinding, CheckedWorkload, Gate, NewerAction, RunReport};
use crate::rules::{self, Finding, Severity};

/// The indentation of a finding's message and advice, which aligns them with the rule id.
const INDENT: usize = 10;

/// A report with the options for its text output.
pub(crate) struct ReportText<'a> {
    pub(crate) report: &'a RunReport,
    /// True if minor findings are only counted, and are not listed.
    pub(crate) is_folded: bool,
    /// True if each finding is shown with only its location, its effect and its fix.
    pub(crate) is_brief: bool,
    /// The condition that fails the run. Findings that decide the exit code are always listed.
    pub(crate) gate: Gate,
}

impl ToText for ReportText<'_> {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        self.report.write_findings(page, self)
    }
}

impl RunReport {
    fn write_findings(&self, page: &mut Page<'_>, text: &ReportText) -> io::Result<()> {
        let ReportText { is_collapsed, gate, .. } = *text;
        if let Some(comparison) = &self.comparison {
            page.changes(comparison)?;
        }
        page.incidents(self, is_collapsed)?;
        page.verdicts(self, is_collapsed)?;
        if is_collapsed && self.is_of_fleet() {
            return self.write_fleet(page, text);
        }
        // Findings that the user selected with `--rule` are always listed, even if they are minor.
        let is_collapsed = is_collapsed && self.chosen_rules().is_empty();
        let mut minor_counts: BTreeMap<&str, usize> = BTreeMap::new();
        let repeats = Repeats::of_report(self, is_collapsed);
        // Findings with the same cause are also merged in an audit with `--all`, since a large audit lists findings in
        // full only under that option.
        let repeats = if is_collapsed || (self.triage.is_some() && self.chosen_rules().is_empty()) {
            repeats.with_causes(self, text.is_brief, |finding| !(is_collapsed && finding.is_aside))
        } else {
            repeats
        };
        let worst = self.find_highest(gate);
        // Only the scaled-to-zero workloads after the last running one are shortened, since a repeated finding is shown
        // at the first workload that has it.
        let running = self.workloads.iter().rposition(|checked| !checked.is_scaled_to_zero());
        for (index, (checked, findings)) in self.number_findings().into_iter().enumerate() {
            if is_collapsed && text.is_brief && self.comparison.is_none() && Some(index) > running {
                page.scaled_to_zero(checked)?;
                continue;
            }
            let shown = findings.iter().filter(|finding| finding.counts() && !finding.is_unknown());
            let shown = shown.filter(|finding| repeats.is_first(finding) && !(is_collapsed && finding.is_aside));
            let (minor, mut shown): (Vec<_>, Vec<_>) =
                shown.partition(|finding| is_collapsed && is_minor(finding, gate, worst));
            shown.sort_by_key(|finding| finding.finding().severity < Severity::High && !is_never_minor(finding));
            for finding in minor {
                *minor_counts.entry(&finding.item.finding().rule).or_default() += 1;
            }
            if !shown.is_empty() {
                // A finding shows its own file, but not the overlay or release that renders it, so the title keeps the
                // location of a rendered workload.
                let spot = if text.is_brief && !checked.is_rendered { None } else { checked.spot.as_ref() };
                page.title(&checked.title(), spot)?;
                page.findings(&shown, text, &repeats)?;
            }
        }
        page.exceptions(text)?;
        page.folded(&minor_counts)?;
        if is_collapsed && self.is_all_down() {
            page.repairs(&self.repairs)?;
            page.summary(text)?;
            return page.next_steps(self);
        }
        self.write_closing(page, text, &repeats, is_collapsed)
    }

    /// Writes the sections that follow the findings, from the unknown facts to the next steps.
    fn write_closing(
        &self,
        page: &mut Page<'_>,
        text: &ReportText,
        repeats: &Repeats,
        is_collapsed: bool,
    ) -> io::Result<()> {
        page.quiet_section("Not determined", self, repeats, |finding| finding.counts() && finding.is_unknown())?;
        page.advice_on_unknown(self)?;
        // Findings that a baseline suppresses may number hundreds, so by default only the summary counts them.
        page.quiet_section("Suppressed", self, &Repeats::of_suppressed(self), |finding| {
            finding.suppressed_by().is_some_and(|by| !(is_collapsed && by == "baseline"))
        })?;
        page.repairs(&self.repairs)?;
        page.rollouts(self, Naming::All)?;
        page.namespace_modes(&self.namespace_modes)?;
        page.deaths(self)?;
        if !is_collapsed {
            page.repeats_shown(self, repeats)?;
        }
        page.summary(text)?;
        page.next_steps(self)
    }

    /// Writes the short form of a large audit, with one table row for each workload.
    fn write_fleet(&self, page: &mut Page<'_>, text: &ReportText) -> io::Result<()> {
        page.fleet(self)?;
        page.exceptions(text)?;
        page.repairs(&self.repairs)?;
        page.rollouts(self, Naming::Denied)?;
        page.namespace_modes(&self.namespace_modes)?;
        page.summary(text)?;
        page.next_steps(self)
    }
}

impl Page<'_> {
    /// Writes one line that summarises the findings of a workload which is scaled to zero.
    fn scaled_to_zero(&mut self, checked: &CheckedWorkload) -> io::Result<()> {
        let findings = checked.findings.iter().filter(|finding| finding.counts() && !finding.is_unknown());
        let Some(worst) = findings.clone().map(|finding| finding.finding().severity).max() else { return Ok(()) };
        let spot = checked.spot.as_ref().map_or(String::new(), |spot| format!(" ({spot})"));
        let count = counted(findings.count(), "finding");
        self.wrapped(
            &format!("{}{spot} is scaled to 0; `--all` shows its {count}, up to {worst}", checked.title()),
            0,
        )?;
        writeln!(self.out)
    }

    fn exceptions(&mut self, text: &ReportText) -> io::Result<()> {
        for finding in &number(&text.report.exceptions, 0) {
            self.title(&finding.finding().at.object, None)?;
            self.findings(&[finding], text, &Repeats::default())?;
        }
        Ok(())
    }

    fn findings(
        &mut self,
        findings: &[&Numbered<CheckedFinding>],
        text: &ReportText,
        repeats: &Repeats,
    ) -> io::Result<()> {
        if !text.is_brief {
            return findings.iter().try_for_each(|checked| self.finding(checked, text, repeats));
        }
        for (index, checked) in findings.iter().enumerate() {
            // A chart's caveat applies to the whole workload, so only the first finding's message includes it.
            let later = checked.weighed.assumed.as_ref().filter(|_| index > 0);
            let message =
                later.and_then(|assumed| assumed.without_caveat.as_deref()).unwrap_or(checked.brief_message());
            self.brief_finding(checked, message, text, repeats)?;
        }
        writeln!(self.out)
    }

    fn brief_finding(
        &mut self,
        checked: &Numbered<CheckedFinding>,
        message: &str,
        text: &ReportText,
        repeats: &Repeats,
    ) -> io::Result<()> {
        let report = text.report;
        let finding = checked.finding();
        let spot = match &checked.spot {
            Some(spot) => to_printable_line(&spot.to_string()),
            None if finding.at.object == finding.workload => to_printable_line(&finding.at.at.to_string()),
            None => place(&finding.at),
        };
        // Under `--fail-on`, the action decides the exit code.
        let action = match text.gate {
            Gate::Action(_) => Some(describe_webhook(checked, checked.action(), report)),
            Gate::Severity(_) => None,
        };
        self.heading(finding, &spot, action.as_deref())?;
        self.wrapped(message, INDENT)?;
        if let Some(list) = repeats.list(checked) {
            self.wrapped(list, INDENT)?;
        }
        if let Some((applicability, advice)) = checked.brief_fix() {
            // An audit does not promise a fix that the next rollout skips: a fix that is safe for a new server may be
            // unsafe for a running one.
            let action = if report.is_left_at_rollout(finding) { Action::Warn } else { checked.action() };
            self.advice(checked, report, introduce_fix(applicability, action), advice)?;
        }
        for sentence in repeats.list_merged(checked) {
            self.wrapped(&sentence, INDENT)?;
        }
        Ok(())
    }

    /// Writes the severity, the rule, the place and the webhook's action, on one line if they fit.
    fn heading(&mut self, finding: &Finding, location: &str, action: Option<&str>) -> io::Result<()> {
        let style = color(finding.severity);
        let start = format!("  {style}{:<6}{style:#}  {BOLD}{}{BOLD:#}", finding.severity.name(), finding.rule);
        let end = action.map(|action| format!("  {action}")).unwrap_or_default();
        if location.is_empty() {
            return writeln!(self.out, "{start}{end}");
        }
        let heading = format!("{start}  {DIM}{location}{DIM:#}{end}");
        if self.fits(&heading) {
            return writeln!(self.out, "{heading}");
        }
        match action {
            Some(action) if !self.fits(&format!("{start}{end}")) => {
                writeln!(self.out, "{start}\n{:INDENT$}{action}", "")?;
            }
            _ => writeln!(self.out, "{start}{end}")?,
        }
        writeln!(self.out, "{:INDENT$}{DIM}{location}{DIM:#}", "")
    }

    fn advice(
        &mut self,
        checked: &CheckedFinding,
        report: &RunReport,
        introduction: &str,
        advice: &str,
    ) -> io::Result<()> {
        let when = if report.has_quicker_cure(checked.finding()) { " for good, after the step below" } else { "" };
        let effect = if checked.restarts { " (restarts its Pods)" } else { "" };
        self.wrapped(&format!("{introduction}{when}: {advice}{effect}"), INDENT)
    }

    fn finding(&mut self, checked: &Numbered<CheckedFinding>, text: &ReportText, repeats: &Repeats) -> io::Result<()> {
        let (finding, report) = (checked.finding(), text.report);
        let action = match text.gate {
            Gate::Action(_) => checked.action(),
            Gate::Severity(_) => report.find_action_at_creation(checked),
        };
        let spot =
            checked.spot.as_ref().map_or_else(|| place(&finding.at), |spot| to_printable_line(&spot.to_string()));
        self.heading(finding, &spot, Some(&describe_webhook(checked, action, report)))?;
        self.wrapped(&finding.message, INDENT)?;
        if let Some(list) = repeats.list(checked) {
            self.wrapped(list, INDENT)?;
        }
        self.excerpts(checked, &report.excerpts, color(finding.severity))?;
        if let Some(fix) = &finding.fix {
            self.advice(checked, report, introduce_fix(fix.applicability, checked.action()), &fix.description)?;
        }
        // A lack of capacity is not repeated as the reason, since the fix's description already mentions it.
        let no_room = finding.fix.as_ref().and_then(|fix| fix.no_room.as_ref());
        if let Some(why) = checked.weighed.judged.unapplied.as_ref().filter(|why| Some(*why) != no_room) {
            self.wrapped(&format!("not applied at admission: {why}"), INDENT)?;
        }
        for sentence in repeats.list_merged(checked) {
            self.wrapped(&sentence, INDENT)?;
        }
        writeln!(self.out)
    }

    /// Writes the number of minor findings of each rule, in place of those findings.
    fn folded(&mut self, counts_by_rule: &BTreeMap<&str, usize>) -> io::Result<()> {
        if counts_by_rule.is_empty() {
            return Ok(());
        }
        writeln!(
            self.out,
            "{DIM}{} of low or info; `--all` shows each{DIM:#}",
            counted(counts_by_rule.values().sum(), "finding")
        )?;
        let rules: Vec<String> = counts_by_rule.iter().map(|(rule, count)| format!("{rule} ({count})")).collect();
        self.wrapped(&rules.join(", "), 2)?;
        writeln!(self.out)
    }

    /// Writes a dimmed section, such as "Suppressed", with the findings for which `should_list` returns true.
    fn quiet_section(
        &mut self,
        title: &str,
        report: &RunReport,
        repeats: &Repeats,
        should_list: impl Fn(&CheckedFinding) -> bool,
    ) -> io::Result<()> {
        let mut is_empty = true;
        for (checked, findings) in report.number_findings() {
            let mut listed = findings.iter().filter(|item| should_list(item) && repeats.is_first(item)).peekable();
            if listed.peek().is_none() {
                continue;
            }
            if is_empty {
                writeln!(self.out, "{DIM}{title}{DIM:#}")?;
            }
            is_empty = false;
            self.quiet_title(checked)?;
            let listed: Vec<&Numbered<CheckedFinding>> = listed.collect();
            let findings: Vec<&Finding> = listed.iter().map(|item| item.finding()).collect();
            for group in group_findings(&findings) {
                let line = match group {
                    ReportedFinding::Unseen(text) => text,
                    ReportedFinding::Finding(finding) => {
                        let matching = listed.iter().find(|item| std::ptr::eq(item.finding(), finding));
                        matching.map(|item| quiet_line(item)).unwrap_or_default()
                    }
                };
                self.wrapped(&line, 4)?;
                let source = listed.iter().find(|item| quiet_line(item) == line);
                if let Some(list) = source.and_then(|item| repeats.list(item)) {
                    self.wrapped(list, 6)?;
                }
            }
        }
        if is_empty { Ok(()) } else { writeln!(self.out) }
    }

    fn quiet_title(&mut self, checked: &CheckedWorkload) -> io::Result<()> {
        let spot = checked.spot.as_ref().map_or(String::new(), |spot| format!("  {spot}"));
        let object = to_printable_line(&checked.title());
        writeln!(self.out, "  {DIM}{object}{}{DIM:#}", to_printable_line(&spot))
    }

    /// Writes a note if the text lists more findings than the summary counts, because some have the same cause.
    fn repeats_shown(&mut self, report: &RunReport, shown: &Repeats) -> io::Result<()> {
        let totals = Repeats::of_totals(report);
        match number(report.all(), 0)
            .iter()
            .filter(|finding| shown.is_first(finding) && !totals.is_first(finding))
            .count()
        {
            0 => Ok(()),
            1 => self.wrapped("1 finding above has the cause of another, and is counted with it.", 0),
            count => {
                self.wrapped(&format!("{count} findings above have the cause of another, and are counted with it."), 0)
            }
        }
    }

    fn summary(&mut self, text: &ReportText) -> io::Result<()> {
        let report = text.report;
        if let Some(settings) = &report.settings {
            self.wrapped(&settings.to_sentence(), 0)?;
        }
        let parts = count_findings(report);
        let workloads = counted(report.workloads.len(), "Redis workload");
        let counts = if parts.is_empty() { String::new() } else { format!(": {}", parts.join(", ")) };
        let objects = counted(report.objects, "object");
        let namespace = report.namespace.as_ref().map_or(String::new(), |name| format!(" of namespace {name}"));
        let summary = format!("{BOLD}{workloads}{BOLD:#} in {objects}{}{counts}", to_printable_line(&namespace));
        writeln!(self.out, "{}", self.width.map(|width| fill(&summary, width, "")).unwrap_or(summary))?;
        if report.is_of_fleet() && report.chosen_rules().is_empty() {
            self.wrapped(&Totals::of_audit(report).describe(), 0)?;
            let caveats = list_caveats(report.settings.as_ref(), report.unknown());
            if !caveats.is_empty() {
                self.wrapped(&caveats.join(" "), 0)?;
            }
        }
        for line in report.comparison.iter().flat_map(Comparison::closing_lines) {
            self.wrapped(&line, 0)?;
        }
        if let Some(why) = describe_unread_redis(report.unread_redis) {
            writeln!(self.out, "{0}Failed: {why}.{0:#}", color(Severity::High))?;
        }
        if report.comparison.as_ref().is_none_or(Comparison::is_complete) {
            self.unjudged(report)?;
        }
        if report.workloads.is_empty() && report.namespace.is_some() {
            writeln!(self.out, "{DIM}`-n NAMESPACE` audits another namespace, `-A` all of them.{DIM:#}")?;
        }
        self.fixable(report)?;
        if report.counted().any(|finding| !finding.is_unknown()) {
            let offer = if text.is_brief {
                "how to fix or silence one; `--details` shows more"
            } else {
                "why a rule matters and how to fix it"
            };
            writeln!(self.out, "{DIM}`plimsoll explain RULE` says {offer}.{DIM:#}")?;
        }
        self.download(report)
    }
}

/// Lists the summary's counts: the findings by severity, then the unknown, suppressed, unjudged and unreadable items.
fn count_findings(report: &RunReport) -> Vec<String> {
    let repeats = Repeats::of_totals(report);
    let mut shown = number(report.all(), 0);
    shown.retain(|finding| finding.counts() && repeats.is_first(finding));
    let mut parts = Vec::new();
    for severity in Severity::ALL.into_iter().rev() {
        let known = shown.iter().filter(|finding| !finding.is_unknown());
        let count = known.filter(|finding| finding.finding().severity == severity).count();
        if count > 0 {
            parts.push(format!("{0}{count} {severity}{0:#}", color(severity)));
        }
    }
    let is_all_seen = report.unknown() == 0 && report.passed_over == 0 && report.unreadable.is_empty();
    if parts.is_empty() && !report.workloads.is_empty() && is_all_seen && !report.has_more_than_findings() {
        parts.push(if report.comparison.is_some() { "no new finding" } else { "nothing wrong" }.to_owned());
    }
    let others = [
        (shown.iter().filter(|finding| finding.is_unknown()).count(), "unknown"),
        (report.suppressed(), "suppressed"),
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

/// Describes the webhook's action on a finding, and any stronger action that a newer ruleset would bring.
fn describe_webhook(checked: &CheckedFinding, action: Action, report: &RunReport) -> String {
    let style = if action == Action::Deny { BOLD } else { DIM };
    let newer = report.newer_action(checked).map(describe_newer_action).unwrap_or_default();
    let is_unfixed = action == Action::Mutate && report.is_left_at_rollout(checked.finding());
    let when = if is_unfixed { " on create" } else { "" };
    format!("{style}webhook: {}{when}{newer}{style:#}", describe_action(action))
}

fn describe_action(action: Action) -> &'static str {
    match action {
        Action::Deny => "denies",
        Action::Mutate => "fixes",
        Action::Warn => "warns",
        Action::Audit | Action::Off => "allows",
    }
}

fn describe_newer_action(NewerAction { action, ruleset, source, .. }: NewerAction) -> String {
    let setting = if source == RulesetSource::Flag { "--ruleset" } else { "spec.ruleset" };
    format!("; {} with {setting} {ruleset}", describe_action(action))
}

/// Formats a suppressed finding or an unknown fact as one line.
fn quiet_line(checked: &CheckedFinding) -> String {
    let finding = checked.finding();
    match (checked.suppressed_by(), &checked.spot) {
        (Some(by), _) => format!("{} {} by {by}: {}", finding.severity, finding.rule, finding.message),
        (None, Some(spot)) if finding.at.line.is_some() => format!("{} ({spot})", finding.message),
        (None, _) => finding.message.clone(),
    }
}

pub(super) fn color(severity: Severity) -> Style {
    match severity {
        Severity::High => AnsiColor::Red.on_default().bold(),
        Severity::Medium => AnsiColor::Yellow.on_default(),
        Severity::Low => AnsiColor::Cyan.on_default(),
        Severity::Info => DIM,
    }
}

/// Returns true for a finding of severity low or info that is not denied and does not decide the exit code.
fn is_minor(checked: &CheckedFinding, gate: Gate, worst_failing_severity: Option<Severity>) -> bool {
    let severity = checked.finding().severity;
    let decides = checked.fails(gate) && (matches!(gate, Gate::Action(_)) || worst_failing_severity == Some(severity));
    severity <= Severity::Low && checked.action() != Action::Deny && !decides && !is_never_minor(checked)
}

fn is_never_minor(checked: &CheckedFinding) -> bool {
    rules::entry(&checked.finding().rule).is_some_and(|entry| entry.traits.is_never_minor)
}
