//! `plimsoll policy`: validates policies, runs their test cases, and shows which workloads they affect.

mod cases;
mod check;
mod files;
mod impact;
mod test;

use std::process::ExitCode;

use clap::Subcommand;

use super::failure::CliError;

/// What is done with policies.
#[derive(Debug, Subcommand)]
pub(crate) enum PolicyCommand {
    /// Check policy files for errors.
    ///
    /// Every error is printed with its file and line; the exit code is 2 if there is one. Warnings say why an exception does
    /// not count, and leave the exit code 0; some can be given only if the files hold policies too.
    Check(check::PolicyCheckCommand),
    /// Run the cases of a folder against its policies.
    ///
    /// DIR holds policies (*.yaml) and cases: `cases/NAME/expect.yaml` beside the manifests of the case; see
    /// docs/custom-rules.md. The exit code is 1 if a case fails.
    Test(test::PolicyTestCommand),
    /// Compare two policies: which workloads would be denied, patched, restarted or warned, and what it costs.
    ///
    /// The manifests count as stored already, as the old policy would have stored them. The annotation
    /// `plimsoll.dev/ignore` does not count, as at admission. Quotas, LimitRanges and
    /// namespaces among the manifests count. With `--against cluster` the workloads of a cluster are checked, as `audit`
    /// reads them.
    Impact(Box<impact::ImpactCommand>),
}

impl PolicyCommand {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        match self {
            Self::Check(check) => check.run(),
            Self::Test(test) => test.run(),
            Self::Impact(impact) => impact.run(),
        }
    }
}
