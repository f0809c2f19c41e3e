//! Parses the command line, runs the chosen command, and prints its result.

mod adopt;
pub(crate) mod args;
mod audit;
mod baseline;
mod before;
mod check;
mod completions;
mod exception;
mod explain;
mod failure;
mod fix;
mod fix_names;
mod generate;
mod help;
mod init;
mod inspect;
mod installed;
mod man;
mod manifests;
mod monitoring;
mod output;
mod passwords;
mod policy;
mod progress;
mod purposes;
mod report;
mod rules;
mod self_test;
mod serve;
mod size;
mod r#try;
mod values;
mod watch;
mod why;

use std::ffi::OsString;
use std::io::Write as _;
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};

use self::args::file_names::escape_or_reject_option_like_file_names;
use crate::kubernetes::{Quantity, to_printable_text_keeping_line_feeds};
use crate::manifests::{run_as_helm_wrapper_if_requested, set_max_file_size};

pub(crate) use self::failure::CliError;

/// Keeps Redis on Kubernetes from running out of memory.
///
/// Start with `plimsoll audit -A` for a cluster, or with `plimsoll check .` for your files.
#[derive(Debug, Parser)]
#[command(name = "plimsoll", version, propagate_version = true, max_term_width = 100)]
struct Plimsoll {
    #[command(subcommand)]
    command: Command,
    /// The size of the largest file or stream that is read [default: 512Mi].
    #[arg(long, global = true, env = "PLIMSOLL_MAX_FILE_SIZE", value_name = "SIZE", value_parser = parse_size_in_bytes)]
    #[arg(hide_short_help = true, display_order = 900)]
    max_file_size: Option<u64>,
}

fn parse_size_in_bytes(text: &str) -> Result<u64, &'static str> {
    let bytes = Quantity::parse(text).ok().filter(|size| !size.is_below_one()).and_then(Quantity::bytes);
    bytes.filter(|bytes| *bytes > 0).ok_or("write a size such as 2Gi or 100Mi")
}

/// Each needs a group in `help/commands.rs`, and a first line of at most 65 characters.
#[derive(Debug, Subcommand)]
enum Command {
    /// See the webhook at work on this machine, without a cluster.
    ///
    /// Starts it on loopback and asks it, as an API server would, about a built-in release or about your manifests.
    Try(r#try::TryCommand),
    /// Set up a repository: write its plimsoll.toml.
    ///
    /// It writes the newest ruleset, a profile and each server's purpose. At a terminal it asks what it can't tell. It
    /// overwrites nothing, so `--webhook` and `--workflow` also work later (docs/check.md).
    Init(Box<init::InitCommand>),
    /// Check manifests, Kustomize overlays and Helm charts.
    ///
    /// The exit code is 0 where nothing at or above the threshold is found; 11, 12, 13 or 14 where the highest finding is
    /// info, low, medium or high; 3 where nothing could be read, or no path is there; 2 for wrong arguments or policies, or where only some paths are there; 1 where it could not run,
    /// where a manifest that may hold Redis could not be read or rendered, or where under `--strict` anything could not be read or determined.
    Check(Box<check::CheckArgs>),
    /// Apply the safe fixes to your files, or as a Helm post-renderer.
    ///
    /// Comments and layout are kept. The exit code is 1 if a file was refused or could not be read, if `--workload`, `--memory` or `--rule`
    /// was to bound a server and nothing is written or, with `--diff`, if anything would change; 2 for wrong arguments or policies, or a missing path; else 0, also if findings are left.
    Fix(Box<fix::FixCommand>),
    /// Audit the Redis that runs in a cluster, read only.
    ///
    /// It also says what enforcing the policies would do to each workload. Its findings and exit codes are those of
    /// `check`; policies and exceptions of the cluster count as at
    /// admission. No Secret is read without `--live-secrets`; `plimsoll generate rbac` prints the permissions that it requires.
    Audit(Box<audit::Audit>),
    /// Give running servers a maxmemory that fits, without a restart.
    ///
    /// It asks each server for its data, and prints the next step for each workload. Nothing is changed without `--apply`
    /// or `--undo` (docs/adopt.md). The exit code is 1 if a change failed or not all workloads could be listed; 2 for wrong
    /// arguments; else 0, also if servers are left alone.
    Adopt(Box<adopt::Adopt>),
    /// Show saved findings again, or what is new between two reports.
    ///
    /// `plimsoll audit -A -o json=FILE` saves them, and `plimsoll audit --watch` keeps them in the cluster.
    Report(Box<report::ReportCommand>),
    /// Show each server's settings, and where they come from.
    Inspect(Box<inspect::InspectCommand>),
    /// Work out the memory, maxmemory, claim and CPU for a data set.
    ///
    /// From your numbers (`plimsoll size --data 4Gi --writes 2000 --topology sentinel`) or from a running server. It shows the
    /// sum, and prints it as JSON, as a fragment of a manifest or as values of a chart.
    Size(Box<size::SizeCommand>),
    /// Explain a rule, a profile or a ruleset.
    Explain(explain::ExplainCommand),
    /// List all rules.
    Rules(rules::RulesCommand),
    /// Run the admission webhook in a cluster (see docs/install.md).
    Serve(serve::ServeCommand),
    /// Test the webhook of a cluster with dry runs.
    ///
    /// It sends a Redis without maxmemory, and prints the mode in which the webhook acted. Nothing is stored. It requires the right
    /// to create StatefulSets and, in mode observe, RedisPolicyExceptions. The exit code is 1 if the test fails.
    SelfTest(Box<self_test::SelfTestCommand>),
    /// Check and test policies, and see which workloads they affect.
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    /// Create exceptions to policies.
    Exception(exception::ExceptionCommand),
    /// Show what Plimsoll wrote into a workload, and what it replaced.
    ///
    /// It also says whether those values still apply. `plimsoll why sts/redis` asks the cluster, `plimsoll why -` reads
    /// what is piped in.
    Why(why::WhyCommand),
    /// Print the objects that a cluster needs.
    Generate(generate::GenerateCommand),
    /// Print a completion script for a shell.
    ///
    /// Bash reads it from `/etc/bash_completion.d/plimsoll`, zsh from a file `_plimsoll` in a folder of `$fpath`, fish from
    /// `~/.config/fish/completions/plimsoll.fish`.
    Completions(completions::CompletionsCommand),
    /// Print a manual page, or write all of them.
    ///
    /// `plimsoll man check | man -l -` shows one; `plimsoll man --dir /usr/local/share/man/man1` installs all.
    Man(man::ManCommand),
}

/// Parses the command line of this process, runs the chosen command, and returns its exit code.
#[must_use]
pub fn run() -> ExitCode {
    if let Some(code) = run_as_helm_wrapper_if_requested() {
        return code;
    }
    run_with_arguments(std::env::args_os().collect())
}

pub(crate) fn run_with_arguments(arguments: Vec<OsString>) -> ExitCode {
    match run_command(arguments) {
        Ok(code) => code,
        Err(failure) => {
            let _ =
                writeln!(output::stderr(), "plimsoll: {}", to_printable_text_keeping_line_feeds(&failure.to_string()));
            ExitCode::from(failure.exit_code())
        }
    }
}

fn run_command(arguments: Vec<OsString>) -> Result<ExitCode, CliError> {
    let Plimsoll { command, max_file_size } = help::parse_or_exit(&escape_or_reject_option_like_file_names(arguments)?);
    if let Some(bytes) = max_file_size {
        set_max_file_size(bytes);
    }
    match command {
        Command::Init(init) => init.run(),
        Command::Check(check) => check.run(),
        Command::Fix(fix) => fix.run(),
        Command::Audit(audit) => audit.run(),
        Command::Adopt(adopt) => adopt.run(),
        Command::Report(report) => report.run(),
        Command::Inspect(inspect) => inspect.run(),
        Command::Size(size) => size.run(),
        Command::Explain(explain) => explain.run(),
        Command::Rules(rules) => rules.run(),
        Command::Exception(exception) => exception.run(),
        Command::Generate(generate) => generate.run(),
        Command::Serve(serve) => serve.run(),
        Command::SelfTest(test) => test.run(),
        Command::Try(trial) => trial.run(),
        Command::Policy(policy) => policy.run(),
        Command::Why(why) => why.run(),
        Command::Completions(completions) => completions.run(Plimsoll::command()),
        Command::Man(man) => man.run(help::group_options_under_headings(Plimsoll::command())),
    }
}

#[cfg(test)]
mod tests {
    use clap::Command;

