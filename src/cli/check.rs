//! `plimsoll check`: what is wrong with manifests that nobody has applied yet.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;

use super::args::diagnostics::print_diagnostics;
use super::args::fix_arguments::FixArguments;
use super::args::merged_notes::merge_repeats;
use super::args::outputs::OutputArgs;
use super::args::policies::PolicyArgs;
use super::args::project::ProjectArgs;
use super::args::ruleset_notes::note_newer_ruleset;
use super::args::settings::Settings;
use super::args::threshold::ThresholdArgs;
use super::baseline::Baseline;
use super::before::{EarlierState, Present};
use super::failure::Failure;
use super::ignores::{add_ignores, note_missed_ignores};
use super::judged::{Detail, places, report_workloads, with_locations};
use super::next_commands::{preview_fixes, write_download_command};
use super::progress::{self, Progress};
use super::purposes::{add_purposes, note_unmatched};
use crate::engine;
use crate::manifests::{
    ManifestSet, ManifestWorkload, Manifests, MessageLevel, Project, RenderOptions, find_labels_to_give,
    find_misplaced, find_wrong_types, locate_places,
};
use crate::policy::{Policies, Reach};
use crate::report::{self, CheckedFinding, RunReport};
use crate::yaml::{Diagnostic, Location};

#[derive(Debug, Args)]
pub(crate) struct Check {
    #[command(flatten)]
    fix_arguments: FixArguments,
    #[command(flatten)]
    input: ProjectArgs,
    /// Take each PATH for a changed file: read the whole project, and report the workloads that they affect.
    #[arg(long)]
    changed: bool,
    /// Say what the change since REF does to each Redis, and fail only for the harm that it brings.
    ///
    /// REF is a git revision, a folder, or a file such as the output of `helm get manifest`. For a branch, the merge base counts.
    #[arg(long, value_name = "REF", conflicts_with = "changed")]
    before: Option<String>,
    #[command(flatten)]
    policies: PolicyArgs,
    #[command(flatten)]
    outputs: OutputArgs,
    #[command(flatten)]
    threshold: ThresholdArgs,
    /// Accept the findings that `-o json` saved in this file: only new and worse ones count.
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Ignore the baseline of plimsoll.toml.
    #[arg(long, conflicts_with = "baseline")]
    no_baseline: bool,
}

impl Check {
    /// Checks, prints, and says by the exit code how bad it is.
    pub(crate) fn run(&self) -> Result<ExitCode, Failure> {
        let outputs = self.outputs.resolve()?;
        let _progress = Progress::start();
        progress::stage("Reading manifests");
        let mut settings = if self.changed { self.input.load_settings_here()? } else { self.input.load_settings()? };
        let policy_args = self.policies.with_settings(&settings)?;
        let policies = add_ignores(policy_args.load()?, &settings.file.ignored);
        let baseline_file = self.baseline.as_ref().or(settings.file.baseline.as_ref());
        let baseline = self.read_baseline(baseline_file, &settings)?;
        let mut input = if self.changed {
            self.input.resolve_changed(&settings, policy_args.files())?
        } else {
            self.input.resolve(&settings)?
        };
        input.leave_out(baseline_file);
        input.set_ruleset(policies.newest_ruleset());
        input.shows_all = outputs.shows_all;
        let earlier =
            self.before.as_ref().map(|name| EarlierState::find(name, input.paths(), &mut settings)).transpose()?;
        let project = match &earlier {
            Some(earlier) => earlier.read_present(&input, &settings)?,
            None => input.read(&settings)?,
        };
        let policies = policies.with_namespaces(project.sets().flat_map(ManifestSet::namespaces).collect());
        let policies = input.add_ignored(&project, policies);
        let sets: Vec<&ManifestSet> = project.sets().collect();
        let policies = add_purposes(policies, &sets, &settings.file.purposes, &input.options.boundary);
        if !self.changed && settings.is_whole_project(input.paths()) {
            note_unmatched(&sets, &settings.file.purposes);
        }
        let workloads = find_workloads(&project, &policies, &input.options);
        let refused = print_mistakes(&workloads, &policies);
        let mut report = match &earlier {
            Some(earlier) => {
                let present = Present { input: &input, settings: &settings, project: &project, policies: &policies };
                earlier.report(&present, workloads, outputs.detail())?
            }
            None => report_with_fixes(&project, workloads, &policies, input.paths(), outputs.detail()),
        };
        report.fix_arguments = self.fix_arguments.write(input.paths());
        add_unjudged(&mut report, &project, &policies, &input.options);
        report.add_unread(&refused, 0);
        let mut threshold = self.threshold.with_settings(&settings);
        threshold.may_be_empty = self.changed || earlier.is_some() || project.has_sources;
        let is_whole = !project.plain.absent;
        drop(project); // The report says all, and a format may take as much memory again.
        // With only some of the findings, an exception would look unused.
        if input.options.changed.is_none() && earlier.is_none() {
            report.exceptions = check_exceptions(&policies, &report, policy_args.files());
        }
        if let Some(baseline) = &baseline {
            baseline.apply(&mut report);
        }
        note_missed_ignores(&report, &settings.file.ignored);
        report.put_fatal_first();
        outputs.write_findings(&report, threshold.gate())?;
        note_newer_ruleset(policies.newest_ruleset());
        let code = threshold.code(&report, is_whole);
        std::mem::forget(report); // The process ends, and a large report is slow to free.
        Ok(ExitCode::from(code))
    }

