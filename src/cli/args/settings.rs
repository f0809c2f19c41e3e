//! A repository's defaults, from `plimsoll.toml`. Flags and environment variables win over the file.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};

use super::diagnostics::print_note;
use super::links::reject_symlinks_leaving_repository;
use super::settings_file::{SettingsFile, SettingsPathResolver};
use super::text_file;
use crate::cli::failure::CliError;
use crate::manifests::{BaseCheckout, Excludes, PathBoundary, normalize_path_lexically, parent_folder};
use crate::policy::{Policies, PurposeDeclaration};
use crate::report::RunSettings;

pub(crate) const SETTINGS_FILE_NAME: &str = "plimsoll.toml";

/// The flags that choose the settings. Flatten it first: clap takes each argument out of the matches as it reads it.
#[derive(Debug, Default, Args)]
pub(crate) struct SettingsArgs {
    #[command(flatten)]
    given: ExplicitArguments,
    /// Skip files and folders that match this pattern, written as in .gitignore; may be repeated.
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,
    /// Read defaults from this file instead of the nearest plimsoll.toml.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Ignore plimsoll.toml.
    #[arg(long, conflicts_with = "config")]
    no_config: bool,
    /// Read plimsoll.toml, policies, the baseline and .gitignore files from this checkout of the repository.
    ///
    /// Name a checkout of the base branch, so that a pull request can't loosen its own gate.
    #[arg(long, value_name = "DIR")]
    settings_from: Option<PathBuf>,
}

/// The settings of a run, from plimsoll.toml and the flags that affect it. Paths are relative to the working directory.
#[derive(Debug, Default)]
pub(crate) struct Settings {
    /// The path of plimsoll.toml; `None` if no such file is used.
    pub(crate) path: Option<PathBuf>,
    pub(crate) file: SettingsFile,
    /// The exclusion patterns from plimsoll.toml and from `--exclude`.
    pub(crate) excludes: Excludes,
    /// The checkout that `--settings-from` names.
    base: Option<BaseCheckout>,
    pub(crate) given: ExplicitArguments,
}

impl SettingsArgs {
    pub(crate) fn without_file(&self) -> Settings {
        Settings { given: self.given.clone(), ..Settings::default() }
    }

    /// Reads the plimsoll.toml that is nearest to the first of `paths`, or else to the working directory.
    pub(crate) fn load_nearest_settings_file(&self, paths: &[PathBuf]) -> Result<Settings, CliError> {
        reject_symlinks_leaving_repository(paths)?;
        let mut settings = self.without_file();
        let typed = settings.excludes.set_command_line_patterns(&self.exclude);
        typed.map_err(|error| CliError::Usage(format!("--exclude: {error}")))?;
        let named = paths.first().map(|path| if path.is_dir() { path.clone() } else { parent_folder(path) });
        if let Some(folder) = &self.settings_from {
            reject_symlinks_leaving_repository([folder])?;
            let base = BaseCheckout::new(folder, named.as_deref().unwrap_or(Path::new("."))).map_err(|error| {
                let reason =
                    text_file::describe_read_error(&error, false, "a folder with a checkout of the repository");
                CliError::Usage(format!("--settings-from: {}: {reason}", folder.display()))
            })?;
            settings.excludes.exclude_base_checkout_and_use_its_gitignores(&base);
            settings.base = Some(base);
        }
        if self.no_config {
            return Ok(settings);
        }
        let found = self.config.clone().or_else(|| settings.find_nearest_settings_file(&named?));
        let Some(path) = found.or_else(|| settings.find_nearest_settings_file(Path::new("."))) else {
            if settings.base.is_some() {
                print_note(format!(
                    "the base branch has no {SETTINGS_FILE_NAME}, so the default rules apply until one is merged"
                ));
            }
            return Ok(settings);
        };
        let source = settings.redirect_to_base_checkout(&path);
        reject_symlinks_leaving_repository([&source])?;
        let folder = parent_folder(&path);
        let resolver = SettingsPathResolver {
            boundary: PathBoundary::from_enclosing_repositories(paths.iter().chain([&folder])),
            base: settings.base.as_ref(),
            folder,
        };
        if self.config.is_none() && !resolver.boundary.is_path_allowed_or_missing(&source) && settings.base.is_none() {
            return Err(CliError::Usage(format!(
                "{}: this link leads out of its folder; name its target with --config",
                path.display()
            )));
        }
        settings.file = SettingsFile::read(&source, &resolver, &mut settings.excludes)?;
        settings.path = Some(path);
        Ok(settings)
    }
}

impl Settings {
    /// Reads the plimsoll.toml nearest to the working directory, but only the settings that the webhook also has.
    pub(super) fn load_only_webhook_settings(given: &ExplicitArguments) -> Result<Self, CliError> {
        let mut settings = Self { given: given.clone(), ..Self::default() };
        settings.path = settings.find_nearest_settings_file(Path::new("."));
        if let Some(path) = &settings.path {
            reject_symlinks_leaving_repository([path])?;
            settings.file = SettingsFile::read_only_webhook_settings(path)?;
        }
        Ok(settings)
    }

