//! `plimsoll check`: reports the findings of manifests before they are applied to a cluster.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;

use super::args::diagnostics::print_diagnostics;
use super::args::fix_arguments::FixArguments;
use super::args::gate::GateArgs;
use super::args::merged_notes::merge_duplicate_notes;
use super::args::outputs::OutputArgs;
use super::args::policies::PolicyArgs;
use super::args::project::{FileAccess, LoadedProject, ProjectArgs, ProjectInput};
use super::args::settings::Settings;
use super::args::threshold::ThresholdArgs;
use super::baseline::read_baseline;
use super::before::{EarlierProject, EarlierState, PresentState};
use super::failure::CliError;
use super::progress::{self, ProgressGuard};
use super::purposes::warn_of_unmatched_purpose_entries;
use crate::check::{ProjectCheck, list_located_findings_on_exceptions};
use crate::check::{can_dry_run_fix, dry_run_fix, plan_fix_in_memory};
use crate::kubernetes::quote_for_shell;
use crate::manifests::{
    ManifestWorkload, report_misplaced_cpu_and_memory_fields, report_namespace_labels_missing_for_workloads,
    report_non_strings_in_string_fields,
};
use crate::policy::{Policies, ShownAdvice};
use crate::report::{Baseline, RunReport};
use crate::yaml::Diagnostic;

#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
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

impl CheckArgs {
    /// Checks the manifests, prints the report, and returns the exit code for its findings.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        self.threshold.gate.reject_fail_on_outage()?;
        let outputs = self.outputs.validate_into_outputs()?;
        let _progress = ProgressGuard::start();
        let mut settings =
            if self.changed { self.input.load_settings_of_working_directory()? } else { self.input.load_settings()? };
        let policy_args = self.policies.with_defaults_from_settings(&settings)?;
        let mut policies = policy_args.load_policies()?.with_ignored_rules(&settings.file.ignored);
        policies.shown_advice = if outputs.shows_advice() { ShownAdvice::All } else { ShownAdvice::None };
        let baseline_file = self.baseline.as_ref().or(settings.file.baseline.as_ref());
        let baseline = self.read_baseline(baseline_file, &settings)?;
        let mut input = self.resolve_input(&settings, &policy_args)?;
        input.exclude_file_from_manifests(baseline_file);
        input.shows_all = outputs.shows_all;
        let earlier = self.resolve_earlier_state(&input, &mut settings)?;
        let mut threshold = self.threshold.with_defaults_from_settings(&settings);
        input.options.renders_all = earlier.is_some() && threshold.exit_code_depends_on_unchanged_inputs();
        let (LoadedProject { mut project, policies, .. }, earlier) = match earlier {
            Some(earlier) => earlier
                .load_present_and_earlier_projects(&mut input, &settings, policies)
                .map(|(new, old)| (new, Some(old)))?,
            None => (input.load(&settings, policies, FileAccess::Read)?, None),
        };
        if !self.changed && input.options.changed.is_none() && settings.paths_cover_whole_project(input.paths()) {
            warn_of_unmatched_purpose_entries(&project, &settings.file.purposes);
        }
        let check = ProjectCheck { project: &project, policies: &policies, detail: outputs.required_detail() };
        let mut report =
            self.build_report(&PresentState { input: &input, settings: &settings, check }, earlier.as_ref());
        threshold.may_be_empty = self.changed || earlier.is_some() || project.has_sources;
        let is_whole = !project.plain.has_missing_path;
        let gate = GateArgs::threshold_from_settings_file(&settings);
        if outputs.has_full_text_output()
            && !self.changed
            && earlier.is_none()
            && !input.options.is_rendering_disabled
            && can_dry_run_fix(&project, &report, input.paths())
        {
            let editable = input.find_editable_files(&mut project, &settings);
            dry_run_fix(&mut report, &mut project, &editable, &policies, gate);
        } else if outputs.shows_advice() {
            plan_fix_in_memory(&mut report, &project, &policies, gate);
        }
        drop(project); // Free the project first: only the report is needed now, and formatting it takes memory.
        // Unused exceptions are only reported for a full run. With partial findings, a used exception would look
        // unused.
        if input.options.changed.is_none() && earlier.is_none() {
            report.exceptions = list_located_findings_on_exceptions(&policies, &report, policy_args.policy_files());
        }
        if let Some(baseline) = &baseline {
            baseline.suppress_accepted_findings(&mut report);
        }
        report.sort_workloads_with_fatal_findings_first();
        report.settings = settings.run_settings_with_their_sources(&policies);
        threshold.store_threshold_in_report(&mut report);
        outputs.write_findings(&report, threshold.failure_threshold())?;
        let code = threshold.exit_code_for_report(&report, is_whole);
        std::mem::forget(report); // The process is about to exit, and a large report is slow to free.
        Ok(ExitCode::from(code))
    }

    fn resolve_input(&self, settings: &Settings, policy_args: &PolicyArgs) -> Result<ProjectInput, CliError> {
        if self.changed {
            self.input.resolve_input_for_changed_files(settings, policy_args.policy_files())
        } else {
            self.input.resolve_input(settings)
        }
    }

    fn resolve_earlier_state(
        &self,
        input: &ProjectInput,
        settings: &mut Settings,
    ) -> Result<Option<EarlierState>, CliError> {
        self.before.as_ref().map(|name| EarlierState::from_before_argument(name, input.paths(), settings)).transpose()
    }

    /// Builds the report for the present state, or for the change since `earlier` if that is given.
    fn build_report(&self, present: &PresentState, earlier: Option<&EarlierProject>) -> RunReport {
        let PresentState { input, check, .. } = present;
        let workloads = check.list_workloads_to_check();
        let refused = print_manifest_mistakes_and_return_fatal_ones(&workloads, check.policies);
        progress::start_stage("Checking workloads");
        let mut report = match earlier {
            Some(earlier) => earlier.report_change_to_present(present, workloads),
            None => check.judge_and_build_report(workloads, input.paths()),
        };
        report.add_unreadable_inputs(&refused, 0);
        report.fix_arguments = self.fix_arguments.format_for_shell(input.paths());
        if check.project.unjudged.has_redis_input_that_needs_download()
            && !input.options.allows_download
            && !input.options.is_rendering_disabled
        {
            report.download_command = Some(format_command_with_allow_download());
        }
        report
    }

    fn read_baseline(&self, file: Option<&PathBuf>, settings: &Settings) -> Result<Option<Baseline>, CliError> {
        match file {
            Some(file) if !self.no_baseline => Ok(Some(read_baseline(&settings.redirect_to_base_checkout(file))?)),
            _ => Ok(None),
        }
    }
}

