//! Findings for people: grouped by workload, the worst first.

use std::collections::BTreeMap;
use std::io;

use anstyle::{AnsiColor, Style};

use super::place;
use super::rollouts::Naming;
use crate::engine::{ReportedFinding, group_findings};
use crate::kubernetes::printable;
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

/// The indentation of what belongs to a finding: that of its rule id.
const INDENT: usize = 10;

/// A report whose text may fold minor findings into a count.
pub(crate) struct ReportText<'a> {
    pub(crate) report: &'a RunReport,
    pub(crate) is_folded: bool,
    /// True if a finding has only its place, its effect and its fix.
    pub(crate) is_brief: bool,
    /// The findings that decide the exit code are never folded.
    pub(crate) gate: Gate,
}

impl ToText for ReportText<'_> {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        self.report.write_findings(page, self)
    }
}

impl RunReport {
    fn write_findings(&self, page: &mut Page<'_>, text: &ReportText) -> io::Result<()> {
        let ReportText { is_folded, gate, .. } = *text;
        if let Some(comparison) = &self.comparison {
            page.changes(comparison)?;
        }
        page.incidents(self, is_folded)?;
        page.verdicts(self, is_folded)?;
        if is_folded && self.is_of_fleet() {
            return self.write_fleet(page, text);
        }
        // A finding that was asked for is not minor.
        let is_folded = is_folded && self.chosen_rules().is_empty();
        let mut folded: BTreeMap<&str, usize> = BTreeMap::new();
        let repeats = Repeats::of_report(self, is_folded);
        // A large audit has no findings in full without `--all`, so that merges them too.
        let repeats = if is_folded || (self.triage.is_some() && self.chosen_rules().is_empty()) {
            repeats.with_causes(self, text.is_brief, |found| !(is_folded && found.is_aside))
        } else {
            repeats
        };
        let worst = self.find_highest(gate);
        // A repeated finding is shown at its first workload, so only the last ones can do without theirs.
        let running = self.workloads.iter().rposition(|reported| !reported.is_scaled_to_zero());
        for (index, (reported, findings)) in self.number_findings().into_iter().enumerate() {
            if is_folded && text.is_brief && self.comparison.is_none() && Some(index) > running {
                page.scaled_to_zero(reported)?;
                continue;
            }
            let shown = findings.iter().filter(|found| found.counts() && !found.is_unknown());
            let shown = shown.filter(|found| repeats.is_first(found) && !(is_folded && found.is_aside));
            let (minor, mut shown): (Vec<_>, Vec<_>) =
                shown.partition(|found| is_folded && is_minor(found, gate, worst));
            shown.sort_by_key(|found| found.finding().severity < Severity::High && !is_never_minor(found));
            for found in minor {
                *folded.entry(&found.item.finding().rule).or_default() += 1;
            }
            if !shown.is_empty() {
                // Findings name their own files, but not the overlay or release that they are rendered by.
                let spot = if text.is_brief && !reported.is_rendered { None } else { reported.spot.as_ref() };
                page.title(&reported.title(), spot)?;
                page.findings(&shown, text, &repeats)?;
            }
        }
        page.exceptions(text)?;
        page.folded(&folded)?;
        if is_folded && self.is_all_down() {
            page.repairs(&self.repairs)?;
            page.summary(text)?;
            return page.next_steps(self);
        }
        self.write_closing(page, text, &repeats, is_folded)
    }

    /// Writes the sections after the findings.
    fn write_closing(
        &self,
        page: &mut Page<'_>,
        text: &ReportText,
        repeats: &Repeats,
        is_folded: bool,
    ) -> io::Result<()> {
        page.quiet_section("Not determined", self, repeats, |found| found.counts() && found.is_unknown())?;
        page.advice_on_unknown(self)?;
        // A baseline may hold hundreds: the summary counts them.
        page.quiet_section("Suppressed", self, &Repeats::of_suppressed(self), |found| {
            found.suppressed_by().is_some_and(|by| !(is_folded && by == "baseline"))
        })?;
        page.repairs(&self.repairs)?;
        page.rollouts(self, Naming::All)?;
        page.namespace_modes(&self.namespace_modes)?;
        page.deaths(self)?;
        if !is_folded {
            page.repeats_shown(self, repeats)?;
        }
        page.summary(text)?;
        page.next_steps(self)
    }

