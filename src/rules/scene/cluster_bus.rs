//! Finds the Redis Cluster nodes that refuse to start because their cluster bus has no TLS.
//!
//! Source: redis/redis, pull request 15722 and its tests. The protection is on by default from Redis 8.12.

use super::lists::Scene;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::Place;
use crate::redis::{BUS_PROTECTION, MeetsMinimumVersion, compare_image_with_minimum_redis};
use crate::workload::Container;

const FIRST_RELEASE_WITH_BUS_PROTECTION: [u16; 3] = [8, 12, 0];

/// A Redis Cluster node that exits at startup, or may exit, because `tls-cluster` is off.
pub(crate) struct ClusterBusStartFailure {
    pub(crate) cause: BusProtectionCause,
    pub(crate) place: Place,
}

/// The reason why Redis requires TLS on the cluster bus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BusProtectionCause {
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
    pub(crate) fn find_cluster_bus_start_failure(&self, server: &Container) -> Option<ClusterBusStartFailure> {
        // An operator adds directives that its custom resource does not show.
        if self.custom_resource_kind().is_some() {
            return None;
        }
        let mut failure: Option<ClusterBusStartFailure> = None;
        for variant in StartVariant::list_for_container(server) {
            let tls = variant.directive_value("tls-cluster");
            let is_plain_node = variant.directive_value("cluster-enabled").equals_ignoring_case("yes")
                && (tls == ConfiguredValue::Unset || tls.equals_ignoring_case("no"));
            if !is_plain_node || !(variant.is_main_process() || variant.runs_in_script_foreground()) {
                return None;
            }
            let reaches = compare_image_with_minimum_redis(&server.image, FIRST_RELEASE_WITH_BUS_PROTECTION);
            // The entrypoint of a private image is unknown, so the tag of such an image causes at most a warning.
            if variant.is_started_by_image_script(self.container_json(server))
                && reaches != MeetsMinimumVersion::IfTagIsRedisVersion
            {
                return None;
            }
            let (cause, directive) = match (variant.directive_value(BUS_PROTECTION), reaches) {
                (written, _) if written.equals_ignoring_case("yes") => (BusProtectionCause::Written, BUS_PROTECTION),
                (ConfiguredValue::Unset, MeetsMinimumVersion::Always) => {
                    (BusProtectionCause::ByDefault, "cluster-enabled")
                }
                (
                    ConfiguredValue::Unset,
                    MeetsMinimumVersion::ByMovingTag | MeetsMinimumVersion::IfTagIsRedisVersion,
                ) => (BusProtectionCause::PerhapsByDefault, "cluster-enabled"),
                _ => return None,
            };
            failure
                .get_or_insert_with(|| ClusterBusStartFailure { cause, place: variant.place_of_directive(directive) });
        }
        failure
    }
}
