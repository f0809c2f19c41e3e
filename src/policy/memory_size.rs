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

impl serde::Serialize for MemorySize {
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
}
