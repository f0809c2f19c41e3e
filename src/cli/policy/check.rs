//! `plimsoll policy check`: reports the errors that prevent policy files from loading.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use jiff::Timestamp;

use crate::cli::args::defaults::DefaultsArgs;
use crate::cli::args::text_file::{self, POLICY_FILE_DESCRIPTION};
use crate::cli::failure::CliError;
use crate::cli::output::print_text;
use crate::policy::Policies;
use crate::report::PolicyCheck;

/// The arguments of `policy check`.
#[derive(Debug, Args)]
pub(crate) struct PolicyCheckCommand {
    /// Files with RedisPolicy and RedisPolicyException objects; `-` is standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    defaults: DefaultsArgs,
}

impl PolicyCheckCommand {
    /// Prints the errors or warnings of the policy files. The exit code is 2 if there is an error.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let files =
            self.files.iter().map(|file| text_file::read_text_file_without_yaml_notes(file, POLICY_FILE_DESCRIPTION));
        let files = files.collect::<Result<Vec<_>, _>>()?;
        let mut check = PolicyCheck { files: files.len(), errors: Vec::new(), warnings: Vec::new() };
        match Policies::check(self.defaults.to_defaults_if_any_flag_given().as_ref(), &files, Timestamp::now()) {
            Ok(warnings) => check.warnings = warnings.iter().map(ToString::to_string).collect(),
            Err(errors) => check.errors = errors.0.iter().map(ToString::to_string).collect(),
        }
        print_text(&check)?;
        Ok(if check.errors.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(2) })
    }
}