    /// Reads the purposes declared in the plimsoll.toml of `checkout`, or of the working tree if `checkout` is `None`.
    /// The returned paths point into the working tree. Returns `None` under `--config` or `--no-config`, or if the file
    /// is invalid.
    pub(crate) fn read_purposes_declared_in_checkout(
        &self,
        checkout: Option<&BaseCheckout>,
        paths: &[PathBuf],
    ) -> Option<Vec<PurposeDeclaration>> {
        if self.is_any_argument_given(&["config", "no_config"]) {
            return None;
        }
        let mut other = Self { base: checkout.cloned(), ..Self::default() };
        let first = paths.first()?;
        let near = other.find_nearest_settings_file(&if first.is_dir() { first.clone() } else { parent_folder(first) });
        let Some(path) = near.or_else(|| other.find_nearest_settings_file(Path::new("."))) else {
            return Some(Vec::new());
        };
        let source = other.redirect_to_base_checkout(&path);
        reject_symlinks_leaving_repository([&source]).ok()?;
        let folder = parent_folder(&path);
        let resolver = SettingsPathResolver {
            boundary: PathBoundary::from_enclosing_repositories(paths.iter().chain([&folder])),
            base: checkout,
            folder,
        };
        Some(SettingsFile::read(&source, &resolver, &mut other.excludes).ok()?.purposes)
    }

    /// Returns true if any of these arguments was given as a flag or an environment variable. An id is the name of a
    /// clap field.
    pub(crate) fn is_any_argument_given(&self, argument_ids: &[&str]) -> bool {
        argument_ids.iter().any(|id| self.given.contains(id))
    }

    pub(crate) fn display_path_of_settings_file(&self) -> Option<String> {
        self.path.as_ref().map(|path| path.strip_prefix(".").unwrap_or(path).display().to_string())
    }

    /// Returns the settings of `policies` for the report, with the source of the profile and of the ruleset.
    pub(crate) fn run_settings_with_their_sources(&self, policies: &Policies) -> RunSettings {
        let used = policies.installation_defaults();
        let profile_file =
            self.display_path_of_settings_file().filter(|_| self.file.profile.as_ref() == Some(&used.profile));
        let ruleset_file = self
            .display_path_of_settings_file()
            .filter(|_| used.ruleset.is_some() && used.ruleset == self.file.ruleset);
        let mut settings = RunSettings::new(policies);
        settings.profile_from = self.given.describe_source_of_argument("profile").or(profile_file);
        settings.ruleset_from = self.given.describe_source_of_argument("ruleset").or(ruleset_file);
        settings
    }

    /// Returns true if `paths` cover the whole project that plimsoll.toml describes.
    pub(crate) fn paths_cover_whole_project(&self, paths: &[PathBuf]) -> bool {
        let folder =
            self.path.as_deref().and_then(|file| fs::canonicalize(parent_folder(file)).ok()).unwrap_or_default();
        paths == self.file.paths || paths.iter().flat_map(fs::canonicalize).any(|path| folder.starts_with(path))
    }

    /// Returns the path from which to read a policy, baseline or settings file: in the `--settings-from` checkout, if
    /// there is one.
    pub(crate) fn redirect_to_base_checkout(&self, file: &Path) -> PathBuf {
        match &self.base {
            Some(base) if file.as_os_str() != "-" => base.to_base_path(file),
            _ => file.to_owned(),
        }
    }

    /// Searches for plimsoll.toml in `folder` and its ancestors, up to the root of the git repository.
    fn find_nearest_settings_file(&self, folder: &Path) -> Option<PathBuf> {
        let mut named = folder.to_owned();
        for real in fs::canonicalize(folder).ok()?.ancestors() {
            if self.redirect_to_base_checkout(&real.join(SETTINGS_FILE_NAME)).is_file() {
                let is_same = fs::canonicalize(&named).is_ok_and(|resolved| resolved == real);
                return Some(if is_same { named.join(SETTINGS_FILE_NAME) } else { real.join(SETTINGS_FILE_NAME) });
            }
            if real.join(".git").exists() {
                break;
            }
            named = normalize_path_lexically(&named.join(".."));
        }
        None
    }
}

/// The arguments that the user gave as a flag or an environment variable, by clap id.
#[derive(Debug, Clone, Default)]
pub(crate) struct ExplicitArguments(BTreeMap<String, ValueSource>);

impl ExplicitArguments {
    pub(crate) fn contains(&self, argument_id: &str) -> bool {
        self.0.contains_key(argument_id)
    }

    fn describe_source_of_argument(&self, argument_id: &str) -> Option<String> {
        let is_variable = *self.0.get(argument_id)? == ValueSource::EnvVariable;
        Some(if is_variable {
            format!("PLIMSOLL_{}", argument_id.to_uppercase())
        } else {
            "the command line".to_owned()
        })
    }
}

impl FromArgMatches for ExplicitArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let ids = matches.ids().map(clap::Id::as_str);
        let sources = ids.filter_map(|id| Some((id.to_owned(), matches.value_source(id)?)));
        Ok(Self(sources.filter(|(_, source)| *source != ValueSource::DefaultValue).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for ExplicitArguments {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
