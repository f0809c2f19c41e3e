//! What a policy finds wrong with a workload, and which of the fixes it wants.

mod assumed;
mod causes;
pub(super) mod charts;
pub(super) mod delivery;
pub(super) mod derivation;
pub(super) mod evaluate;
pub(super) mod fixes;
pub(super) mod resource;