    use super::*;

    /// Returns the root command and all nested subcommands, except `help`.
    fn list_all_commands() -> Vec<Command> {
        let mut program = Plimsoll::command();
        program.build();
        let mut commands = vec![program];
        let mut next = 0;
        while let Some(command) = commands.get(next) {
            let subcommands: Vec<Command> =
                command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help").cloned().collect();
            commands.extend(subcommands);
            next += 1;
        }
        commands
    }

    #[test]
    fn every_command_and_argument_has_help() {
        Plimsoll::command().debug_assert();
        for command in list_all_commands() {
            let name = command.get_bin_name().unwrap_or_default().to_owned();
            assert!(command.get_about().is_some(), "{name}");
            for argument in command.get_arguments() {
                let id = argument.get_id();
                assert!(argument.get_help().is_some_and(|help| !help.to_string().trim().is_empty()), "{name} {id}");
                if !argument.get_action().takes_values() {
                    continue;
                }
                // Each value needs an explicit `value_name`, because the name that clap derives from the field is
                // unhelpful.
                let values: Vec<&str> = argument.get_value_names().into_iter().flatten().map(|name| &**name).collect();
                assert!(
                    values.iter().all(|value| !value.contains('_')) && !values.is_empty(),
                    "{name} {id}: {values:?}"
                );
            }
        }
    }

    /// No help line is wider than the terminal, except the usage line, which can't be wrapped.
    #[test]
    fn help_fits_the_terminal() {
        for command in list_all_commands() {
            let name = command.get_bin_name().unwrap_or_default().to_owned();
            for (columns, widest_usage) in [(80, 100), (100, 100)] {
                let mut command = command.clone().term_width(columns);
                for help in [command.render_long_help().to_string(), command.render_help().to_string()] {
                    for line in help.lines() {
                        let max_width = if line.starts_with("Usage: ") { widest_usage } else { columns };
                        assert!(line.chars().count() <= max_width, "{name} at {columns}: {line}");
                    }
                }
            }
        }
    }
}
