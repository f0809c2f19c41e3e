//! The workloads and findings of a run's report, each with all that is known of it.

use std::collections::BTreeMap;

use crate::engine::Judged;
use crate::rules::{Finding, UNKNOWN_FACT, Urgency};
use crate::workload::Workload;
use crate::yaml::Location;

/// A workload and what was found on it.
#[derive(Debug)]
pub(crate) struct CheckedWorkload {
    pub(crate) workload: Box<Workload>,
    pub(crate) labels: BTreeMap<String, String>,
    /// Its location, if it is in a file.
    pub(crate) spot: Option<Location>,
    /// Most severe first.
    pub(crate) findings: Vec<CheckedFinding>,
}

/// A finding and its location.
#[derive(Debug)]
pub(crate) struct CheckedFinding {
    /// The finding and what is done about it.
    pub(crate) judged: Judged,
    /// Its location, if it is in a file.
    pub(crate) spot: Option<Location>,
    /// The locations of its related places, in order.
    pub(crate) related: Vec<Option<Location>>,
    /// What its fix writes in files; nothing where it does more than replace values, and where nobody asked.
    pub(crate) edits: Vec<TextEdit>,
    /// Why its fix is refused, where an API server was asked.
    pub(crate) refused: Option<String>,
    /// Whether its fix restarts Pods that run.
    pub(crate) restarts: bool,
}

/// Another text in place of what is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TextEdit {
    /// What is replaced.
    pub location: Location,
    /// By what.
    pub text: String,
}

impl CheckedWorkload {
    /// Returns a workload that is in no file.
    pub(crate) fn new(workload: Box<Workload>, findings: Vec<CheckedFinding>) -> Self {
        Self { workload, labels: BTreeMap::new(), spot: None, findings }
    }

    /// Finds a finding that counts, and keeps the server from starting or from being reached.
    pub(super) fn find_fatal(&self) -> Option<&Finding> {
        let mut counted = self.findings.iter().filter(|found| found.counts()).map(|found| &found.judged.finding);
        counted.find(|finding| Urgency::of(&finding.rule, finding.severity) == Urgency::Fatal)
    }
}

impl CheckedFinding {
    /// Returns a finding whose places are in no file.
    pub(crate) fn new(judged: Judged) -> Self {
        let related = vec![None; judged.finding.related.len()];
        Self { judged, spot: None, related, edits: Vec::new(), refused: None, restarts: false }
    }

    /// Whether it counts for the exit code.
    pub(crate) fn counts(&self) -> bool {
        self.judged.suppressed_by.is_none()
    }

    /// Whether it says only that something could not be seen.
    pub(crate) fn is_unknown(&self) -> bool {
        self.judged.finding.rule == UNKNOWN_FACT
    }
}
