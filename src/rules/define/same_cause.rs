//! The relations between findings that share one cause. Human-readable reports show such findings as one.

/// The relation between a rule's findings and other findings with the same cause. A rule declares it in `RuleInfo`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SameCause {
    /// The finding is a consequence of the named rule's finding on the same container.
    AsInContainer(&'static str),
    /// The finding is a consequence of the named rule's finding on the same workload.
    AsInWorkload(&'static str),
    /// The finding matters only after the named rule's finding on the same container is fixed, and needs its own fix.
    /// Only the webhook's brief response omits the finding.
    After(&'static str),
    /// All findings of the rule on one workload are one problem that occurs in several places.
    AmongItself,
}
