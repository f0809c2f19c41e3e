//! The options that apply only to certain output formats, such as SARIF, HTML and CSV.

use std::env;
use std::path::{Path, PathBuf};

use clap::Args;

use crate::manifests::find_repository_root;
use crate::report::{FormatOptions, RepositoryCheckout};

/// The arguments.
#[derive(Debug, Clone, Args)]
pub(crate) struct FormatArgs {
    /// Keep suppressed, fixed and unknown results in SARIF. GitHub would open an alert for each of them.
    #[arg(long)]
    sarif_all: bool,
    /// The label of a workload or its Namespace that names its team, in HTML and CSV; without it `team`.
    #[arg(long, value_name = "KEY")]
    team_label: Option<String>,
}

impl FormatArgs {
    pub(crate) fn to_format_options(&self) -> FormatOptions {
        FormatOptions {
            sarif_all: self.sarif_all,
            checkout: find_current_repository_checkout(),
            team_label: self.team_label.clone(),
            progress: None,
        }
    }
}

/// Finds the repository root for the current folder: GitLab's `CI_PROJECT_DIR`, else the nearest git repository, else
/// the current folder.
fn find_current_repository_checkout() -> RepositoryCheckout {
    let current = env::current_dir().unwrap_or_default();
    let project = env::var_os("CI_PROJECT_DIR").map(PathBuf::from).filter(|root| current.starts_with(root));
    let git = || find_repository_root(&current).map(Path::to_path_buf);
    RepositoryCheckout { root: project.or_else(git).unwrap_or_else(|| current.clone()), working_directory: current }
}
