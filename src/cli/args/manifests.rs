//! The arguments that name manifest files, shared by every command that reads manifests.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::PathBuf;

use clap::Args;

use super::diagnostics::{print_all_diagnostics, print_diagnostics};
use super::merged_notes::merge_duplicate_notes;
use crate::cli::failure::CliError;
use crate::cli::output::stderr;
use crate::manifests::{ManifestSet, describe_unjudged_objects, summarize_unrelated_notes};

/// Which manifests are read.
#[derive(Debug, Default, Args)]
pub(crate) struct ManifestArgs {
    /// Files and folders, or `-` for standard input.
    ///
    /// Without one, `check`, `fix` and `inspect` read the `paths` of plimsoll.toml, or else what is piped in, or at a
    /// terminal the current folder. `fix` edits that folder unasked only where a plimsoll.toml applies.
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// The namespace of objects that name none, as `kubectl apply -n` would give them.
    #[arg(short, long, value_name = "NAMESPACE")]
    namespace: Option<String>,
}

impl ManifestArgs {
    /// Creates the arguments for a command that gets its paths from elsewhere than `PATH`.
    pub(crate) fn new(paths: Vec<PathBuf>, namespace: Option<String>) -> Self {
        Self { paths, namespace }
    }

    /// Returns the paths from the command line.
    pub(crate) fn paths(&self) -> &[PathBuf] {
        &self.paths
    }

    pub(crate) fn namespace(&self) -> Option<&str> {
        self.namespace.as_deref()
    }

    /// Returns the paths from the command line, or else `-` if standard input is not a terminal.
    pub(crate) fn paths_or_stdin(&self) -> Result<Vec<PathBuf>, CliError> {
        if !self.paths.is_empty() {
            return Ok(self.paths.clone());
        }
        if io::stdin().is_terminal() {
            return Err(CliError::Usage(
                "name files or folders, or pipe manifests in: `helm template … | plimsoll check -`".to_owned(),
            ));
        }
        Ok(vec![PathBuf::from("-")])
    }

    /// Reads all manifests, and prints to standard error which could not be read.
    pub(crate) fn read_manifests(&self) -> Result<ManifestSet, CliError> {
        let manifests = ManifestSet::read_paths(&self.paths_or_stdin()?, self.namespace.as_deref());
        print_manifest_diagnostics(&manifests);
        print_unrelated_notes([&manifests], "check", false);
        if manifests.object_count == 0 && manifests.diagnostics.is_empty() && manifests.notes.is_empty() {
            let _ = writeln!(stderr(), "plimsoll: no Kubernetes object was given");
        }
        Ok(manifests)
    }
}

/// Prints to standard error the notes and errors about manifests that could not be read or are not judged.
pub(crate) fn print_manifest_diagnostics(manifests: &ManifestSet) {
    print_diagnostics(&manifests.warn_that_plimsoll_resources_have_no_effect());
    print_diagnostics(&describe_unjudged_objects(&manifests.unjudged));
    print_diagnostics(&manifests.duplicate_warnings);
    print_diagnostics(&merge_duplicate_notes(&manifests.list_notes_and_rendering_caveats()));
    print_diagnostics(&manifests.diagnostics);
}

/// Counts the notes about objects that no Redis uses in one line, which names the `command` that lists them.
pub(crate) fn print_unrelated_notes<'a>(
    sets: impl IntoIterator<Item = &'a ManifestSet>,
    command: &str,
    shows_all: bool,
) {
    let notes: Vec<_> = sets.into_iter().flat_map(|set| set.unrelated_notes.iter().cloned()).collect();
    if shows_all {
        print_all_diagnostics(&notes);
    } else {
        print_diagnostics(summarize_unrelated_notes(notes.len(), command).as_slice());
    }
}
