//! A workload with its risk, as the subject of next steps.

use std::collections::BTreeSet;

use crate::kubernetes::ObjectRef;
use crate::next::Situation;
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
        new_step_for_workloads(risk, message, command, &[self.object_ref()])
    }

    pub(super) fn situation(&self) -> Option<&Situation> {
        self.assessment.memory_plan.situation.as_deref()
    }
}

pub(super) fn new_step_for_workloads(
    risk: WorkloadRisk,
    message: String,
    command: String,
    objects: &[&ObjectRef],
) -> AuditNextStep {
    let distinct: BTreeSet<&ObjectRef> = objects.iter().copied().collect();
    AuditNextStep { risk, message, command, manual: Vec::new(), workloads: distinct.into_iter().cloned().collect() }
}
