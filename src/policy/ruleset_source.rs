//! The setting from which a workload's ruleset comes: the flag `--ruleset`, a policy's `spec.ruleset`, or neither.

/// The setting that selects the ruleset of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RulesetSource {
    /// The ruleset comes from the flag `--ruleset`, because the workload is judged under the profile and not under a
    /// policy.
    Flag,
    /// The ruleset comes from `spec.ruleset` of the workload's policy.
    Policy,
    /// The ruleset is not selected: no policy from `--policy` matches the workload, and `--ruleset` is not given.
    Unmatched,
}
