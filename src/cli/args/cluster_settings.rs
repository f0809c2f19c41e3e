//! Chooses the ruleset and the profile for `audit`, `adopt` and `size`: from flags, from plimsoll.toml, or from the
//! cluster's webhook.

use clap::Args;

use super::defaults::DefaultsArgs;
use super::diagnostics::print_note;
use super::live::add_cluster_policies;
use super::policies::PolicyArgs;
use super::settings::{ExplicitArguments, Settings};
use crate::cli::failure::CliError;
use crate::cli::installed::warn_if_webhook_settings_differ;
use crate::manifests::ManifestSet;
use crate::policy::{InstallationDefaults, InstalledWebhookSettings, Policies};
use crate::report::RunSettings;

const WEBHOOK_SOURCE_NAME: &str = "the cluster's webhook";

/// The flag that turns plimsoll.toml off. Flatten it first: clap takes each argument out of the matches as it reads it.
#[derive(Debug, Args)]
pub(crate) struct ClusterSettingsArgs {
    #[command(flatten)]
    pub(crate) given: ExplicitArguments,
    /// Ignore plimsoll.toml.
    #[arg(long, hide_short_help = true)]
    no_config: bool,
}

/// The policies from flags and plimsoll.toml, before the cluster's settings and policies are added.
pub(crate) struct LocalPolicies {
    policies: Policies,
    /// The settings from plimsoll.toml. `path` is `None` if no such file is used.
    settings: Settings,
}

impl ClusterSettingsArgs {
    /// Returns the profile and the ruleset from the flags, else from plimsoll.toml, else from the installed webhook.
    /// Prints a note that names them, unless both were given as options.
    pub(crate) fn resolve_defaults(
        &self,
        flags: &DefaultsArgs,
        installed: Option<InstallationDefaults>,
    ) -> InstallationDefaults {
        let mut source = if installed.is_some() { WEBHOOK_SOURCE_NAME } else { "the defaults" }.to_owned();
        let mut defaults = installed.unwrap_or_default();
        if let Some(settings) = self.read_settings_file_if_applicable() {
            source = settings.display_path_of_settings_file().unwrap_or_default();
            let file = settings.file;
            defaults.profile = file.profile.unwrap_or(defaults.profile);
            defaults.ruleset = file.ruleset.or(defaults.ruleset);
            defaults.default_memory = file.default_memory.or(defaults.default_memory);
            if !file.images.is_empty() {
                defaults.images = file.images;
            }
        }
        let used = flags.override_defaults(defaults.clone());
        if !self.given.contains("profile") || !self.given.contains("ruleset") {
            let also = if used == defaults { "" } else { ", and your options" };
            print_note(format!("using {} ({source}{also})", used.format_as_cli_flags()));
        }
        used
    }

    /// Loads the policies that `flags` select, with plimsoll.toml as the fallback for missing flags.
    pub(crate) fn load_local_policies(&self, flags: &PolicyArgs) -> Result<LocalPolicies, CliError> {
        let mut settings = self.read_settings_file_if_applicable().unwrap_or_default();
        settings.given = self.given.clone();
        let policies = if settings.path.is_some() {
            flags.with_defaults_from_settings(&settings)?.load_policies()?
        } else {
            flags.load_policies()?
        };
        Ok(LocalPolicies { policies, settings })
    }

    pub(crate) fn read_settings_file_if_applicable(&self) -> Option<Settings> {
        if self.no_config {
            return None;
        }
        match Settings::load_only_webhook_settings(&self.given) {
            Ok(settings) => settings.path.is_some().then_some(settings),
            // A mistake in the repository must not stop the audit of a cluster that is down.
            Err(failure) => {
                print_note(format!("{failure}; this run ignores the file"));
                None
            }
        }
    }
}

impl LocalPolicies {
    /// Adds the installed webhook's settings and the cluster's policies. Prints a note if this run's settings still
    /// differ from the webhook's.
    pub(crate) fn merge_with_cluster_settings(
        self,
        installed: Option<&InstalledWebhookSettings>,
        set: &ManifestSet,
    ) -> (Policies, RunSettings) {
        let Self { mut policies, settings } = self;
        let (local, has_policy_files) =
            (settings.run_settings_with_their_sources(&policies), settings.is_any_argument_given(&["policy"]));
        let inherits_from_webhook = installed.is_some() && !has_policy_files;
        if let Some(InstalledWebhookSettings { defaults: webhook, .. }) = installed {
            let mut used = policies.installation_defaults();
            if inherits_from_webhook {
                used.profile = if local.profile_from.is_some() { used.profile } else { webhook.profile.clone() };
                used.ruleset = used.ruleset.or(webhook.ruleset);
                used.default_memory = used.default_memory.or(webhook.default_memory);
                used.images = if used.images.is_empty() { webhook.images.clone() } else { used.images };
            }
            // plimsoll.toml has no key for `write_to` or `exceptions_in`, so the webhook's values fill them in.
            if (inherits_from_webhook || settings.path.is_some()) && !settings.is_any_argument_given(&["write_to"]) {
                used.write_to = webhook.write_to;
            }
            used.exceptions_namespace = used.exceptions_namespace.or(webhook.exceptions_namespace.clone());
            policies = policies.with_installation_defaults(&used);
        }
        warn_if_webhook_settings_differ(&policies, installed);
        let policies = if has_policy_files { policies } else { add_cluster_policies(set, &policies) };
        let mut used = RunSettings::new(&policies);
        used.profile_from = local.profile_from.or(inherits_from_webhook.then(|| WEBHOOK_SOURCE_NAME.to_owned()));
        used.ruleset_from = local.ruleset_from.or(inherits_from_webhook.then(|| WEBHOOK_SOURCE_NAME.to_owned()));
        (policies.with_namespaces(set.labels_by_namespace()), used)
    }
}
