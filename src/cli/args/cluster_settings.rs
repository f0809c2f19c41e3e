//! The part of plimsoll.toml that `audit`, `adopt` and `size` follow: its ruleset and its profile.

use clap::Args;

use super::defaults::DefaultsArgs;
use super::diagnostics::print_note;
use super::policies::PolicyArgs;
use super::settings::{Given, Settings};
use crate::cli::failure::Failure;
use crate::cli::installed::note_other_settings;
use crate::policy::{Defaults, Installed, Policies};
use crate::rules::ruleset::shares_settings;

/// The flag that turns plimsoll.toml off. Flatten it first: clap takes each argument out of the matches as it reads it.
#[derive(Debug, Args)]
pub(crate) struct ClusterSettingsArgs {
    #[command(flatten)]
    pub(crate) given: Given,
    /// Ignore plimsoll.toml, whose ruleset and profile are used if it names ruleset 0.4 or later.
    #[arg(long, hide_short_help = true)]
    no_config: bool,
}

/// The policies of a run before the cluster is read.
pub(crate) struct LocalPolicies {
    policies: Policies,
    /// True under plimsoll.toml, which has no key for `writeTo`.
    takes_installed_write_to: bool,
}

impl ClusterSettingsArgs {
    /// Returns the profile and the ruleset of the flags, else of the file, else of the installation. Says which they are.
    pub(crate) fn load_defaults(&self, flags: &DefaultsArgs, installed: Option<Defaults>) -> Defaults {
        let mut source = if installed.is_some() { "the cluster's webhook" } else { "the defaults" }.to_owned();
        let mut defaults = installed.unwrap_or_default();
        if let Some(Settings { file, path: Some(path), .. }) = self.read_shared() {
            defaults.profile = file.profile.unwrap_or(defaults.profile);
            defaults.ruleset = file.ruleset;
            if !file.images.is_empty() {
                defaults.images = file.images;
            }
            source = path.strip_prefix(".").unwrap_or(&path).display().to_string();
        }
        let used = flags.over(defaults.clone());
        if !self.given.contains("profile") || !self.given.contains("ruleset") {
            let also = if used == defaults { "" } else { ", and your options" };
            print_note(format!("using {} ({source}{also})", used.to_options()));
        }
        used
    }

    /// Loads the policies of the flags over plimsoll.toml, and says so if that file is used.
    pub(crate) fn load(&self, flags: &PolicyArgs) -> Result<LocalPolicies, Failure> {
        let Some(settings) = self.read_shared() else {
            return Ok(LocalPolicies { policies: flags.load()?, takes_installed_write_to: false });
        };
        let merged = flags.with_settings(&settings)?;
        if merged.repeat() != flags.repeat() {
            note_use(&settings, &merged.name());
        }
        Ok(LocalPolicies { policies: merged.load()?, takes_installed_write_to: !self.given.contains("write_to") })
    }

    /// Returns the profile of plimsoll.toml, and says so if there is one.
    pub(crate) fn load_profile(&self) -> Option<String> {
        let settings = self.read_shared()?;
        let profile = settings.file.profile.clone()?;
        note_use(&settings, &format!("profile {profile}"));
        Some(profile)
    }

    fn read_shared(&self) -> Option<Settings> {
        if self.no_config {
            return None;
        }
        match Settings::load_rules(&self.given) {
            Ok(settings) if shares_settings(settings.file.ruleset) => Some(settings),
            Ok(_) => None,
            // The file may name an older ruleset, under which it fails no audit.
            Err(failure) => {
                print_note(format!("{failure}; this run ignores the file"));
                None
            }
        }
    }
}

fn note_use(settings: &Settings, used: &str) {
    if let Some(path) = &settings.path {
        print_note(format!("using {used} ({})", path.strip_prefix(".").unwrap_or(path).display()));
    }
}

impl LocalPolicies {
    /// Completes them with the settings of the cluster's webhook, and says if the two still differ.
    pub(crate) fn beside(self, installed: Option<&Installed>) -> Policies {
        let policies = match installed {
            Some(installed) if self.takes_installed_write_to => self.policies.writing_to(installed.defaults.write_to),
            _ => self.policies,
        };
        note_other_settings(&policies, installed);
        policies
    }
}
