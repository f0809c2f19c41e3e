//! Finds the charts and overlays that can be rendered, and estimates which of them contain Redis.

pub(super) mod bundled;
pub(super) mod find;
pub(super) mod namesakes;
pub(super) mod paths;
pub(super) mod signs;
pub(super) mod undeployed;
