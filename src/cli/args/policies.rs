//! The flags that choose policies, shared by every command that judges workloads.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use jiff::Timestamp;
use serde::Serialize;

use super::diagnostics::warn_of_unknown_rulesets;
use super::links::reject_symlinks_leaving_repository;
use super::settings::{ExplicitArguments, Settings};
use super::text_file::{self, POLICY_FILE_DESCRIPTION};
use crate::cli::failure::CliError;
use crate::kubernetes::{is_dns_label, quote_for_shell};
use crate::policy::{
    self, DEFAULT_PROFILE, DefaultMemory, EnforceLabel, ImageAlias, InstallationDefaults, Policies, Ruleset,
};

/// Which policies hold. The flag wins over its environment variable.
#[derive(Debug, Clone, Args, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PolicyArgs {
    /// The built-in profile to check against: baseline, bounded, production, resilient or cache.
    ///
    /// `serve` uses it where no RedisPolicy of the cluster matches.
    #[arg(long, env = "PLIMSOLL_PROFILE", value_name = "NAME", default_value = DEFAULT_PROFILE)]
    profile: String,
    /// A file with RedisPolicy objects to use (docs/policies.md); may be repeated.
    ///
    /// Several may also be given at once, separated by commas. Where none of them matches a workload, the profile holds.
    #[arg(long, env = "PLIMSOLL_POLICY", value_name = "FILE", value_delimiter = ',')]
    policy: Vec<PathBuf>,
    /// Pin the rules to a version, such as 0.13; without it, the newest apply.
    ///
    /// A RedisPolicy inherits the profile, the ruleset and --write-to unless it names its own. `fix -` needs the newest number here.
    #[arg(long, env = "PLIMSOLL_RULESET", value_name = "VERSION")]
    #[serde(skip_serializing_if = "Option::is_none")]
    ruleset: Option<Ruleset>,
    /// Where the profile writes its fixes; without it, into the workload.
    ///
    /// A RedisPolicy may name its own in `spec.writeTo`.
    #[arg(long, env = "PLIMSOLL_WRITE_TO", value_name = "PLACE", value_enum)]
    #[serde(skip_serializing_if = "Option::is_none")]
    write_to: Option<WriteToArg>,
    /// The memory limit of a new server that names no memory, such as 1Gi, or `none`.
    ///
    /// Without it, bounded and resilient give 512Mi, and the other profiles none. If given, it counts under every policy.
    /// A LimitRange comes first, and a server over existing data gets no default.
    #[arg(long, env = "PLIMSOLL_DEFAULT_MEMORY", value_name = "SIZE")]
    #[serde(skip_serializing_if = "Option::is_none")]
    default_memory: Option<DefaultMemory>,
    /// A private image and the public one that it is a copy of, as in registry.example.com/redis=redis; may be repeated.
    #[arg(long, env = "PLIMSOLL_IMAGE_LIKE", value_name = "IMAGE=PUBLIC", value_delimiter = ',')]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    image_like: Vec<ImageAlias>,
    /// A namespace whose RedisPolicyExceptions count under the profile and under every policy.
    #[arg(long, env = "PLIMSOLL_EXCEPTIONS_IN", value_name = "NAMESPACE", value_parser = parse_namespace, hide_short_help = true)]
    #[serde(skip_serializing_if = "Option::is_none")]
    exceptions_in: Option<String>,
    /// The upper limit on what any policy may do.
    #[arg(long, env = "PLIMSOLL_MODE", value_name = "MODE", value_enum, default_value_t = ModeArg::Enforce)]
    mode: ModeArg,
}

#[derive(Debug, Clone, Copy, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ModeArg {
    /// Report only.
    Observe,
    /// Warn where it would deny or patch.
    Warn,
    /// Do as the policies say.
    Enforce,
}

#[derive(Debug, Clone, Copy, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum WriteToArg {
    /// Into the Pod template.
    Workload,
    /// Into each Pod, which Argo CD does not take for drift.
    Pods,
}

impl ModeArg {
    /// Returns the mode's name as `--mode` takes it.
    pub(crate) fn name(self) -> &'static str {
        policy::Mode::from(self).name()
    }

    /// Rejects `--enforce-label` with `--mode enforce`. The user would expect unlabelled namespaces to be exempt, but
    /// all would be enforced.
    pub(crate) fn reject_enforce_label_in_enforce_mode(self, label: Option<&EnforceLabel>) -> Result<(), CliError> {
        if label.is_some() && matches!(self, Self::Enforce) {
            let message = "--enforce-label needs --mode observe or --mode warn for the other namespaces; to enforce in all, leave it out";
            return Err(CliError::Usage(message.to_owned()));
        }
        Ok(())
    }
}

impl From<WriteToArg> for policy::FixDestination {
    fn from(write_to: WriteToArg) -> Self {
        match write_to {
            WriteToArg::Workload => Self::Workload,
            WriteToArg::Pods => Self::Pods,
        }
    }
}

impl From<ModeArg> for policy::Mode {
    fn from(mode: ModeArg) -> Self {
        match mode {
            ModeArg::Observe => Self::Observe,
            ModeArg::Warn => Self::Warn,
            ModeArg::Enforce => Self::Enforce,
        }
    }
}

