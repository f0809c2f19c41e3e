//! Positions in a list of objects, by the hashes of their names. The names of a repository share their version, kind and
//! namespace, so they are slow to compare, and a map would copy each.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};

use crate::kubernetes::ObjectRef;

/// Two names may have one hash, so callers compare the names at the positions that they get.
pub(super) struct NameIndex {
    hasher: RandomState,
    /// Hash and position, sorted.
    entries: Vec<(u64, usize)>,
}

impl NameIndex {
    pub(super) fn new<'a>(names: impl Iterator<Item = &'a ObjectRef>) -> Self {
        let hasher = RandomState::new();
        let mut entries: Vec<(u64, usize)> = names.map(|name| hasher.hash_one(name)).zip(0..).collect();
        entries.sort_unstable();
        Self { hasher, entries }
    }

    /// The positions that may hold this name, in order.
    pub(super) fn find_candidates(&self, name: &ObjectRef) -> impl Iterator<Item = usize> {
        let wanted = self.hasher.hash_one(name);
        let start = self.entries.partition_point(|(hash, _)| *hash < wanted);
        self.entries.iter().skip(start).map_while(move |(hash, position)| (*hash == wanted).then_some(*position))
    }

    /// The positions whose name may be at another one too.
    pub(super) fn find_shared(&self) -> BTreeSet<usize> {
        let groups = self.entries.chunk_by(|(one, _), (other, _)| one == other);
        groups.filter(|group| group.len() > 1).flatten().map(|(_, position)| *position).collect()
    }
}
