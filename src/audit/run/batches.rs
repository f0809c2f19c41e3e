//! Judges the workloads of an audit a batch at a time, and collects what the report needs of each.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::clues::{IncidentCauseSearch, list_incidents_to_investigate};
use super::forecast::add_forecast_to_report;
use super::session::{ClusterSession, gather_outage_evidence};
use super::verdicts::{add_diagnosis_as_incident, diagnose_proxies_of_workload};
use crate::audit::late_maxmemory::add_late_maxmemory_incident;
use crate::audit::memory_plan::{find_doubt, plan_memory};
use crate::audit::restarts::list_pods_with_unexplained_restarts;
use crate::audit::{RedisPodIndex, read_workload_histories};
use crate::check::{SourceDetail, add_workloads_to_report};
use crate::cluster::ReadError;
use crate::diagnosis::ServerSetVerdict;
use crate::impact::NamespaceMode;
use crate::kubernetes::ObjectRef;
use crate::kubernetes::capacity::NodeMemory;
use crate::manifests::{ManifestSet, ManifestWorkload, judge_workloads};
use crate::policy::{InstalledWebhookSettings, Mode, Policies, ShownAdvice, WebhookNamespaceSelectors};
use crate::report::{MAX_WORKLOADS_IN_FULL, RunReport, WorkloadHistory};
use crate::workload::Workload;

/// The inputs of one audit, other than the cluster's objects.
pub(crate) struct AuditRun<'a> {
    pub(crate) policies: &'a Policies,
    /// The policies under which the next rollouts and creates are predicted.
    pub(crate) forecast_policies: &'a Policies,
    pub(crate) installed: Option<&'a InstalledWebhookSettings>,
    /// True if the report lists each namespace's mode, and the workloads in it that the `enforced` policies would deny.
    pub(crate) lists_namespace_modes: bool,
    /// True if all workloads are judged in one batch, because names or addresses must be searched among all of them.
    pub(crate) is_one_batch: bool,
    pub(crate) reads_logs: bool,
    /// The advice to show for a large batch without incidents, for which the text report prints only a table.
    pub(crate) advice_for_large_batches: ShownAdvice,
    pub(crate) reach: &'a WebhookNamespaceSelectors,
    pub(crate) nodes: Option<NodeMemory>,
    pub(crate) pods: RedisPodIndex,
    /// The connection to the cluster; `None` if a cluster dump is audited.
    pub(crate) session: Option<ClusterSession>,
    pub(crate) now: Option<Timestamp>,
}

impl AuditRun<'_> {
    /// Returns true if the webhook patches the rollouts of a namespace; `None` if a dump does not show that.
    fn is_enforced_in(&self, namespace: &str) -> Option<bool> {
        if self.reach.explain_why_webhook_skips_namespace(self.policies, namespace).is_some() {
            return Some(false);
        }
        match NamespaceMode::find_mode(self.policies, self.installed, namespace) {
            None if self.session.is_none() => None,
            mode => Some(mode == Some(Mode::Enforce)),
        }
    }
}

/// The outcome of querying running servers.
#[derive(Default)]
pub(crate) struct LiveQueryResults {
    /// The servers that were queried at an address and belong to no Kubernetes workload.
    pub(crate) servers_without_workload: Vec<Workload>,
    pub(crate) verdicts: BTreeMap<ObjectRef, ServerSetVerdict>,
}

/// The results of the batches so far.
#[derive(Default)]
pub(super) struct AuditResults {
    pub(super) report: RunReport,
    /// The incident history of each workload in `report`, in the same order.
    pub(super) histories: Vec<WorkloadHistory>,
    /// The servers that were queried at an address, and have no workload.
    pub(super) servers_without_workload: Vec<(Workload, WorkloadHistory)>,
    pub(super) cause_search: IncidentCauseSearch,
    pub(super) events_error: Option<ReadError>,
    /// The time at which a dump was saved, as the first batch found it.
    pub(super) dump_time: Option<Timestamp>,
}

