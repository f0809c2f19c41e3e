//! Finds the planned changes that endanger a running server, so that the next plan omits them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::danger::Danger;
use super::finding_id::FindingId;
use super::left::{UnfixedFinding, list_first_steps};
use super::plan::{ObjectChangeByFix, PlannedFindingKey, PlannedFixes, to_planned_finding_key};
use super::restart::is_minor_fix;
use super::selection::FixSelection;
use super::server::DeployedServer;
use super::verdict::{
    EditVerdict, EditedWorkload, ReachedServers, add_reached_servers, flag_sentinels_restarting_with_servers,
    is_about_maxmemory, judge_changed_workloads,
};
use crate::change::{RandomFieldDetector, object_change_restarts_pods};
use crate::engine::FixTrust;
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload};
use crate::policy::Policies;
use crate::report::FirstStep;

/// Lists the fixes that `fix` withholds from the objects of `set`. It edits and renders no file.
pub(crate) fn list_withheld_fixes(set: &ManifestSet, policies: &Policies, selection: &FixSelection) -> Vec<FirstStep> {
    let mut plan = PlannedFixes::default();
    plan.apply_harmless_fixes(&mut set.clone_documents_and_origin(), policies, selection);
    list_first_steps(&plan.unfixed, &plan.withheld)
}

impl PlannedFixes {
    /// Reverts all earlier fixes, and applies the selected fixes. For deployed servers, it withholds the dangerous
    /// changes and plans again until the whole result is harmless.
    pub(super) fn apply_harmless_fixes(
        &mut self,
        set: &mut ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
    ) {
        loop {
            self.apply_fixes_until_stable(set, policies, selection);
            let count = self.withheld_as_harmful.len();
            if selection.protects_running_servers() && !self.changes.is_empty() {
                let culprits = self.find_dangerous_changes(set, policies, selection);
                self.withheld_as_harmful.extend(culprits);
            }
            if self.withheld_as_harmful.len() == count {
                break;
            }
        }
        if !selection.follows_advice && !selection.only_counts_fixes {
            self.list_awaited_advice(set, policies, selection);
        }
    }

