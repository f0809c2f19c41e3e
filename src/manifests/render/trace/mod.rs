//! Traces a place in a rendering back to the files of the user.

pub(super) mod layer;
pub(super) mod matching;
pub(super) mod origin;
