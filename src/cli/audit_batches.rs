//! Judges the workloads of an audit a batch at a time, and collects what the report needs of each.

use jiff::Timestamp;

use super::args::cluster::Session;
use super::args::diagnostics::print_diagnostics;
use super::forecast::{Forecast, find_denied, predict_rollouts};
use super::judged::{Detail, add_decisions};
use super::outages::{gather_evidence, note_unread_events};
use super::purposes::note_older_ruleset;
use crate::audit::{Pods, read_histories};
use crate::cluster::ReadError;
use crate::kubernetes::ObjectRef;
use crate::kubernetes::capacity::NodeMemory;
use crate::manifests::{ManifestSet, ManifestWorkload, find_labels_to_give, judge_workloads};
use crate::policy::{Policies, Reach};
use crate::report::{History, RunReport};
use crate::workload::Workload;
use crate::yaml::Diagnostic;

/// The inputs that all batches share.
pub(super) struct BatchInputs<'a> {
    pub(super) policies: &'a Policies,
    /// The policies of the forecast.
    pub(super) enforced: &'a Policies,
    /// True if the denials under `enforced` are shown, and differ from those under `policies`.
    pub(super) judges_again: bool,
    pub(super) reach: &'a Reach,
    pub(super) nodes: Option<NodeMemory>,
    pub(super) pods: Pods,
    /// `None` for a dump.
    pub(super) session: Option<Session>,
    pub(super) now: Option<Timestamp>,
}

/// The results of the batches so far.
#[derive(Default)]
pub(super) struct Audited {
    pub(super) report: RunReport,
    /// One for each workload of the report.
    pub(super) histories: Vec<History>,
    /// The workloads that could not be created under `enforced`, if they were judged again.
    pub(super) denied: Option<Vec<ObjectRef>>,
    /// The servers that were queried at an address, and have no workload.
    pub(super) alone: Vec<Workload>,
    events_error: Option<ReadError>,
}

impl Audited {
    pub(super) fn add_histories(&mut self, inputs: &BatchInputs, set: &ManifestSet, workloads: &[ManifestWorkload]) {
        let evidence = gather_evidence(inputs.session.as_ref(), set, workloads);
        self.histories.extend(read_histories(workloads, &inputs.pods, &evidence, inputs.now));
        if self.events_error.is_none() {
            self.events_error = evidence.events_error;
        }
    }

    /// Adds the findings of workloads, and their next rollouts.
    pub(super) fn add_findings(&mut self, inputs: &BatchInputs, set: &ManifestSet, workloads: Vec<ManifestWorkload>) {
        let BatchInputs { policies, enforced, reach, nodes, .. } = *inputs;
        let unknown: Vec<Diagnostic> = workloads.iter().flat_map(ManifestWorkload::unknown_rules).collect();
        print_diagnostics(&unknown);
        print_diagnostics(&find_labels_to_give(policies, &workloads));
        Forecast::new(predict_rollouts(enforced, reach, &workloads), set, nodes).add_to(&mut self.report);
        if inputs.judges_again {
            self.denied.get_or_insert_default().extend(find_denied(&self.report, enforced, &workloads));
        }
        let decisions = judge_workloads(policies, &workloads);
        add_decisions(&mut self.report, workloads, decisions, policies, Detail::Places);
    }

    /// Puts the results of several batches into the order in which the objects were read.
    pub(super) fn restore_order(&mut self, set: &ManifestSet) {
        let mut workloads: Vec<_> = self.report.workloads.drain(..).zip(self.histories.drain(..)).collect();
        workloads.sort_by_cached_key(|(reported, _)| set.find_position(&reported.workload.object));
        (self.report.workloads, self.histories) = workloads.into_iter().unzip();
        self.report.rollouts.sort_by_cached_key(|rollout| set.find_position(&rollout.workload));
        self.report.namespaces.sort_by(|one, other| one.namespace.cmp(&other.namespace));
    }

    /// Adds to the report how many objects were read, and which were not judged.
    pub(super) fn count_objects(&mut self, set: &ManifestSet, policies: &Policies) {
        self.report.objects = set.objects + self.alone.len();
        self.report.add_unjudged(set.list_passed_over());
        self.report.ruleset = policies.newest_ruleset();
    }

    /// Prints the notes that each batch would repeat.
    pub(super) fn print_notes(&self) {
        if let Some(error) = &self.events_error {
            note_unread_events(error);
        }
        if self.report.has_idle_purpose {
            note_older_ruleset();
        }
    }
}