/// Prints the mistakes in manifests that are not findings. Returns those for which the API server would refuse the
/// object.
fn print_manifest_mistakes_and_return_fatal_ones(
    workloads: &[ManifestWorkload],
    policies: &Policies,
) -> Vec<Diagnostic> {
    let unknown: Vec<Diagnostic> =
        workloads.iter().flat_map(ManifestWorkload::report_unknown_rules_in_ignore_annotation).collect();
    print_diagnostics(&merge_duplicate_notes(&unknown));
    print_diagnostics(&merge_duplicate_notes(&report_misplaced_cpu_and_memory_fields(workloads)));
    let refused = report_non_strings_in_string_fields(workloads);
    print_diagnostics(&refused);
    print_diagnostics(&report_namespace_labels_missing_for_workloads(policies, workloads));
    refused
}

/// Returns this run's command line with `--allow-download` added. The values of `--set` are masked, since they may be
/// secrets.
fn format_command_with_allow_download() -> String {
    let mut words = vec!["plimsoll".to_owned()];
    for argument in std::env::args_os().skip(1) {
        let argument = argument.to_string_lossy();
        let mut word = &*argument;
        if let Some(assignment) = word.strip_prefix("--set=") {
            words.push("--set".to_owned());
            word = assignment;
        }
        let is_assignment = words.last().is_some_and(|last| last == "--set");
        words.push(match word.split_once('=') {
            Some((key, _)) if is_assignment => format!("{}=VALUE", quote_for_shell(key)),
            _ => quote_for_shell(word),
        });
    }
    let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
    words.insert(end, "--allow-download".to_owned());
    words.join(" ")
}
