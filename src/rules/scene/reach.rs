//! Settings that keep a server from accepting connections from other Pods.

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
    /// `protected-mode yes`, and no password.
    ProtectedMode,
    /// It listens on a Unix socket alone.
    NoPort,
}

/// A version of IP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IpFamily {
    V4,
    V6,
}

impl IpFamily {
    /// Returns the only family of a Service; `None` if it may have both, or leaves the choice to the cluster.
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
    /// Returns the `bind` line of a server that other Pods can't reach by this family, in any way to start.
    pub(crate) fn bind_without(&self, redis: &Container, family: IpFamily) -> Option<Place> {
        let mut first = None;
        for way in StartVariant::all(redis) {
            let bind = way.lines("bind")?.last()?;
            let may_listen = bind.words.iter().any(|word| word.text().is_none_or(|it| may_be_reached_by(it, family)));
            if may_listen || way.is_scripted_by_image(self.container(redis)) {
                return None;
            }
            first.get_or_insert_with(|| way.place(bind));
        }
        first
    }

    /// Returns why a server accepts only local connections, with the line; `None` unless that holds for every way to start.
    pub(crate) fn local_only(&self, redis: &Container) -> Option<(LocalOnly, Place)> {
        let mut first = None;
        for way in StartVariant::all(redis) {
            let (reason, directive) = self.local_only_in(redis, way)?;
            first.get_or_insert_with(|| (reason, way.place_of(directive)));
        }
        first
    }

    fn local_only_in(&self, redis: &Container, way: StartVariant) -> Option<(LocalOnly, &'static str)> {
        let reason = if binds_loopback(way) {
            (LocalOnly::Loopback, "bind")
        } else if way.value("port").is("0") && self.auth_of_way(redis, way).tls_port == Port::Closed {
            (LocalOnly::NoPort, "port")
        } else if is_protected(redis, way) && self.auth_of_way(redis, way).password == Answer::No {
            (LocalOnly::ProtectedMode, "protected-mode")
        } else {
            return None;
        };
        // The scripts of Bitnami and Redis Stack override these lines.
        (!way.is_scripted_by_image(self.container(redis))).then_some(reason)
    }
}

/// Redis opens an IPv6 socket for IPv6 alone, and `*` stands for all IPv4 addresses.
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

fn binds_loopback(way: StartVariant) -> bool {
    let Some(bind) = way.lines("bind").and_then(Iterator::last) else { return false };
    let mut addresses = bind.words.iter().map(|word| word.text().unwrap_or_default().trim_start_matches('-'));
    !bind.words.is_empty()
        && addresses.all(|address| address.starts_with("127.") || matches!(address, "::1" | "localhost"))
}

/// Docker's images compile protected mode off, so only a written `yes` counts. Before Redis 7.0 any `bind` lifts it.
fn is_protected(redis: &Container, way: StartVariant) -> bool {
    if !way.value("protected-mode").is("yes") {
        return false;
    }
    let ignores_bind =
        release_of(&redis.image).is_some_and(|(product, numbers)| product != Product::KeyDb && numbers.major >= 7);
    ignores_bind || way.value("bind") == Written::Unset
}
