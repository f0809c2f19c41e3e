//! Narrows saved reports to some namespaces or labels, so that every format shows one team's part.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::audit::SavedAudit;
use super::{SavedReport, SavedSummary, SavedWorkload};
use crate::kubernetes::ObjectRef;
use crate::policy::Labels;

/// The workloads to keep.
pub(crate) struct Selection<'a> {
    /// Empty for all.
    pub(crate) namespaces: &'a [String],
    /// The test of a workload's labels, which lie over those of its Namespace.
    pub(crate) has_labels: &'a dyn Fn(&Labels) -> bool,
    /// The same conditions for people.
    pub(crate) words: Vec<String>,
}

impl Selection<'_> {
    /// Narrows reports that come oldest first. The newest labels decide, so that a new owner makes no finding new.
    pub(crate) fn narrow(&self, reports: &mut [SavedReport]) {
        let mut namespaces = BTreeMap::new();
        for report in &*reports {
            namespaces.extend(report.sections.namespace_labels.clone());
        }
        let mut decided = HashMap::new();
        for report in reports.iter_mut().rev() {
            let mut chosen = Vec::with_capacity(report.workloads.len());
            for workload in &report.workloads {
                let later = decided.get(&identify(workload)).copied();
                chosen.push(later.unwrap_or_else(|| self.matches(&namespaces, &workload.object, &workload.labels)));
            }
            let mut objects: HashMap<ObjectRef, bool> = HashMap::new();
            for (workload, is_chosen) in report.workloads.iter().zip(&chosen) {
                decided.insert(identify(workload), *is_chosen);
                *objects.entry(workload.object.clone()).or_default() |= is_chosen;
            }
            // An exception or a change may name a workload that is gone.
            let keeps = |object: &ObjectRef| match objects.get(object) {
                Some(is_chosen) => *is_chosen,
                None => self.matches(&namespaces, object, &Labels::new()),
            };
            report.keep_findings(&chosen, &keeps);
            report.keep_workloads(&chosen);
            report.keep_sections(&keeps);
            report.sections.selection.extend(self.words.iter().cloned());
        }
    }

    fn matches(&self, namespaces: &BTreeMap<String, Labels>, object: &ObjectRef, own: &Labels) -> bool {
        let mut labels = namespaces.get(&object.namespace).cloned().unwrap_or_default();
        labels.extend(own.clone());
        (self.namespaces.is_empty() || self.namespaces.contains(&object.namespace)) && (self.has_labels)(&labels)
    }
}

/// Returns the same key for a workload in each report.
fn identify(workload: &SavedWorkload) -> (String, Option<String>) {
    (workload.title(), workload.file.clone())
}

impl SavedReport {
    /// `chosen` has an entry for each workload.
    fn keep_findings(&mut self, chosen: &[bool], keeps: &dyn Fn(&ObjectRef) -> bool) {
        let groups = self.group_findings();
        let mut kept = groups.others;
        kept.retain(|finding| keeps(&finding.workload));
        for ((_, findings), is_chosen) in groups.workloads.into_iter().zip(chosen) {
            if *is_chosen {
                kept.extend(findings);
            }
        }
        kept.sort_by_key(|finding| finding.position);
        let countings = kept.iter().map(|finding| self.find_counting(finding)).collect();
        let links = self.narrow_links(&kept.iter().map(|finding| finding.position).collect::<Vec<_>>());
        self.findings = kept.iter().map(|finding| finding.item.clone()).collect();
        self.countings = countings;
        self.counted_with = links;
        self.unsaved.clear();

        let SavedSummary { objects, not_judged, unreadable, .. } = self.summary;
        self.summary = SavedSummary { objects, not_judged, unreadable, ..SavedSummary::of_findings(&self.findings) };
        let fingerprints: HashSet<&String> = self.findings.iter().map(|finding| &finding.fingerprint).collect();
        self.sections.advisory.retain(|fingerprint| fingerprints.contains(fingerprint));
        if let Some(gaps) = &mut self.sections.gaps {
            let files: HashSet<_> =
                self.findings.iter().map(|one| (one.fingerprint.clone(), one.workload_file.clone())).collect();
            gaps.retain(|gap| files.contains(&(gap.fingerprint.clone(), gap.workload_file.clone())));
        }
    }

    fn keep_workloads(&mut self, chosen: &[bool]) {
        let mut positions = HashMap::new();
        let mut with_others = BTreeSet::new();
        for (position, workload) in std::mem::take(&mut self.workloads).into_iter().enumerate() {
            if chosen.get(position) == Some(&true) {
                positions.insert(position, self.workloads.len());
                self.workloads.push(workload);
            } else {
                with_others.insert(workload.object.namespace);
            }
        }
        self.summary.workloads = self.workloads.len();
        for mut snapshot in std::mem::take(&mut self.sections.snapshots) {
            if let Some(position) = positions.get(&snapshot.workload) {
                snapshot.workload = *position;
                self.sections.snapshots.push(snapshot);
            }
        }
        // A sum over a namespace or the nodes can't be split among its workloads.
        if let Some(sums) = &mut self.sections.namespaces {
            sums.retain(|sum| !with_others.contains(&sum.namespace));
        }
        if !with_others.is_empty() {
            self.sections.nodes = None;
        }
    }

    fn keep_sections(&mut self, keeps: &dyn Fn(&ObjectRef) -> bool) {
        let namespaces: BTreeSet<&String> = self.workloads.iter().map(|workload| &workload.object.namespace).collect();
        if let Some(rollouts) = &mut self.rollouts {
            rollouts.retain(|rollout| keeps(&rollout.workload));
        }
        self.repairs.retain(|repair| keeps(&repair.workload));
        let sections = &mut self.sections;
        sections.adoptable.retain(|adoptable| keeps(&adoptable.workload));
        if let Some(refusals) = &mut sections.refusals {
            refusals.retain(|refusal| keeps(&refusal.workload));
        }
        sections.lowered_requests.retain(keeps);
        sections.side_effects.retain(|effects| keeps(&effects.workload));
        sections.namespace_labels.retain(|name, _| namespaces.contains(name));
        sections.excluded_namespaces.retain(|excluded| namespaces.contains(&excluded.namespace));
        sections.namespace_modes.retain(|mode| namespaces.contains(&mode.namespace));
        for mode in &mut sections.namespace_modes {
            mode.denied.retain(keeps);
        }
        if let Some(comparison) = &mut sections.comparison {
            comparison.changes.retain(|change| keeps(&change.workload));
        }
        if let Some(audit) = &mut sections.audit {
            keep_audited(audit, &self.workloads, keeps);
        }
    }
}

fn keep_audited(audit: &mut SavedAudit, workloads: &[SavedWorkload], keeps: &dyn Fn(&ObjectRef) -> bool) {
    audit.risks.retain(|risk| keeps(&risk.workload));
    audit.incidents.retain(|incident| keeps(&incident.workload));
    audit.running_servers.retain(|server| keeps(&server.workload));
    audit.verdicts.retain(|verdict| workloads.iter().any(|workload| workload.runs_as(&verdict.workload)));
    // The command of a shared step would reach the workloads of others.
    audit.next_steps.retain(|step| step.workloads.iter().all(keeps));
}
