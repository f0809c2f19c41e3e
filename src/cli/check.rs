//! `plimsoll check`: reports the findings of manifests before they are applied to a cluster.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;

use super::args::diagnostics::print_diagnostics;
use super::args::fix_arguments::FixArguments;
use super::args::gate::GateArgs;
use super::args::merged_notes::merge_repeats;
use super::args::outputs::OutputArgs;
use super::args::policies::PolicyArgs;
use super::args::project::{FileAccess, Input, LoadedProject, ProjectArgs};
use super::args::ruleset_notes::note_newer_ruleset;
use super::args::settings::Settings;
use super::args::threshold::ThresholdArgs;
use super::baseline::read_baseline;
use super::before::{EarlierProject, EarlierState, Present};
use super::failure::Failure;
use super::progress::{self, Progress};
use super::purposes::{note_older_ruleset, note_unmatched};
use crate::check::{ProjectCheck, find_missed_ignores, locate_exceptions};
use crate::check::{can_rehearse, rehearse_fix};
use crate::kubernetes::quote_for_shell;
use crate::manifests::{ManifestWorkload, find_labels_to_give, find_misplaced, find_wrong_types};
use crate::policy::{Policies, ShownAdvice};
use crate::report::{Baseline, RunReport};
use crate::yaml::Diagnostic;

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
    /// Checks the manifests, prints the report, and returns the exit code for its findings.
    pub(crate) fn run(&self) -> Result<ExitCode, Failure> {
        self.threshold.gate.refuse_outage()?;
        let outputs = self.outputs.resolve()?;
        let _progress = Progress::start();
        let mut settings = if self.changed { self.input.load_settings_here()? } else { self.input.load_settings()? };
        let policy_args = self.policies.with_settings(&settings)?;
        let mut policies = policy_args.load()?.with_ignored_rules_from_config(&settings.file.ignored);
        policies.shown_advice = if outputs.shows_advice() { ShownAdvice::All } else { ShownAdvice::None };
        let baseline_file = self.baseline.as_ref().or(settings.file.baseline.as_ref());
        let baseline = self.read_baseline(baseline_file, &settings)?;
        let mut input = self.resolve_input(&settings, &policy_args)?;
        input.leave_out(baseline_file);
        input.set_ruleset(policies.newest_ruleset());
        input.shows_all = outputs.shows_all;
        let earlier =
            self.before.as_ref().map(|name| EarlierState::find(name, input.paths(), &mut settings)).transpose()?;
        let mut threshold = self.threshold.with_settings(&settings);
        input.options.renders_all = earlier.is_some() && threshold.needs_all_inputs();
        let (LoadedProject { mut project, policies, .. }, earlier) = match earlier {
            Some(earlier) => earlier.load(&mut input, &settings, policies).map(|(new, old)| (new, Some(old)))?,
            None => (input.load(&settings, policies, FileAccess::Read)?, None),
        };
        if !self.changed && input.options.changed.is_none() && settings.is_whole_project(input.paths()) {
            note_unmatched(&project, &settings.file.purposes);
        }
        let check = ProjectCheck { project: &project, policies: &policies, detail: outputs.detail() };
        let mut report = self.report(&Present { input: &input, settings: &settings, check }, earlier.as_ref());
        threshold.may_be_empty = self.changed || earlier.is_some() || project.has_sources;
        let is_whole = !project.plain.absent;
        if outputs.has_text()
            && !self.changed
            && earlier.is_none()
            && !input.options.is_off
            && can_rehearse(&project, &report, input.paths())
        {
            let editable = input.find_editable(&mut project, &settings);
            report.rehearsal = Some(rehearse_fix(&mut project, &editable, &policies, GateArgs::of_file(&settings)));
        }
        drop(project); // Free the project first: only the report is needed now, and formatting it takes memory.
        // Unused exceptions are only reported for a full run. With partial findings, a used exception would look
        // unused.
        if input.options.changed.is_none() && earlier.is_none() {
            report.exceptions = locate_exceptions(&policies, &report, policy_args.files());
        }
        if let Some(baseline) = &baseline {
            baseline.apply(&mut report);
        }
        print_diagnostics(&find_missed_ignores(&report, &settings.file.ignored));
        report.put_fatal_first();
        report.settings = Some(settings.trace(&policies));
        threshold.record(&mut report);
        outputs.write_findings(&report, threshold.failure_threshold())?;
        note_newer_ruleset(policies.newest_ruleset());
        let code = threshold.code(&report, is_whole);
        std::mem::forget(report); // The process is about to exit, and a large report is slow to free.
        Ok(ExitCode::from(code))
    }

    fn resolve_input(&self, settings: &Settings, policy_args: &PolicyArgs) -> Result<Input, Failure> {
        if self.changed {
            self.input.resolve_changed(settings, policy_args.files())
        } else {
            self.input.resolve(settings)
        }
    }

    /// Builds the report for the present state, or for the change since `earlier` if that is given.
    fn report(&self, present: &Present, earlier: Option<&EarlierProject>) -> RunReport {
        let Present { input, check, .. } = present;
        let workloads = check.find_workloads();
        let refused = print_mistakes(&workloads, check.policies);
        progress::stage("Checking workloads");
        let mut report = match earlier {
            Some(earlier) => earlier.report(present, workloads),
            None => check.report(workloads, input.paths()),
        };
        if report.has_idle_purpose {
            note_older_ruleset();
        }
        report.add_unread(&refused, 0);
        report.fix_arguments = self.fix_arguments.write(input.paths());
        if check.project.unjudged.needs_download() && !input.options.allows_download && !input.options.is_off {
            report.download_command = Some(write_download_command());
        }
        report
    }

    fn read_baseline(&self, file: Option<&PathBuf>, settings: &Settings) -> Result<Option<Baseline>, Failure> {
        match file {
            Some(file) if !self.no_baseline => Ok(Some(read_baseline(&settings.source_of(file))?)),
            _ => Ok(None),
        }
    }
}

/// Prints the mistakes in manifests that are not findings. Returns those for which the API server would refuse the
/// object.
fn print_mistakes(workloads: &[ManifestWorkload], policies: &Policies) -> Vec<Diagnostic> {
    let unknown: Vec<Diagnostic> = workloads.iter().flat_map(ManifestWorkload::unknown_rules).collect();
    print_diagnostics(&merge_repeats(&unknown));
    print_diagnostics(&merge_repeats(&find_misplaced(workloads)));
    let refused = find_wrong_types(workloads);
    print_diagnostics(&refused);
    print_diagnostics(&find_labels_to_give(policies, workloads));
    refused
}

/// Returns this run's command line with `--allow-download` added. The values of `--set` are masked, since they may be
/// secrets.
fn write_download_command() -> String {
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
