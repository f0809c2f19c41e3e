//! Chooses the ruleset and the profile of `audit`, `adopt` and `size`: by flags, by plimsoll.toml, or as the webhook has them.

use clap::Args;

use super::defaults::DefaultsArgs;
use super::diagnostics::print_note;
use super::live::add_policies_of;
use super::policies::PolicyArgs;
use super::settings::{Given, Settings};
use crate::cli::failure::Failure;
use crate::cli::installed::note_other_settings;
use crate::manifests::ManifestSet;
use crate::policy::{Defaults, Installed, Policies};
use crate::report::RunSettings;
use crate::rules::ruleset::{lends_settings, shares_settings};

const WEBHOOK: &str = "the cluster's webhook";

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
    /// Without a path if no plimsoll.toml is followed.
    settings: Settings,
}

impl ClusterSettingsArgs {
    /// Returns the profile and the ruleset of the flags, else of the file, else of the installation. Says which they are.
    pub(crate) fn load_defaults(&self, flags: &DefaultsArgs, installed: Option<Defaults>) -> Defaults {
        let mut source = if installed.is_some() { WEBHOOK } else { "the defaults" }.to_owned();
        let mut defaults = installed.unwrap_or_default();
        if let Some(settings) = self.read_shared() {
            source = settings.name_file().unwrap_or_default();
            let file = settings.file;
            defaults.profile = file.profile.unwrap_or(defaults.profile);
            defaults.ruleset = file.ruleset;
            defaults.default_memory = file.default_memory.or(defaults.default_memory);
            if !file.images.is_empty() {
                defaults.images = file.images;
            }
        }
        let used = flags.over(defaults.clone());
        if !self.given.contains("profile") || !self.given.contains("ruleset") {
            let also = if used == defaults { "" } else { ", and your options" };
            print_note(format!("using {} ({source}{also})", used.to_options()));
        }
        used
    }

    /// Loads the policies of the flags over plimsoll.toml.
    pub(crate) fn load(&self, flags: &PolicyArgs) -> Result<LocalPolicies, Failure> {
        let mut settings = self.read_shared().unwrap_or_default();
        settings.given = self.given.clone();
        let policies = if settings.path.is_some() { flags.with_settings(&settings)?.load()? } else { flags.load()? };
        Ok(LocalPolicies { policies, settings })
    }

    /// Returns the profile of plimsoll.toml, and says so if there is one.
    pub(crate) fn load_profile(&self) -> Option<String> {
        let settings = self.read_shared()?;
        let profile = settings.file.profile.clone()?;
        print_note(format!("using profile {profile} ({})", settings.name_file()?));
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

impl LocalPolicies {
    /// Completes them with the settings of the cluster's webhook and with its policies, and says if the settings still differ.
    pub(crate) fn beside(self, installed: Option<&Installed>, set: &ManifestSet) -> (Policies, RunSettings) {
        let Self { mut policies, settings } = self;
        let (own, are_files) = (settings.trace(&policies), settings.is_given(&["policy"]));
        let lends = installed.is_some_and(|installed| lends_settings(installed.defaults.ruleset)) && !are_files;
        if let Some(Installed { defaults: webhook, .. }) = installed {
            let mut used = policies.defaults();
            if lends {
                used.profile = if own.profile_from.is_some() { used.profile } else { webhook.profile.clone() };
                used.ruleset = used.ruleset.or(webhook.ruleset);
                used.default_memory = used.default_memory.or(webhook.default_memory);
                used.images = if used.images.is_empty() { webhook.images.clone() } else { used.images };
            }
            // plimsoll.toml has no key for these two.
            if (lends || settings.path.is_some()) && !settings.is_given(&["write_to"]) {
                used.write_to = webhook.write_to;
            }
            used.exceptions_in = used.exceptions_in.or(webhook.exceptions_in.clone());
            policies = policies.with_defaults(&used);
        }
        note_other_settings(&policies, installed);
        let policies = if are_files { policies } else { add_policies_of(set, &policies) };
        let mut used = RunSettings::new(&policies);
        used.profile_from = own.profile_from.or(lends.then(|| WEBHOOK.to_owned()));
        used.ruleset_from = own.ruleset_from.or(lends.then(|| WEBHOOK.to_owned()));
        (policies.with_namespaces(set.namespaces()), used)
    }
}
