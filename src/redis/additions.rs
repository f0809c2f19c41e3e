//! Lists directives and values that newer releases are known to accept, although `versions.txt`, the table of releases
//! and their directives, lacks those releases. Remove an entry once the table has them.

use std::fmt;

use super::versions::{Product, Version};

/// The directive that makes a Redis Cluster node refuse to start if the Cluster bus has no TLS.
pub(crate) const BUS_PROTECTION: &str = "cluster-bus-port-protected-mode";

/// A directive, or values of an existing directive, added by a release that `versions.txt` lacks.
#[derive(Debug)]
pub(super) struct DirectiveOfUnlistedRelease {
    /// The canonical name of the directive, as `directive_name` returns it.
    pub(super) name: &'static str,
    choices: &'static [&'static str],
    product: Product,
    /// The first patch release that accepts this directive or value, for each minor version, oldest first. All releases
    /// after the last entry also accept it.
    first_versions: &'static [Version],
}

static ADDITIONS: [DirectiveOfUnlistedRelease; 3] = [
    // The source for this directive and its first versions is redis/redis, pull requests 15722 and 15800 to 15804.
    DirectiveOfUnlistedRelease {
        name: BUS_PROTECTION,
        choices: &["yes", "no"],
        product: Product::Redis,
        first_versions: &[[8, 2, 10], [8, 4, 7], [8, 6, 7], [8, 8, 3], [8, 10, 2]],
    },
    // The source for this value and its first version is valkey-io/valkey, pull request 4425.
    DirectiveOfUnlistedRelease {
        name: "cluster-replica-no-failover",
        choices: &["if-empty"],
        product: Product::Valkey,
        first_versions: &[[9, 2, 0]],
    },
    // The source for this value is valkey-io/valkey, pull request 3531. The value `zstd` is not listed, because support
    // for it depends on how the server was built.
    DirectiveOfUnlistedRelease {
        name: "rdbcompression",
        choices: &["lz4"],
        product: Product::Valkey,
        first_versions: &[[9, 2, 0]],
    },
];

impl DirectiveOfUnlistedRelease {
    pub(super) fn find_by_name_and_value(name: &str, value_words: &[Vec<u8>]) -> Option<&'static Self> {
        let [word] = value_words else { return None };
        let is_choice = |choice: &&str| choice.as_bytes().eq_ignore_ascii_case(word);
        ADDITIONS.iter().find(|addition| addition.name == name && addition.choices.iter().any(is_choice))
    }

    /// Returns true if every release of `product` from `first` to `last` accepts this directive or value.
    pub(super) fn is_supported_throughout_version_range(&self, product: Product, [first, last]: [Version; 2]) -> bool {
        let is_in_patches = |since: &Version| *since <= first && since.get(..2) == last.get(..2);
        product == self.product
            && (self.first_versions.last().is_some_and(|newest| *newest <= first)
                || self.first_versions.iter().any(is_in_patches))
    }
}

/// Formats the releases that accept this directive or value, such as `Valkey 9.2.0 and later`.
impl fmt::Display for DirectiveOfUnlistedRelease {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let since: Vec<String> =
            self.first_versions.iter().map(|[major, minor, patch]| format!("{major}.{minor}.{patch}")).collect();
        write!(formatter, "{} {} and later", self.product.display_name(), since.join(", "))
    }
}
