//! The errors that make a query of a running server fail, fully or for one command.

use std::io;
use std::time::Duration;

use rustls::CertificateError;

/// The reason why a query of a running server failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum QueryError {
    /// The server replied `NOAUTH`, and the user gave no password for it.
    NoPassword,
    /// The server replied `WRONGPASS`, or `NOAUTH` although a password was sent.
    WrongPassword,
    /// `--live-secrets` found no password. The string is the reason.
    NoSecret(String),
    /// The server accepts only TLS, and nothing can verify its certificate. The string says what to pass.
    NoAuthority(String),
    /// The server replied `NOPERM` to the named command.
    NotPermitted(&'static str),
    /// The named command is renamed or disabled on the server.
    UnknownCommand(&'static str),
    /// The server replied `LOADING`, since it is still loading its data set.
    Loading,
    /// The server replied `BUSY`. The string is `SCRIPT` or `FUNCTION`, whose `KILL` subcommand unblocks the server.
    Busy(&'static str),
    CertificateExpired,
    /// The server has `maxclients` connections.
    OutOfConnections,
    /// The server replied `DENIED`, since protected mode accepts only loopback clients.
    ProtectedMode,
    /// The named command got an error reply that no other variant covers.
    CommandFailed(&'static str),
    /// The server did not answer within this timeout.
    TimedOut(Duration),
    /// The same over TLS. A port without TLS never answers the handshake.
    TimedOutTls(Duration),
    /// Nothing listens on the server's port. The string is the reason, for messages.
    ConnectionRefused(String),
    /// No connection could be made. The string is the reason.
    Unreachable(String),
    /// The server closed a connection without TLS.
    Closed,
    /// The server closed a TLS connection.
    ClosedTls,
    /// The reply is not valid RESP, or exceeds the limits on size or depth. The string describes the reply, such as
    /// `too long`.
    NotRedis(&'static str),
}

impl QueryError {
    /// Classifies an error reply. The reply's text is never kept, since it may repeat the arguments of `AUTH`.
    pub(crate) fn from_error_reply(reply_text: &str, command: &'static str, has_password: bool) -> Self {
        let starts_with_any = |prefixes: &[&str]| prefixes.iter().any(|prefix| reply_text.starts_with(prefix));
        match reply_text.split(' ').next().unwrap_or_default() {
            "NOAUTH" if !has_password => Self::NoPassword,
            "NOAUTH" | "WRONGPASS" => Self::WrongPassword,
            "NOPERM" => Self::NotPermitted(command),
            "LOADING" => Self::Loading,
            "BUSY" if reply_text.contains("SCRIPT KILL") => Self::Busy("SCRIPT"),
            "BUSY" if reply_text.contains("FUNCTION KILL") => Self::Busy("FUNCTION"),
            "DENIED" => Self::ProtectedMode,
            _ if starts_with_any(&["ERR invalid password"]) => Self::WrongPassword,
            // Only the prefix is compared, since a Cluster node appends "+ cluster connections reached".
            _ if starts_with_any(&["ERR max number of clients"]) => Self::OutOfConnections,
            _ if starts_with_any(&["ERR unknown command", "ERR Unknown subcommand", "ERR unknown subcommand"]) => {
                Self::UnknownCommand(command)
            }
            _ => Self::CommandFailed(command),
        }
    }

    /// Returns true if the error concerns the connection, the login or the whole server, so that further commands would
    /// fail too.
    pub(super) fn affects_all_commands(&self) -> bool {
        self.command_name_if_only_one_command_failed().is_none()
    }

    /// Returns the name of the failed command if the error affects only that command; `None` otherwise.
    pub(super) fn command_name_if_only_one_command_failed(&self) -> Option<&'static str> {
        match self {
            Self::NotPermitted(command) | Self::UnknownCommand(command) | Self::CommandFailed(command) => Some(command),
            _ => None,
        }
    }

    /// Describes the input that a successful query needs, as a phrase that follows "requires" in a message.
    pub(crate) fn describe_missing_input(&self, server_names: &str) -> String {
        match self {
            Self::NoPassword => {
                format!(
                    "a password for {server_names} (--live-password-file FILE, an entry in --live-credentials FILE, or --live-secrets for a Pod)"
                )
            }
            Self::WrongPassword => format!("a valid user and password for {server_names} (authentication failed)"),
            Self::NoSecret(reason) => format!("a password for {server_names} (--live-secrets: {reason})"),
            Self::NoAuthority(advice) => format!("the CA for a TLS connection to {server_names} ({advice})"),
            Self::TimedOutTls(timeout) => {
                format!(
                    "a TLS reply from {server_names} within {timeout:?} (is TLS enabled on this port? If so, raise --live-timeout)"
                )
            }
            Self::NotPermitted(command) => format!("an ACL user that may run {command} on {server_names}"),
            Self::UnknownCommand(command) => {
                format!("the command {command}, which is renamed or disabled on {server_names}")
            }
            Self::Loading => format!("a later run: the data set of {server_names} is still loading"),
            Self::Busy(_) => format!("a later run: a script keeps {server_names} busy"),
            Self::CertificateExpired => {
                format!("a connection to {server_names} (the server's certificate has expired)")
            }
            Self::OutOfConnections => format!("a free connection on {server_names} (maxclients is reached)"),
            Self::ProtectedMode => format!("a port-forward to {server_names} (protected mode refuses remote clients)"),
            Self::CommandFailed(command) => {
                format!("a successful {command} on {server_names} (the reply was an error)")
            }
            Self::TimedOut(timeout) => format!("a reply from {server_names} within {timeout:?} (--live-timeout)"),
            Self::ConnectionRefused(reason) | Self::Unreachable(reason) => {
                format!("a connection to {server_names} ({reason})")
            }
            Self::Closed => {
                format!("a connection to {server_names} (closed by the server; if it uses TLS, pass --live-ca FILE)")
            }
            Self::ClosedTls => {
                format!("a TLS connection to {server_names} (closed by the server; is TLS enabled on this port?)")
            }
            Self::NotRedis(description) => format!("a Redis reply from {server_names} (the reply was {description})"),
        }
    }
}

impl From<io::Error> for QueryError {
    fn from(error: io::Error) -> Self {
        use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionRefused, ConnectionReset, UnexpectedEof};
        if let Some(error) = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            return match error {
                rustls::Error::InvalidCertificate(
                    CertificateError::Expired | CertificateError::ExpiredContext { .. },
                ) => Self::CertificateExpired,
                _ => Self::Unreachable(super::tls::describe_tls_handshake_error(error)),
            };
        }
        // The error kind, such as "connection refused", reads better than "(os error 111)".
        let reason = if error.raw_os_error().is_some() { error.kind().to_string() } else { error.to_string() };
        match error.kind() {
            BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof => Self::Closed,
            ConnectionRefused => Self::ConnectionRefused(reason),
            _ => Self::Unreachable(reason),
        }
    }
}
