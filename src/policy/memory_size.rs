//! The memory size of one Redis server, parsed from a flag or a setting.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use crate::kubernetes::Quantity;

/// The valid memory limits of a Redis server, in bytes. Below 32Mi no maxmemory fits, and a number outside this range
/// usually lacks its unit.
const RANGE: RangeInclusive<u64> = (32 << 20)..=(64 << 40);

/// A container memory limit for a Redis server, in bytes, from 32Mi to 64Ti.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MemorySize(u64);

impl MemorySize {
    /// The default memory of the profiles `bounded` and `resilient`.
    pub(crate) const DEFAULT: Self = Self(512 << 20);

    pub(crate) fn bytes(self) -> u64 {
        self.0
    }
}

impl FromStr for MemorySize {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let quantity = Quantity::parse(text).map_err(|_| "write it as Kubernetes does, such as 512Mi or 2Gi")?;
        match quantity.bytes() {
            Some(bytes) if RANGE.contains(&bytes) => Ok(Self(bytes)),
            _ => Err("a server takes from 32Mi to 64Ti; write it with its unit, such as 512Mi"),
        }
    }
}

impl fmt::Display for MemorySize {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        Quantity::of_bytes(self.0).fmt(formatter)
    }
}

/// The setting `default-memory`: a size, or `none`. If it is not named, the profile decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DefaultMemory(pub(crate) Option<MemorySize>);

impl FromStr for DefaultMemory {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "none" { Ok(Self(None)) } else { text.parse().map(Some).map(Self) }
    }
}

impl fmt::Display for DefaultMemory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(size) => size.fmt(formatter),
            None => formatter.write_str("none"),
        }
    }
}

impl serde::Serialize for DefaultMemory {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requires_a_kubernetes_quantity_within_the_range() {
        assert_eq!("0.5Gi".parse::<MemorySize>().unwrap().to_string(), "512Mi");
        for wrong in ["512", "512m", "512mb", "16Mi", "", "-1Gi"] {
            assert!(wrong.parse::<MemorySize>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_the_default_memory_may_be_none() {
        for text in ["none", "1Gi"] {
            assert_eq!(text.parse::<DefaultMemory>().unwrap().to_string(), text);
        }
        assert!("none".parse::<MemorySize>().is_err());
        assert!("".parse::<DefaultMemory>().is_err());
    }
}
