//! The share of a memory limit that maxmemory may take.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// A share of the memory limit, above 0 and at most 1. It is stored in millionths, so that floating-point rounding
/// cannot change a result by a MiB.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "f64", into = "f64")]
pub(crate) struct Ratio {
    millionths: u32,
}

impl Ratio {
    const ONE: u32 = 1_000_000;

    /// The commonly recommended ratio, 0.75.
    pub(crate) const GUIDE: Self = Self { millionths: 750_000 };

    /// Returns `bytes` multiplied by this ratio, rounded down.
    #[must_use]
    pub(crate) fn of(self, bytes: u64) -> u64 {
        let share = u128::from(bytes) * u128::from(self.millionths) / u128::from(Self::ONE);
        u64::try_from(share).unwrap_or(u64::MAX)
    }

    /// Returns the smallest memory limit, in bytes, of which `maxmemory` takes at most this ratio.
    pub(crate) fn smallest_limit_for_maxmemory(self, maxmemory: u64) -> u128 {
        let exact = u128::from(maxmemory) * u128::from(Self::ONE);
        exact.div_ceil(u128::from(self.millionths))
    }
}

/// The error for a ratio that is not above 0 and at most 1.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("a ratio must be above 0 and at most 1, found {0}; the default is 0.75")]
pub(crate) struct RatioError(f64);

impl TryFrom<f64> for Ratio {
    type Error = RatioError;

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the value is between 0 and 1,000,000")]
    fn try_from(ratio: f64) -> Result<Self, RatioError> {
        let millionths = (ratio * f64::from(Self::ONE)).round();
        if millionths >= 1.0 && ratio <= 1.0 {
            Ok(Self { millionths: millionths as u32 })
        } else {
            Err(RatioError(ratio))
        }
    }
}

impl JsonSchema for Ratio {
    fn schema_name() -> Cow<'static, str> {
        "Ratio".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "number", "exclusiveMinimum": 0, "maximum": 1})
    }
}

impl From<Ratio> for f64 {
    fn from(ratio: Ratio) -> Self {
        Self::from(ratio.millionths) / Self::from(Ratio::ONE)
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", f64::from(*self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_ratios_out_of_range() {
        for absurd in [0.0, -0.5, 1.01, f64::NAN, f64::INFINITY, 1e-9] {
            assert!(Ratio::try_from(absurd).is_err(), "{absurd}");
        }
        assert_eq!(Ratio::try_from(0.7).unwrap().to_string(), "0.7");
    }
}
