//! `plimsoll policy test`: runs test cases that check whether policies behave as their author expects.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;

use super::cases::PolicyTestCase;
use super::files::{list_yaml_files, parse_policy_files, read_policy_file_name_and_text};
use crate::cli::args::defaults::DefaultsArgs;
use crate::cli::failure::CliError;
use crate::cli::output::print_text;
use crate::report::CaseResults;

/// The arguments of `policy test`.
#[derive(Debug, Args)]
pub(crate) struct PolicyTestCommand {
    /// The folder with the policies and their `cases`.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    #[command(flatten)]
    defaults: DefaultsArgs,
}

impl PolicyTestCommand {
    /// Runs all test cases and prints the results. The exit code is 1 if a case fails.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let files = list_yaml_files(&self.folder, "a folder with policies (*.yaml) and a folder `cases`")?;
        let files = files.iter().map(|file| read_policy_file_name_and_text(file)).collect::<Result<Vec<_>, _>>()?;
        if files.is_empty() {
            return Err(CliError::Usage(format!("{}: holds no policy (*.yaml)", self.folder.display())));
        }
        let policies = parse_policy_files(&self.defaults.to_defaults_if_any_flag_given().unwrap_or_default(), &files)?;
        let cases = PolicyTestCase::read_all_in_folder(&self.folder.join("cases"), &policies)?;
        let results = CaseResults { cases: cases.iter().map(|case| case.run(&policies)).collect() };
        print_text(&results)?;
        Ok(if results.failed() == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}
