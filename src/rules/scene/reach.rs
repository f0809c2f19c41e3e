//! Finds the settings that keep a server from accepting connections from other Pods.

use std::net::IpAddr;

use serde_json::Value;

use super::answers::{Port, Tristate};
use super::lists::Scene;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::{Place, array_at, text_at};
use crate::redis::{Product, parse_image_version_if_publisher_is_known};
use crate::workload::Container;

/// The reason why a server accepts only connections from its own Pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LocalOnlyReason {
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
    pub(crate) fn from_single_stack_service(service: &Value) -> Option<Self> {
        let [family] = array_at(service, "/spec/ipFamilies") else { return None };
        let is_single = matches!(text_at(service, "/spec/ipFamilyPolicy"), "" | "SingleStack");
        [Self::V4, Self::V6].into_iter().find(|known| is_single && family == known.name())
    }

    pub(crate) fn name(self) -> &'static str {
        if self == Self::V4 { "IPv4" } else { "IPv6" }
    }
}

impl Scene<'_> {
    /// Returns the place of the `bind` line if, on every execution path, other Pods can't reach the server over
    /// `family`.
    pub(crate) fn find_bind_excluding_ip_family(&self, redis: &Container, family: IpFamily) -> Option<Place> {
        let mut first = None;
        for variant in StartVariant::list_for_container(redis) {
            let bind = variant.directive_lines("bind")?.last()?;
            let may_listen = bind
                .words
                .iter()
                .any(|word| word.text().is_none_or(|address| is_bind_address_reachable_by_family(address, family)));
            if may_listen || variant.is_started_by_image_script(self.container_json(redis)) {
                return None;
            }
            first.get_or_insert_with(|| variant.place_of_line(bind));
        }
        first
    }

    /// Returns the reason why a server accepts only local connections, with the place of the responsible directive;
    /// `None` unless this is true on every execution path.
    pub(crate) fn find_local_only_reason(&self, redis: &Container) -> Option<(LocalOnlyReason, Place)> {
        let mut first = None;
        for variant in StartVariant::list_for_container(redis) {
            let (reason, directive) = self.find_local_only_reason_in_variant(redis, variant)?;
            first.get_or_insert_with(|| (reason, variant.place_of_directive(directive)));
        }
        first
    }

    fn find_local_only_reason_in_variant(
        &self,
        redis: &Container,
        variant: StartVariant,
    ) -> Option<(LocalOnlyReason, &'static str)> {
        let reason = if binds_only_loopback(variant) {
            (LocalOnlyReason::Loopback, "bind")
        } else if variant.directive_value("port").equals_ignoring_case("0")
            && self.read_ports_and_auth_of_variant(redis, variant).tls_port == Port::Closed
        {
            (LocalOnlyReason::NoPort, "port")
        } else if is_protected_mode_active(redis, variant)
            && self.read_ports_and_auth_of_variant(redis, variant).password == Tristate::No
        {
            (LocalOnlyReason::ProtectedMode, "protected-mode")
        } else {
            return None;
        };
        // The entrypoint scripts of Bitnami and Redis Stack override `bind`, `port` and `protected-mode`.
        (!variant.is_started_by_image_script(self.container_json(redis))).then_some(reason)
    }
}

/// Returns true if other Pods may reach a `bind` address over `family`. Redis' IPv6 sockets accept only IPv6, and `*`
/// means all IPv4 addresses.
fn is_bind_address_reachable_by_family(address: &str, family: IpFamily) -> bool {
    match address.trim_start_matches('-') {
        "*" => family == IpFamily::V4,
        "::*" => family == IpFamily::V6,
        address => match address.parse::<IpAddr>() {
            Ok(ip) => !ip.is_loopback() && ip.is_ipv4() == (family == IpFamily::V4),
            Err(_) => true,
        },
    }
}

fn binds_only_loopback(variant: StartVariant) -> bool {
    let Some(bind) = variant.directive_lines("bind").and_then(Iterator::last) else { return false };
    let mut addresses = bind.words.iter().map(|word| word.text().unwrap_or_default().trim_start_matches('-'));
    !bind.words.is_empty()
        && addresses.all(|address| address.starts_with("127.") || matches!(address, "::1" | "localhost"))
}

/// Returns true if protected mode applies. Docker's images are built with the mode off, so only an explicit `yes`
/// counts. Before Redis 7.0, any `bind` line disables the mode.
fn is_protected_mode_active(redis: &Container, variant: StartVariant) -> bool {
    if !variant.directive_value("protected-mode").equals_ignoring_case("yes") {
        return false;
    }
    let ignores_bind = parse_image_version_if_publisher_is_known(&redis.image)
        .is_some_and(|(product, numbers)| product != Product::KeyDb && numbers.major >= 7);
    ignores_bind || variant.directive_value("bind") == ConfiguredValue::Unset
}
