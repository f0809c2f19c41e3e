//! Traces a place in a rendered object back to the user's files.

pub(super) mod layer;
pub(super) mod matching;
pub(super) mod names;
pub(super) mod objects;
pub(super) mod origin;
