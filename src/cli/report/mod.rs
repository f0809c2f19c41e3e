//! `plimsoll report`: shows, counts and compares the saved findings of `check` and `audit`.

mod clusters;
mod delete;
mod diff;
mod objects;
mod saved;
mod selection;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};

use self::objects::ReportObjectArgs;
pub(super) use self::saved::read_saved_report;
use self::selection::{NO_NAMESPACE_LABELS_NOTE, SelectionArgs, lacks_namespace_labels};
use super::args::diagnostics::print_note;
use super::args::outputs::OutputArgs;
use super::failure::CliError;
use crate::report::{CombinedReport, GroupBy, Overview, SavedReport, TrendPoint};

/// The arguments.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct ReportCommand {
    #[command(subcommand)]
    command: Option<Command>,
    /// Files that `plimsoll audit -o json=FILE` or `check` wrote; the newest is shown, with the others as its history.
    #[arg(value_name = "FILE", required_unless_present = "from_cluster")]
    files: Vec<PathBuf>,
    /// Show the files as one report of several clusters, with one file for each; as text, markdown, csv or html.
    #[arg(long, conflicts_with = "from_cluster")]
    combine: bool,
    /// What findings are counted by: namespace, rule, severity, or a label of their workloads or Namespaces (label=KEY).
    #[arg(long, value_name = "WHAT", value_parser = parse_group_by, default_value = "namespace")]
    by: GroupBy,
    #[command(flatten)]
    selection: SelectionArgs,
    #[command(flatten)]
    outputs: OutputArgs,
    #[command(flatten)]
    objects: ReportObjectArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show what is new, fixed and unchanged from one report to a later one.
    ///
    /// The exit code is 0 where nothing new or worse fails the run; 11, 12, 13 or 14 where the highest of such findings is
    /// info, low, medium or high; 1 where the later report is incomplete; 2 where a file is not a report.
    Diff(Box<diff::DiffReportsCommand>),
    /// Delete the report objects that `plimsoll audit --watch` wrote.
    ///
    /// Stop the audit first, or it writes them again.
    Delete(Box<delete::DeleteReportsCommand>),
}

impl ReportCommand {
    /// Runs the subcommand, or else shows the newest report. Showing a report succeeds whatever its findings are,
    /// because the original run has already reported them.
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        match self.command {
            Some(Command::Diff(diff)) => return diff.run(),
            Some(Command::Delete(delete)) => return delete.run(),
            None => {}
        }
        let outputs = self.outputs.validate_into_outputs()?;
        if self.objects.from_cluster && matches!(self.by, GroupBy::Label(_)) {
            let message =
                "--by label=KEY needs saved findings: the reports of a cluster do not hold the labels of workloads";
            return Err(CliError::Usage(message.to_owned()));
        }
        if self.objects.from_cluster && self.selection.selector.is_some() {
            return Err(CliError::Usage("-l needs saved findings: the reports of a cluster hold no labels".to_owned()));
        }
        let mut reports = Vec::with_capacity(self.files.len());
        for file in &self.files {
            reports.push(read_saved_report(file)?);
        }
        if self.combine {
            clusters::name_clusters(&self.files, &mut reports)?;
            self.selection.filter_reports(&mut reports)?;
            outputs.write_combined_report(&CombinedReport::new(&reports, self.by))?;
            return Ok(ExitCode::SUCCESS);
        }
        reports.extend(self.objects.read_cluster_reports_if_requested(&self.selection.namespace)?);
        reports.sort_by_key(|report| report.time);
        // With `-l`, `filter_reports` prints the same note about missing Namespace labels.
        let is_by_label = matches!(self.by, GroupBy::Label(_)) && self.selection.selector.is_none();
        if is_by_label && reports.last().is_some_and(lacks_namespace_labels) {
            print_note(NO_NAMESPACE_LABELS_NOTE.to_owned());
        }
        if !self.objects.from_cluster {
            self.selection.filter_reports(&mut reports)?;
        }
        let trend: Vec<TrendPoint> = TrendPoint::of_all(&reports);
        let Some((newest, earlier)) = reports.split_last() else { return Ok(ExitCode::SUCCESS) };
        let overview = Overview { report: newest, by: self.by, trend: &trend };
        let mut warnings = earlier.iter().rev().map(|report| newest.list_comparability_warnings(report));
        for warning in warnings.find(|warnings| !warnings.is_empty()).unwrap_or_default() {
            print_note(warning);
        }
        let clusters: BTreeSet<&str> = reports.iter().filter_map(SavedReport::audited_cluster).collect();
        if clusters.len() > 1 {
            print_note(
                "the files are of several clusters, and only the newest is shown; --combine shows all".to_owned(),
            );
        }
        outputs.write_saved_report(&overview, earlier.last())?;
        Ok(ExitCode::SUCCESS)
    }
}

/// An invalid value of `--by`.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is one of namespace, rule, severity, label=KEY")]
struct GroupByError;

fn parse_group_by(text: &str) -> Result<GroupBy, GroupByError> {
    match text.split_once('=') {
        None if text == "namespace" => Ok(GroupBy::Namespace),
        None if text == "rule" => Ok(GroupBy::Rule),
        None if text == "severity" => Ok(GroupBy::Severity),
        Some(("label", key)) if !key.is_empty() => Ok(GroupBy::Label(key.to_owned())),
        _ => Err(GroupByError),
    }
}
