//! The origin of the ruleset under which a workload is judged.

/// The place where the ruleset of a workload is named.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RulesetSource {
    /// `--ruleset`, since the workload gets the profile.
    Flag,
    /// `spec.ruleset` of the workload's policy.
    Policy,
    /// Nowhere: no policy of `--policy` matches the workload, and `--ruleset` is not given.
    Unmatched,
}
