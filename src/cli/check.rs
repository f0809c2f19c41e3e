//! `plimsoll check`: what is wrong with manifests that nobody has applied yet.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;

use super::args::diagnostics::print_diagnostics;
use super::args::manifests::ManifestArgs;
use super::args::outputs::OutputArgs;
use super::args::policies::PolicyArgs;
use super::args::threshold::ThresholdArgs;
use super::failure::Failure;
use super::judged::{places, report_workloads, with_locations};
use crate::engine;
use crate::impact::measure_creation;
use crate::manifests::{
    ManifestWorkload, Manifests, find_labels_to_give, find_misplaced, find_wrong_types, locate_places,
};
use crate::policy::{Policies, Reach};
use crate::report::{self, Report};
use crate::yaml::{Diagnostic, Location};

#[derive(Debug, Args)]
pub(crate) struct Check {
    #[command(flatten)]
    input: ManifestArgs,
    #[command(flatten)]
    policies: PolicyArgs,
    #[command(flatten)]
    outputs: OutputArgs,
    #[command(flatten)]
    threshold: ThresholdArgs,
}

impl Check {
    /// Checks, prints, and says by the exit code how bad it is.
    pub(crate) fn run(&self) -> Result<ExitCode, Failure> {
        let outputs = self.outputs.resolve()?;
        let policies = self.policies.load()?;
        let manifests = self.input.read()?;
        let policies = policies.with_namespaces(manifests.namespaces());
        let workloads = manifests.workloads_under(Some(&policies));
        let unknown: Vec<Diagnostic> = workloads.iter().flat_map(ManifestWorkload::unknown_rules).collect();
        print_diagnostics(&unknown);
        print_diagnostics(&find_misplaced(&workloads));
        let refused = find_wrong_types(&workloads);
        print_diagnostics(&refused);
        print_diagnostics(&find_labels_to_give(&policies, &workloads));
        let added = outputs.shows_cost().then(|| measure_creation(&policies, &workloads, &manifests));
        let mut report = report_workloads(manifests.objects, workloads, &policies, outputs.detail());
        report.namespaces = added.unwrap_or_default();
        report.find_excluded(&policies, &Reach::default());
        report.add_unread(&manifests.diagnostics, manifests.unread_redis);
        report.add_unread(&refused, 0);
        report.passed_over = manifests.count_passed_over();
        let is_whole = !manifests.absent;
        drop(manifests); // The report says all, and a format may take as much memory again.
        report.exceptions = check_exceptions(&policies, &report, self.policies.files());
        outputs.write_findings(&report, self.threshold.gate())?;
        let code = self.threshold.code(&report, is_whole);
        std::mem::forget(report); // The process ends, and a large report is slow to free.
        Ok(ExitCode::from(code))
    }
}

/// What has become of the exceptions, each with its place in the files that hold them.
fn check_exceptions(policies: &Policies, report: &Report, files: &[PathBuf]) -> Vec<report::LocatedFinding> {
    let workloads = report.workloads.iter().map(|reported| &reported.workload.object);
    let judged = engine::exception_findings(policies, workloads, report.all().map(|found| &found.judged));
    if judged.is_empty() {
        return Vec::new();
    }
    let documents = Manifests::read(files).documents;
    let mut found = Vec::with_capacity(judged.len());
    for judged in judged {
        let located = places(&judged.finding).map(|place| {
            let document = documents.iter().find(|document| document.name == place.object)?;
            locate_places(&[(document, place)]).pop()
        });
        let located: Vec<Option<Location>> = located.collect();
        found.push(with_locations(judged, &mut located.into_iter()));
    }
    found
}
