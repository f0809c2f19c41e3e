//! Finds the settings that keep a server from accepting connections from other Pods.

use std::net::IpAddr;

use serde_json::Value;

use super::answers::{Port, Tristate};
use super::lists::Scene;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::{Place, array_at, text_at};
use crate::redis::{HardenedImage, Product, parse_image_version_if_publisher_is_known};
use crate::workload::{Container, Role, parse_tag_version_numbers};

/// The reason why a server accepts only connections from its own Pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LocalOnlyReason {
    /// `bind` names only loopback addresses.
    Loopback,
    /// The server has `protected-mode yes` and no password.
    ProtectedMode,
    /// The server's image keeps protected mode on, and the server has no password.
    ProtectedByDefault,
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
        let auth = || self.read_ports_and_auth_from_directives(redis, variant);
        let reason = if binds_only_loopback(variant) {
            (LocalOnlyReason::Loopback, "bind")
        } else if variant.directive_value("port").equals_ignoring_case("0") && auth().tls_port == Port::Closed {
            (LocalOnlyReason::NoPort, "port")
        } else if is_protected_mode_active(redis, variant) && auth().password == Tristate::No {
            (LocalOnlyReason::ProtectedMode, "protected-mode")
        } else if is_protected_by_default(redis, variant)
            && auth().password == Tristate::No
            // A mesh's proxy may connect from a loopback address, which protected mode lets in.
            && self.find_service_mesh().is_none()
        {
            (LocalOnlyReason::ProtectedByDefault, "protected-mode")
        } else {
            return None;
        };
        // The entrypoint scripts of Bitnami and Redis Stack override `bind`, `port` and `protected-mode`. Those of
        // hardened images add no directive.
        (variant.hardened_image().is_some() || !variant.is_started_by_image_script(self.container_json(redis)))
            .then_some(reason)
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

/// Returns true if the server has protected mode without asking for it. The official images are built with the mode off,
/// but Docker's hardened ones are not. A Sentinel turns it off itself.
fn is_protected_by_default(redis: &Container, variant: StartVariant) -> bool {
    matches!(variant.hardened_image(), Some(HardenedImage::DockerRedis | HardenedImage::DockerValkey))
        && redis.role == Role::Server
        && variant.directive_value("protected-mode") == ConfiguredValue::Unset
        && protected_mode_survives_bind(redis, variant)
}

/// Returns true if `protected-mode yes` is set and applies.
fn is_protected_mode_active(redis: &Container, variant: StartVariant) -> bool {
    variant.directive_value("protected-mode").equals_ignoring_case("yes")
        && protected_mode_survives_bind(redis, variant)
}

/// Before Redis 7.0, any `bind` line disables protected mode.
fn protected_mode_survives_bind(redis: &Container, variant: StartVariant) -> bool {
    let ignores_bind = if variant.hardened_image().is_some() {
        // A copy's name tells no version, and a tag without one stands for a recent release.
        !matches!(parse_tag_version_numbers(&redis.image).next(), Some(5 | 6))
    } else {
        parse_image_version_if_publisher_is_known(&redis.image)
            .is_some_and(|(product, numbers)| product != Product::KeyDb && numbers.major >= 7)
    };
    ignores_bind || variant.directive_value("bind") == ConfiguredValue::Unset
}