impl AuditResults {
    pub(super) fn add_incident_histories(
        &mut self,
        inputs: &AuditRun,
        set: &ManifestSet,
        workloads: &[ManifestWorkload],
        queried: LiveQueryResults,
    ) {
        let LiveQueryResults { servers_without_workload: alone, mut verdicts } = queried;
        let session = inputs.session.as_ref();
        let mut evidence = gather_outage_evidence(session, set, workloads, self.dump_time);
        self.dump_time = evidence.dump_time;
        if let Some(ClusterSession { runtime, reader }) = session {
            let restarted = list_pods_with_unexplained_restarts(workloads, &inputs.pods, evidence.now);
            runtime.block_on(evidence.read_events_of_objects(reader, restarted));
        }
        let mut histories = read_workload_histories(workloads, &inputs.pods, &evidence, inputs.now);
        for (workload, history) in workloads.iter().zip(&mut histories) {
            let proxy = diagnose_proxies_of_workload(workload, session, evidence.now);
            let mut verdict = verdicts.remove(&workload.workload.object);
            for diagnosis in proxy.iter().chain(verdict.iter().map(|verdict| &verdict.diagnosis)) {
                add_diagnosis_as_incident(history, workload.name(), workload.operator_generated_name(), diagnosis);
            }
            if let (Some(verdict), Some(proxy)) = (&mut verdict, &proxy) {
                verdict.replace_diagnosis_if_worse(proxy);
            }
            history.verdict = verdict;
            let is_enforced = inputs.is_enforced_in(&workload.name().namespace);
            let late_start = workload.read_late_start(inputs.policies);
            let pods = inputs.pods.list_pods_of_workload(&workload.workload.object);
            if late_start.is_some() {
                add_late_maxmemory_incident(&mut history.incidents, workload, &pods);
            }
            history.memory_plan = plan_memory(workload, history, &pods, inputs.policies, is_enforced, late_start);
            history.memory_plan.doubt = find_doubt(workload, &inputs.pods, inputs.policies);
        }
        self.cause_search.add_causes_to_incidents(
            list_incidents_to_investigate(workloads, &mut histories, &inputs.pods),
            session,
            &mut evidence,
        );
        self.histories.extend(histories);
        for server in alone {
            let mut history = WorkloadHistory::default();
            if let Some(verdict) = verdicts.remove(&server.object) {
                add_diagnosis_as_incident(&mut history, &server.object, None, &verdict.diagnosis);
                history.verdict = Some(verdict);
            }
            self.servers_without_workload.push((server, history));
        }
        if self.events_error.is_none() {
            self.events_error = evidence.events_error;
        }
    }

    /// Judges the workloads, and adds their findings and their predicted rollouts to the report.
    pub(super) fn add_findings_and_forecast(
        &mut self,
        inputs: &AuditRun,
        set: &ManifestSet,
        workloads: Vec<ManifestWorkload>,
    ) {
        let AuditRun { policies, forecast_policies, reach, nodes, .. } = *inputs;
        let is_fleet = workloads.iter().filter(|workload| workload.is_plain_or_first_component()).count()
            > MAX_WORKLOADS_IN_FULL
            && self.histories.iter().rev().take(workloads.len()).all(|history| history.incidents.is_empty());
        let shown = if is_fleet { inputs.advice_for_large_batches } else { ShownAdvice::All };
        add_forecast_to_report(
            &mut self.report,
            forecast_policies,
            reach,
            nodes,
            (set, &inputs.pods),
            &workloads,
            shown,
        );
        let decisions = judge_workloads(&policies.with_advice_computed_for(shown), &workloads);
        add_workloads_to_report(&mut self.report, workloads, decisions, policies, SourceDetail::Places);
    }

    /// Puts the results of several batches into the order in which the objects were read.
    pub(super) fn sort_in_input_order(&mut self, set: &ManifestSet) {
        let mut workloads: Vec<_> = self.report.workloads.drain(..).zip(self.histories.drain(..)).collect();
        workloads.sort_by_cached_key(|(reported, _)| set.find_first_document_id(&reported.workload.object));
        (self.report.workloads, self.histories) = workloads.into_iter().unzip();
        self.report.rollouts.sort_by_cached_key(|rollout| set.find_first_document_id(&rollout.workload));
        if let Some(refusals) = &mut self.report.refusals {
            refusals.sort_by_cached_key(|refusal| set.find_first_document_id(&refusal.workload));
        }
        self.report.namespaces.sort_by(|memory, other| memory.namespace.cmp(&other.namespace));
    }

    /// Records in the report the number of objects read and the objects that were not judged.
    pub(super) fn record_totals_in_report(&mut self, set: &ManifestSet) {
        self.report.objects = set.object_count + self.servers_without_workload.len();
        self.report.add_unjudged_inputs(set.list_unjudged_objects());
    }
}
