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

use super::registry::Entry;

/// The topology rules, in the order in which Plimsoll lists them in its output.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<too_few_sentinels::TooFewSentinels>(),
    Entry::with_model::<quorum_not_majority::QuorumNotMajority>(),
    Entry::with_model::<pdb_missing::PdbMissing>(),
    Entry::with_model::<deployment_shares_claim::DeploymentSharesClaim>(),
    Entry::with_model::<servers_share_claim::ServersShareClaim>(),
    Entry::with_scene::<spread_missing::SpreadMissing>(),
    Entry::with_scene::<pdb_allows_quorum_loss::PdbAllowsQuorumLoss>(),
    Entry::with_scene::<pdb_blocks_drain::PdbBlocksDrain>(),
    Entry::with_scene::<cluster_too_small::ClusterTooSmall>(),
    Entry::with_scene::<no_failover::NoFailover>(),
    Entry::with_scene::<servers_split_data::ServersSplitData>(),
    Entry::with_scene::<parallel_start::ParallelStart>(),
    Entry::with_scene::<ordered_start_deadlocks::OrderedStartDeadlocks>(),
    Entry::with_scene::<replication_cannot_authenticate::ReplicationCannotAuthenticate>(),
    Entry::with_scene::<cluster_loses_peers::ClusterLosesPeers>(),
    Entry::with_scene::<min_replicas_unreachable::MinReplicasUnreachable>(),
    Entry::with_scene::<no_promotable_replica::NoPromotableReplica>(),
    Entry::with_scene::<renamed_command_breaks_failover::RenamedCommandBreaksFailover>(),
    Entry::with_scene::<sentinel_monitors_service::SentinelMonitorsService>(),
    Entry::with_scene::<sentinel_monitors_pod_ip::SentinelMonitorsPodIp>(),
    Entry::with_scene::<sentinel_identity_lost::SentinelIdentityLost>(),
    Entry::with_scene::<no_handover_on_stop::NoHandoverOnStop>(),
];
