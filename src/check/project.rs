//! The steps of `plimsoll check`, from a project that was read to its report.

use std::path::PathBuf;

use super::findings::{
    SourceDetail, add_workloads_to_report, assign_next_locations, list_findings_on_exceptions, list_places_of_finding,
};
use super::fix_preview::preview_fixes;
use crate::change::ComparisonResult;
use crate::engine::Judged;
use crate::manifests::{
    AffectedWorkloads, ManifestWorkload, Manifests, MessageLevel, Project, judge_workloads, locate_places,
};
use crate::policy::{Policies, WebhookNamespaceSelectors};
use crate::report::{CheckedFinding, RunReport};

/// A project with the policies that judge it.
pub(crate) struct ProjectCheck<'a> {
    pub(crate) project: &'a Project,
    pub(crate) policies: &'a Policies,
    pub(crate) detail: SourceDetail,
}

impl<'a> ProjectCheck<'a> {
    /// Returns all workloads of the project; with `--changed`, only the workloads that a changed file affects.
    pub(crate) fn list_workloads_to_check(&self) -> Vec<ManifestWorkload<'a>> {
        let mut workloads: Vec<_> = self
            .project
            .manifest_sets()
            .flat_map(|set| set.redis_workloads_with_image_aliases(Some(self.policies)))
            .collect();
        if let Some(reached) = AffectedWorkloads::new_if_limited_to_changed_files(self.project, self.policies) {
            workloads.retain(|workload| reached.should_report_workload(workload));
        }
        workloads
    }

    /// Judges the workloads and builds the report. If source lines are wanted, it also notes the fixes that `plimsoll
    /// fix` would try on `paths`.
    pub(crate) fn judge_and_build_report(&self, workloads: Vec<ManifestWorkload>, paths: &[PathBuf]) -> RunReport {
        let previews = match self.detail {
            SourceDetail::Excerpts | SourceDetail::All => preview_fixes(&workloads, self.policies, paths),
            SourceDetail::Places | SourceDetail::Edits => Vec::new(),
        };
        let mut findings = judge_workloads(self.policies, &workloads);
        if let Some(reached) = AffectedWorkloads::new_if_limited_to_changed_files(self.project, self.policies) {
            for (workload, findings) in workloads.iter().zip(&mut findings) {
                findings.retain(reached.make_filter_for_affected_findings(workload));
            }
        }
        let mut report = self.build_report(workloads, findings);
        for (preview, workload) in previews.into_iter().zip(&mut report.workloads) {
            preview.copy_into_checked_workload(workload);
        }
        report
    }

    /// Builds the report of `check --before` from the comparison of the old and the new manifests.
    pub(crate) fn build_comparison_report(&self, mut compared: ComparisonResult) -> RunReport {
        compared.comparison.unchanged_not_judged = self.project.unjudged.list_files_of_unaffected_servers();
        RunReport { comparison: Some(compared.comparison), ..self.build_report(compared.workloads, compared.decisions) }
    }

    fn build_report(&self, workloads: Vec<ManifestWorkload>, findings: Vec<Vec<Judged>>) -> RunReport {
        let Self { project, policies, detail } = *self;
        let mut report = RunReport { objects: project.count_objects(), ..RunReport::default() };
        add_workloads_to_report(&mut report, workloads, findings, policies, detail);
        report.record_excluded_namespaces(policies, &WebhookNamespaceSelectors::default());
        let errors = project.unjudged.list_messages(&[MessageLevel::Error]);
        report.add_unreadable_inputs(&errors, errors.len());
        report.add_unjudged_inputs(project.unjudged.list_reported_inputs_except_errors());
        for set in project.manifest_sets() {
            report.add_unreadable_inputs(&set.diagnostics, set.unread_redis_count);
            report.add_unjudged_inputs(set.list_unjudged_objects());
        }
        report
    }
}

/// Lists the findings on exceptions, each with its source location in `exception_files`.
pub(crate) fn list_located_findings_on_exceptions(
    policies: &Policies,
    report: &RunReport,
    exception_files: &[PathBuf],
) -> Vec<CheckedFinding> {
    let findings = list_findings_on_exceptions(policies, report);
    if findings.is_empty() {
        return findings;
    }
    let documents = Manifests::read_keeping_all_objects(exception_files).documents;
    let mut located = Vec::with_capacity(findings.len());
    for finding in findings {
        let mut locations = Vec::new();
        for place in list_places_of_finding(finding.finding()) {
            let document = documents.iter().find(|document| document.name == place.object);
            locations.push(document.and_then(|document| locate_places(&[(document, place)]).pop()));
        }
        located.push(assign_next_locations(finding, &mut locations.into_iter()));
    }
    located
}
