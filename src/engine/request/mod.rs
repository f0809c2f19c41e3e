//! Reads an admission request: its kind, its sender, its prior state and the objects that it affects.

pub(super) mod copy_origin;
pub(super) mod exempt;
pub(super) mod intent;
pub(super) mod kind;
mod lookups;
pub(super) mod maker;
pub(super) mod marks;
pub(super) mod needs;
pub(super) mod options;
pub(super) mod prior;
pub(super) mod related;
pub(super) mod review;
pub(super) mod sender;
pub(super) mod sentinels;
