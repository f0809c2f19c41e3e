//! The flags that describe an installation to the `policy` commands.

use clap::Args;

use super::diagnostics::warn_of_unknown_rulesets;
use super::policies::WriteToArg;
use crate::policy::{DefaultMemory, InstallationDefaults, PROFILE_NAMES, Ruleset};

/// The settings of the webhook that the policies are for.
#[derive(Debug, Args)]
pub(crate) struct DefaultsArgs {
    /// The profile of the installation that the policies are for.
    #[arg(long, value_name = "NAME", value_parser = PROFILE_NAMES)]
    profile: Option<String>,
    /// The ruleset of that installation.
    #[arg(long, value_name = "VERSION")]
    ruleset: Option<Ruleset>,
    /// Where that installation writes its fixes.
    #[arg(long, value_name = "PLACE", value_enum)]
    write_to: Option<WriteToArg>,
    /// The memory limit that this installation gives a new server that names no memory, or `none`.
    #[arg(long, value_name = "SIZE")]
    default_memory: Option<DefaultMemory>,
}

impl DefaultsArgs {
    /// Returns the webhook settings that the flags describe; `None` if no flag is given.
    pub(crate) fn to_defaults_if_any_flag_given(&self) -> Option<InstallationDefaults> {
        if self.profile.is_none() && self.ruleset.is_none() && self.write_to.is_none() && self.default_memory.is_none()
        {
            return None;
        }
        Some(self.override_defaults(InstallationDefaults::default()))
    }

    /// Returns `defaults` with each setting replaced for which a flag is given.
    pub(crate) fn override_defaults(&self, defaults: InstallationDefaults) -> InstallationDefaults {
        warn_of_unknown_rulesets(self.ruleset);
        InstallationDefaults {
            profile: self.profile.clone().unwrap_or(defaults.profile),
            ruleset: self.ruleset.or(defaults.ruleset),
            write_to: self.write_to.map_or(defaults.write_to, Into::into),
            default_memory: self.default_memory.or(defaults.default_memory),
            ..defaults
        }
    }
}
