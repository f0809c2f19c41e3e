//! What two paths of a script have in common, until one of them changes it.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// Bytes of an entry of a map beside its name.
pub(super) const ENTRY: usize = 96;

/// A value that is copied when it is changed and another path has it too.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Shared<T>(Arc<T>);

impl<T> From<T> for Shared<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

/// The names of which two maps do not say the same, in order.
pub(super) fn differing<'m, T: PartialEq>(
    one: &'m BTreeMap<String, T>,
    two: &'m BTreeMap<String, T>,
) -> Vec<&'m String> {
    let mut names = Vec::new();
    let mut others = two.iter().peekable();
    for (name, value) in one {
        while let Some((other, _)) = others.next_if(|(other, _)| *other < name) {
            names.push(other);
        }
        let is_alike = others.next_if(|(other, _)| *other == name).is_some_and(|(_, other)| other == value);
        if !is_alike {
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
    fn names_what_only_one_map_says() {
        let map = |entries: &[(&str, u8)]| entries.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
        let (one, two) =
            (map(&[("b", 1), ("c", 1), ("e", 1), ("f", 1)]), map(&[("a", 1), ("c", 1), ("e", 2), ("g", 1)]));
        assert_eq!(differing(&one, &two), ["a", "b", "e", "f", "g"]);
        assert_eq!(differing(&two, &one), ["a", "b", "e", "f", "g"]);
        assert!(differing(&one, &one).is_empty());
    }
}
