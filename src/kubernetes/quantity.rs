//! Parses Kubernetes quantities (`1Gi`, `0.5`, `100m`, `1e3`) exactly as Go's `resource.Quantity` does, for every case
//! in `tests/data/quantity-go.txt`. Redis' memory sizes are a different type, `redis::Bytes`.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// A Kubernetes quantity such as `512Mi` or `100m`, exact to 10^-9. A value beyond 2^63-1 whole units is not exact, and
/// compares as the largest quantity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Quantity {
    /// The quantity in billionths of a whole unit, such as a byte or a CPU core.
    nanos: i128,
}

/// The error for a text that is not a valid Kubernetes quantity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a quantity; write it as `512Mi`, `1.5Gi`, `100m` or `1e9`")]
pub struct BadQuantity;

const NANO: i128 = 1_000_000_000;
/// The most digits before the decimal point of a quantity with a binary suffix. A longer number saturates to the
/// largest quantity.
const MAX_DIGITS: usize = 30;
const MAX_TEXT_BYTES: usize = 128;

impl Quantity {
    /// Parses a quantity. Fractions below 10^-9 are rounded away from zero, as Go does.
    ///
    /// # Errors
    /// Fails on an unknown suffix, spaces, separators, two signs, or a text over 128 bytes, which no API server stores.
    pub fn parse(text: &str) -> Result<Self, BadQuantity> {
        if text.len() > MAX_TEXT_BYTES {
            return Err(BadQuantity);
        }
        let (negative, rest) = match text.as_bytes().first() {
            None => return Err(BadQuantity),
            Some(b'-') => (true, text.get(1..).unwrap_or_default()),
            Some(b'+') => (false, text.get(1..).unwrap_or_default()),
            Some(_) => (false, text),
        };
        let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
        let (whole, rest) = rest.split_at_checked(digits(rest)).ok_or(BadQuantity)?;
        let (fraction, suffix) = match rest.strip_prefix('.') {
            Some(rest) => rest.split_at_checked(digits(rest)).ok_or(BadQuantity)?,
            None => ("", rest),
        };
        let scale = parse_unit_suffix(suffix)?;
        let magnitude = scale.scale_number_to_billionths(whole.trim_start_matches('0'), fraction);
        // Go caps quantities with a binary suffix at 2^63-1.
        let cap = i128::from(i64::MAX) * NANO;
        let magnitude = if matches!(scale, UnitScale::Binary(_)) { magnitude.min(cap) } else { magnitude };
        Ok(Self { nanos: if negative { -magnitude } else { magnitude } })
    }

    /// Creates a quantity from a number of whole units, such as bytes.
    #[must_use]
    pub(crate) fn of_bytes(bytes: u64) -> Self {
        Self { nanos: i128::from(bytes).saturating_mul(NANO) }
    }

    /// Returns true if the quantity is between 0 and 1, exclusive. For example, `512m` is half a byte.
    #[must_use]
    pub(crate) fn is_below_one(self) -> bool {
        self.nanos > 0 && self.nanos < NANO
    }

    /// Multiplies the quantity by `factor`, saturating on overflow.
    #[must_use]
    pub(crate) fn saturating_mul(self, factor: u64) -> Self {
        Self { nanos: self.nanos.saturating_mul(i128::from(factor)) }
    }

    /// Returns the quantity in whole units, such as bytes, rounded up as the API server does; `None` if it is negative
    /// or above 2^64-1.
    #[must_use]
    pub fn bytes(self) -> Option<u64> {
        u64::try_from(self.nanos.div_euclid(NANO) + i128::from(self.nanos.rem_euclid(NANO) != 0)).ok()
    }
}

#[derive(Debug, Clone, Copy)]
enum UnitScale {
    /// A binary suffix such as `Ki` or `Gi`, as the exponent of its power of 1024.
    Binary(u32),
    /// A decimal suffix such as `m`, `k` or `e3`, as the exponent of its power of ten.
    Decimal(i32),
}

fn parse_unit_suffix(suffix: &str) -> Result<UnitScale, BadQuantity> {
    Ok(match suffix {
        "Ki" => UnitScale::Binary(1),
        "Mi" => UnitScale::Binary(2),
        "Gi" => UnitScale::Binary(3),
        "Ti" => UnitScale::Binary(4),
        "Pi" => UnitScale::Binary(5),
        "Ei" => UnitScale::Binary(6),
        "n" => UnitScale::Decimal(-9),
        "u" => UnitScale::Decimal(-6),
        "m" => UnitScale::Decimal(-3),
        "" => UnitScale::Decimal(0),
        "k" => UnitScale::Decimal(3),
        "M" => UnitScale::Decimal(6),
        "G" => UnitScale::Decimal(9),
        "T" => UnitScale::Decimal(12),
        "P" => UnitScale::Decimal(15),
        "E" => UnitScale::Decimal(18),
        _ => UnitScale::Decimal(parse_exponent_of_e_notation_suffix(suffix)?),
    })
}

