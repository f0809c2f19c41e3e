//! The harm that a rule's findings lead to. The audit uses it to rank workloads, and to link an observed incident to
//! the finding that probably caused it.

/// The kind of failure that a finding can lead to. Each rule declares its harm in its `RuleInfo`.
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
    /// The server runs, but clients can't reach it.
    Unreachable,
    /// The failure of a single node takes down all Pods.
    NodeLoss,
    /// Anyone outside the cluster can access the server, if the finding's severity is high.
    Intrusion,
    /// A running server currently refuses commands, if the finding's severity is high.
    Outage,
}

/// The way in which a probe has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProbeSymptom {
    /// It got no answer in time.
    TimedOut,
    /// Nothing listened yet.
    NotStarted,
    /// The server answered `LOADING`.
    Loading,
    /// It got another answer or error.
    Other,
}

impl Harm {
    /// Returns true if a high-severity finding with this harm keeps a server from serving at all.
    pub(in crate::rules) fn prevents_serving(self) -> bool {
        match self {
            Self::ProbeKill | Self::FailedStart | Self::FailedPull | Self::Unreachable | Self::Outage => true,
            Self::OomKill | Self::NodeLoss | Self::Intrusion => false,
        }
    }
}
