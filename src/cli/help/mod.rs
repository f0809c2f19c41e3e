//! The layout of the help: `--help` shows everything under headings, and `-h` fits the common options on one screen.

mod commands;
mod groups;
mod short;

use std::ffi::OsString;
use std::io::Write as _;

use clap::error::ErrorKind;
use clap::{Command, Parser};

pub(super) use self::groups::group_options_under_headings;
use super::output::styled_stderr;

/// Parses the arguments, or exits with the help or an error. The help is laid out only if it is shown, to save time.
#[expect(clippy::exit, reason = "it stands in for the exit of clap")]
pub(super) fn parse_or_exit<P: Parser>(arguments: &[OsString]) -> P {
    let error = match P::try_parse_from(arguments) {
        Ok(parsed) => return parsed,
        Err(error) => error,
    };
    let program: Command = match error.kind() {
        ErrorKind::DisplayHelp if !arguments.iter().any(|argument| argument == "-h") => {
            commands::list_all_commands_in_help(group_options_under_headings(P::command()))
        }
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            commands::list_common_commands_in_help(
                P::command().mut_subcommands(|command| short::limit_short_help_to_common_options(command, "")),
            )
        }
        ErrorKind::DisplayVersion => error.exit(),
        _ => {
            // The error quotes an argument, which may be the name of a file.
            let _ = write!(styled_stderr(), "{}", error.render().ansi());
            std::process::exit(error.exit_code())
        }
    };
    program.try_get_matches_from(arguments).err().unwrap_or(error).exit()
}
