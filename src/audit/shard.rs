//! Splits an audit by namespace into shards that can run in parallel, for example as the Pods of an Indexed Job.

use std::str::FromStr;

use sha2::{Digest as _, Sha256};

/// A subset of a cluster's namespaces, chosen by a hash of the name, so that it is the same in every run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shard {
    /// The zero-based number of this shard.
    index: u32,
    count: u32,
}

impl Shard {
    /// Returns true if the namespace belongs to this shard. Each namespace belongs to exactly one shard.
    pub(crate) fn contains_namespace(self, namespace: &str) -> bool {
        let digest = Sha256::digest(namespace);
        let number = digest.iter().take(8).fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
        number % u64::from(self.count) == u64::from(self.index)
    }
}

/// The error for a text that is not a valid `INDEX/COUNT`.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("write INDEX/COUNT, the first one being 0/COUNT")]
pub(crate) struct ShardError;

impl FromStr for Shard {
    type Err = ShardError;

    /// Parses `INDEX/COUNT`. For example, `2/8` is the third of eight shards.
    fn from_str(text: &str) -> Result<Self, ShardError> {
        let numbers = text.split_once('/').and_then(|(index, count)| Some((index.parse().ok()?, count.parse().ok()?)));
        let shard = numbers.filter(|(index, count)| index < count).map(|(index, count)| Self { index, count });
        shard.ok_or(ShardError)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_namespace_is_in_one_shard(namespace in "[a-z0-9-]{0,20}", count in 1..40_u32) {
            let shards = (0..count).map(|index| format!("{index}/{count}").parse::<Shard>().unwrap());
            prop_assert_eq!(shards.filter(|shard| shard.contains_namespace(&namespace)).count(), 1);
        }
    }

    #[test]
    fn rejects_malformed_and_out_of_range_shards() {
        for wrong in ["", "1", "8/8", "0/0", "-1/2", "a/b", "1/2/3"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
