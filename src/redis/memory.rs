//! Parses memory sizes as redis-server does: digits and an optional unit in upper or lower case. The units k, m and g
//! are decimal, kb, mb and gb are binary, and b is bytes. For Kubernetes quantities, see `kubernetes::Quantity`.

use std::fmt;

/// A memory size in bytes. `Display` uses redis.conf syntax: `mb` or `kb` if that is exact, and otherwise plain bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Bytes(pub(crate) u64);

/// The error for text that is not a memory size in redis.conf syntax.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a memory size; write it as `768mb`, without fraction, sign or blank")]
pub(crate) struct BadSize;

/// The maximum number of digits in a size, which is the capacity of redis-server's buffer.
const MAX_DIGITS: usize = 127;

impl Bytes {
    /// Parses a memory size. As in redis-server, the number saturates at 2^64-1, and the multiplication by the unit
    /// wraps, so `17179869184gb` is 0. Text without digits is read as 0.
    ///
    /// # Errors
    /// Fails on an unknown unit, a sign, a fraction, or more than 127 digits.
    pub(crate) fn parse(text: &[u8]) -> Result<Self, BadSize> {
        let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let (number, unit) = text.split_at_checked(digits).ok_or(BadSize)?;
        if number.len() > MAX_DIGITS {
            return Err(BadSize);
        }
        let factor: u64 = match unit.to_ascii_lowercase().as_slice() {
            b"" | b"b" => 1,
            b"k" => 1000,
            b"kb" => 1 << 10,
            b"m" => 1_000_000,
            b"mb" => 1 << 20,
            b"g" => 1_000_000_000,
            b"gb" => 1 << 30,
            _ => return Err(BadSize),
        };
        let mut sum = Some(0u64);
        for digit in number {
            sum = sum.and_then(|sum| sum.checked_mul(10)?.checked_add(u64::from(digit - b'0')));
        }
        // A number that overflowed saturates at `u64::MAX`, but the multiplication by the unit wraps.
        Ok(Self(sum.unwrap_or(u64::MAX).wrapping_mul(factor)))
    }
}

impl fmt::Display for Bytes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => formatter.write_str("0"),
            bytes if bytes % (1 << 20) == 0 => write!(formatter, "{}mb", bytes >> 20),
            bytes if bytes % (1 << 10) == 0 => write!(formatter, "{}kb", bytes >> 10),
            bytes => write!(formatter, "{bytes}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn wraps_as_redis_does() {
        assert_eq!(Bytes::parse(b"17179869184gb"), Ok(Bytes(0)));
        assert_eq!(Bytes::parse(b"17179869185gb"), Ok(Bytes(1 << 30)));
        assert_eq!(Bytes::parse(b""), Ok(Bytes(0)));
        for refused in ["1.5gb", "512Mi", "1tb", "+1", "-1", "75%", " 1gb", "1 gb"] {
            assert_eq!(Bytes::parse(refused.as_bytes()), Err(BadSize), "{refused}");
        }
    }

    proptest! {
        #[test]
        fn a_formatted_size_parses_back_to_itself(bytes: u64) {
            prop_assert_eq!(Bytes::parse(Bytes(bytes).to_string().as_bytes()), Ok(Bytes(bytes)));
        }

        #[test]
        fn never_panics(text: Vec<u8>) {
            let _ = Bytes::parse(&text);
        }
    }
}
