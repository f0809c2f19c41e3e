//! `plimsoll try`: shows the webhook at work without a cluster. It starts the real webhook on loopback, sends it the
//! demo release or the user's manifests as an API server would, and prints each verdict.

mod demo;
mod manifests;
mod rendered;
mod tally;
mod verdict;

use std::io::Write as _;
use std::process::ExitCode;

use clap::Args;

use super::args::policies::PolicyArgs;
use super::args::project::ProjectArgs;
use super::failure::CliError;
use super::output::{print_text, stderr};
use crate::report::{Trial, TrialWithSettings};

/// The exit code if the input contains no Kubernetes object.
const EXIT_NO_OBJECTS: u8 = 3;
const PATHS_HELP: &str =
    "Manifests, overlays and charts to try instead of the built-in release: files, folders, or `-` for standard input";

/// What to try.
#[derive(Debug, Args)]
#[command(mut_arg("paths", |paths| paths.help(PATHS_HELP)))]
pub(crate) struct TryCommand {
    #[command(flatten)]
    input: ProjectArgs,
    #[command(flatten)]
    policies: PolicyArgs,
}

impl TryCommand {
    /// Sends the objects to a local webhook and prints the results. The exit code is 0 whatever the verdicts are, and 3
    /// if there are no objects.
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let is_demo = !self.input.has_path_arguments();
        let settings = if is_demo { self.input.settings_without_file() } else { self.input.load_settings()? };
        let policy_args = self.policies.with_defaults_from_settings(&settings)?;
        let policies = policy_args.load_policies()?;
        let run_settings = settings.run_settings_with_their_sources(&policies);
        let policies_name =
            if is_demo { policy_args.describe_policy_source() } else { run_settings.describe_profile_and_policies() };
        let mut trial = Trial::default();
        let mut manifests = None;
        if !is_demo {
            manifests = Some(rendered::read_and_render_manifest_groups(&mut trial, &self.input, &settings, &policies)?);
        }
        hide_panic_messages();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| CliError::Run(format!("can't start threads: {error}")))?;
        let tried = runtime.block_on(async {
            match manifests {
                Some(manifests) => {
                    manifests::apply_manifests_to_sandbox(&mut trial, policies, &policies_name, manifests).await
                }
                None => demo::run_demo(&mut trial, policies, &policies_name).await.map(|()| true),
            }
        });
        let options = policy_args.format_as_cli_options_with_file_overrides(&settings.given);
        print_text(&TrialWithSettings { trial: &trial, options: &options })?;
        match tried {
            Ok(true) => Ok(ExitCode::SUCCESS),
            Ok(false) => Ok(ExitCode::from(EXIT_NO_OBJECTS)),
            Err(error) => Err(CliError::Run(error.to_string())),
        }
    }
}

/// Installs a panic hook that prints only the source location, because a panic message may quote the user's input.
fn hide_panic_messages() {
    std::panic::set_hook(Box::new(|info| {
        let place = info.location().map_or_else(String::new, ToString::to_string);
        let _ = writeln!(stderr(), "plimsoll: internal error at {place}");
    }));
}
