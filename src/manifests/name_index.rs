//! Positions in a list of objects, by the hashes of their names. The names of a repository share their version, kind and
//! namespace, so they are slow to compare, and a map would copy each.

use std::collections::{BTreeSet, HashMap};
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

/// For names that several documents have: the last of them in each file, under each folder, and of all.
pub(super) struct NamesakeIndex {
    hasher: RandomState,
    /// Positions by the hash of a name and a scope.
    last: HashMap<u64, usize>,
}

impl NamesakeIndex {
    /// Indexes positions, each with its name and file, in their order.
    pub(super) fn new<'a>(namesakes: impl Iterator<Item = (usize, &'a ObjectRef, &'a str)>) -> Self {
        let mut index = Self { hasher: RandomState::new(), last: HashMap::new() };
        for (position, name, file) in namesakes {
            for scope in list_scopes(file) {
                index.last.insert(index.hasher.hash_one((name, scope)), position);
            }
        }
        index
    }

    /// The positions that may hold this name, the nearest to a file first: at most one for each folder above it.
    pub(super) fn find_near(&self, name: &ObjectRef, file: &str) -> impl Iterator<Item = usize> {
        list_scopes(file).filter_map(move |scope| self.last.get(&self.hasher.hash_one((name, scope))).copied())
    }
}

/// The file, the folders above it from the inside out, and `None` for everywhere.
fn list_scopes(file: &str) -> impl Iterator<Item = Option<&str>> {
    let folders = file.rmatch_indices('/').filter_map(|(at, _)| file.get(..=at));
    let here = (!file.contains('/')).then_some("");
    std::iter::once(file).chain(folders).chain(here).map(Some).chain([None])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_look_up_meets_as_few_namesakes_among_thousands_as_among_ten() {
        let name = ObjectRef::new("v1", "ConfigMap", "shop", "cart");
        for count in [10, 10_000] {
            let files: Vec<String> = (0..count).map(|number| format!("stages/{}/{number}.yaml", number / 2)).collect();
            let index = NamesakeIndex::new(files.iter().enumerate().map(|(at, file)| (at, &name, file.as_str())));
            let near = |file| index.find_near(&name, file).collect::<Vec<_>>();
            assert_eq!(near("stages/1/2.yaml"), [2, 3, count - 1, count - 1]);
            assert_eq!(near("stages/1/other.yaml"), [3, count - 1, count - 1]);
            assert_eq!(near("elsewhere.yaml"), [count - 1]);
        }
    }
}
