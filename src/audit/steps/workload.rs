//! A workload with its risk, as the subject of next steps.

use std::collections::BTreeSet;

use crate::kubernetes::ObjectRef;
use crate::report::{AuditNextStep, CheckedWorkload, RiskAssessment, WorkloadRisk};

/// A workload with its risk assessment.
#[derive(Clone, Copy)]
pub(super) struct TriagedWorkload<'a> {
    pub(super) checked: &'a CheckedWorkload,
    pub(super) assessment: &'a RiskAssessment,
}

impl TriagedWorkload<'_> {
    pub(super) fn object_ref(&self) -> &ObjectRef {
        &self.checked.workload.object
    }

    pub(super) fn new_step(&self, risk: WorkloadRisk, advice: &str, command: String) -> AuditNextStep {
        let message = format!("{}: {advice}", self.checked.display_name());
        AuditNextStep { risk, message, command, workloads: vec![self.object_ref().clone()] }
    }
}

pub(super) fn new_step_for_workloads(
    risk: WorkloadRisk,
    message: String,
    command: String,
    objects: &[&ObjectRef],
) -> AuditNextStep {
    let distinct: BTreeSet<&ObjectRef> = objects.iter().copied().collect();
    AuditNextStep { risk, message, command, workloads: distinct.into_iter().cloned().collect() }
}
