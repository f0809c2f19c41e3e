//! Rules on Services and NetworkPolicies, which decide how servers are found and which Pods may connect to them.

mod cluster_bus_port_blocked;
mod cluster_not_reachable_by_pod;
pub(crate) mod exposed_outside;
pub(crate) mod governing_service_missing;
pub(crate) mod governing_service_not_headless;
mod governing_service_selects_others;
mod master_unreachable;
mod mesh_breaks_sentinel;
mod network_policy_missing;
mod not_ready_addresses_hidden;
mod service_mixes_roles;
mod tls_off;
mod unreachable_by_clients;

use super::registry::Entry;

/// The network rules, in the order in which Plimsoll prints them.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<governing_service_missing::GoverningServiceMissing>(),
    Entry::with_model::<governing_service_not_headless::GoverningServiceNotHeadless>(),
    Entry::with_scene::<governing_service_selects_others::GoverningServiceSelectsOthers>(),
    Entry::with_scene::<not_ready_addresses_hidden::NotReadyAddressesHidden>(),
    Entry::with_scene::<unreachable_by_clients::UnreachableByClients>(),
    Entry::with_scene::<service_mixes_roles::ServiceMixesRoles>(),
    Entry::with_scene::<cluster_not_reachable_by_pod::ClusterNotReachableByPod>(),
    Entry::with_scene::<cluster_bus_port_blocked::ClusterBusPortBlocked>(),
    Entry::with_scene::<master_unreachable::MasterUnreachable>(),
    Entry::with_scene::<mesh_breaks_sentinel::MeshBreaksSentinel>(),
    Entry::with_scene::<exposed_outside::ExposedOutside>(),
    Entry::with_scene::<network_policy_missing::NetworkPolicyMissing>(),
    Entry::with_scene::<tls_off::TlsOff>(),
];
