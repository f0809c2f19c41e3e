//! Indexes a list of objects by the hashes of their names. The names in a repository often share their version, kind
//! and namespace, so they are slow to compare, and a map would have to copy each name.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher as _, RandomState};

use crate::kubernetes::ObjectRef;

/// An index from the hash of an object's name to its positions in a list. Hashes can collide, so callers must compare
/// the name at each returned position.
pub(super) struct NameIndex {
    hasher: RandomState,
    /// One pair for each object, sorted: the hash of the object's name, and the object's index in the indexed list.
    entries: Vec<(u64, usize)>,
}

impl NameIndex {
    pub(super) fn new<'a>(names: impl Iterator<Item = &'a ObjectRef>) -> Self {
        let hasher = RandomState::new();
        let mut entries: Vec<(u64, usize)> = names.map(|name| hasher.hash_one(name)).zip(0..).collect();
        entries.sort_unstable();
        Self { hasher, entries }
    }

    /// Returns the positions of the objects that may have this name, in ascending order.
    pub(super) fn find_positions_by_name_hash(&self, name: &ObjectRef) -> impl Iterator<Item = usize> {
        let wanted = self.hasher.hash_one(name);
        let start = self.entries.partition_point(|(hash, _)| *hash < wanted);
        self.entries.iter().skip(start).map_while(move |(hash, position)| (*hash == wanted).then_some(*position))
    }

    /// Returns the positions of the objects whose name has the same hash as another object's name.
    pub(super) fn find_positions_with_duplicate_hash(&self) -> BTreeSet<usize> {
        let groups = self.entries.chunk_by(|(first_hash, _), (second_hash, _)| first_hash == second_hash);
        groups.filter(|group| group.len() > 1).flatten().map(|(_, position)| *position).collect()
    }
}

/// An index for names that several documents share. It records the last such document in each file, under each folder,
/// and overall.
pub(super) struct DuplicateNameIndex {
    hasher: RandomState,
    /// Maps the hash of an object name and a scope (one file, one folder or all files) to the index of the last
    /// document with that name in that scope.
    last: HashMap<u64, usize>,
}

impl DuplicateNameIndex {
    /// Builds the index from the position, name and file of each document, given in document order.
    pub(super) fn new<'a>(documents: impl Iterator<Item = (usize, &'a ObjectRef, &'a str)>) -> Self {
        let mut index = Self { hasher: RandomState::new(), last: HashMap::new() };
        for (position, name, file) in documents {
            for scope in list_file_then_parent_folders_then_none(file) {
                index.last.insert(index.hasher.hash_one((name, scope)), position);
            }
        }
        index
    }

    /// Returns the positions of documents that may have this name, nearest to `file` first: at most one for the file,
    /// one for each parent folder, and one overall.
    pub(super) fn find_positions_of_name_nearest_file_first(
        &self,
        name: &ObjectRef,
        file: &str,
    ) -> impl Iterator<Item = usize> {
        list_file_then_parent_folders_then_none(file)
            .filter_map(move |scope| self.last.get(&self.hasher.hash_one((name, scope))).copied())
    }
}

/// Lists `file`, then its parent folders from the innermost outwards, and finally `None`, which stands for all files.
fn list_file_then_parent_folders_then_none(file: &str) -> impl Iterator<Item = Option<&str>> {
    let folders = file.rmatch_indices('/').filter_map(|(at, _)| file.get(..=at));
    let here = (!file.contains('/')).then_some("");
    std::iter::once(file).chain(folders).chain(here).map(Some).chain([None])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_few_candidates_however_many_documents_share_a_name() {
        let name = ObjectRef::new("v1", "ConfigMap", "shop", "cart");
        for count in [10, 10_000] {
            let files: Vec<String> = (0..count).map(|number| format!("stages/{}/{number}.yaml", number / 2)).collect();
            let index = DuplicateNameIndex::new(files.iter().enumerate().map(|(at, file)| (at, &name, file.as_str())));
            let near = |file| index.find_positions_of_name_nearest_file_first(&name, file).collect::<Vec<_>>();
            assert_eq!(near("stages/1/2.yaml"), [2, 3, count - 1, count - 1]);
            assert_eq!(near("stages/1/other.yaml"), [3, count - 1, count - 1]);
            assert_eq!(near("elsewhere.yaml"), [count - 1]);
        }
    }
}
