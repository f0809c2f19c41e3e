//! Why a server could not be asked, or not for everything, said as what it would take.

use std::time::Duration;

/// What it would take to hear more of a server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum Refusal {
    /// NOAUTH without a password at hand.
    #[error("a password (--live-password-file FILE, or $REDISCLI_AUTH)")]
    NoPassword,
    /// WRONGPASS, or NOAUTH in spite of a password.
    #[error("the right user and password")]
    WrongPassword,
    /// NOPERM.
    #[error("a user that may run {0} (--live-user NAME)")]
    NotPermitted(&'static str),
    /// An unknown command.
    #[error("the command {0}, which is renamed or taken away")]
    UnknownCommand(&'static str),
    /// LOADING.
    #[error("its data set to be loaded")]
    Loading,
    /// Any other error.
    #[error("an answer to {0} that is not an error")]
    Refused(&'static str),
    /// No answer in time.
    #[error("an answer within {0:?} (--live-timeout)")]
    Late(Duration),
    /// No connection, or it ended.
    #[error("a connection: {0}")]
    Unreachable(String),
    /// The connection ended before anything came, and TLS was not spoken.
    #[error("a connection that stays open; if the server speaks TLS, give --live-ca FILE")]
    Closed,
    /// It speaks something else, or too much.
    #[error("an answer as Redis gives them; what came was {0}")]
    NotRedis(&'static str),
    /// No running Pod belongs to the workload.
    #[error("a Pod that runs")]
    NoPod,
}

impl Refusal {
    /// What an error that a server answers comes to.
    pub(super) fn of_error(error: &str, command: &'static str, has_password: bool) -> Self {
        match error.split(' ').next().unwrap_or_default() {
            "NOAUTH" if !has_password => Self::NoPassword,
            "NOAUTH" | "WRONGPASS" => Self::WrongPassword,
            "NOPERM" => Self::NotPermitted(command),
            "LOADING" => Self::Loading,
            _ if error.starts_with("ERR unknown command") || error.starts_with("ERR Unknown subcommand") => {
                Self::UnknownCommand(command)
            }
            _ => Self::Refused(command),
        }
    }

    /// Whether nothing more is to be had of the server.
    pub(super) fn is_final(&self) -> bool {
        !matches!(self, Self::NotPermitted(_) | Self::UnknownCommand(_) | Self::Refused(_))
    }
}

impl From<std::io::Error> for Refusal {
    fn from(error: std::io::Error) -> Self {
        // Without the number that the system has for it.
        let is_systems = error.raw_os_error().is_some();
        Self::Unreachable(if is_systems { error.kind().to_string() } else { error.to_string() })
    }
}
