//! The steps of one audit, from the objects that were read to its report.

mod batches;
mod clues;
mod drift;
mod forecast;
mod repairs;
mod session;
mod verdicts;

pub(crate) use self::batches::{AuditRun, LiveQueryResults};
pub(crate) use self::repairs::dry_run_fixes;
pub(crate) use self::session::ClusterSession;

use self::batches::AuditResults;
use self::drift::describe_drifts;
use self::forecast::list_namespace_modes;
use crate::audit::dropped_values::add_dropped_values;
use crate::check::{judge_server_without_object, list_findings_on_exceptions};
use crate::cluster::ReadError;
use crate::engine::Drift;
use crate::manifests::{ManifestSet, ManifestWorkload, report_namespace_labels_missing_for_workloads};
use crate::report::{RunReport, WorkloadHistory};
use crate::yaml::Diagnostic;

/// The steps of an audit that the CLI command implements.
pub(crate) trait AuditCommand {
    type Error;

    /// Keeps only the workloads that the user selected. This runs after all are read, because Sentinels in one
    /// namespace may monitor the servers of another.
    fn retain_selected_workloads(&self, workloads: &mut Vec<ManifestWorkload>) -> Result<(), Self::Error>;

    /// Queries the running Redis servers, if the user asked for that, and adds their replies to the workloads.
    fn query_running_servers(&self, workloads: &mut [ManifestWorkload]) -> Result<LiveQueryResults, Self::Error>;

    fn print_diagnostics(&self, notes: &[Diagnostic]);
}

impl AuditRun<'_> {
    /// Runs the audit. Returns the report, and the incident history of each of its workloads.
    pub(crate) fn run_and_build_report<C: AuditCommand>(
        self,
        set: ManifestSet,
        command: &C,
    ) -> Result<(RunReport, Vec<WorkloadHistory>), C::Error> {
        let AuditResults {
            mut report,
            mut histories,
            servers_without_workload: alone,
            events_error,
            cause_search: inquiry,
            ..
        } = self.judge_in_batches(set, command)?;
        if let Some(error) = events_error {
            let message =
                format!("events can't be read, so a workload without ready Pods may lack its reason: {error}");
            command.print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
        }
        if let Some(error) = inquiry.logs_error {
            let message = match error {
                ReadError::Forbidden => {
                    "logs are forbidden; `plimsoll generate rbac --logs` prints the rights".to_owned()
                }
                error => format!("a log can't be read: {error}"),
            };
            command.print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
        }
        for (server, history) in alone {
            histories.push(history);
            report.workloads.push(judge_server_without_object(server, self.policies));
        }
        report.nodes = self.nodes;
        report.exceptions = list_findings_on_exceptions(self.policies, &report);
        report.record_excluded_namespaces(self.policies, self.reach);
        for workload in &mut report.workloads {
            if report.excluded.contains_key(&workload.workload.object.namespace) {
                for finding in &mut workload.findings {
                    finding.judged.cap_action_at_audit();
                }
            }
        }
        if self.lists_namespace_modes {
            report.namespace_modes = list_namespace_modes(self.forecast_policies, self.installed, &report);
        }
        report.flag_fixes_that_restart_pods();
        Ok((report, histories))
    }

    /// Judges the workloads one batch at a time. Takes `set` by value, so that its memory is freed afterwards.
    fn judge_in_batches<C: AuditCommand>(&self, mut set: ManifestSet, command: &C) -> Result<AuditResults, C::Error> {
        let batches = if self.is_one_batch {
            vec![set.collect_redis_candidates_into_one_batch()]
        } else {
            set.split_redis_candidates_into_namespace_batches(self.policies)
        };
        let mut audited = AuditResults::default();
        audited.cause_search.reads_logs = self.reads_logs;
        let mut drifts = Vec::new();
        for batch in &batches {
            let mut workloads = set.parse_redis_workloads_of_batch(batch, self.policies);
            command.retain_selected_workloads(&mut workloads)?;
            for workload in &mut workloads {
                add_dropped_values(workload, &self.pods, self.policies);
                if workload.is_plain_or_first_component() {
                    drifts.extend(
                        Drift::find(workload.written_object(), "").map(|drift| (workload.name().clone(), drift)),
                    );
                }
            }
            let queried = command.query_running_servers(&mut workloads)?;
            audited.add_incident_histories(self, &set, &workloads, queried);
            let unknown: Vec<Diagnostic> =
                workloads.iter().flat_map(ManifestWorkload::report_unknown_rules_in_ignore_annotation).collect();
            command.print_diagnostics(&unknown);
            command.print_diagnostics(&report_namespace_labels_missing_for_workloads(self.policies, &workloads));
            audited.add_findings_and_forecast(self, &set, workloads);
            set.free_json_that_can_be_parsed_again();
        }
        command.print_diagnostics(&describe_drifts(&drifts, self.session.as_ref()));
        if batches.len() > 1 {
            audited.sort_in_input_order(&set);
        }
        audited.record_totals_in_report(&set);
        Ok(audited)
    }
}
