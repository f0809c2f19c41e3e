//! The rules on topology. They check that a failover can succeed, and that each data set has only one writer.

pub(crate) mod cluster_loses_peers;
pub(crate) mod cluster_too_small;
pub(crate) mod deployment_shares_claim;
pub(crate) mod min_replicas_unreachable;
pub(crate) mod no_failover;
pub(crate) mod no_handover_on_stop;
pub(crate) mod no_promotable_replica;
mod ordered_start_deadlocks;
pub(crate) mod parallel_start;
mod pdb_allows_quorum_loss;
mod pdb_blocks_drain;
pub(crate) mod pdb_missing;
pub(crate) mod quorum_not_majority;
pub(crate) mod renamed_command_breaks_failover;
pub(crate) mod replication_cannot_authenticate;
pub(crate) mod sentinel_identity_lost;
mod sentinel_monitors_pod_ip;
pub(crate) mod sentinel_monitors_service;
pub(crate) mod servers_share_claim;
pub(crate) mod servers_split_data;
mod spread_missing;
pub(crate) mod too_few_sentinels;

use super::define::registry::Entry;

/// The topology rules, in the order in which Plimsoll lists them in its output.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_model_rule::<too_few_sentinels::TooFewSentinels>(),
    Entry::for_model_rule::<quorum_not_majority::QuorumNotMajority>(),
    Entry::for_model_rule::<pdb_missing::PdbMissing>(),
    Entry::for_model_rule::<deployment_shares_claim::DeploymentSharesClaim>(),
    Entry::for_model_rule::<servers_share_claim::ServersShareClaim>(),
    Entry::for_scene_rule::<spread_missing::SpreadMissing>(),
    Entry::for_scene_rule::<pdb_allows_quorum_loss::PdbAllowsQuorumLoss>(),
    Entry::for_scene_rule::<pdb_blocks_drain::PdbBlocksDrain>(),
    Entry::for_scene_rule::<cluster_too_small::ClusterTooSmall>(),
    Entry::for_scene_rule::<no_failover::NoFailover>(),
    Entry::for_scene_rule::<servers_split_data::ServersSplitData>(),
    Entry::for_scene_rule::<parallel_start::ParallelStart>(),
    Entry::for_scene_rule::<ordered_start_deadlocks::OrderedStartDeadlocks>(),
    Entry::for_scene_rule::<replication_cannot_authenticate::ReplicationCannotAuthenticate>(),
    Entry::for_scene_rule::<cluster_loses_peers::ClusterLosesPeers>(),
    Entry::for_scene_rule::<min_replicas_unreachable::MinReplicasUnreachable>(),
    Entry::for_scene_rule::<no_promotable_replica::NoPromotableReplica>(),
    Entry::for_scene_rule::<renamed_command_breaks_failover::RenamedCommandBreaksFailover>(),
    Entry::for_scene_rule::<sentinel_monitors_service::SentinelMonitorsService>(),
    Entry::for_scene_rule::<sentinel_monitors_pod_ip::SentinelMonitorsPodIp>(),
    Entry::for_scene_rule::<sentinel_identity_lost::SentinelIdentityLost>(),
    Entry::for_scene_rule::<no_handover_on_stop::NoHandoverOnStop>(),
];
