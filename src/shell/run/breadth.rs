//! The limit on how many execution paths of a script are followed separately.

/// The maximum number of separate execution paths. Each path costs as much as running the rest of the script.
const MAX_PATHS: usize = 8;

/// The current and the maximum number of separate execution paths.
#[derive(Debug, Clone, Copy)]
pub(super) struct Paths {
    /// The number of execution paths at the current point of the script.
    now: usize,
    most: usize,
}

impl Paths {
    /// A limit of one execution path: the branches of a script are joined as soon as they meet.
    pub(super) const JOINED: Self = Self { now: 1, most: 1 };
    /// A limit that keeps up to `MAX_PATHS` execution paths separate.
    pub(super) const APART: Self = Self { now: 1, most: MAX_PATHS };

    /// Returns true if each current execution path can split into `path_count` paths within the limit.
    pub(super) fn have_room(self, path_count: usize) -> bool {
        self.now * path_count <= self.most
    }

    /// Records that each current execution path splits into `path_count` paths.
    pub(super) fn multiply(&mut self, path_count: usize) {
        self.now *= path_count;
    }
}