    /// Writes an audit with one line for each workload.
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
    /// Sums up the findings of a workload without Pods in one line.
    fn scaled_to_zero(&mut self, reported: &CheckedWorkload) -> io::Result<()> {
        let findings = reported.findings.iter().filter(|found| found.counts() && !found.is_unknown());
        let Some(worst) = findings.clone().map(|found| found.finding().severity).max() else { return Ok(()) };
        let spot = reported.spot.as_ref().map_or(String::new(), |spot| format!(" ({spot})"));
        let count = counted(findings.count(), "finding");
        self.wrapped(
            &format!("{}{spot} is scaled to 0; `--all` shows its {count}, up to {worst}", reported.title()),
            0,
        )?;
        writeln!(self.out)
    }

    fn exceptions(&mut self, text: &ReportText) -> io::Result<()> {
        for found in &number(&text.report.exceptions, 0) {
            self.title(&found.finding().at.object, None)?;
            self.findings(&[found], text, &Repeats::default())?;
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
            return findings.iter().try_for_each(|located| self.finding(located, text, repeats));
        }
        for (index, located) in findings.iter().enumerate() {
            // The caveat of a chart holds for the whole workload, so only the first finding states it.
            let later = located.weighed.assumed.as_ref().filter(|_| index > 0);
            let message =
                later.and_then(|assumed| assumed.without_caveat.as_deref()).unwrap_or(located.brief_message());
            self.brief_finding(located, message, text, repeats)?;
        }
        writeln!(self.out)
    }

    fn brief_finding(
        &mut self,
        located: &Numbered<CheckedFinding>,
        message: &str,
        text: &ReportText,
        repeats: &Repeats,
    ) -> io::Result<()> {
        let report = text.report;
        let finding = located.finding();
        let spot = match &located.spot {
            Some(spot) => printable(&spot.to_string()),
            None if finding.at.object == finding.workload => printable(&finding.at.at.to_string()),
            None => place(&finding.at),
        };
        // Under `--fail-on`, the action decides the exit code.
        let action = match text.gate {
            Gate::Action(_) => Some(describe_webhook(located, located.action(), report)),
            Gate::Severity(_) => None,
        };
        self.heading(finding, &spot, action.as_deref())?;
        self.wrapped(message, INDENT)?;
        if let Some(list) = repeats.list(located) {
            self.wrapped(list, INDENT)?;
        }
        if let Some((applicability, advice)) = located.brief_fix() {
            // A fix that is safe for a new server need not be safe for a running one.
            let action = if report.is_left_at_rollout(finding) { Action::Warn } else { located.action() };
            self.advice(located, report, introduce_fix(applicability, action), advice)?;
        }
        for sentence in repeats.list_merged(located) {
            self.wrapped(&sentence, INDENT)?;
        }
        Ok(())
    }

    /// Writes the severity, the rule, the place and the webhook's action, on one line if they fit.
    fn heading(&mut self, finding: &Finding, spot: &str, action: Option<&str>) -> io::Result<()> {
        let style = color(finding.severity);
        let start = format!("  {style}{:<6}{style:#}  {BOLD}{}{BOLD:#}", finding.severity.name(), finding.rule);
        let end = action.map(|action| format!("  {action}")).unwrap_or_default();
        if spot.is_empty() {
            return writeln!(self.out, "{start}{end}");
        }
        let heading = format!("{start}  {DIM}{spot}{DIM:#}{end}");
        if self.fits(&heading) {
            return writeln!(self.out, "{heading}");
        }
        match action {
            Some(action) if !self.fits(&format!("{start}{end}")) => {
                writeln!(self.out, "{start}\n{:INDENT$}{action}", "")?;
            }
            _ => writeln!(self.out, "{start}{end}")?,
        }
        writeln!(self.out, "{:INDENT$}{DIM}{spot}{DIM:#}", "")
    }

