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
mod service_selects_other_pods;
mod tls_off;
mod unreachable_by_clients;

use super::define::registry::Entry;

/// The network rules, in the order in which Plimsoll prints them.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_model_rule::<governing_service_missing::GoverningServiceMissing>(),
    Entry::for_model_rule::<governing_service_not_headless::GoverningServiceNotHeadless>(),
    Entry::for_scene_rule::<governing_service_selects_others::GoverningServiceSelectsOthers>(),
    Entry::for_scene_rule::<not_ready_addresses_hidden::NotReadyAddressesHidden>(),
    Entry::for_scene_rule::<unreachable_by_clients::UnreachableByClients>(),
    Entry::for_scene_rule::<service_mixes_roles::ServiceMixesRoles>(),
    Entry::for_scene_rule::<service_selects_other_pods::ServiceSelectsOtherPods>(),
    Entry::for_scene_rule::<cluster_not_reachable_by_pod::ClusterNotReachableByPod>(),
    Entry::for_scene_rule::<cluster_bus_port_blocked::ClusterBusPortBlocked>(),
    Entry::for_scene_rule::<master_unreachable::MasterUnreachable>(),
    Entry::for_scene_rule::<mesh_breaks_sentinel::MeshBreaksSentinel>(),
    Entry::for_scene_rule::<exposed_outside::ExposedOutside>(),
    Entry::for_scene_rule::<network_policy_missing::NetworkPolicyMissing>(),
    Entry::for_scene_rule::<tls_off::TlsOff>(),
];
