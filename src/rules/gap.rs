//! Computes a finding's gap: the relative distance of a checked value from the allowed value.

/// Returns `part / whole`, or 0 if `whole` is 0. Rules use it to measure how far a value is from the allowed value.
#[expect(clippy::cast_precision_loss, reason = "a gap is compared, not added up; 52 bits are enough")]
pub(crate) fn fraction_of(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 / whole as f64 }
}