    fn advice(
        &mut self,
        located: &CheckedFinding,
        report: &RunReport,
        introduction: &str,
        advice: &str,
    ) -> io::Result<()> {
        let when = if report.has_quicker_cure(located.finding()) { " for good, after the step below" } else { "" };
        let effect = if located.restarts { " (restarts its Pods)" } else { "" };
        self.wrapped(&format!("{introduction}{when}: {advice}{effect}"), INDENT)
    }

    fn finding(&mut self, found: &Numbered<CheckedFinding>, text: &ReportText, repeats: &Repeats) -> io::Result<()> {
        let (finding, report) = (found.finding(), text.report);
        let action = match text.gate {
            Gate::Action(_) => found.action(),
            Gate::Severity(_) => report.find_action_at_creation(found),
        };
        let spot = found.spot.as_ref().map_or_else(|| place(&finding.at), |spot| printable(&spot.to_string()));
        self.heading(finding, &spot, Some(&describe_webhook(found, action, report)))?;
        self.wrapped(&finding.message, INDENT)?;
        if let Some(list) = repeats.list(found) {
            self.wrapped(list, INDENT)?;
        }
        self.excerpts(found, &report.excerpts, color(finding.severity))?;
        if let Some(fix) = &finding.fix {
            self.advice(found, report, introduce_fix(fix.applicability, found.action()), &fix.description)?;
        }
        // The fix's description has named a lack of room.
        let no_room = finding.fix.as_ref().and_then(|fix| fix.no_room.as_ref());
        if let Some(why) = found.weighed.judged.unapplied.as_ref().filter(|why| Some(*why) != no_room) {
            self.wrapped(&format!("not applied at admission: {why}"), INDENT)?;
        }
        for sentence in repeats.list_merged(found) {
            self.wrapped(&sentence, INDENT)?;
        }
        writeln!(self.out)
    }

    /// Counts the folded findings by their rules.
    fn folded(&mut self, counts: &BTreeMap<&str, usize>) -> io::Result<()> {
        if counts.is_empty() {
            return Ok(());
        }
        writeln!(
            self.out,
            "{DIM}{} of low or info; `--all` shows each{DIM:#}",
            counted(counts.values().sum(), "finding")
        )?;
        let rules: Vec<String> = counts.iter().map(|(rule, count)| format!("{rule} ({count})")).collect();
        self.wrapped(&rules.join(", "), 2)?;
        writeln!(self.out)
    }

    /// A section for what is not at fault.
    fn quiet_section(
        &mut self,
        title: &str,
        report: &RunReport,
        repeats: &Repeats,
        belongs: impl Fn(&CheckedFinding) -> bool,
    ) -> io::Result<()> {
        let mut is_empty = true;
        for (reported, findings) in report.number_findings() {
            let mut found = findings.iter().filter(|found| belongs(found) && repeats.is_first(found)).peekable();
            if found.peek().is_none() {
                continue;
            }
            if is_empty {
                writeln!(self.out, "{DIM}{title}{DIM:#}")?;
            }
            is_empty = false;
            self.quiet_title(reported)?;
            let found: Vec<&Numbered<CheckedFinding>> = found.collect();
            let findings: Vec<&Finding> = found.iter().map(|found| found.finding()).collect();
            for group in group_findings(&findings) {
                let line = match group {
                    ReportedFinding::Unseen(text) => text,
                    ReportedFinding::Finding(finding) => {
                        let located = found.iter().find(|found| std::ptr::eq(found.finding(), finding));
                        located.map(|found| quiet_line(found)).unwrap_or_default()
                    }
                };
                self.wrapped(&line, 4)?;
                let own = found.iter().find(|found| quiet_line(found) == line);
                if let Some(list) = own.and_then(|found| repeats.list(found)) {
                    self.wrapped(list, 6)?;
                }
            }
        }
        if is_empty { Ok(()) } else { writeln!(self.out) }
    }

