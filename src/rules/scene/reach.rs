//! Finds the settings that keep a server from accepting connections from other Pods.

use std::net::IpAddr;

use serde_json::Value;

use super::answers::{Answer, Port};
use super::lists::Scene;
use super::ways::{StartVariant, Written};
use crate::kubernetes::{Place, list, text};
use crate::redis::{Product, release_of};
use crate::workload::Container;

/// The reason why a server accepts only connections from its own Pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LocalOnly {
    /// `bind` names only loopback addresses.
    Loopback,
    /// The server has `protected-mode yes` and no password.
    ProtectedMode,
    /// The server has no TCP port, and listens only on a Unix socket.
    NoPort,
}

/// An IP address family: IPv4 or IPv6.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IpFamily {
    V4,
    V6,
}

impl IpFamily {
    /// Returns the IP family of a single-stack Service; `None` if the Service may be dual-stack or sets no family.
    pub(crate) fn of_service(service: &Value) -> Option<Self> {
        let [family] = list(service, "/spec/ipFamilies") else { return None };
        let is_single = matches!(text(service, "/spec/ipFamilyPolicy"), "" | "SingleStack");
        [Self::V4, Self::V6].into_iter().find(|known| is_single && family == known.name())
    }

    pub(crate) fn name(self) -> &'static str {
        if self == Self::V4 { "IPv4" } else { "IPv6" }
    }
}

impl Scene<'_> {
    /// Returns the place of the `bind` line if, on every execution path, other Pods can't reach the server over
    /// `family`.
    pub(crate) fn bind_without(&self, redis: &Container, family: IpFamily) -> Option<Place> {
        let mut first = None;
        for variant in StartVariant::all(redis) {
            let bind = variant.lines("bind")?.last()?;
            let may_listen =
                bind.words.iter().any(|word| word.text().is_none_or(|address| may_be_reached_by(address, family)));
            if may_listen || variant.is_scripted_by_image(self.container(redis)) {
                return None;
            }
            first.get_or_insert_with(|| variant.place(bind));
        }
        first
    }

    /// Returns the reason why a server accepts only local connections, with the place of the responsible directive;
    /// `None` unless this is true on every execution path.
    pub(crate) fn local_only(&self, redis: &Container) -> Option<(LocalOnly, Place)> {
        let mut first = None;
        for variant in StartVariant::all(redis) {
            let (reason, directive) = self.local_only_in(redis, variant)?;
            first.get_or_insert_with(|| (reason, variant.place_of(directive)));
        }
        first
    }

    fn local_only_in(&self, redis: &Container, variant: StartVariant) -> Option<(LocalOnly, &'static str)> {
        let reason = if binds_loopback(variant) {
            (LocalOnly::Loopback, "bind")
        } else if variant.value("port").is("0") && self.auth_of_way(redis, variant).tls_port == Port::Closed {
            (LocalOnly::NoPort, "port")
        } else if is_protected(redis, variant) && self.auth_of_way(redis, variant).password == Answer::No {
            (LocalOnly::ProtectedMode, "protected-mode")
        } else {
            return None;
        };
        // The entrypoint scripts of Bitnami and Redis Stack override `bind`, `port` and `protected-mode`.
        (!variant.is_scripted_by_image(self.container(redis))).then_some(reason)
    }
}

/// Returns true if other Pods may reach a `bind` address over `family`. Redis' IPv6 sockets accept only IPv6, and `*`
/// means all IPv4 addresses.
fn may_be_reached_by(address: &str, family: IpFamily) -> bool {
    match address.trim_start_matches('-') {
        "*" => family == IpFamily::V4,
        "::*" => family == IpFamily::V6,
        address => match address.parse::<IpAddr>() {
            Ok(ip) => !ip.is_loopback() && ip.is_ipv4() == (family == IpFamily::V4),
            Err(_) => true,
        },
    }
}

fn binds_loopback(variant: StartVariant) -> bool {
    let Some(bind) = variant.lines("bind").and_then(Iterator::last) else { return false };
    let mut addresses = bind.words.iter().map(|word| word.text().unwrap_or_default().trim_start_matches('-'));
    !bind.words.is_empty()
        && addresses.all(|address| address.starts_with("127.") || matches!(address, "::1" | "localhost"))
}

/// Returns true if protected mode applies. Docker's images are built with the mode off, so only an explicit `yes`
/// counts. Before Redis 7.0, any `bind` line disables the mode.
fn is_protected(redis: &Container, variant: StartVariant) -> bool {
    if !variant.value("protected-mode").is("yes") {
        return false;
    }
    let ignores_bind =
        release_of(&redis.image).is_some_and(|(product, numbers)| product != Product::KeyDb && numbers.major >= 7);
    ignores_bind || variant.value("bind") == Written::Unset
}
