//! A repository's defaults, from `plimsoll.toml`. Flags and environment variables win over the file.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};

use super::settings_file::SettingsFile;
use crate::cli::failure::Failure;
use crate::manifests::{Excludes, folder_of, normalize};

const FILE: &str = "plimsoll.toml";

/// The flags that choose the settings. Flatten it first: clap takes each argument out of the matches as it reads it.
#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    #[command(flatten)]
    given: Given,
    /// Skip files and folders that match this pattern, written as in .gitignore; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,
    /// Read defaults from this file instead of the nearest plimsoll.toml.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Ignore plimsoll.toml.
    #[arg(long, conflicts_with = "config")]
    no_config: bool,
}

/// The defaults of a run. Paths are relative to the working directory.
#[derive(Debug, Default)]
pub(crate) struct Settings {
    /// `None` if there is no file.
    pub(crate) path: Option<PathBuf>,
    pub(crate) file: SettingsFile,
    /// From the file and from `--exclude`.
    pub(crate) excludes: Excludes,
    given: Given,
}

impl SettingsArgs {
    /// Reads the file that is nearest to the first of `paths`, or else to the working directory.
    pub(crate) fn load(&self, paths: &[PathBuf]) -> Result<Settings, Failure> {
        let mut settings = Settings { given: self.given.clone(), ..Settings::default() };
        let typed = settings.excludes.set_typed(&self.exclude);
        typed.map_err(|error| Failure::Usage(format!("--exclude: {error}")))?;
        if self.no_config {
            return Ok(settings);
        }
        let named = paths.first().map(|path| if path.is_dir() { path.clone() } else { folder_of(path) });
        settings.path = self.config.clone().or_else(|| find_file(&named?)).or_else(|| find_file(Path::new(".")));
        if let Some(path) = &settings.path {
            settings.file = SettingsFile::read(path, &mut settings.excludes)?;
        }
        Ok(settings)
    }
}

impl Settings {
    /// Returns true if one of these arguments was given as a flag or a variable. Ids are the names of fields.
    pub(crate) fn is_given(&self, ids: &[&str]) -> bool {
        ids.iter().any(|id| self.given.0.contains(*id))
    }
}

/// Searches a folder and those above it, up to the top of the repository.
fn find_file(folder: &Path) -> Option<PathBuf> {
    let mut named = folder.to_owned();
    for real in fs::canonicalize(folder).ok()?.ancestors() {
        if real.join(FILE).is_file() {
            let is_same = fs::canonicalize(&named).is_ok_and(|resolved| resolved == real);
            return Some(if is_same { named.join(FILE) } else { real.join(FILE) });
        }
        if real.join(".git").exists() {
            break;
        }
        named = normalize(&named.join(".."));
    }
    None
}

/// The ids of the arguments whose value is not a default.
#[derive(Debug, Clone, Default)]
struct Given(BTreeSet<String>);

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let ids = matches.ids().map(clap::Id::as_str);
        let given = ids.filter(|id| matches.value_source(id).is_some_and(|source| source != ValueSource::DefaultValue));
        Ok(Self(given.map(str::to_owned).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for Given {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