    fn read_baseline(&self, file: Option<&PathBuf>, settings: &Settings) -> Result<Option<Baseline>, Failure> {
        match file {
            Some(file) if !self.no_baseline => Ok(Some(Baseline::read(&settings.source_of(file))?)),
            _ => Ok(None),
        }
    }
}

/// Judges the workloads, and notes what `fix` would try on the same paths.
fn report_with_fixes(
    project: &Project,
    workloads: Vec<ManifestWorkload>,
    policies: &Policies,
    paths: &[PathBuf],
    detail: Detail,
) -> RunReport {
    let previews = match detail {
        Detail::Excerpts | Detail::All => preview_fixes(&workloads, policies, paths),
        Detail::Places | Detail::Edits => Vec::new(),
    };
    let mut report = report_workloads(project.objects(), workloads, policies, detail);
    for (preview, workload) in previews.into_iter().zip(&mut report.workloads) {
        preview.add_to(workload);
    }
    report
}

/// Returns the workloads of all sets; with `--changed`, those that a changed file affects.
fn find_workloads<'a>(project: &'a Project, policies: &Policies, options: &RenderOptions) -> Vec<ManifestWorkload<'a>> {
    let mut workloads = project.plain.workloads_under(Some(policies));
    if options.changed.is_some() {
        workloads.retain(|workload| workload.files().iter().any(|file| options.is_changed(Path::new(file))));
    }
    for rendering in &project.renderings {
        workloads.extend(rendering.workloads_under(Some(policies)));
    }
    workloads
}

/// Prints the mistakes that are no findings. Returns those for which the API server refuses an object.
fn print_mistakes(workloads: &[ManifestWorkload], policies: &Policies) -> Vec<Diagnostic> {
    let unknown: Vec<Diagnostic> = workloads.iter().flat_map(ManifestWorkload::unknown_rules).collect();
    print_diagnostics(&merge_repeats(&unknown));
    print_diagnostics(&merge_repeats(&find_misplaced(workloads)));
    let refused = find_wrong_types(workloads);
    print_diagnostics(&refused);
    print_diagnostics(&find_labels_to_give(policies, workloads));
    refused
}

/// Adds to the report what was not read, not rendered or not judged, and what the webhook never reviews.
fn add_unjudged(report: &mut RunReport, project: &Project, policies: &Policies, options: &RenderOptions) {
    report.find_excluded(policies, &Reach::default());
    let errors = project.unjudged.list_messages(&[MessageLevel::Error]);
    report.add_unread(&errors, errors.len());
    report.add_unjudged(project.unjudged.list_passed_over());
    if project.unjudged.needs_download() && !options.allows_download && !options.is_off {
        report.download_command = Some(write_download_command());
    }
    for set in project.sets() {
        report.add_unread(&set.diagnostics, set.unread_redis);
        report.add_unjudged(set.list_passed_over());
    }
}

/// What has become of the exceptions, each with its place in the files that hold them.
fn check_exceptions(policies: &Policies, report: &RunReport, files: &[PathBuf]) -> Vec<report::CheckedFinding> {
    let workloads = report.workloads.iter().map(|reported| &reported.workload.object);
    let judged = engine::exception_findings(policies, workloads, report.all().map(|found| &found.weighed.judged));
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
        found.push(with_locations(CheckedFinding::new(judged.into()), &mut located.into_iter()));
    }
    found
}
