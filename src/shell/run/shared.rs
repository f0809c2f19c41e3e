//! Copy-on-write values, which the execution paths of a script share until one path changes them.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// The estimated bytes of one map entry, not counting the text of its key.
pub(super) const MAP_ENTRY_BYTES: usize = 96;

/// A value that execution paths share, and that is cloned when one path changes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct CopyOnWrite<T>(Arc<T>);

impl<T> From<T> for CopyOnWrite<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Deref for CopyOnWrite<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for CopyOnWrite<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

/// Returns, in order, the keys that only one of two maps has or whose values differ.
pub(super) fn list_differing_keys<'m, T: PartialEq>(
    first: &'m BTreeMap<String, T>,
    second: &'m BTreeMap<String, T>,
) -> Vec<&'m String> {
    let mut names = Vec::new();
    let mut others = second.iter().peekable();
    for (name, value) in first {
        while let Some((other, _)) = others.next_if(|(other, _)| *other < name) {
            names.push(other);
        }
        let is_equal = others.next_if(|(other, _)| *other == name).is_some_and(|(_, other)| other == value);
        if !is_equal {
            names.push(name);
        }
    }
    names.extend(others.map(|(name, _)| name));
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_keys_that_are_missing_or_different() {
        let map = |entries: &[(&str, u8)]| entries.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
        let (first, second) =
            (map(&[("b", 1), ("c", 1), ("e", 1), ("f", 1)]), map(&[("a", 1), ("c", 1), ("e", 2), ("g", 1)]));
        assert_eq!(list_differing_keys(&first, &second), ["a", "b", "e", "f", "g"]);
        assert_eq!(list_differing_keys(&second, &first), ["a", "b", "e", "f", "g"]);
        assert!(list_differing_keys(&first, &first).is_empty());
    }
}
