//! Fields that make an operator provide something which the user would otherwise write by hand.

use crate::kubernetes::Pointer;

/// Something that an operator provides on request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Feature {
    DisruptionBudget,
    Claim,
    Exporter,
    /// A claim for the `nodes.conf` of a Cluster node.
    NodesFileClaim,
    /// Different nodes for the Pods of one shard.
    ShardSpread,
}

/// The field that turns on a feature which a component lacks.
#[derive(Debug, Clone)]
pub(crate) struct Switch {
    pub(crate) feature: Feature,
    pub(crate) field: Pointer,
    /// The value to set, in words: `true`, `a claim template`.
    pub(crate) value: &'static str,
}
