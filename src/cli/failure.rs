//! The error with which a command fails.

/// The error of a command. The variant decides the exit code.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    /// The command failed at run time (exit code 1).
    #[error("{0}")]
    Run(String),
    /// The arguments, the configuration or the policies are invalid (exit code 2).
    #[error("{0}")]
    Usage(String),
}

impl CliError {
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::Run(_) => 1,
            Self::Usage(_) => 2,
        }
    }
}
