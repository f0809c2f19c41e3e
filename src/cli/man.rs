//! `plimsoll man`: generates manual pages from the `--help` texts.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{fs, io};

use clap::{Args, Command};
use clap_mangen::Man as Page;

use super::failure::CliError;
use super::output::print_data;

/// Which pages.
#[derive(Debug, Args)]
pub(crate) struct ManCommand {
    /// The command whose page is printed, such as `policy impact`; that of the program where none is named.
    #[arg(value_name = "COMMAND")]
    path: Vec<String>,
    /// Write the pages of the program and of every command into this folder instead, as `plimsoll-COMMAND.1`.
    #[arg(long, value_name = "DIR", conflicts_with = "path")]
    dir: Option<PathBuf>,
}

impl ManCommand {
    /// Prints the manual page of one command, or with `--dir` writes the pages of all commands.
    pub(crate) fn run(&self, program: Command) -> Result<ExitCode, CliError> {
        let mut program = program.disable_help_subcommand(true);
        program.build();
        if let Some(folder) = &self.dir {
            write_all_man_pages(&program, folder)?;
        } else {
            let page = render_man_page(find_nested_subcommand(&program, &self.path)?)?;
            print_data(&page)?;
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns the subcommand of `program` at `command_path`, such as `["policy", "impact"]`.
fn find_nested_subcommand<'a>(program: &'a Command, command_path: &[String]) -> Result<&'a Command, CliError> {
    let mut command = program;
    for name in command_path {
        let Some(subcommand) = command.find_subcommand(name) else {
            let choices: Vec<&str> = command.get_subcommands().map(Command::get_name).collect();
            let choices =
                if choices.is_empty() { "it has none".to_owned() } else { format!("one of {}", choices.join(", ")) };
            let parent = command.get_bin_name().unwrap_or_else(|| command.get_name());
            return Err(CliError::Usage(format!("`{parent}` has no command `{name}`: {choices}")));
        };
        command = subcommand;
    }
    Ok(command)
}

fn render_man_page(command: &Command) -> Result<Vec<u8>, CliError> {
    let source = concat!("plimsoll ", env!("CARGO_PKG_VERSION"));
    let mut page = Vec::new();
    let rendered = Page::new(command.clone()).source(source).manual("Plimsoll").render(&mut page);
    rendered.map_err(|error| CliError::Run(error.to_string()))?;
    // The page's header needs an empty date argument, or the arguments after the date would shift by one position.
    Ok(String::from_utf8_lossy(&page).replacen(" 1  ", " 1 \"\" ", 1).into_bytes())
}

fn write_all_man_pages(program: &Command, folder: &Path) -> Result<(), CliError> {
    fs::create_dir_all(folder).map_err(|error| build_write_error(folder, &error))?;
    let mut pending = vec![program];
    while let Some(command) = pending.pop() {
        let path = folder.join(Page::new(command.clone()).get_filename());
        fs::write(&path, render_man_page(command)?).map_err(|error| build_write_error(&path, &error))?;
        pending.extend(command.get_subcommands());
    }
    Ok(())
}

fn build_write_error(path: &Path, error: &io::Error) -> CliError {
    CliError::Run(format!("{}: {error}", path.display()))
}
