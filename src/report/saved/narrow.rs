//! Filters saved reports by namespaces or labels, so that every output format shows only one team's workloads.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::audit::SavedAudit;
use super::{SavedReport, SavedWorkload};
use crate::kubernetes::ObjectRef;
use crate::policy::Labels;
use crate::report::checked::format_workload_title;

/// The conditions that a workload must meet to stay in a filtered report.
pub(crate) struct WorkloadSelection<'a> {
    /// The namespaces to keep; empty to keep all namespaces.
    pub(crate) namespaces: &'a [String],
    /// The predicate on a workload's labels, which are merged over the labels of its Namespace.
    pub(crate) matches_labels: &'a dyn Fn(&Labels) -> bool,
    /// The namespace and label conditions as human-readable text.
    pub(crate) descriptions: Vec<String>,
}

impl WorkloadSelection<'_> {
    /// Removes the unselected workloads from `reports`, which come oldest first. A workload's newest labels decide for
    /// all reports, so that its findings do not look new when it moves to another team.
    pub(crate) fn filter_reports(&self, reports: &mut [SavedReport]) {
        let mut namespaces = BTreeMap::new();
        for report in &*reports {
            namespaces.extend(report.sections.namespace_labels.clone());
        }
        let mut decisions = HashMap::new();
        // An earlier report may lack the namespace that an Argo CD Application gives a workload.
        let mut selected_without_namespace = HashSet::new();
        for report in reports.iter_mut().rev() {
            let mut selected = Vec::with_capacity(report.workloads.len());
            for workload in &report.workloads {
                let key = workload_title_and_file(workload);
                let later_decision =
                    if selected_without_namespace.contains(&key) { Some(true) } else { decisions.get(&key).copied() };
                selected.push(
                    later_decision
                        .unwrap_or_else(|| self.matches_workload(&namespaces, &workload.object, &workload.labels)),
                );
            }
            let mut objects: HashMap<ObjectRef, bool> = HashMap::new();
            for (workload, is_selected) in report.workloads.iter().zip(&selected) {
                decisions.insert(workload_title_and_file(workload), *is_selected);
                if *is_selected && workload.file.is_some() && !workload.object.namespace.is_empty() {
                    let bare = ObjectRef { namespace: String::new(), ..workload.object.clone() };
                    let title = format_workload_title(&bare, workload.component_name());
                    selected_without_namespace.insert((title, workload.file.clone()));
                }
                *objects.entry(workload.object.clone()).or_default() |= is_selected;
            }
            // An exception or a change may name a workload that is gone.
            let should_keep = |object: &ObjectRef| match objects.get(object) {
                Some(is_selected) => *is_selected,
                None => self.matches_workload(&namespaces, object, &Labels::new()),
            };
            report.retain_selected_findings(&selected, &should_keep);
            report.retain_selected_workloads(&selected);
            report.retain_selected_section_entries(&should_keep);
            report.sections.selection.extend(self.descriptions.iter().cloned());
        }
    }

    fn matches_workload(
        &self,
        namespace_labels: &BTreeMap<String, Labels>,
        object: &ObjectRef,
        workload_labels: &Labels,
    ) -> bool {
        let mut labels = namespace_labels.get(&object.namespace).cloned().unwrap_or_default();
        labels.extend(workload_labels.clone());
        (self.namespaces.is_empty() || self.namespaces.contains(&object.namespace)) && (self.matches_labels)(&labels)
    }
}

/// Returns the key that identifies a workload across reports: its title and its file.
fn workload_title_and_file(workload: &SavedWorkload) -> (String, Option<String>) {
    (workload.display_name(), workload.file.clone())
}

