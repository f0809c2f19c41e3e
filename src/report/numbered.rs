//! Identifies findings by their position in a list, because two environments may have findings that are otherwise
//! equal.

use std::ops::Deref;

/// A reference to a finding, with the finding's position in a list.
pub(super) struct Numbered<'a, T> {
    pub(super) position: usize,
    pub(super) item: &'a T,
}

/// Pairs each finding with its position, counting from `first_position`.
pub(super) fn attach_positions<'a, T>(
    findings: impl IntoIterator<Item = &'a T>,
    first_position: usize,
) -> Vec<Numbered<'a, T>> {
    (first_position..).zip(findings).map(|(position, item)| Numbered { position, item }).collect()
}

impl<T> Deref for Numbered<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.item
    }
}
