//! The harm that a rule's findings lead to. The audit ranks workloads by it, and joins what has happened to its likely cause.

/// The visible outcome of a finding. A rule names it in its `RuleTraits`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Harm {
    /// The kernel kills the container for lack of memory.
    OomKill,
    /// The kubelet restarts the container because a probe fails.
    ProbeKill,
    /// The server never starts, or exits at its start.
    FailedStart,
    /// The kubelet can't pull the image.
    FailedPull,
    /// The server runs, but clients do not get through to it.
    Unreachable,
    /// All Pods are lost with one node.
    NodeLoss,
    /// Anybody outside the cluster has access, if the finding is high.
    Intrusion,
    /// A running server refuses commands now, if the finding is high.
    Outage,
}

impl Harm {
    /// Returns true if a high finding with this harm keeps a server from serving at all.
    pub(super) fn is_fatal(self) -> bool {
        match self {
            Self::ProbeKill | Self::FailedStart | Self::FailedPull | Self::Unreachable | Self::Outage => true,
            Self::OomKill | Self::NodeLoss | Self::Intrusion => false,
        }
    }
}
