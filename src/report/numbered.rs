//! Findings with their positions in a list. Two environments may have findings that are equal in all else.

use std::ops::Deref;

/// A reference to a finding, with its position.
pub(super) struct Numbered<'a, T> {
    pub(super) position: usize,
    pub(super) item: &'a T,
}

/// Numbers findings, beginning with `first`.
pub(super) fn number<'a, T>(findings: impl IntoIterator<Item = &'a T>, first: usize) -> Vec<Numbered<'a, T>> {
    (first..).zip(findings).map(|(position, item)| Numbered { position, item }).collect()
}

impl<T> Deref for Numbered<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.item
    }
}
