//! The arguments that say which findings fail a run.

use clap::{Args, ValueEnum};

use crate::policy::Action;
use crate::report::Gate;
use crate::rules::Severity;

/// Which findings fail a run.
#[derive(Debug, Args)]
pub(crate) struct GateArgs {
    /// The lowest severity that makes the exit code 11 (info), 12 (low), 13 (medium) or 14 (high).
    #[arg(long, value_name = "LEVEL", value_enum, default_value_t = Level::Low)]
    threshold: Level,
    /// Make the exit code follow what admission does, whatever the severity.
    #[arg(long, value_name = "ACTION", value_enum, conflicts_with = "threshold")]
    fail_on: Option<FailOn>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Level {
    Info,
    Low,
    Medium,
    High,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum FailOn {
    /// What is refused.
    Deny,
    /// Everything that is refused, patched or warned about.
    Warn,
}

impl GateArgs {
    /// What a finding has to be to fail a run.
    pub(crate) fn gate(&self) -> Gate {
        match (self.fail_on, self.threshold) {
            (Some(FailOn::Deny), _) => Gate::Action(Action::Deny),
            (Some(FailOn::Warn), _) => Gate::Action(Action::Warn),
            (None, Level::Info) => Gate::Severity(Severity::Info),
            (None, Level::Low) => Gate::Severity(Severity::Low),
            (None, Level::Medium) => Gate::Severity(Severity::Medium),
            (None, Level::High) => Gate::Severity(Severity::High),
        }
    }
}
