//! Recognises a workload that has a namespace in a later report and none in the earlier one. Reports before 0.11 lack
//! the namespace that an Argo CD Application gives, and a fingerprint includes the namespace.

use std::collections::{HashMap, HashSet};

use super::pairing::{WorkloadAndFile, count_occurrences, list_workloads, split_path, workload_and_file_of};
use super::saved::{SavedFinding, SavedReport};
use crate::kubernetes::ObjectRef;

/// Gives the workloads and findings of the later report the identity that they had in the earlier one.
#[derive(Default)]
pub(super) struct GainedNamespaces<'a> {
    /// Maps each workload that gained a namespace to itself in the earlier report.
    workloads: HashMap<WorkloadAndFile<'a>, WorkloadAndFile<'a>>,
    /// The fingerprints of the earlier report, by workload, rule and subject.
    fingerprints: HashMap<(WorkloadAndFile<'a>, &'a str, &'a str), &'a str>,
}

impl<'a> GainedNamespaces<'a> {
    #[expect(clippy::iter_over_hash_type, reason = "the loops only fill maps")]
    pub(super) fn new(old: &'a SavedReport, new: &'a SavedReport) -> Self {
        let (before, after) = (count_occurrences(list_workloads(old)), count_occurrences(list_workloads(new)));
        // A file that several overlays share is listed once for each, and only some of them may gain a namespace.
        let mut without_namespace = HashMap::new();
        for (&(object, file), count) in &before {
            if object.namespace.is_empty() && file.is_some() {
                without_namespace.insert((object.clone(), split_path(file)), ((object, file), *count));
            }
        }
        for (&(object, file), count) in after.iter().filter(|((object, _), _)| object.namespace.is_empty()) {
            if let Some((_, missing)) = without_namespace.get_mut(&(object.clone(), split_path(file))) {
                *missing = missing.saturating_sub(*count);
            }
        }
        without_namespace.retain(|_, (_, missing)| *missing > 0);
        let mut gained = Self::default();
        if without_namespace.is_empty() {
            return gained;
        }
        let known: HashSet<_> = before.keys().map(|(object, file)| (*object, split_path(*file))).collect();
        for &(object, file) in after.keys() {
            let bare = ObjectRef { namespace: String::new(), ..object.clone() };
            if !known.contains(&(object, split_path(file)))
                && let Some((earlier, _)) = without_namespace.get(&(bare, split_path(file)))
            {
                gained.workloads.insert((object, file), *earlier);
            }
        }
        for finding in &old.findings {
            let key = (workload_and_file_of(finding), finding.rule.as_str(), finding.subject.as_str());
            gained.fingerprints.insert(key, finding.fingerprint.as_str());
        }
        gained
    }

    /// Returns a workload of the later report without the namespace that it gained.
    pub(super) fn workload(&self, later: WorkloadAndFile<'a>) -> WorkloadAndFile<'a> {
        self.workloads.get(&later).map_or(later, |(object, _)| (*object, later.1))
    }

    /// Returns the fingerprint by which the earlier report knows a finding of the later one.
    pub(super) fn fingerprint(&self, later: &'a SavedFinding) -> &'a str {
        let Some(earlier) = self.workloads.get(&workload_and_file_of(later)) else { return &later.fingerprint };
        let key = (*earlier, later.rule.as_str(), later.subject.as_str());
        self.fingerprints.get(&key).copied().unwrap_or(&later.fingerprint)
    }
}
