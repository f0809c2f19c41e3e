//! `plimsoll why`: shows Plimsoll's last decision on a workload, as recorded in the workload's mark.

use std::process::ExitCode;

use clap::Args;

use super::args::workload::WorkloadArgs;
use super::failure::Failure;
use super::output::print_report;
use crate::report::{Format, MarkedWorkload, Marks};

/// The exit code if no workload was found.
const NOTHING: u8 = 3;

/// The arguments.
#[derive(Debug, Args)]
pub(crate) struct Why {
    #[command(flatten)]
    workload: WorkloadArgs,
    /// How the answer is printed.
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Text)]
    output: Format,
}

impl Why {
    /// Prints the values that each workload's mark records.
    pub(crate) fn run(self) -> Result<ExitCode, Failure> {
        let mut marks = Marks { workloads: Vec::new() };
        let workloads = self.workload.read()?;
        for given in &workloads.found {
            marks.workloads.push(MarkedWorkload::read(&given.workload, &given.object));
        }
        if marks.workloads.is_empty() {
            return Ok(ExitCode::from(NOTHING));
        }
        print_report(self.output, &marks)?;
        workloads.check_complete()?;
        let has_unreadable = marks.workloads.iter().any(|workload| workload.is_unreadable);
        Ok(if has_unreadable { ExitCode::FAILURE } else { ExitCode::SUCCESS })
    }
}
