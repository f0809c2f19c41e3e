//! The time that a data set takes to be loaded or saved.

/// A cautious rate for a snapshot on a network volume.
const BYTES_PER_SECOND: u64 = 100_000_000;

/// The `terminationGracePeriodSeconds` of a Pod that sets none.
pub(crate) const DEFAULT_GRACE_SECONDS: u64 = 30;

pub(crate) fn seconds_for(bytes: u64) -> u64 {
    bytes.div_ceil(BYTES_PER_SECOND)
}

/// Returns the grace period to recommend for a final save of so many seconds.
pub(crate) fn grace_seconds_for(save_seconds: u64) -> u64 {
    save_seconds.saturating_mul(2).max(DEFAULT_GRACE_SECONDS)
}
