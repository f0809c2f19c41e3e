//! The output formats of findings. Each format has its own module, and is made from the `SavedReport`. Names in
//! manifests may contain any characters, so each format must escape them.

mod checkout;
mod csv;
mod github;
mod gitlab;
mod html;
mod junit;
mod markdown;
mod sarif;

use std::collections::HashSet;
use std::io;

use clap::ValueEnum;

pub(crate) use self::checkout::RepositoryCheckout;
use super::combined::CombinedReport;
use super::difference::Difference;
use super::forecast::WebhookForecast;
use super::format::{ToJson as _, ToText, write_terminal_safe_json};
use super::gate::Gate;
use super::page::Page;
use super::saved::SavedReport;
use super::summary::ChangesSinceReport;
use super::trend::TrendPoint;
use crate::report::GroupBy;

/// How findings are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum FindingsFormat {
    /// For people at a terminal.
    Text,
    /// For programs: all there is; `plimsoll report` reads it.
    Json,
    /// For code scanning: SARIF 2.1.0.
    Sarif,
    /// For CI servers that show tests.
    Junit,
    /// For comments and summaries.
    Markdown,
    /// For spreadsheets.
    Csv,
    /// For people with a browser: one page that needs no network.
    Html,
    /// For the log of GitHub Actions: workflow commands, shown as annotations.
    Github,
    /// For GitLab: a Code Quality report.
    Gitlab,
}

/// The options that apply only to some output formats.
#[derive(Debug, Clone, Default)]
pub(crate) struct FormatOptions {
    /// True if SARIF output keeps suppressed findings, fixed findings and unknown facts.
    pub(crate) sarif_all: bool,
    /// The repository to whose root the paths for GitHub and GitLab are relative.
    pub(crate) checkout: RepositoryCheckout,
    /// The key of the label that gives a workload's team; `None` if the user has not chosen one.
    pub(crate) team_label: Option<String>,
    /// The changes since the previous report, for the HTML page.
    pub(crate) progress: Option<ChangesSinceReport>,
}

impl FormatOptions {
    /// Returns these options with the label of `--by` as the team's label, unless the user has chosen another.
    pub(crate) fn with_team_label_of(&self, by: &GroupBy) -> Self {
        let mut options = self.clone();
        if let GroupBy::Label(key) = by {
            options.team_label.get_or_insert_with(|| key.clone());
        }
        options
    }

    fn team_label(&self) -> &str {
        self.team_label.as_deref().unwrap_or("team")
    }

    fn to_html_page_options<'a>(&'a self, trend: &'a [TrendPoint]) -> html::PageOptions<'a> {
        html::PageOptions {
            trend,
            progress: self.progress.as_ref(),
            team_label: self.team_label(),
            groups_by_team: self.team_label.is_some(),
        }
    }
}

/// The findings of a run, with all inputs that the output formats need.
pub(crate) struct Findings<'a> {
    /// The report that the text format prints.
    pub(crate) text: &'a dyn ToText,
    /// The report from which every format other than text is made.
    pub(crate) saved: &'a SavedReport,
    /// The threshold at which a finding fails the run.
    pub(crate) gate: Gate,
    /// One point for this report and for each earlier report, the oldest first; empty if there is no earlier report.
    pub(crate) trend: &'a [TrendPoint],
}

impl Findings<'_> {
    /// Writes the findings in `format`, with the given format options.
    pub(crate) fn write(&self, format: FindingsFormat, options: &FormatOptions, page: &mut Page<'_>) -> io::Result<()> {
        let forecast = &WebhookForecast::new(self.saved);
        match format {
            FindingsFormat::Text => self.text.write_text(page),
            FindingsFormat::Json => write_terminal_safe_json(page.out, self.saved),
            FindingsFormat::Sarif => write_terminal_safe_json(
                page.out,
                &sarif::build_report_log(self.saved, forecast, options.sarif_all, &options.checkout),
            ),
            FindingsFormat::Junit => junit::write_junit_xml(page.out, self.saved, forecast, self.gate),
            FindingsFormat::Markdown => markdown::write_markdown_report(page.out, self.saved, forecast),
            FindingsFormat::Csv => csv::write_findings_as_csv(page.out, self.saved, forecast, options.team_label()),
            FindingsFormat::Html => {
                html::write_html_page(page.out, self.saved, &options.to_html_page_options(self.trend))
            }
            FindingsFormat::Github => {
                github::write_report_annotations(page.out, self.saved, forecast, &options.checkout)
            }
            FindingsFormat::Gitlab => write_terminal_safe_json(
                page.out,
                &gitlab::build_code_quality_issues(self.saved, forecast, &options.checkout),
            ),
        }
    }
}

