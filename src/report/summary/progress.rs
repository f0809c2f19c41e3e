//! Summarises the changes between an earlier report and a newer one.

use std::collections::{BTreeSet, HashSet};

use jiff::Timestamp;

use super::concern::{Concern, ConcernTotals};
use super::standing::{WorkloadSummary, count_workloads_by_concern, format_first_workload_names, summarise_workloads};
use crate::report::checked::format_workload_title;
use crate::report::difference::{DiffStatus, Difference};
use crate::report::gained_namespaces::GainedNamespaces;
use crate::report::page::format_count_with_noun;
use crate::report::saved::SavedReport;

/// The totals of an earlier report, and the changes since that report.
#[derive(Debug, Clone)]
pub(crate) struct ChangesSinceReport {
    pub(in crate::report) since: Timestamp,
    pub(in crate::report) earlier_totals: ConcernTotals,
    /// A phrase that counts the new, fixed and other findings, such as `2 new findings, 1 fixed`.
    pub(in crate::report) finding_changes: String,
    /// The names of the first few workloads that have a new concern; empty if no workload has one.
    pub(in crate::report) worsened_workloads: String,
    /// Warnings that the two reports have different settings or scopes, and so may not be comparable.
    pub(in crate::report) warnings: Vec<String>,
}

impl ChangesSinceReport {
    pub(crate) fn new(difference: &Difference) -> Self {
        let (old, new) = (summarise_workloads(difference.old), summarise_workloads(difference.new));
        let mut old_concerns = HashSet::new();
        for summary in &old {
            old_concerns.extend(
                summary.concerns.iter().map(|concern| (summary.workload.display_name(), concern.html_link_name())),
            );
        }
        let mut worsened: Vec<&WorkloadSummary> = Vec::new();
        let gained = GainedNamespaces::new(difference.old, difference.new);
        for summary in &new {
            let (object, _) = gained.workload((&summary.workload.object, summary.workload.file.as_deref()));
            let name = format_workload_title(object, summary.workload.component_name());
            if summary
                .concerns
                .iter()
                // An adoption is progress.
                .filter(|concern| **concern != Concern::AwaitsRollout || !summary.is_adopted())
                .any(|concern| !old_concerns.contains(&(name.clone(), concern.html_link_name())))
            {
                worsened.push(summary);
            }
        }
        let mut parts = vec![format_count_with_noun(difference.of(DiffStatus::New).count(), "new finding")];
        for status in DiffStatus::ALL {
            let count = difference.of(status).count();
            if status == DiffStatus::Fixed || (count > 0 && status != DiffStatus::New) {
                parts.push(format!("{count} {}", status.name()));
            }
        }
        Self {
            since: difference.old.time,
            earlier_totals: count_workloads_by_concern(difference.old, &old),
            finding_changes: parts.join(", "),
            worsened_workloads: format_first_workload_names(&worsened),
            warnings: difference.new.list_comparability_warnings(difference.old),
        }
    }
}

impl Difference<'_> {
    /// Describes the current incidents that the earlier report lacks, or that have become outages.
    pub(in crate::report) fn list_new_incidents(&self) -> Vec<String> {
        let old = self.old.current_incidents();
        let known: BTreeSet<_> = old.map(|old| (&old.workload, &old.component, old.kind, old.is_down)).collect();
        let mut lines = Vec::new();
        for incident in self.new.current_incidents() {
            let was = |is_down| known.contains(&(&incident.workload, &incident.component, incident.kind, is_down));
            if !was(true) && !was(incident.is_down) {
                lines.push(format!("{}: {}", incident.workload, incident.message_with_explanation()));
            }
        }
        lines
    }
}

impl SavedReport {
    /// Lists warnings if `earlier` had other settings or another scope, which alone could add or remove findings.
    pub(crate) fn list_comparability_warnings(&self, earlier: &Self) -> Vec<String> {
        let settings = self.sections.settings.as_ref().zip(earlier.sections.settings.as_ref());
        let difference = settings.and_then(|(now, before)| now.describe_difference_from(before));
        let warning = difference.map(|difference| {
            format!("the reports were judged by different settings, which may explain every change: {difference}")
        });
        warning.into_iter().chain(self.describe_audit_scope_difference(earlier)).collect()
    }

    fn describe_audit_scope_difference(&self, earlier: &Self) -> Option<String> {
        let (before, now) = (earlier.describe_audit_scope()?, self.describe_audit_scope()?);
        let [old, new] = [earlier, self]
            .map(|report| report.workloads.iter().map(|workload| &workload.object).collect::<HashSet<_>>());
        if before == now || (old == new && earlier.rules_selected_for_audit() == self.rules_selected_for_audit()) {
            return None;
        }
        Some(format!("the audits differ in scope, so not every change is real: first {before}, then {now}"))
    }

    fn describe_audit_scope(&self) -> Option<String> {
        let audit = self.sections.audit.as_ref()?;
        let mut parts = Vec::from_iter(audit.cluster.as_ref().map(|name| format!("cluster {name}")));
        parts.extend(audit.namespace.iter().map(|name| format!("namespace {name}")));
        parts.extend(self.sections.selection.iter().cloned());
        Some(if parts.is_empty() { "everything".to_owned() } else { parts.join(" and ") })
    }
}