impl PolicyArgs {
    /// Formats the options that choose the rules, for a suggested command. Each option starts with a space.
    pub(crate) fn format_as_cli_options(&self) -> String {
        let mut options =
            Vec::from_iter(self.ruleset.map(|pin| format!(" --ruleset {}", Ruleset::in_force(Some(pin)))));
        if self.profile != DEFAULT_PROFILE {
            options.push(format!(" --profile {}", quote_for_shell(&self.profile)));
        }
        if matches!(self.write_to, Some(WriteToArg::Pods)) {
            options.push(" --write-to pods".to_owned());
        }
        options.extend(self.default_memory.map(|size| format!(" --default-memory {size}")));
        options.extend(
            self.policy.iter().map(|file| format!(" --policy {}", quote_for_shell(&file.display().to_string()))),
        );
        options.extend(self.image_like.iter().map(|alias| format!(" {}", alias.format_as_image_like_cli_option())));
        options.extend(self.exceptions_in.iter().map(|namespace| format!(" --exceptions-in {namespace}")));
        options.concat()
    }

    /// Formats the options that choose the rules, plus the default profile and `--no-config` if given, which override
    /// plimsoll.toml and the installed webhook.
    pub(crate) fn format_as_cli_options_with_file_overrides(&self, given: &ExplicitArguments) -> String {
        let mut options = self.format_as_cli_options();
        if self.profile == DEFAULT_PROFILE && given.contains("profile") {
            options = format!("{options} --profile {DEFAULT_PROFILE}");
        }
        if given.contains("no_config") {
            options.push_str(" --no-config");
        }
        options
    }

    /// Returns these flags with defaults from plimsoll.toml.
    pub(crate) fn with_defaults_from_settings(&self, settings: &Settings) -> Result<Self, CliError> {
        let mut merged = self.clone();
        if !settings.is_any_argument_given(&["policy"]) {
            merged.policy.clone_from(&settings.file.policy);
        }
        if let Some(profile) = settings.file.profile.as_ref().filter(|_| !settings.is_any_argument_given(&["profile"]))
        {
            merged.profile.clone_from(profile);
        }
        merged.ruleset = self.ruleset.or(settings.file.ruleset);
        merged.default_memory = self.default_memory.or(settings.file.default_memory);
        merged.image_like = self.merge_image_aliases(&settings.file.images);
        merged.policy = merged.policy.iter().map(|file| settings.redirect_to_base_checkout(file)).collect();
        reject_symlinks_leaving_repository(&merged.policy)?;
        Ok(merged)
    }

    /// Describes the chosen policies for messages, such as `profile bounded`.
    pub(crate) fn describe_policy_source(&self) -> String {
        let files: Vec<String> = self.policy.iter().map(|path| path.display().to_string()).collect();
        let mut name =
            if files.is_empty() { format!("profile {}", self.profile) } else { format!("policy {}", files.join(", ")) };
        if let Some(ruleset) = self.ruleset {
            name = format!("{name}, ruleset {ruleset}");
        }
        match self.mode {
            ModeArg::Enforce => name,
            mode => format!("{name}, mode {}", mode.name()),
        }
    }

    /// Loads and validates the chosen profile and policy files.
    pub(crate) fn load_policies(&self) -> Result<Policies, CliError> {
        let defaults = self.override_defaults(InstallationDefaults {
            profile: self.profile.clone(),
            ..InstallationDefaults::default()
        });
        let policies = if self.policy.is_empty() {
            Policies::from_installation_defaults(&defaults)
        } else {
            let files: Vec<(String, String)> = self
                .policy
                .iter()
                .map(|path| text_file::read_text_file(path, POLICY_FILE_DESCRIPTION))
                .collect::<Result<_, _>>()?;
            Policies::parse_files_with_defaults(&defaults, &files)
        };
        let policies = policies.map_err(|error| CliError::Usage(error.to_string()))?;
        warn_of_unknown_rulesets(policies.list_pins());
        Ok(policies.capped(self.mode.into()).at(Timestamp::now()))
    }

    /// Returns the `--image-like` aliases followed by `others`. The flags come first, since the first match wins.
    fn merge_image_aliases(&self, others: &[ImageAlias]) -> Vec<ImageAlias> {
        self.image_like.iter().chain(others.iter().filter(|other| !self.image_like.contains(other))).cloned().collect()
    }

    /// Returns `defaults` with the flags' settings and image aliases applied. The profile is not changed.
    pub(crate) fn override_defaults(&self, defaults: InstallationDefaults) -> InstallationDefaults {
        InstallationDefaults {
            ruleset: self.ruleset.or(defaults.ruleset),
            write_to: self.write_to.map_or(defaults.write_to, Into::into),
            images: self.merge_image_aliases(&defaults.images),
            exceptions_namespace: self.exceptions_in.clone().or(defaults.exceptions_namespace),
            default_memory: self.default_memory.or(defaults.default_memory),
            profile: defaults.profile,
        }
    }

    pub(crate) fn mode(&self) -> ModeArg {
        self.mode
    }

    /// Returns the `--policy` files; empty if only a profile is used.
    pub(crate) fn policy_files(&self) -> &[PathBuf] {
        &self.policy
    }

    /// Returns true if policies come from `--policy` files, and not from the cluster and a profile.
    pub(crate) fn has_policy_files(&self) -> bool {
        !self.policy.is_empty()
    }
}

fn parse_namespace(name: &str) -> Result<String, &'static str> {
    if is_dns_label(name) {
        Ok(name.to_owned())
    } else {
        Err("it takes the name of one namespace, such as plimsoll-system")
    }
}
