//! The limit on how many execution paths of a script are followed separately.

/// The maximum number of separate execution paths. Each path costs as much as running the rest of the script.
const MAX_PATHS: usize = 8;

/// The current and the maximum number of separate execution paths.
#[derive(Debug, Clone, Copy)]
pub(super) struct ExecutionPathLimit {
    /// The number of execution paths at the current point of the script.
    current: usize,
    maximum: usize,
}

impl ExecutionPathLimit {
    /// A limit of one execution path: the branches of a script are joined as soon as they meet.
    pub(super) const JOINED: Self = Self { current: 1, maximum: 1 };
    /// A limit that keeps up to `MAX_PATHS` execution paths separate.
    pub(super) const SEPARATE: Self = Self { current: 1, maximum: MAX_PATHS };

    /// Returns true if each current execution path can split into `path_count` paths within the limit.
    pub(super) fn allows_split_into(self, path_count: usize) -> bool {
        self.current * path_count <= self.maximum
    }

    /// Records that each current execution path splits into `path_count` paths.
    pub(super) fn split_each_path_into(&mut self, path_count: usize) {
        self.current *= path_count;
    }
}
