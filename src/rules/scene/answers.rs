//! The ports and credentials of a server, each known or unknown.

use super::ways::Written;

/// An answer that may be unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    Yes,
    No,
    Unknown,
}

/// A port that a server may listen on.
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
    /// Whether a client that does not log in gets `NOAUTH`, by `requirepass` or by an ACL.
    pub(crate) password: Answer,
    /// Whether it has a password for its master: `masterauth`, or a Sentinel's `auth-pass`.
    pub(crate) master_auth: Answer,
    /// Whether it has a TLS port.
    pub(crate) tls: Answer,
    /// Whether its TLS port demands a certificate from clients.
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

    /// Keeps the answers that both share.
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

fn same_or<T: Copy + PartialEq>(one: T, other: T, unknown: T) -> T {
    if one == other { one } else { unknown }
}

/// `tls-auth-clients` is `yes` by default.
pub(super) fn demands_certificates(tls: Answer, written: Written) -> Answer {
    match (tls, written) {
        (Answer::No, _) => Answer::No,
        (Answer::Unknown, _) | (_, Written::Open(_) | Written::Unknown) => Answer::Unknown,
        (Answer::Yes, written) if written == Written::Unset || written.is("yes") => Answer::Yes,
        (Answer::Yes, _) => Answer::No,
    }
}