impl CombinedReport<'_> {
    /// The formats that can hold several clusters.
    pub(crate) const FORMATS: [FindingsFormat; 4] =
        [FindingsFormat::Text, FindingsFormat::Markdown, FindingsFormat::Csv, FindingsFormat::Html];

    /// Writes the report in `format`, which is one of [`Self::FORMATS`].
    pub(crate) fn write(&self, format: FindingsFormat, options: &FormatOptions, page: &mut Page<'_>) -> io::Result<()> {
        let options = options.with_team_label_of(&self.by);
        match format {
            FindingsFormat::Markdown => markdown::write_combined_markdown(page.out, self),
            FindingsFormat::Csv => csv::write_combined_csv(page.out, self, options.team_label()),
            FindingsFormat::Html => html::write_combined_page(page.out, self, &options.to_html_page_options(&[])),
            _ => self.write_text(page),
        }
    }
}

/// How the difference of two reports is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum DifferenceFormat {
    /// For people at a terminal.
    Text,
    /// For programs: all there is.
    Json,
    /// For comments on a change.
    Markdown,
    /// For code scanning: SARIF 2.1.0, each finding of the later report with its `baselineState`.
    Sarif,
    /// For the log of GitHub Actions: an annotation for each finding that is new or worse.
    Github,
    /// For GitLab: a Code Quality report of what is new or worse.
    Gitlab,
    /// For CI servers that show tests: a case for each finding that is new or worse.
    Junit,
    /// For spreadsheets: a line for each finding that is new or worse.
    Csv,
    /// For people with a browser: the page of the later report, with the trend of both.
    Html,
}

impl Difference<'_> {
    /// Writes the difference in `format`. `gate` is the threshold at which a finding counts as a failure.
    pub(crate) fn write(
        &self,
        format: DifferenceFormat,
        gate: Gate,
        options: &FormatOptions,
        page: &mut Page<'_>,
    ) -> io::Result<()> {
        let forecast = &WebhookForecast::new(self.new);
        match format {
            DifferenceFormat::Text => self.write_text(page),
            DifferenceFormat::Json => write_terminal_safe_json(page.out, &self.to_json()),
            DifferenceFormat::Markdown => markdown::write_report_difference(page.out, self),
            DifferenceFormat::Sarif => write_terminal_safe_json(
                page.out,
                &sarif::build_difference_log(self, forecast, options.sarif_all, &options.checkout),
            ),
            DifferenceFormat::Github => {
                github::write_finding_annotations(page.out, self.new_or_worse_findings(), forecast, &options.checkout)
            }
            DifferenceFormat::Gitlab => write_terminal_safe_json(
                page.out,
                &gitlab::build_code_quality_issues(
                    &self.build_report_of_new_or_worse_findings(),
                    forecast,
                    &options.checkout,
                ),
            ),
            DifferenceFormat::Junit => {
                junit::write_junit_xml(page.out, &self.build_report_of_new_or_worse_findings(), forecast, gate)
            }
            DifferenceFormat::Csv => csv::write_findings_as_csv(
                page.out,
                &self.build_report_of_new_or_worse_findings(),
                forecast,
                options.team_label(),
            ),
            DifferenceFormat::Html => {
                let options = FormatOptions { progress: Some(ChangesSinceReport::new(self)), ..options.clone() };
                html::write_html_page(
                    page.out,
                    self.new,
                    &options.to_html_page_options(&TrendPoint::of_all([self.old, self.new])),
                )
            }
        }
    }

    /// Returns the later report with only the findings that are new or worse.
    pub(crate) fn build_report_of_new_or_worse_findings(&self) -> SavedReport {
        let SavedReport { summary, time, unread, not_judged, .. } = self.new;
        // Workloads without a new or worse finding are omitted, because a format would report them as free of findings.
        let affected: HashSet<_> =
            self.new_or_worse_findings().map(|finding| (&finding.workload, &finding.workload_file)).collect();
        let workloads = self
            .new
            .workloads
            .iter()
            .filter(|saved| affected.contains(&(&saved.object, &saved.file)))
            .cloned()
            .collect();
        let mut added = SavedReport::from_findings(Vec::new(), workloads, summary.objects, *time);
        let positions: Vec<usize> =
            self.list_new_or_worse_with_positions().iter().map(|finding| finding.position).collect();
        added.copy_findings_from(self.new, &positions);
        added.sections.namespace_labels.clone_from(&self.new.sections.namespace_labels);
        added.unread.clone_from(unread);
        added.unread_redis = self.new.unread_redis;
        added.not_judged.clone_from(not_judged);
        added
    }
}
