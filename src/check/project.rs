//! The steps of `plimsoll check`, from a project that was read to its report.

use std::path::PathBuf;

use super::findings::{Detail, add_workloads, check_exceptions, places, with_locations};
use super::fix_preview::preview_fixes;
use crate::change::Compared;
use crate::engine::DetailedFinding;
use crate::manifests::{
    ManifestWorkload, Manifests, MessageLevel, Project, ReachedWorkloads, judge_workloads, locate_places,
};
use crate::policy::{Policies, WebhookNamespaceSelectors};
use crate::report::{CheckedFinding, RunReport};

/// A project with the policies that judge it.
pub(crate) struct ProjectCheck<'a> {
    pub(crate) project: &'a Project,
    pub(crate) policies: &'a Policies,
    pub(crate) detail: Detail,
}

impl<'a> ProjectCheck<'a> {
    /// Returns all workloads of the project; with `--changed`, only the workloads that a changed file affects.
    pub(crate) fn find_workloads(&self) -> Vec<ManifestWorkload<'a>> {
        let mut workloads: Vec<_> =
            self.project.sets().flat_map(|set| set.workloads_under(Some(self.policies))).collect();
        if let Some(reached) = ReachedWorkloads::new(self.project, self.policies) {
            workloads.retain(|workload| reached.has(workload));
        }
        workloads
    }

    /// Judges the workloads and builds the report. If source lines are wanted, it also notes the fixes that `plimsoll
    /// fix` would try on `paths`.
    pub(crate) fn report(&self, workloads: Vec<ManifestWorkload>, paths: &[PathBuf]) -> RunReport {
        let previews = match self.detail {
            Detail::Excerpts | Detail::All => preview_fixes(&workloads, self.policies, paths),
            Detail::Places | Detail::Edits => Vec::new(),
        };
        let mut findings = judge_workloads(self.policies, &workloads);
        if let Some(reached) = ReachedWorkloads::new(self.project, self.policies) {
            for (workload, findings) in workloads.iter().zip(&mut findings) {
                let is_reached = reached.choose_findings(workload);
                findings.retain(|finding| is_reached(&finding.judged));
            }
        }
        let mut report = self.build_report(workloads, findings);
        for (preview, workload) in previews.into_iter().zip(&mut report.workloads) {
            preview.add_to(workload);
        }
        report
    }

    /// Builds the report of `check --before` from the comparison of the old and the new manifests.
    pub(crate) fn report_change(&self, mut compared: Compared) -> RunReport {
        compared.comparison.unchanged_not_judged = self.project.unjudged.list_unchanged();
        RunReport { comparison: Some(compared.comparison), ..self.build_report(compared.workloads, compared.decisions) }
    }

    fn build_report(&self, workloads: Vec<ManifestWorkload>, findings: Vec<Vec<DetailedFinding>>) -> RunReport {
        let Self { project, policies, detail } = *self;
        let mut report = RunReport { objects: project.objects(), ..RunReport::default() };
        add_workloads(&mut report, workloads, findings, policies, detail);
        report.find_excluded(policies, &WebhookNamespaceSelectors::default());
        let errors = project.unjudged.list_messages(&[MessageLevel::Error]);
        report.add_unread(&errors, errors.len());
        report.add_unjudged(project.unjudged.list_passed_over());
        for set in project.sets() {
            report.add_unread(&set.diagnostics, set.unread_redis);
            report.add_unjudged(set.list_passed_over());
        }
        report
    }
}

/// Lists the findings on exceptions, each with its source location in `exception_files`.
pub(crate) fn locate_exceptions(
    policies: &Policies,
    report: &RunReport,
    exception_files: &[PathBuf],
) -> Vec<CheckedFinding> {
    let findings = check_exceptions(policies, report);
    if findings.is_empty() {
        return findings;
    }
    let documents = Manifests::read(exception_files).documents;
    let mut located = Vec::with_capacity(findings.len());
    for finding in findings {
        let mut locations = Vec::new();
        for place in places(finding.finding()) {
            let document = documents.iter().find(|document| document.name == place.object);
            locations.push(document.and_then(|document| locate_places(&[(document, place)]).pop()));
        }
        located.push(with_locations(finding, &mut locations.into_iter()));
    }
    located
}
