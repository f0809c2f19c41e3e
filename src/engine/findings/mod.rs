//! Runs a policy's rules on a workload and produces the findings.

mod assumed;
mod causes;
pub(super) mod charts;
pub(super) mod derivation;
pub(super) mod evaluate;
