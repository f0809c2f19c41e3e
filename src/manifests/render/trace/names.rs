//! Finds the written objects that a rendered object may come from. Kustomize may add a prefix and a suffix to a name.

use std::collections::{BTreeMap, BTreeSet};

/// The positions of written objects in a list, by kind, namespace and name. An empty namespace matches every namespace.
#[derive(Default)]
pub(crate) struct NameIndex(BTreeMap<String, BTreeMap<String, Names>>);

#[derive(Default)]
struct Names {
    positions: BTreeMap<String, Vec<usize>>,
    /// Only substrings of these lengths need a look-up.
    lengths: BTreeSet<usize>,
}

impl NameIndex {
    pub(crate) fn insert(&mut self, kind: &str, namespace: &str, name: &str, position: usize) {
        let names = self.0.entry(kind.to_owned()).or_default().entry(namespace.to_owned()).or_default();
        names.positions.entry(name.to_owned()).or_default().push(position);
        names.lengths.insert(name.len());
    }

    /// Lists the objects with exactly this name, in no order.
    pub(crate) fn list_named(&self, kind: &str, namespace: &str, name: &str) -> Vec<usize> {
        self.list_scopes(kind, namespace).filter_map(|names| names.positions.get(name)).flatten().copied().collect()
    }

    /// Lists the objects whose name is a part of `name`.
    pub(crate) fn list_within(&self, kind: &str, namespace: &str, name: &str) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        for names in self.list_scopes(kind, namespace) {
            for length in names.lengths.range(..=name.len()) {
                for part in (0..=name.len() - length).filter_map(|start| name.get(start..start + length)) {
                    found.extend(names.positions.get(part).into_iter().flatten());
                }
            }
        }
        found
    }

    /// Lists the objects with any name, in no order.
    pub(crate) fn list_all(&self, kind: &str, namespace: &str) -> Vec<usize> {
        self.list_scopes(kind, namespace).flat_map(|names| names.positions.values()).flatten().copied().collect()
    }

    fn list_scopes(&self, kind: &str, namespace: &str) -> impl Iterator<Item = &Names> {
        let find = |namespace: &str| self.0.get(kind)?.get(namespace);
        find("").into_iter().chain(find(namespace).filter(|_| !namespace.is_empty()))
    }
}

#[cfg(test)]
mod tests {
    use super::NameIndex;

    #[test]
    fn finds_the_parts_of_a_name_in_its_namespace_and_in_none() {
        let mut index = NameIndex::default();
        let written = [("", "redis"), ("shop", "redis-1"), ("other", "redis-1"), ("", "redis-2"), ("", "")];
        for (position, (namespace, name)) in written.into_iter().enumerate() {
            index.insert("Service", namespace, name, position);
        }
        assert_eq!(Vec::from_iter(index.list_within("Service", "shop", "é-redis-10")), [0, 1, 4]);
        assert_eq!(index.list_named("Service", "", "redis"), [0]);
        assert!(index.list_all("Secret", "shop").is_empty());
    }
}
