//! Captures the arguments of `check` or `fix` that a suggested `fix` command must repeat to repair the same findings.

use std::path::PathBuf;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};

use super::policies::PolicyArgs;
use super::project::ProjectArgs;
use crate::kubernetes::quote_for_shell;
use crate::policy::Ruleset;

/// The project and policy options as the user typed them. Flatten this field first, because clap removes each argument
/// from the matches as it reads it.
#[derive(Debug)]
pub(crate) struct FixArguments(Vec<String>);

impl FixArguments {
    /// Formats `paths` and the captured options, quoted for a shell. Each starts with a space.
    pub(crate) fn format_for_shell(&self, paths: &[PathBuf]) -> String {
        let mut words = vec![String::new()];
        for path in paths {
            let path = path.to_string_lossy();
            let prefix = if path.starts_with('-') && path != "-" { "./" } else { "" };
            words.push(quote_for_shell(&format!("{prefix}{path}")));
        }
        words.extend_from_slice(&self.0);
        if paths.iter().any(|path| path.as_os_str() == "-") && !self.names_current_ruleset() {
            words.retain(|word| !word.starts_with("--ruleset "));
            words.push(current_ruleset_option());
        }
        words.join(" ")
    }

    /// Returns true if the command line has the number of the current ruleset, which `fix -` demands.
    pub(crate) fn names_current_ruleset(&self) -> bool {
        self.0.contains(&current_ruleset_option())
    }
}

fn current_ruleset_option() -> String {
    format!("--ruleset {}", Ruleset::CURRENT)
}

impl FromArgMatches for FixArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let shared = PolicyArgs::augment_args(ProjectArgs::augment_args(Command::new("fix")));
        let mut options = Vec::new();
        for argument in shared.get_arguments() {
            let id = argument.get_id().as_str();
            let Some(name) = argument.get_long() else { continue };
            if matches.value_source(id) != Some(ValueSource::CommandLine) {
                continue;
            }
            if !argument.get_action().takes_values() {
                options.push(format!("--{name}"));
                continue;
            }
            for value in matches.get_raw(id).into_iter().flatten() {
                let value = value.to_string_lossy();
                options.push(match value.split_once('=') {
                    // The value of `--set` may be a secret, so it is replaced by a placeholder.
                    Some((key, _)) if name == "set" => format!("--set {}=VALUE", quote_for_shell(key)),
                    _ => format!("--{name} {}", quote_for_shell(&value)),
                });
            }
        }
        Ok(Self(options))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for FixArguments {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