    /// Adds to `unfixed` the advice that a withheld fix waits for, so that one command writes both.
    fn list_awaited_advice(&mut self, set: &ManifestSet, policies: &Policies, selection: &FixSelection) {
        let mut waiting: BTreeMap<DocumentId, Vec<&Danger>> = BTreeMap::new();
        for ((owner, ..), danger) in &self.withheld_as_harmful {
            if matches!(danger, Danger::SharesFolder | Danger::UndoesAofPrecaution | Danger::WaitsForMaxmemory) {
                waiting.entry(*owner).or_default().push(danger);
            }
        }
        if waiting.is_empty() {
            return;
        }
        for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
            let Some(owner) = set.find_document_id_for_workload(&workload, workload.name()) else { continue };
            let Some(dangers) = waiting.get(&owner) else { continue };
            for fixable in workload.list_fixable_findings(policies, FixTrust::Suggested) {
                let Some(first) = fixable.suggestions().next() else { continue };
                let is_awaited = dangers.iter().any(|danger| match danger {
                    Danger::WaitsForMaxmemory => is_about_maxmemory(&fixable),
                    _ => danger.is_covered_by(&first.precautions),
                });
                if is_awaited
                    && first.trust == FixTrust::Suggested
                    && selection.fails_check(&fixable)
                    && !self.withheld_as_harmful.contains_key(&to_planned_finding_key(owner, &fixable))
                {
                    self.unfixed.push(UnfixedFinding::awaited(&fixable, workload.source_file()));
                }
            }
        }
    }

    /// Records in each applied fix the servers that it reaches, with the effect of deploying all their changes. `set`
    /// must already contain the fixes.
    pub(super) fn record_rollout_effects(&mut self, set: &ManifestSet, policies: &Policies, selection: &FixSelection) {
        // Standard input gets no prediction, since it may already have been deployed with these fixes.
        if self.applied.is_empty() || !selection.edits_files {
            return;
        }
        let sets = [&self.copy_manifests_without_fixes(set), set];
        let verdicts = judge_changed_workloads(sets, &RandomFieldDetector::default(), policies, |_| Vec::new());
        self.record_reached_servers(set, &verdicts);
    }

    /// A fix reaches its own workload, and each other one that reads an object which it changes.
    pub(super) fn record_reached_servers(&mut self, set: &ManifestSet, verdicts: &[EditVerdict]) {
        let mut by_document: BTreeMap<DocumentId, Vec<&EditVerdict>> = BTreeMap::new();
        for verdict in verdicts {
            for document in verdict.documents.iter().chain([&verdict.owner]) {
                by_document.entry(*document).or_default().push(verdict);
            }
        }
        let mut reached: BTreeMap<DocumentId, ReachedServers> = BTreeMap::new();
        for change in &self.changes {
            let (owner, ..) = change.key;
            let servers = reached.entry(owner).or_default();
            add_reached_servers(servers, DeployedServer::of_document(set, owner).map(|server| (server, None)));
            let readers = [owner, change.document].into_iter().filter_map(|id| by_document.get(&id)).flatten();
            add_reached_servers(servers, readers.map(|reader| (reader.server.clone(), Some(reader.effect.clone()))));
        }
        for applied in self.applied.values_mut() {
            applied.servers = reached.get(&applied.owner).cloned().unwrap_or_default();
        }
    }

    pub(super) fn copy_manifests_without_fixes(&self, set: &ManifestSet) -> ManifestSet {
        let mut original = set.clone_documents_and_origin();
        for (document, object) in &self.originals {
            original.replace_object_and_return_previous(*document, Arc::clone(object));
        }
        original
    }

    fn is_minor(&self, change: &ObjectChangeByFix) -> bool {
        let Some(applied) = self.applied.get(&change.key) else { return false };
        let finding = &applied.fixable.finding;
        is_minor_fix(finding, &applied.chosen.edits)
            && !self.planned_earlier.contains(&FindingId::from_finding(finding))
    }

    fn find_dangerous_changes(
        &self,
        set: &ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
    ) -> BTreeMap<PlannedFindingKey, Danger> {
        let original = self.copy_manifests_without_fixes(set);
        let random = RandomFieldDetector::default();
        let mut verdicts =
            judge_changed_workloads([&original, set], &random, policies, |edited| edited.list_dangers(selection));
        // An object that a fix creates is not in the manifest set yet, so the finding that it resolves is still
        // reported.
        let creating = self.applied.values().filter(|applied| applied.creates_objects());
        let resolved: BTreeSet<FindingId> =
            creating.map(|applied| FindingId::from_finding(&applied.fixable.finding)).collect();
        let mut restarting = BTreeMap::new();
        let mut workloads: BTreeMap<Option<DocumentId>, Vec<ManifestWorkload>> = BTreeMap::new();
        for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
            workloads.entry(set.find_document_id_for_workload(&workload, workload.name())).or_default().push(workload);
        }
        let changes = ChangesByDocument::new(&self.changes);
        for verdict in &mut verdicts {
            verdict.dangers.retain(|danger| !matches!(danger, Danger::NewFinding(id) if resolved.contains(id)));
            if verdict.effect.restarts
                && verdict.dangers.is_empty()
                && selection.rules.is_empty()
                && changes.list_affecting_workload(verdict).iter().all(|change| self.is_minor(change))
            {
                verdict.dangers.push(Danger::NeedlessRestart);
            }
        }
        flag_sentinels_restarting_with_servers(&mut verdicts);
        for verdict in &mut verdicts {
            let Some(danger) = verdict.dangers.iter().find(|danger| danger.is_caused_by_restart()).cloned() else {
                continue;
            };
            // Withhold harmful changes first, since that may make the restart safe. Without any, withhold each change
            // that triggers the restart.
            verdict.dangers.retain(|danger| matches!(danger, Danger::Harm { .. } | Danger::NewFinding(_)));
            if !verdict.dangers.is_empty() {
                continue;
            }
            // An operator's resource can have both Sentinels and servers. They restart in different runs.
            let is_for_component = matches!(danger, Danger::RestartsWithServers(_) | Danger::WaitsForMaxmemory);
            let is_judged =
                |workload: &&ManifestWorkload| !is_for_component || workload.workload.object == verdict.workload;
            for change in changes.list_affecting_workload(verdict) {
                let Some(name) = set.document(change.document).map(|document| &document.name) else { continue };
                let mut judged = workloads.get(&Some(verdict.owner)).into_iter().flatten().filter(is_judged);
                if judged.any(|workload| object_change_restarts_pods(workload, name, &change.old, &change.new)) {
                    restarting.insert(change.key.clone(), danger.clone());
                }
            }
        }
        verdicts.retain(|verdict| !verdict.dangers.is_empty());
        let has_new_finding = |verdict: &&EditVerdict| matches!(verdict.dangers.first(), Some(Danger::NewFinding(_)));
        let with_new_findings: BTreeSet<DocumentId> =
            verdicts.iter().filter(has_new_finding).map(|verdict| verdict.owner).collect();
        let list_same_kind = |edited: &EditedWorkload| {
            if with_new_findings.contains(&edited.owner) {
                edited.list_new_failing_findings(selection)
            } else {
                edited.list_dangers_unrelated_to_restart(selection)
            }
        };
        let judge =
            |state: &ManifestSet| judge_changed_workloads([&original, state], &random, policies, list_same_kind);
        restarting.extend(changes.attribute_dangers_by_undoing_changes(set, verdicts, judge));
        restarting
    }
}

