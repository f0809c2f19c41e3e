//! Finds the Redis Cluster nodes that refuse to start because their cluster bus has no TLS.
//!
//! Source: redis/redis, pull request 15722 and its tests. The protection is on by default from Redis 8.12.

use super::lists::Scene;
use super::ways::{StartVariant, Written};
use crate::kubernetes::Place;
use crate::redis::{BUS_PROTECTION, Reaches, reaches_redis};
use crate::workload::Container;

const PROTECTED_BY_DEFAULT: [u16; 3] = [8, 12, 0];

/// A Redis Cluster node that exits at startup, or may exit, because `tls-cluster` is off.
pub(crate) struct RefusedBus {
    pub(crate) cause: BusProtection,
    pub(crate) place: Place,
}

/// The reason why Redis requires TLS on the cluster bus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BusProtection {
    /// The configuration turns the bus protection on explicitly.
    Written,
    /// The bus protection is on by default in the image's release.
    ByDefault,
    /// The image's exact release is unknown, and may have the bus protection on by default.
    PerhapsByDefault,
}

impl Scene<'_> {
    /// Returns the failure if every execution path starts a server that exits over its unencrypted cluster bus. Returns
    /// `None` if a script may correct the configuration or start another server.
    pub(crate) fn find_refused_bus(&self, server: &Container) -> Option<RefusedBus> {
        // An operator adds directives that its custom resource does not show.
        if self.operator_kind().is_some() {
            return None;
        }
        let mut failure: Option<RefusedBus> = None;
        for variant in StartVariant::all(server) {
            let tls = variant.value("tls-cluster");
            let is_plain_node = variant.value("cluster-enabled").is("yes") && (tls == Written::Unset || tls.is("no"));
            if !is_plain_node || !(variant.is_main_process() || variant.is_awaited()) {
                return None;
            }
            let reaches = reaches_redis(&server.image, PROTECTED_BY_DEFAULT);
            // The entrypoint of a private image is unknown, so the tag of such an image causes at most a warning.
            if variant.is_scripted_by_image(self.container(server)) && reaches != Reaches::IfNumberedAlike {
                return None;
            }
            let (cause, directive) = match (variant.value(BUS_PROTECTION), reaches) {
                (written, _) if written.is("yes") => (BusProtection::Written, BUS_PROTECTION),
                (Written::Unset, Reaches::Always) => (BusProtection::ByDefault, "cluster-enabled"),
                (Written::Unset, Reaches::ByMovingTag | Reaches::IfNumberedAlike) => {
                    (BusProtection::PerhapsByDefault, "cluster-enabled")
                }
                _ => return None,
            };
            failure.get_or_insert_with(|| RefusedBus { cause, place: variant.place_of(directive) });
        }
        failure
    }
}
