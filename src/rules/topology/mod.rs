//! Rules on topology: enough voters to agree, one writer to a data set.

pub(crate) mod deployment_shares_claim;
mod pdb_allows_quorum_loss;
mod pdb_blocks_drain;
pub(crate) mod pdb_missing;
pub(crate) mod quorum_not_majority;
pub(crate) mod servers_share_claim;
mod spread_missing;
pub(crate) mod too_few_sentinels;

use super::registry::Entry;
use crate::operators::Feature;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::new::<too_few_sentinels::TooFewSentinels>().with_values(too_few_sentinels::in_values),
    Entry::new::<quorum_not_majority::QuorumNotMajority>().with_values(quorum_not_majority::in_values),
    Entry::new::<pdb_missing::PdbMissing>().with_values(pdb_missing::in_values).fixed_by(Feature::DisruptionBudget),
    Entry::new::<deployment_shares_claim::DeploymentSharesClaim>().with_values(deployment_shares_claim::in_values),
    Entry::new::<servers_share_claim::ServersShareClaim>(),
    Entry::with_scene::<spread_missing::SpreadMissing>().with_values(spread_missing::in_values),
    Entry::with_scene::<pdb_allows_quorum_loss::PdbAllowsQuorumLoss>(),
    Entry::with_scene::<pdb_blocks_drain::PdbBlocksDrain>(),
];