/// The changes to each document, with their positions among all changes.
struct ChangesByDocument<'a>(BTreeMap<DocumentId, Vec<(usize, &'a ObjectChangeByFix)>>);

impl<'a> ChangesByDocument<'a> {
    fn new(changes: &'a [ObjectChangeByFix]) -> Self {
        let mut by_document = Self(BTreeMap::new());
        for (position, change) in changes.iter().enumerate() {
            by_document.0.entry(change.document).or_default().push((position, change));
        }
        by_document
    }

    /// Undoes each workload's changes in reverse order, and attributes each danger to the change whose undoing removes
    /// it.
    fn attribute_dangers_by_undoing_changes(
        &self,
        set: &ManifestSet,
        verdicts: Vec<EditVerdict>,
        judge: impl Fn(&ManifestSet) -> Vec<EditVerdict>,
    ) -> BTreeMap<PlannedFindingKey, Danger> {
        let mut unresolved: Vec<_> =
            verdicts.into_iter().map(|verdict| (self.list_affecting_workload(&verdict), verdict)).collect();
        let (mut culprits, mut state) = (BTreeMap::new(), set.clone_documents_and_origin());
        while !unresolved.is_empty() {
            for change in unresolved.iter().filter_map(|(changes, _)| changes.last()) {
                state.replace_object_and_return_previous(change.document, Arc::clone(&change.old));
            }
            let current_verdicts = judge(&state);
            let by_workload: BTreeMap<_, _> = current_verdicts
                .iter()
                .rev()
                .map(|current| ((current.owner, current.workload.clone()), current))
                .collect();
            unresolved.retain_mut(|(changes, verdict)| {
                let Some(undone) = changes.pop() else { return false };
                let current_verdict = by_workload.get(&(verdict.owner, verdict.workload.clone()));
                let is_gone = |danger: &mut Danger| {
                    changes.is_empty() || current_verdict.is_none_or(|current| !current.dangers.contains(danger))
                };
                for danger in verdict.dangers.extract_if(.., is_gone) {
                    culprits.entry(undone.key.clone()).or_insert(danger);
                }
                !verdict.dangers.is_empty()
            });
        }
        culprits
    }

    /// Lists the changes to a workload and to the objects that affect it, in the order in which they were made.
    fn list_affecting_workload(&self, verdict: &EditVerdict) -> Vec<&'a ObjectChangeByFix> {
        let changes = verdict.documents.iter().filter_map(|document| self.0.get(document)).flatten();
        changes.copied().collect::<BTreeMap<_, _>>().into_values().collect()
    }
}
