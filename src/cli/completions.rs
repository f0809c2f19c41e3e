//! `plimsoll completions SHELL`: prints a shell's completion script for Plimsoll's commands and options.

use std::process::ExitCode;

use clap::{Args, Command};
use clap_complete::Shell;

use super::failure::CliError;
use super::output::print_data;

/// For which shell.
#[derive(Debug, Args)]
pub(crate) struct CompletionsCommand {
    /// The shell that the script is for.
    #[arg(value_name = "SHELL", value_enum)]
    shell: Shell,
}

impl CompletionsCommand {
    /// Prints the completion script of `program` for the chosen shell.
    pub(crate) fn run(&self, mut program: Command) -> Result<ExitCode, CliError> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut program, "plimsoll", &mut script);
        print_data(&script)?;
        Ok(ExitCode::SUCCESS)
    }
}
