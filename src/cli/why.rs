//! `plimsoll why`: shows Plimsoll's last decision on a workload, as recorded in the workload's mark.

use std::process::ExitCode;

use clap::Args;

use super::args::workload::WorkloadArgs;
use super::failure::CliError;
use super::output::print_report;
use crate::report::{Format, MarkedWorkload, Marks};

/// The exit code if no workload was found.
const EXIT_NO_WORKLOADS: u8 = 3;

/// The arguments.
#[derive(Debug, Args)]
pub(crate) struct WhyCommand {
    #[command(flatten)]
    workload: WorkloadArgs,
    /// How the answer is printed.
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Text)]
    output: Format,
}

impl WhyCommand {
    /// Prints the values that each workload's mark records.
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let mut marks = Marks { workloads: Vec::new() };
        let workloads = self.workload.read_selected_workloads()?;
        for given in &workloads.workloads {
            let marked = MarkedWorkload::read(&given.workload, &given.object).with_adopted(&given.adopted);
            marks.workloads.push(MarkedWorkload { start_place: given.start_place, ..marked });
        }
        if marks.workloads.is_empty() {
            return Ok(ExitCode::from(EXIT_NO_WORKLOADS));
        }
        print_report(self.output, &marks)?;
        workloads.fail_if_list_is_incomplete()?;
        let has_unreadable = marks.workloads.iter().any(|workload| workload.is_unreadable);
        Ok(if has_unreadable { ExitCode::FAILURE } else { ExitCode::SUCCESS })
    }
}
