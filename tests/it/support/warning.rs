//! Admission warnings, as a user reads them.

/// Returns true if a warning reports a finding that is left, and not a fix, its cost or its write rate.
pub(crate) fn reports_unfixed(warning: &str) -> bool {
    !["; fixed: ", ": cost: ", ": with that maxmemory "].iter().any(|marker| warning.contains(marker))
}