/// Parses the exponent from a suffix such as `e3` or `E-9`.
fn parse_exponent_of_e_notation_suffix(suffix: &str) -> Result<i32, BadQuantity> {
    let number = suffix.strip_prefix(['e', 'E']).ok_or(BadQuantity)?;
    let digits = number.strip_prefix(['+', '-']).unwrap_or(number);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(BadQuantity);
    }
    let size = digits.parse::<i32>().unwrap_or(i32::MAX);
    Ok(if number.starts_with('-') { -size } else { size })
}

impl UnitScale {
    /// Converts the number `whole.fraction` with this suffix to units of 10^-9, saturating on overflow.
    fn scale_number_to_billionths(self, whole_digits: &str, fraction_digits: &str) -> i128 {
        match self {
            Self::Binary(power) => {
                let factor = 1i128 << (10 * power);
                if whole_digits.len() > MAX_DIGITS {
                    return i128::MAX;
                }
                let units = whole_digits.parse::<i128>().unwrap_or(0).saturating_mul(factor).saturating_mul(NANO);
                if fraction_digits.is_empty() {
                    return units; // Most quantities have no fraction, and the code below is slow.
                }
                // Fraction digits after the 27th are dropped: even in exbibytes they amount to about 10^-9 bytes or
                // less.
                let kept: String = fraction_digits.chars().take(27).collect();
                let numerator = kept.parse::<i128>().unwrap_or(0);
                let denominator = 10i128.pow(u32::try_from(kept.len()).unwrap_or(0));
                units.saturating_add(multiply_fraction_into_billionths_rounding_up(numerator, factor, denominator))
            }
            Self::Decimal(power) => multiply_digits_by_power_of_ten_rounding_up(
                &format!("{whole_digits}{fraction_digits}"),
                i64::from(power) + 9 - count_fraction_digits(fraction_digits),
            ),
        }
    }
}

fn count_fraction_digits(fraction: &str) -> i64 {
    i64::try_from(fraction.len()).unwrap_or(i64::MAX)
}

/// Returns `numerator / denominator * factor` in units of 10^-9, rounded up, without intermediate overflow.
fn multiply_fraction_into_billionths_rounding_up(numerator: i128, factor: i128, denominator: i128) -> i128 {
    // `factor` is at most 2^60 and `numerator` is below 10^27, so their product could overflow. The quotient and the
    // remainder are therefore multiplied separately.
    let scaled_whole = numerator / denominator;
    let mut rest = numerator % denominator;
    let mut result = scaled_whole.saturating_mul(factor).saturating_mul(NANO);
    // The loop below computes `rest * factor * 10^9 / denominator` by long multiplication, one bit of the multiplier at
    // a time.
    let multiplier = factor.saturating_mul(NANO);
    let mut quotient = 0i128;
    let mut remainder = 0i128;
    for bit in (0..128 - multiplier.leading_zeros()).rev() {
        quotient = quotient.saturating_mul(2);
        remainder *= 2;
        if multiplier >> bit & 1 == 1 {
            remainder += rest;
        }
        quotient = quotient.saturating_add(remainder / denominator);
        remainder %= denominator;
    }
    rest = remainder;
    result = result.saturating_add(quotient);
    result.saturating_add(i128::from(rest > 0))
}

/// Returns `digits * 10^power`, rounded up and saturating on overflow.
fn multiply_digits_by_power_of_ten_rounding_up(digits: &str, power: i64) -> i128 {
    let digits = digits.trim_start_matches('0');
    if digits.is_empty() {
        return 0;
    }
    let length = i64::try_from(digits.len()).unwrap_or(i64::MAX);
    if length.saturating_add(power) > 38 {
        return i128::MAX;
    }
    if power >= 0 {
        let factor = 10i128.checked_pow(u32::try_from(power).unwrap_or(u32::MAX));
        return factor.and_then(|factor| digits.parse::<i128>().ok()?.checked_mul(factor)).unwrap_or(i128::MAX);
    }
    let kept = usize::try_from(length.saturating_add(power).max(0)).unwrap_or(0);
    let (whole, lost) = digits.split_at_checked(kept).unwrap_or((digits, ""));
    let whole = if whole.is_empty() { 0 } else { whole.parse::<i128>().unwrap_or(i128::MAX) };
    whole.saturating_add(i128::from(lost.bytes().any(|digit| digit != b'0')))
}

