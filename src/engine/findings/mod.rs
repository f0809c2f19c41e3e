//! What a policy finds wrong with a workload.

mod assumed;
mod causes;
pub(super) mod charts;
pub(super) mod derivation;
pub(super) mod evaluate;
