//! Groups the risks, incidents and running servers of a saved audit by workload.

use std::collections::HashMap;

use crate::kubernetes::ObjectRef;
use crate::report::saved::{RunningServer, SavedReport, SavedRisk, SavedWorkload};
use crate::report::triage::Incident;

/// The risk, the incidents and the running servers that an audit recorded for one workload.
#[derive(Clone)]
pub(in crate::report) struct WorkloadAuditResults<'a> {
    pub(in crate::report) risk: &'a SavedRisk,
    pub(in crate::report) incidents: Vec<&'a Incident>,
    pub(in crate::report) servers: Vec<&'a RunningServer>,
}

/// The audit results of all workloads, keyed by object and component.
pub(super) struct AuditIndex<'a>(HashMap<(&'a ObjectRef, Option<&'a str>), WorkloadAuditResults<'a>>);

impl<'a> AuditIndex<'a> {
    pub(super) fn new(report: &'a SavedReport) -> Self {
        let mut index = HashMap::new();
        let Some(audit) = &report.sections.audit else { return Self(index) };
        for risk in &audit.risks {
            let audited = WorkloadAuditResults { risk, incidents: Vec::new(), servers: Vec::new() };
            index.entry((&risk.workload, risk.component.as_deref())).or_insert(audited);
        }
        for incident in &audit.incidents {
            if let Some(audited) = index.get_mut(&(&incident.workload, incident.component.as_deref())) {
                audited.incidents.push(incident);
            }
        }
        for server in &audit.running_servers {
            if let Some(audited) = index.get_mut(&(&server.workload, server.component.as_deref())) {
                audited.servers.push(server);
            }
        }
        Self(index)
    }

    pub(super) fn find_for_workload(&self, workload: &'a SavedWorkload) -> Option<WorkloadAuditResults<'a>> {
        self.0.get(&(&workload.object, workload.component_name())).cloned()
    }
}
