//! The steps of one audit, from the objects that were read to its report.

mod batches;
mod clues;
mod forecast;
mod repairs;
mod session;
mod verdicts;

pub(crate) use self::batches::{AuditRun, Queried};
pub(crate) use self::repairs::try_fixes;
pub(crate) use self::session::Session;

use self::batches::Audited;
use self::forecast::list_namespace_modes;
use crate::check::{check_exceptions, report_server};
use crate::cluster::ReadError;
use crate::manifests::{ManifestSet, ManifestWorkload, find_labels_to_give};
use crate::report::{History, RunReport};
use crate::yaml::Diagnostic;

/// The steps of an audit that the CLI command implements.
pub(crate) trait AuditCommand {
    type Error;

    /// Keeps only the workloads that the user selected. This runs after all are read, because Sentinels in one
    /// namespace may monitor the servers of another.
    fn select(&self, workloads: &mut Vec<ManifestWorkload>) -> Result<(), Self::Error>;

    /// Queries the running Redis servers, if the user asked for that, and adds their replies to the workloads.
    fn query(&self, workloads: &mut [ManifestWorkload]) -> Result<Queried, Self::Error>;

    fn print(&self, notes: &[Diagnostic]);
}

impl AuditRun<'_> {
    /// Runs the audit. Returns the report, and the incident history of each of its workloads.
    pub(crate) fn report<C: AuditCommand>(
        self,
        set: ManifestSet,
        command: &C,
    ) -> Result<(RunReport, Vec<History>), C::Error> {
        let Audited { mut report, mut histories, alone, events_error, cause_search: inquiry } =
            self.judge(set, command)?;
        if let Some(error) = events_error {
            let message =
                format!("events can't be read, so a workload without ready Pods may lack its reason: {error}");
            command.print(&[Diagnostic { message, ..Diagnostic::default() }]);
        }
        if let Some(error) = inquiry.logs_error {
            let message = match error {
                ReadError::Forbidden => {
                    "logs are forbidden; `plimsoll generate rbac --logs` prints the rights".to_owned()
                }
                error => format!("a log can't be read: {error}"),
            };
            command.print(&[Diagnostic { message, ..Diagnostic::default() }]);
        }
        for (server, history) in alone {
            histories.push(history);
            report.workloads.push(report_server(server, self.policies));
        }
        report.nodes = self.nodes;
        report.exceptions = check_exceptions(self.policies, &report);
        report.find_excluded(self.policies, self.reach);
        for workload in &mut report.workloads {
            if report.excluded.contains_key(&workload.workload.object.namespace) {
                for finding in &mut workload.findings {
                    finding.weighed.lower_action_to_audit();
                }
            }
        }
        if self.lists_modes {
            report.namespace_modes = list_namespace_modes(self.enforced, self.installed, &report);
        }
        report.find_restarts();
        Ok((report, histories))
    }

    /// Judges the workloads one batch at a time. Takes `set` by value, so that its memory is freed afterwards.
    fn judge<C: AuditCommand>(&self, mut set: ManifestSet, command: &C) -> Result<Audited, C::Error> {
        let batches = if self.is_one_batch { vec![set.as_one_batch()] } else { set.split_into_batches(self.policies) };
        let mut audited = Audited::default();
        audited.inquiry.reads_logs = self.reads_logs;
        for batch in &batches {
            let mut workloads = set.workloads_of(batch, self.policies);
            command.select(&mut workloads)?;
            let queried = command.query(&mut workloads)?;
            audited.add_histories(self, &set, &workloads, queried);
            let unknown: Vec<Diagnostic> = workloads.iter().flat_map(ManifestWorkload::unknown_rules).collect();
            command.print(&unknown);
            command.print(&find_labels_to_give(self.policies, &workloads));
            audited.add_findings(self, &set, workloads);
            set.forget_trees();
        }
        if batches.len() > 1 {
            audited.restore_order(&set);
        }
        audited.count_objects(&set, self.policies);
        Ok(audited)
    }
}
