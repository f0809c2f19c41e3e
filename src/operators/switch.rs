//! The resource fields that enable an optional feature of an operator, such as a PodDisruptionBudget or an exporter.

use crate::kubernetes::Pointer;

/// An optional feature that an operator provides if a field of the resource enables it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OperatorFeature {
    DisruptionBudget,
    Claim,
    Exporter,
    /// A claim for the `nodes.conf` of a Cluster node.
    NodesFileClaim,
    /// The spreading of one shard's Pods over different nodes.
    ShardSpread,
}

/// The resource field that enables a feature which a component lacks.
#[derive(Debug, Clone)]
pub(crate) struct FeatureSwitch {
    pub(crate) feature: OperatorFeature,
    pub(crate) field: Pointer,
    /// A description of the value to set, such as `true` or `a claim template`.
    pub(crate) value: &'static str,
}
