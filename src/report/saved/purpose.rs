//! The purposes of a saved report's workloads. The report stores them, since the public [`SavedWorkload`] can't gain a
//! field.

use std::collections::{HashMap, VecDeque};

use super::workload::SavedWorkload;
use crate::kubernetes::ObjectRef;
use crate::purpose::KnownPurpose;

/// The purpose of each workload. The key is not the workload's index, since a caller may sort or filter the workloads.
#[derive(Debug, Clone, Default)]
pub(in crate::report) struct WorkloadPurposes(HashMap<WorkloadKey, VecDeque<Option<KnownPurpose>>>);

/// The identity of a workload. Two renderings of one chart have equal keys, so only their order distinguishes them.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct WorkloadKey {
    object: ObjectRef,
    component: Option<String>,
    file: Option<String>,
    line: Option<usize>,
}

impl WorkloadPurposes {
    pub(super) fn add_purpose(&mut self, workload: &SavedWorkload, purpose: Option<KnownPurpose>) {
        self.0.entry(WorkloadKey::from_workload(workload)).or_default().push_back(purpose);
    }

    /// Removes and returns the purpose of a workload.
    pub(in crate::report) fn take_purpose(&mut self, workload: &SavedWorkload) -> Option<KnownPurpose> {
        self.0.get_mut(&WorkloadKey::from_workload(workload))?.pop_front()?
    }
}

impl WorkloadKey {
    fn from_workload(workload: &SavedWorkload) -> Self {
        Self {
            object: workload.object.clone(),
            component: workload.component_name().map(str::to_owned),
            file: workload.file.clone(),
            line: workload.line,
        }
    }
}
