//! The reason why Plimsoll does not apply a fix to one server, although the fix is safe for others.

/// The reason why Plimsoll does not add a directive to a server, although the policy allows fixes of that kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Withheld {
    /// The reason as a clause for messages, such as `it had 900mb`.
    pub(crate) why: String,
    /// True if Plimsoll would add the directive if the workload had the annotation [`ADOPT`].
    pub(crate) is_adoptable: bool,
}

/// The annotation that asks Plimsoll to give an existing workload a maxmemory at its next rollout, even if the policy
/// would withhold that fix.
pub(crate) const ADOPT: &str = "plimsoll.dev/adopt";
