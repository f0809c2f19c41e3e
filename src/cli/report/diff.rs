//! `plimsoll report diff`: shows the new and the fixed findings between two saved reports, for CI.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;

use super::saved::read_saved_report;
use super::selection::SelectionArgs;
use crate::cli::args::diagnostics::print_note;
use crate::cli::args::gate::GateArgs;
use crate::cli::args::outputs::DifferenceOutputArgs;
use crate::cli::args::settings::ExplicitArguments;
use crate::cli::args::threshold::exit_code_for_severity;
use crate::cli::failure::CliError;
use crate::report::Difference;

/// The arguments.
#[derive(Debug, Args)]
pub(super) struct DiffReportsCommand {
    // This field must come first, because clap removes each argument from `ArgMatches` when it fills a field.
    #[command(flatten)]
    given: ExplicitArguments,
    /// The earlier report.
    #[arg(value_name = "OLD")]
    old: PathBuf,
    /// The later report.
    #[arg(value_name = "NEW")]
    new: PathBuf,
    #[command(flatten)]
    selection: SelectionArgs,
    #[command(flatten)]
    outputs: DifferenceOutputArgs,
    #[command(flatten)]
    gate: GateArgs,
}

impl DiffReportsCommand {
    /// Prints the differences between the two reports. The exit code reflects the highest severity of the new findings.
    pub(super) fn run(&self) -> Result<ExitCode, CliError> {
        self.gate.reject_fail_on_outage()?;
        let outputs = self.outputs.validate_into_outputs()?;
        let mut reports = [read_saved_report(&self.old)?, read_saved_report(&self.new)?];
        self.selection.filter_reports(&mut reports)?;
        let [old, new] = &reports;
        let difference = Difference::new(old, new);
        let saved = new.diff_gate;
        let is_given = self.given.contains("threshold") || self.given.contains("fail_on");
        let gate = if is_given { self.gate.failure_threshold() } else { saved.unwrap_or_default().to_gate() };
        // The text output already begins with these warnings, so they are printed separately only for other formats.
        if !outputs.prints_full_text_to_stdout() {
            new.list_comparability_warnings(old).into_iter().for_each(print_note);
        }
        outputs.write_report_difference(&difference, gate)?;
        // An incomplete new report is an error, because the findings of its unread inputs would look fixed.
        if let Some(unread) = new.split_unreadable_into_redis_and_other().0.first() {
            return Err(CliError::Run(format!("{} is incomplete: {}", self.new.display(), unread.text())));
        }
        if saved.is_some_and(|saved| saved.incomplete) {
            let reason = "its run failed for input that it could not judge";
            return Err(CliError::Run(format!("{} is incomplete: {reason}", self.new.display())));
        }
        Ok(ExitCode::from(exit_code_for_severity(difference.highest_new(gate), 0)))
    }
}
