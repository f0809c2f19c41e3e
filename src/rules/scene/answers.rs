//! Types for the ports, passwords and TLS settings of a server, each of which may be unknown.

use super::ways::Written;

/// A boolean that may be unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    Yes,
    No,
    Unknown,
}

/// The state of a server's port: open with a number, closed, or unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Port {
    Open(u16),
    Closed,
    Unknown,
}

impl Port {
    pub(crate) fn number(self) -> Option<u16> {
        match self {
            Self::Open(number) => Some(number),
            Self::Closed | Self::Unknown => None,
        }
    }

    pub(super) fn parse(text: &str) -> Self {
        match text.parse() {
            Ok(0) => Self::Closed,
            Ok(number) => Self::Open(number),
            Err(_) => Self::Unknown,
        }
    }
}

/// The ports and credentials of a server or Sentinel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_field_names, reason = "`masterauth` is the name of the directive")]
pub(crate) struct Auth {
    /// `Yes` if a client that does not log in gets `NOAUTH`, because of `requirepass` or an ACL.
    pub(crate) password: Answer,
    /// `Yes` if the server or Sentinel has a password for its master: `masterauth`, or a Sentinel's `auth-pass`.
    pub(crate) master_auth: Answer,
    /// `Yes` if the server or Sentinel has a TLS port.
    pub(crate) tls: Answer,
    /// `Yes` if the TLS port requires a certificate from clients.
    pub(crate) client_certificates: Answer,
    /// The port without TLS.
    pub(crate) port: Port,
    pub(crate) tls_port: Port,
}

impl Auth {
    pub(super) const UNKNOWN: Self = Self {
        password: Answer::Unknown,
        master_auth: Answer::Unknown,
        tls: Answer::Unknown,
        client_certificates: Answer::Unknown,
        port: Port::Unknown,
        tls_port: Port::Unknown,
    };

    /// Lists the ports that are known to be open.
    pub(crate) fn ports(self) -> impl Iterator<Item = u16> {
        [self.port, self.tls_port].into_iter().filter_map(Port::number)
    }

    /// Returns the settings on which `self` and `other` agree; every other field becomes unknown.
    pub(super) fn shared_with(self, other: Self) -> Self {
        Self {
            password: same_or(self.password, other.password, Answer::Unknown),
            master_auth: same_or(self.master_auth, other.master_auth, Answer::Unknown),
            tls: same_or(self.tls, other.tls, Answer::Unknown),
            client_certificates: same_or(self.client_certificates, other.client_certificates, Answer::Unknown),
            port: same_or(self.port, other.port, Port::Unknown),
            tls_port: same_or(self.tls_port, other.tls_port, Port::Unknown),
        }
    }
}

fn same_or<T: Copy + PartialEq>(first: T, second: T, unknown: T) -> T {
    if first == second { first } else { unknown }
}

/// Returns whether clients need a certificate, given whether TLS is on and the value of `tls-auth-clients`, which is
/// `yes` by default.
pub(super) fn demands_certificates(has_tls: Answer, tls_auth_clients: Written) -> Answer {
    match (has_tls, tls_auth_clients) {
        (Answer::No, _) => Answer::No,
        (Answer::Unknown, _) | (_, Written::Open(_) | Written::Unknown) => Answer::Unknown,
        (Answer::Yes, value) if value == Written::Unset || value.is("yes") => Answer::Yes,
        (Answer::Yes, _) => Answer::No,
    }
}
