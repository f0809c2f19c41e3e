//! Types for the ports, passwords and TLS settings of a server, each of which may be unknown.

use super::ways::ConfiguredValue;

/// A boolean that may be unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tristate {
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
    pub(crate) password: Tristate,
    /// `Yes` if the server or Sentinel has a password for its master: `masterauth`, or a Sentinel's `auth-pass`.
    pub(crate) master_auth: Tristate,
    /// `Yes` if the server or Sentinel has a TLS port.
    pub(crate) tls: Tristate,
    /// `Yes` if the TLS port requires a certificate from clients.
    pub(crate) client_certificates: Tristate,
    /// The port without TLS.
    pub(crate) port: Port,
    pub(crate) tls_port: Port,
}

impl Auth {
    pub(super) const UNKNOWN: Self = Self {
        password: Tristate::Unknown,
        master_auth: Tristate::Unknown,
        tls: Tristate::Unknown,
        client_certificates: Tristate::Unknown,
        port: Port::Unknown,
        tls_port: Port::Unknown,
    };

    /// Lists the ports that are known to be open.
    pub(crate) fn open_ports(self) -> impl Iterator<Item = u16> {
        [self.port, self.tls_port].into_iter().filter_map(Port::number)
    }

    /// Returns the settings on which `self` and `other` agree; every other field becomes unknown.
    pub(super) fn keep_common_settings(self, other: Self) -> Self {
        Self {
            password: value_if_equal_or(self.password, other.password, Tristate::Unknown),
            master_auth: value_if_equal_or(self.master_auth, other.master_auth, Tristate::Unknown),
            tls: value_if_equal_or(self.tls, other.tls, Tristate::Unknown),
            client_certificates: value_if_equal_or(
                self.client_certificates,
                other.client_certificates,
                Tristate::Unknown,
            ),
            port: value_if_equal_or(self.port, other.port, Port::Unknown),
            tls_port: value_if_equal_or(self.tls_port, other.tls_port, Port::Unknown),
        }
    }
}

fn value_if_equal_or<T: Copy + PartialEq>(first: T, second: T, unknown: T) -> T {
    if first == second { first } else { unknown }
}

/// Returns whether clients need a certificate, given whether TLS is on and the value of `tls-auth-clients`, which is
/// `yes` by default.
pub(super) fn requires_client_certificates(has_tls: Tristate, tls_auth_clients: ConfiguredValue) -> Tristate {
    match (has_tls, tls_auth_clients) {
        (Tristate::No, _) => Tristate::No,
        (Tristate::Unknown, _) | (_, ConfiguredValue::WithPlaceholder(_) | ConfiguredValue::Unknown) => {
            Tristate::Unknown
        }
        (Tristate::Yes, value) if value == ConfiguredValue::Unset || value.equals_ignoring_case("yes") => Tristate::Yes,
        (Tristate::Yes, _) => Tristate::No,
    }
}
