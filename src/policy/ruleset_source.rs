//! The origin of the ruleset under which a workload is judged.

/// The setting that selects the ruleset of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RulesetSource {
    /// The flag `--ruleset`, because the workload is judged under the profile and not under a policy.
    Flag,
    /// `spec.ruleset` of the workload's policy.
    Policy,
    /// The ruleset is not selected: no policy from `--policy` matches the workload, and `--ruleset` is not given.
    Unmatched,
}
