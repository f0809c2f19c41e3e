//! Rules on configurations that a server misreads or cannot start with.

use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
#[rustfmt::skip]
pub(crate) const RULES: &[Entry] = &[
];
