//! The arguments `--threshold` and `--fail-on`, which select the findings that fail a run.

use clap::Args;

use super::settings::Settings;
use super::settings_file::{FailOn, SeverityArg};
use crate::cli::failure::CliError;
use crate::policy::Action;
use crate::report::Gate;
use crate::rules::Severity;

const DEFAULT_THRESHOLD: SeverityArg = SeverityArg::Medium;

/// Which findings fail a run.
#[derive(Debug, Args)]
pub(crate) struct GateArgs {
    /// The lowest severity that makes the exit code 11 (info), 12 (low), 13 (medium) or 14 (high).
    #[arg(long, value_name = "LEVEL", value_enum, default_value_t = DEFAULT_THRESHOLD)]
    threshold: SeverityArg,
    /// Make the exit code follow the policy's action, or an outage, whatever the severity.
    #[arg(long, value_name = "ACTION", value_enum, conflicts_with = "threshold")]
    fail_on: Option<FailOn>,
}

impl GateArgs {
    /// Returns the failure threshold that `check` uses without flags: the one in plimsoll.toml, or else `medium`.
    pub(crate) fn threshold_from_settings_file(settings: &Settings) -> Gate {
        Self { threshold: settings.file.threshold.unwrap_or(DEFAULT_THRESHOLD), fail_on: settings.file.fail_on }
            .failure_threshold()
    }

    /// Returns these arguments with the threshold from plimsoll.toml, unless `--threshold` or `--fail-on` was given.
    pub(crate) fn with_defaults_from_settings(&self, settings: &Settings) -> Self {
        if settings.is_any_argument_given(&["threshold", "fail_on"]) {
            return Self { ..*self };
        }
        let mut threshold = settings.file.threshold.unwrap_or(self.threshold);
        // `--before` fails only for harmful changes, and findings below medium don't count as harm.
        if settings.is_any_argument_given(&["before"]) && matches!(threshold, SeverityArg::Info | SeverityArg::Low) {
            threshold = SeverityArg::Medium;
        }
        Self { threshold, fail_on: settings.file.fail_on }
    }

    pub(crate) fn fails_on_outage(&self) -> bool {
        matches!(self.fail_on, Some(FailOn::Outage))
    }

    /// Rejects `--fail-on outage`. A command that detects no outages would always pass with it.
    pub(crate) fn reject_fail_on_outage(&self) -> Result<(), CliError> {
        if self.fails_on_outage() {
            return Err(CliError::Usage("only `plimsoll audit` takes --fail-on outage".to_owned()));
        }
        Ok(())
    }

    /// Returns the lowest severity or action with which a finding fails the run.
    pub(crate) fn failure_threshold(&self) -> Gate {
        match (self.fail_on, self.threshold) {
            (Some(FailOn::Deny), _) => Gate::Action(Action::Deny),
            (Some(FailOn::Warn), _) => Gate::Action(Action::Warn),
            (_, SeverityArg::Info) => Gate::Severity(Severity::Info),
            (_, SeverityArg::Low) => Gate::Severity(Severity::Low),
            (_, SeverityArg::Medium) => Gate::Severity(Severity::Medium),
            (_, SeverityArg::High) => Gate::Severity(Severity::High),
        }
    }
}
