//! Guards against file names that look like options. A pre-commit hook or a shell's `*` puts such names on the command
//! line, so a repository's author could inject options.

use std::ffi::OsString;
use std::io::Write as _;
use std::path::Path;

use crate::cli::failure::CliError;
use crate::cli::output::stderr;
use crate::kubernetes::to_printable_line;

/// The subcommands that are run on untrusted files.
const UNTRUSTED_INPUT_COMMANDS: [&str; 3] = ["check", "fix", "inspect"];

/// Returns the process's arguments, making sure that no file name is parsed as an option. After `--changed`, such a
/// name gets the prefix `./`. Elsewhere it is an error, since a file called `--strict` must not cancel that option
/// either.
pub(crate) fn escape_or_reject_option_like_file_names(mut arguments: Vec<OsString>) -> Result<Vec<OsString>, CliError> {
    // Only `--max-file-size SIZE` may precede the subcommand, so the subcommand is among the first four arguments.
    let is_concerned =
        arguments.iter().take(4).any(|argument| UNTRUSTED_INPUT_COMMANDS.iter().any(|command| argument == command));
    let is_separated =
        arguments.iter().any(|argument| argument == "--" && !is_existing_file_named_like_option(argument));
    if !is_concerned || is_separated {
        return Ok(arguments);
    }
    let changed = arguments.iter().position(|argument| argument == "--changed");
    let mut files = Vec::new();
    // A hook appends each file name once, so an earlier argument with the same text is a real option.
    for (index, argument) in arguments.iter_mut().enumerate().skip(1).rev() {
        if !is_existing_file_named_like_option(argument) || files.contains(argument) {
            continue;
        }
        let name = to_printable_line(&argument.to_string_lossy());
        if changed.is_none_or(|changed| index <= changed) {
            let help = "rename the file, or put `--` between the options and the paths";
            return Err(CliError::Usage(format!("`{name}` is a file here, and looks like an option; {help}")));
        }
        let _ = writeln!(stderr(), "plimsoll: `{name}` is taken for a changed file, not for an option");
        files.push(argument.clone());
        *argument = Path::new(".").join(&*argument).into();
    }
    Ok(arguments)
}

fn is_existing_file_named_like_option(argument: &OsString) -> bool {
    argument.len() > 1
        && argument.as_encoded_bytes().starts_with(b"-")
        && Path::new(argument).symlink_metadata().is_ok()
}
