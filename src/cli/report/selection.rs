//! The options `-n` and `-l`, which filter saved reports by namespace and by label.

use clap::Args;
use kube::core::SelectorExt as _;

use crate::audit::parse_selector;
use crate::cli::args::diagnostics::print_note;
use crate::cli::failure::CliError;
use crate::kubernetes::to_printable_line;
use crate::report::{SavedReport, WorkloadSelection};

pub(super) const NO_NAMESPACE_LABELS_NOTE: &str =
    "the labels of Namespaces were not saved, so only those of workloads count; -n selects by namespace";

/// The workloads that are shown.
#[derive(Debug, Args)]
pub(super) struct SelectionArgs {
    /// Show only this namespace; may be repeated.
    #[arg(short, long, value_name = "NAMESPACE", value_delimiter = ',')]
    pub(super) namespace: Vec<String>,
    /// Show only workloads with these labels, such as team=shop. A workload that lacks a label has that of its Namespace.
    #[arg(short = 'l', long, value_name = "LABELS")]
    pub(super) selector: Option<String>,
}

impl SelectionArgs {
    /// Keeps only the selected workloads in `reports`, which are sorted oldest first. Fails if no workload matches,
    /// since an empty report would look clean.
    pub(super) fn filter_reports(&self, reports: &mut [SavedReport]) -> Result<(), CliError> {
        let mut criteria = Vec::from_iter(self.selector.clone());
        if !self.namespace.is_empty() {
            criteria.push(format!("namespace {}", self.namespace.join(" or ")));
        }
        if criteria.is_empty() {
            return Ok(());
        }
        let selector = parse_selector(self.selector.as_deref().unwrap_or_default());
        let selector = selector.map_err(|error| CliError::Usage(error.to_string()))?;
        let mut message = format!("no saved workload has {}", criteria.join(" and "));
        let mut absent = self.namespace.clone();
        for workload in reports.iter().flat_map(|report| &report.workloads) {
            absent.retain(|name| *name != workload.object.namespace);
        }
        let lacks_labels = self.selector.is_some() && reports.iter().all(lacks_namespace_labels);
        if self.selector.is_some() && reports.iter().all(|report| report.sections.namespace_labels.is_empty()) {
            message.push_str("; the labels of Namespaces were not saved, so try -n");
        }
        let selection = WorkloadSelection {
            namespaces: &self.namespace,
            matches_labels: &|labels| selector.matches(labels),
            descriptions: criteria,
        };
        // Only the reports of one cluster share their labels.
        for history in reports.chunk_by_mut(|one, next| one.sections.combined_as == next.sections.combined_as) {
            selection.filter_reports(history);
        }
        if reports.iter().all(|report| report.workloads.is_empty() && report.findings.is_empty()) {
            return Err(CliError::Usage(to_printable_line(&message)));
        }
        if lacks_labels {
            print_note(NO_NAMESPACE_LABELS_NOTE.to_owned());
        }
        if !absent.is_empty() {
            print_note(format!("no saved workload has namespace {}", absent.join(" or ")));
        }
        Ok(())
    }
}

/// Returns true for an audit report that was saved without the labels of Namespaces, as Plimsoll 0.4 saved them.
pub(super) fn lacks_namespace_labels(report: &SavedReport) -> bool {
    report.sections.audit.is_some() && !report.workloads.is_empty() && report.sections.namespace_labels.is_empty()
}
