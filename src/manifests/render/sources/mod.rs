//! Finds the files that can be rendered, and guesses which of them hold Redis.

pub(super) mod bundled;
pub(super) mod find;
pub(super) mod namesakes;
pub(super) mod paths;
pub(super) mod signs;
pub(super) mod undeployed;
