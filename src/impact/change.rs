//! A pair of values that compares the current policy with a proposed policy.

/// A value under the current policy, and the corresponding value under the proposed policy.
#[derive(Debug)]
pub(crate) struct UnderBothPolicies<T> {
    /// The value under the current policy.
    pub(crate) old: T,
    /// The value under the proposed policy.
    pub(crate) new: T,
}

impl<T> UnderBothPolicies<T> {
    /// Applies `convert` to both the old and the new value.
    pub(crate) fn map<'a, U>(&'a self, convert: impl Fn(&'a T) -> U) -> UnderBothPolicies<U> {
        UnderBothPolicies { old: convert(&self.old), new: convert(&self.new) }
    }
}
