//! Finds the Cluster nodes that Redis refuses to start because their bus has no TLS.
//!
//! Source: redis/redis, pull request 15722 and its tests. The protection is on by default from Redis 8.12.

use super::lists::Scene;
use super::ways::{StartVariant, Written};
use crate::kubernetes::Place;
use crate::redis::{BUS_PROTECTION, Reaches, reaches_redis};
use crate::workload::Container;

const PROTECTED_BY_DEFAULT: [u16; 3] = [8, 12, 0];

/// A Cluster node without `tls-cluster` that exits at its start, or may.
pub(crate) struct RefusedBus {
    pub(crate) cause: BusProtection,
    pub(crate) place: Place,
}

/// The reason why the protection is on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BusProtection {
    /// The configuration turns it on.
    Written,
    /// It is the default of the image's release.
    ByDefault,
    /// It is the default of some release that the image can hold.
    PerhapsByDefault,
}

impl Scene<'_> {
    /// Returns `None` unless each way to start is refused, and no script may mend it or start another server.
    pub(crate) fn find_refused_bus(&self, server: &Container) -> Option<RefusedBus> {
        // An operator adds directives that its resource does not show.
        if self.operator_kind().is_some() {
            return None;
        }
        let mut found: Option<RefusedBus> = None;
        for way in StartVariant::all(server) {
            let tls = way.value("tls-cluster");
            let is_plain_node = way.value("cluster-enabled").is("yes") && (tls == Written::Unset || tls.is("no"));
            if !is_plain_node || !(way.is_main_process() || way.is_awaited()) {
                return None;
            }
            let reaches = reaches_redis(&server.image, PROTECTED_BY_DEFAULT);
            // The entrypoint of a private image is never known, so its tag leads to a warning at most.
            if way.is_scripted_by_image(self.container(server)) && reaches != Reaches::IfNumberedAlike {
                return None;
            }
            let (cause, line) = match (way.value(BUS_PROTECTION), reaches) {
                (written, _) if written.is("yes") => (BusProtection::Written, BUS_PROTECTION),
                (Written::Unset, Reaches::Always) => (BusProtection::ByDefault, "cluster-enabled"),
                (Written::Unset, Reaches::ByMovingTag | Reaches::IfNumberedAlike) => {
                    (BusProtection::PerhapsByDefault, "cluster-enabled")
                }
                _ => return None,
            };
            found.get_or_insert_with(|| RefusedBus { cause, place: way.place_of(line) });
        }
        found
    }
}