impl fmt::Display for Quantity {
    /// Writes the quantity with the largest binary suffix that is exact, or with `m`, `u` or `n` if it has a fraction.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SUFFIXES: [&str; 7] = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
        if self.nanos % NANO != 0 {
            let (mut number, mut suffix) = (self.nanos, "n");
            for larger in ["u", "m"] {
                if number % 1000 == 0 {
                    number /= 1000;
                    suffix = larger;
                }
            }
            return write!(formatter, "{number}{suffix}");
        }
        let mut number = self.nanos / NANO;
        let mut suffixes = SUFFIXES.iter();
        let mut suffix = suffixes.next().copied().unwrap_or_default();
        for larger in suffixes {
            if number == 0 || number % 1024 != 0 {
                break;
            }
            number /= 1024;
            suffix = larger;
        }
        write!(formatter, "{number}{suffix}")
    }
}

impl Serialize for Quantity {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Quantity {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = serde_json::Value::deserialize(deserializer)?;
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        Self::parse(&text).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Each line of the data file is Go's output, such as `"1.5Gi" OK dec=1610612736.000000000 canon=1536Mi
    /// Value=1610612736 Milli=… fmt=BinarySI`.
    #[test]
    fn parses_every_recorded_case_as_go_does() {
        for line in include_str!("../../tests/data/quantity-go.txt").lines() {
            let mut fields = line.split('\t');
            let text: String = serde_json::from_str(fields.next().unwrap()).unwrap_or_else(|_| panic!("{line}"));
            let parsed = Quantity::parse(&text);
            if fields.next() != Some("OK") {
                assert_eq!(parsed, Err(BadQuantity), "{line}");
                continue;
            }
            let exact = fields.next().unwrap().strip_prefix("dec=").unwrap();
            let quantity = parsed.unwrap_or_else(|_| panic!("{line}"));
            let expected = multiply_digits_by_power_of_ten_rounding_up(
                exact.replace(['.', '-'], "").as_str(),
                9 - exact.split_once('.').map_or(0, |(_, part)| count_fraction_digits(part)),
            );
            let expected = if exact.starts_with('-') { -expected } else { expected };
            assert_eq!(quantity.nanos, expected, "{line}");
            let value: i128 = fields.nth(1).unwrap().strip_prefix("Value=").unwrap().parse().unwrap();
            // Go's `Value()` wraps above 2^63-1, while Plimsoll rejects such an amount or keeps it exact, so it isn't
            // compared.
            if expected.unsigned_abs() < u128::from(i64::MAX.unsigned_abs()) * NANO.unsigned_abs() && expected >= 0 {
                assert_eq!(quantity.bytes().map(i128::from), Some(value), "{line}");
            }
        }
    }

    #[test]
    fn amounts_compare_by_value() {
        let parse = |text| Quantity::parse(text).unwrap();
        assert_eq!(parse("1Gi"), parse("1024Mi"));
        assert!(parse("1G") < parse("1Gi"));
        assert_eq!(parse("1610612736").to_string(), "1536Mi");
        assert_eq!(parse("100m").to_string(), "100m");
        assert_eq!(parse("-1Gi").bytes(), None);
    }

    proptest! {
        #[test]
        fn never_panics(text: String) {
            let _ = Quantity::parse(&text);
        }

        #[test]
        fn never_panics_on_text_shaped_like_a_quantity(text in "[-+]?[0-9]{0,40}[.]?[0-9]{0,40}([KMGTPE]i?|[numkeE][-+]?[0-9]{0,12})?") {
            if let Ok(quantity) = Quantity::parse(&text) {
                let _ = (quantity.bytes(), quantity.to_string());
            }
        }

        #[test]
        fn the_canonical_form_is_a_fixed_point(bytes: u32, suffix in "(|Ki|Mi|Gi|k|m)") {
            let quantity = Quantity::parse(&format!("{bytes}{suffix}")).unwrap();
            let canonical = quantity.to_string();
            prop_assert_eq!(Quantity::parse(&canonical), Ok(quantity));
            prop_assert_eq!(Quantity::parse(&canonical).unwrap().to_string(), canonical);
        }
    }
}
