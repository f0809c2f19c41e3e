//! Lines that releases without a table are known to take. A row goes once `versions.txt` has those releases.

use std::fmt;

use super::versions::{Product, Version};

/// The directive that stops a Cluster node whose bus has no TLS.
pub(crate) const BUS_PROTECTION: &str = "cluster-bus-port-protected-mode";

/// A new directive, or new choices of an old one.
#[derive(Debug)]
pub(super) struct Addition {
    /// The name that `directive_name` returns.
    pub(super) name: &'static str,
    choices: &'static [&'static str],
    product: Product,
    /// The first patch of each minor version that has it, oldest first. All releases after the last have it too.
    since: &'static [Version],
}

static ADDITIONS: [Addition; 3] = [
    // Source: redis/redis, pull requests 15722 and 15800 to 15804.
    Addition {
        name: BUS_PROTECTION,
        choices: &["yes", "no"],
        product: Product::Redis,
        since: &[[8, 2, 10], [8, 4, 7], [8, 6, 7], [8, 8, 3], [8, 10, 2]],
    },
    // Source: valkey-io/valkey, pull request 4425.
    Addition {
        name: "cluster-replica-no-failover",
        choices: &["if-empty"],
        product: Product::Valkey,
        since: &[[9, 2, 0]],
    },
    // Source: valkey-io/valkey, pull request 3531. `zstd` depends on the build.
    Addition { name: "rdbcompression", choices: &["lz4"], product: Product::Valkey, since: &[[9, 2, 0]] },
];

impl Addition {
    pub(super) fn find(name: &str, words: &[Vec<u8>]) -> Option<&'static Self> {
        let [word] = words else { return None };
        let is_choice = |choice: &&str| choice.as_bytes().eq_ignore_ascii_case(word);
        ADDITIONS.iter().find(|addition| addition.name == name && addition.choices.iter().any(is_choice))
    }

    /// Returns true if every release from `first` to `last` has it.
    pub(super) fn is_in_all(&self, product: Product, [first, last]: [Version; 2]) -> bool {
        let is_in_patches = |since: &Version| *since <= first && since.get(..2) == last.get(..2);
        product == self.product
            && (self.since.last().is_some_and(|newest| *newest <= first) || self.since.iter().any(is_in_patches))
    }
}

/// Lists the releases: `Valkey 9.2.0 and later`.
impl fmt::Display for Addition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let since: Vec<String> =
            self.since.iter().map(|[major, minor, patch]| format!("{major}.{minor}.{patch}")).collect();
        write!(formatter, "{} {} and later", self.product.name(), since.join(", "))
    }
}