impl SavedReport {
    /// Removes the findings of unselected workloads. `selected` has one flag for each workload of the report.
    fn retain_selected_findings(&mut self, selected: &[bool], should_keep: &dyn Fn(&ObjectRef) -> bool) {
        let groups = self.group_findings_by_workload();
        let mut kept = groups.others;
        kept.retain(|finding| should_keep(&finding.workload));
        for ((_, findings), is_selected) in groups.workloads.into_iter().zip(selected) {
            if *is_selected {
                kept.extend(findings);
            }
        }
        kept.sort_by_key(|finding| finding.position);
        let positions: Vec<usize> = kept.iter().map(|finding| finding.position).collect();
        self.findings = self.select_findings(&positions);
        self.recount_findings();
        let fingerprints: HashSet<&String> = self.findings.iter().map(|finding| &finding.fingerprint).collect();
        self.sections.advisory.retain(|fingerprint| fingerprints.contains(fingerprint));
        if let Some(gaps) = &mut self.sections.gaps {
            let files: HashSet<_> = self
                .findings
                .iter()
                .map(|finding| (finding.fingerprint.clone(), finding.workload_file.clone()))
                .collect();
            gaps.retain(|gap| files.contains(&(gap.fingerprint.clone(), gap.workload_file.clone())));
        }
    }

    fn retain_selected_workloads(&mut self, selected: &[bool]) {
        let mut positions = HashMap::new();
        let mut split_namespaces = BTreeSet::new();
        for (position, workload) in std::mem::take(&mut self.workloads).into_iter().enumerate() {
            if selected.get(position) == Some(&true) {
                positions.insert(position, self.workloads.len());
                self.workloads.push(workload);
            } else {
                split_namespaces.insert(workload.object.namespace);
            }
        }
        self.summary.workloads = self.workloads.len();
        for mut snapshot in std::mem::take(&mut self.sections.snapshots) {
            if let Some(position) = positions.get(&snapshot.workload) {
                snapshot.workload = *position;
                self.sections.snapshots.push(snapshot);
            }
        }
        // A memory total for a namespace or for the nodes can't be split by workload, so a total that includes a
        // removed workload is dropped.
        if let Some(sums) = &mut self.sections.namespaces {
            sums.retain(|sum| !split_namespaces.contains(&sum.namespace));
        }
        if !split_namespaces.is_empty() {
            self.sections.nodes = None;
        }
    }

    fn retain_selected_section_entries(&mut self, should_keep: &dyn Fn(&ObjectRef) -> bool) {
        let namespaces: BTreeSet<&String> = self.workloads.iter().map(|workload| &workload.object.namespace).collect();
        if let Some(rollouts) = &mut self.rollouts {
            rollouts.retain(|rollout| should_keep(&rollout.workload));
        }
        self.repairs.retain(|repair| should_keep(&repair.workload));
        let sections = &mut self.sections;
        sections.adoptable.retain(|adoptable| should_keep(&adoptable.workload));
        if let Some(refusals) = &mut sections.refusals {
            refusals.retain(|refusal| should_keep(&refusal.workload));
        }
        sections.lowered_requests.retain(should_keep);
        sections.side_effects.retain(|effects| should_keep(&effects.workload));
        sections.namespace_labels.retain(|name, _| namespaces.contains(name));
        sections.excluded_namespaces.retain(|excluded| namespaces.contains(&excluded.namespace));
        sections.namespace_modes.retain(|mode| namespaces.contains(&mode.namespace));
        for mode in &mut sections.namespace_modes {
            mode.denied.retain(should_keep);
        }
        if let Some(comparison) = &mut sections.comparison {
            comparison.changes.retain(|change| should_keep(&change.workload));
        }
        if let Some(audit) = &mut sections.audit {
            retain_selected_audit_entries(audit, &self.workloads, should_keep);
        }
    }
}

fn retain_selected_audit_entries(
    audit: &mut SavedAudit,
    workloads: &[SavedWorkload],
    should_keep: &dyn Fn(&ObjectRef) -> bool,
) {
    audit.risks.retain(|risk| should_keep(&risk.workload));
    audit.sum_servers();
    audit.incidents.retain(|incident| should_keep(&incident.workload));
    audit.running_servers.retain(|server| should_keep(&server.workload));
    let mut by_name: HashMap<(&str, &str), Vec<&SavedWorkload>> = HashMap::new();
    for workload in workloads {
        by_name.entry(workload.deployed_name()).or_default().push(workload);
    }
    audit.verdicts.retain(|verdict| {
        let named = by_name.get(&(verdict.workload.namespace.as_str(), verdict.workload.name.as_str()));
        named.is_some_and(|named| named.iter().any(|workload| workload.is_deployed_as(&verdict.workload)))
    });
    // A next step that also covers removed workloads is dropped, since its command would act on them too.
    audit.next_steps.retain(|step| step.workloads.iter().all(should_keep));
}
