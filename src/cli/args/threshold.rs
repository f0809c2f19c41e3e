//! The arguments that turn findings into an exit code, shared by every command that reports findings.

use clap::Args;

use super::gate::GateArgs;
use super::settings::Settings;
use crate::report::{Gate, RunReport, SavedGate, Strictness};
use crate::rules::Severity;

/// The exit code if nothing fails, but part of the input could not be read. Such a run must not look clean.
const EXIT_INCOMPLETE: u8 = 2;
/// The exit code if no object could be read, or if `--require-workloads` finds no workload.
const EXIT_NO_INPUT: u8 = 3;
/// The exit code if a document that may contain Redis could not be read. It is also used if a Redis was not judged,
/// or if anything could not be read or determined under `--strict`.
const EXIT_UNSEEN: u8 = 1;
/// The exit code under `--fail-on outage` if a Redis does not serve clients.
const EXIT_OUTAGE: u8 = 15;

/// How findings become an exit code.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches")]
pub(crate) struct ThresholdArgs {
    #[command(flatten)]
    pub(crate) gate: GateArgs,
    /// Exit with 1 where anything could not be read or determined.
    #[arg(long)]
    strict: bool,
    /// Exit with 3 where there is no Redis workload.
    #[arg(long)]
    require_workloads: bool,
    /// Exit with 0 whatever was found.
    #[arg(long)]
    no_exit_codes: bool,
    /// True if input without objects is no mistake.
    #[arg(skip)]
    pub(crate) may_be_empty: bool,
}

impl ThresholdArgs {
    /// Returns these arguments with defaults from plimsoll.toml. Under `--changed`, the file's `require-workloads` is
    /// ignored.
    pub(crate) fn with_defaults_from_settings(&self, settings: &Settings) -> Self {
        let requires_workloads = settings.file.require_workloads && !settings.is_any_argument_given(&["changed"]);
        Self {
            gate: self.gate.with_defaults_from_settings(settings),
            strict: self.strict || settings.file.strict,
            require_workloads: self.require_workloads || requires_workloads,
            ..*self
        }
    }

    /// Returns true if the exit code also depends on the inputs that a change does not affect.
    pub(crate) fn exit_code_depends_on_unchanged_inputs(&self) -> bool {
        self.strict || self.require_workloads
    }

    /// Returns the lowest severity or action with which a finding fails the run.
    pub(crate) fn failure_threshold(&self) -> Gate {
        self.gate.failure_threshold()
    }

    /// Stores the failure threshold in `report`, so that the saved report fails in the same cases as this run.
    pub(crate) fn store_threshold_in_report(&self, report: &mut RunReport) {
        report.gate = SavedGate::new(self.failure_threshold(), self.fails_for_incomplete_input(report));
    }

    fn fails_for_incomplete_input(&self, report: &RunReport) -> bool {
        // A server that does not answer may be down, so a test for outages must not pass without its verdict.
        (self.gate.fails_on_outage() && report.describe_unjudged_server_sets().is_some())
            || report.should_fail_as_incomplete(if self.strict { Strictness::Strict } else { Strictness::Usual })
    }

    /// Returns the exit code for `report`. `has_read_all_input` is true if all paths and all kinds of workloads could
    /// be read.
    pub(crate) fn exit_code_for_report(&self, report: &RunReport, has_read_all_input: bool) -> u8 {
        if self.no_exit_codes {
            return 0;
        }
        if self.gate.fails_on_outage() && report.has_outage() {
            return EXIT_OUTAGE;
        }
        let highest =
            report.find_highest_failing_severity(self.failure_threshold()).filter(|_| !self.gate.fails_on_outage());
        match &report.comparison {
            // A change with proven harm gets that severity's exit code, even if part of the input was not compared.
            Some(_) if highest >= Some(Severity::Medium) => return exit_code_for_severity(highest, 0),
            Some(comparison) if !comparison.is_everything_compared() => return EXIT_UNSEEN,
            _ => {}
        }
        if self.fails_for_incomplete_input(report) {
            return EXIT_UNSEEN;
        }
        if (report.objects == 0 && !self.may_be_empty) || (self.require_workloads && report.workloads.is_empty()) {
            return EXIT_NO_INPUT;
        }
        exit_code_for_severity(highest, if has_read_all_input { 0 } else { EXIT_INCOMPLETE })
    }
}

/// Returns the exit code for the highest failing severity, or `clean_code` if no finding fails.
pub(crate) fn exit_code_for_severity(highest: Option<Severity>, clean_code: u8) -> u8 {
    match highest {
        None => clean_code,
        Some(Severity::Info) => 11,
        Some(Severity::Low) => 12,
        Some(Severity::Medium) => 13,
        Some(Severity::High) => 14,
    }
}
