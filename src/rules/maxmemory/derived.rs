//! The origin of a derived value, which the mark records beside it.

/// The memory limit and the formula from which the value of a directive was derived.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Derived {
    /// The memory limit as the manifest writes it, such as `1Gi`.
    pub(crate) limit: String,
    /// The name of the formula, as the mark records it: `ratio:0.75`.
    pub(crate) by: String,
}
