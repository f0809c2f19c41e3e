//! How many paths of a script are run side by side.

/// Paths that are kept apart at most, each of which costs as much as the script behind it.
const MAX_PATHS: usize = 8;

/// How many paths run side by side.
#[derive(Debug, Clone, Copy)]
pub(super) struct Paths {
    /// As many as there are where the script is now.
    now: usize,
    most: usize,
}

impl Paths {
    /// They are joined as soon as they meet.
    pub(super) const JOINED: Self = Self { now: 1, most: 1 };
    /// They are kept apart, up to a bound.
    pub(super) const APART: Self = Self { now: 1, most: MAX_PATHS };

    /// Whether each of them can become so many.
    pub(super) fn have_room(self, count: usize) -> bool {
        self.now * count <= self.most
    }

    /// Each of them becomes so many.
    pub(super) fn multiply(&mut self, count: usize) {
        self.now *= count;
    }
}
