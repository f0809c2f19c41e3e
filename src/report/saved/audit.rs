//! The parts of a saved report that only an audit has: risks, incidents, measurements and next steps.

use serde::{Deserialize, Serialize};

use crate::diagnosis::ServerSetVerdict;
use crate::kubernetes::ObjectRef;
use crate::next::ServerCount;
use crate::report::RunReport;
use crate::report::triage::{
    AuditNextStep, DataGrowthOutlook, Incident, WorkloadRisk, find_server_memory_limit,
    list_servers_reporting_maxmemory,
};

/// The section `audit` in the JSON of a saved report.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedAudit {
    /// The kubeconfig context or the address of the cluster; `None` if the audit read a dump or ran inside a Pod.
    pub(in crate::report) cluster: Option<String>,
    /// The namespace to which the audit was restricted.
    pub(in crate::report) namespace: Option<String>,
    /// The rules that `--rule` selected. The report omits the findings of all other rules.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) rules: Vec<String>,
    /// The sum over `risks`; `None` in a report from before 0.13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::report) servers: Option<ServerCount>,
    /// The risk of each workload, in the report's order, which has the worst workload first.
    pub(in crate::report) risks: Vec<SavedRisk>,
    pub(in crate::report) incidents: Vec<Incident>,
    /// The diagnosis of each set of running servers; empty if no servers were queried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(in crate::report) verdicts: Vec<ServerSetVerdict>,
    pub(in crate::report) running_servers: Vec<RunningServer>,
    pub(in crate::report) next_steps: Vec<AuditNextStep>,
}

/// The risk that an audit assigns to a workload.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::report) struct SavedRisk {
    pub(in crate::report) workload: ObjectRef,
    pub(in crate::report) component: Option<String>,
    pub(in crate::report) risk: WorkloadRisk,
    pub(in crate::report) outgrows_memory: OutgrowsMemory,
    /// True if `adopt` has bounded the running servers, and the next rollout makes that permanent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::report) adopted: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::report) servers: Option<ServerCount>,
    /// A sentence that describes the workload's memory problem; `None` if there is no such problem.
    pub(in crate::report) memory: Option<String>,
}

/// States when a workload's data can grow until the container is OOM-killed: now, after a restart, or not as far as is
/// known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::report) enum OutgrowsMemory {
    Now,
    AfterRestart,
    NotKnownTo,
}

/// The memory figures of a running server, in bytes. The fields have the names that Redis `INFO` uses.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::report) struct RunningServer {
    pub(in crate::report) workload: ObjectRef,
    pub(in crate::report) component: Option<String>,
    /// The name of the server's Pod, or else the server's address.
    pub(in crate::report) name: String,
    container: String,
    pub(in crate::report) used_memory: Option<u64>,
    used_memory_peak: Option<u64>,
    used_memory_rss: Option<u64>,
    pub(in crate::report) maxmemory: Option<u64>,
    /// The memory limit of the server's container.
    limit: Option<u64>,
}

impl SavedAudit {
    /// Builds the audit section of a saved report; `None` unless `report` comes from an audit.
    pub(super) fn new(report: &RunReport) -> Option<Self> {
        let mut saved = Self {
            cluster: report.cluster.clone(),
            namespace: report.namespace.clone(),
            rules: report.triage.as_ref()?.rules.clone(),
            servers: None,
            risks: Vec::new(),
            incidents: Vec::new(),
            verdicts: Vec::new(),
            running_servers: Vec::new(),
            next_steps: report.triage.as_ref()?.steps.clone(),
        };
        for (reported, assessed) in report.list_workloads_with_risk() {
            let workload = &reported.workload;
            let component = reported.component.clone();
            for server in list_servers_reporting_maxmemory(workload) {
                let info = &server.answers.info;
                saved.running_servers.push(RunningServer {
                    workload: workload.object.clone(),
                    component: component.clone(),
                    name: server.name.clone(),
                    container: server.container.clone(),
                    used_memory: info.number("used_memory"),
                    used_memory_peak: info.number("used_memory_peak"),
                    used_memory_rss: info.number("used_memory_rss"),
                    maxmemory: info.number("maxmemory"),
                    limit: find_server_memory_limit(workload, server),
                });
            }
            saved.incidents.extend(assessed.incidents.iter().cloned());
            saved.verdicts.extend(assessed.verdict.clone());
            saved.risks.push(SavedRisk {
                workload: workload.object.clone(),
                component,
                risk: assessed.risk,
                outgrows_memory: match assessed.growth {
                    DataGrowthOutlook::Bounded => OutgrowsMemory::NotKnownTo,
                    DataGrowthOutlook::BoundedUntilRestart(_) => OutgrowsMemory::AfterRestart,
                    _ => OutgrowsMemory::Now,
                },
                adopted: assessed.is_adopted,
                servers: Some(assessed.count_servers()),
                memory: Some(assessed.memory_problem.clone()).filter(|memory| !memory.is_empty()),
            });
        }
        saved.sum_servers();
        Some(saved)
    }

    pub(super) fn sum_servers(&mut self) {
        self.servers = self.risks.iter().map(|risk| risk.servers).sum();
    }
}