    fn quiet_title(&mut self, reported: &CheckedWorkload) -> io::Result<()> {
        let spot = reported.spot.as_ref().map_or(String::new(), |spot| format!("  {spot}"));
        let object = printable(&reported.title());
        writeln!(self.out, "  {DIM}{object}{}{DIM:#}", printable(&spot))
    }

    /// Says why the text has more findings than its summary counts.
    fn repeats_shown(&mut self, report: &RunReport, shown: &Repeats) -> io::Result<()> {
        let totals = Repeats::of_totals(report);
        match number(report.all(), 0).iter().filter(|found| shown.is_first(found) && !totals.is_first(found)).count() {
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
        let found = if parts.is_empty() { String::new() } else { format!(": {}", parts.join(", ")) };
        let objects = counted(report.objects, "object");
        let namespace = report.namespace.as_ref().map_or(String::new(), |name| format!(" of namespace {name}"));
        let summary = format!("{BOLD}{workloads}{BOLD:#} in {objects}{}{found}", printable(&namespace));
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
        if report.counted().any(|found| !found.is_unknown()) {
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

/// Counts the findings by severity, and then what was not judged.
fn count_findings(report: &RunReport) -> Vec<String> {
    let repeats = Repeats::of_totals(report);
    let mut shown = number(report.all(), 0);
    shown.retain(|found| found.counts() && repeats.is_first(found));
    let mut parts = Vec::new();
    for severity in Severity::ALL.into_iter().rev() {
        let known = shown.iter().filter(|found| !found.is_unknown());
        let count = known.filter(|found| found.finding().severity == severity).count();
        if count > 0 {
            parts.push(format!("{0}{count} {severity}{0:#}", color(severity)));
        }
    }
    let is_all_seen = report.unknown() == 0 && report.passed_over == 0 && report.unreadable.is_empty();
    if parts.is_empty() && !report.workloads.is_empty() && is_all_seen && !report.has_more_than_findings() {
        parts.push(if report.comparison.is_some() { "no new finding" } else { "nothing wrong" }.to_owned());
    }
    let others = [
        (shown.iter().filter(|found| found.is_unknown()).count(), "unknown"),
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

/// Says what the webhook does about a finding, and what more it would do under a newer ruleset.
fn describe_webhook(located: &CheckedFinding, action: Action, report: &RunReport) -> String {
    let style = if action == Action::Deny { BOLD } else { DIM };
    let newer = report.newer_action(located).map(describe_newer_action).unwrap_or_default();
    let is_left = action == Action::Mutate && report.is_left_at_rollout(located.finding());
    let when = if is_left { " on create" } else { "" };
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

/// One line of a quiet section.
fn quiet_line(found: &CheckedFinding) -> String {
    let finding = found.finding();
    match (found.suppressed_by(), &found.spot) {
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

/// Returns true for a finding of low or info that is not denied, and does not decide the exit code. `worst` is the
/// highest severity that fails the run.
fn is_minor(found: &CheckedFinding, gate: Gate, worst: Option<Severity>) -> bool {
    let severity = found.finding().severity;
    let decides = found.fails(gate) && (matches!(gate, Gate::Action(_)) || worst == Some(severity));
    severity <= Severity::Low && found.action() != Action::Deny && !decides && !is_never_minor(found)
}

fn is_never_minor(found: &CheckedFinding) -> bool {
    rules::entry(&found.finding().rule).is_some_and(|entry| entry.traits.is_never_minor)
}
