//! Finds the planned changes that endanger a running server, so that the next plan leaves them out.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::danger::{Danger, EditVerdict, EditedWorkload, add_joint_restarts, judge_sets};
use super::finding_id::FindingId;
use super::plan::{Key, ObjectChange, PlannedFixes};
use super::selection::Selection;
use crate::change::{RandomPlaces, restarts};
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload};
use crate::policy::Policies;

impl PlannedFixes {
    /// Takes back all earlier fixes, and applies those that are selected. For deployed servers, it plans again until the
    /// whole result is harmless.
    pub(super) fn run(&mut self, set: &mut ManifestSet, policies: &Policies, selection: &Selection) {
        loop {
            self.settle(set, policies, selection);
            let count = self.held.len();
            if selection.protects() && !self.changes.is_empty() {
                let culprits = self.find_culprits(set, policies, selection);
                self.held.extend(culprits);
            }
            if self.held.len() == count {
                return;
            }
        }
    }

    /// Adds to each fix what applying all those of its workload does. `set` has the fixes.
    pub(super) fn add_effects(&mut self, set: &ManifestSet, policies: &Policies, selection: &Selection) {
        if self.applied.is_empty() || !selection.predicts() {
            return;
        }
        let sets = [&self.copy_original(set), set];
        for verdict in judge_sets(sets, &RandomPlaces::default(), policies, |_| Vec::new()) {
            for applied in self.applied.values_mut().filter(|applied| applied.owner == verdict.owner) {
                applied.effect = applied.effect.take().max(Some(verdict.effect.clone()));
            }
        }
    }

    fn copy_original(&self, set: &ManifestSet) -> ManifestSet {
        let mut original = set.copy();
        for (document, object) in &self.originals {
            original.replace(*document, Arc::clone(object));
        }
        original
    }

    fn find_culprits(&self, set: &ManifestSet, policies: &Policies, selection: &Selection) -> BTreeMap<Key, Danger> {
        let original = self.copy_original(set);
        let random = RandomPlaces::default();
        let mut verdicts = judge_sets([&original, set], &random, policies, |edited| edited.list_dangers(selection));
        // A new object is in no set yet, so the finding that it ends is still there.
        let creating = self.applied.values().filter(|applied| applied.creates_objects());
        let ended: Vec<Danger> = creating.map(|one| Danger::NewFinding(FindingId::of(&one.fixable.finding))).collect();
        let mut restarting = BTreeMap::new();
        let workloads = set.workloads_under(Some(policies));
        for verdict in &mut verdicts {
            verdict.dangers.retain(|danger| !ended.contains(danger));
        }
        add_joint_restarts(&mut verdicts, selection);
        for verdict in &mut verdicts {
            let Some(danger) = verdict.dangers.iter().find(|danger| danger.is_of_restart()).cloned() else { continue };
            // The harm of one change may be all that endangers the restart. Otherwise the restart's step comes first.
            verdict.dangers.retain(|danger| matches!(danger, Danger::Harm { .. }));
            if !verdict.dangers.is_empty() {
                continue;
            }
            let is_judged = |one: &&ManifestWorkload| set.find_id(one, one.name()) == Some(verdict.owner);
            for change in self.list_reaching(verdict) {
                let Some(name) = set.document(change.document).map(|document| &document.name) else { continue };
                if workloads.iter().filter(is_judged).any(|one| restarts(one, name, &change.old, &change.new)) {
                    restarting.insert(change.key.clone(), danger.clone());
                }
            }
        }
        verdicts.retain(|verdict| !verdict.dangers.is_empty());
        let has_new_finding = |verdict: &&EditVerdict| matches!(verdict.dangers.first(), Some(Danger::NewFinding(_)));
        let with_new_findings: Vec<DocumentId> = verdicts.iter().filter(has_new_finding).map(|it| it.owner).collect();
        let list_same_kind = |edited: &EditedWorkload| {
            if with_new_findings.contains(&edited.owner) {
                edited.list_new_findings(selection)
            } else {
                edited.list_harms(selection)
            }
        };
        let judge = |state: &ManifestSet| judge_sets([&original, state], &random, policies, list_same_kind);
        restarting.extend(self.undo_until_harmless(set, verdicts, judge));
        restarting
    }

    /// Undoes the changes of each workload, the last first, and blames each danger on the one with which it goes.
    fn undo_until_harmless(
        &self,
        set: &ManifestSet,
        verdicts: Vec<EditVerdict>,
        judge: impl Fn(&ManifestSet) -> Vec<EditVerdict>,
    ) -> BTreeMap<Key, Danger> {
        let mut open: Vec<_> = verdicts.into_iter().map(|verdict| (self.list_reaching(&verdict), verdict)).collect();
        let (mut culprits, mut state) = (BTreeMap::new(), set.copy());
        while !open.is_empty() {
            for change in open.iter().filter_map(|(changes, _)| changes.last()) {
                state.replace(change.document, Arc::clone(&change.old));
            }
            let now = judge(&state);
            open.retain_mut(|(changes, verdict)| {
                let Some(undone) = changes.pop() else { return false };
                let same = now.iter().find(|it| it.owner == verdict.owner && it.workload == verdict.workload);
                let is_gone =
                    |danger: &mut Danger| changes.is_empty() || same.is_none_or(|it| !it.dangers.contains(danger));
                for danger in verdict.dangers.extract_if(.., is_gone) {
                    culprits.entry(undone.key.clone()).or_insert(danger);
                }
                !verdict.dangers.is_empty()
            });
        }
        culprits
    }

    /// Lists the changes of a workload and of its neighbours, in their order.
    fn list_reaching(&self, verdict: &EditVerdict) -> Vec<&ObjectChange> {
        self.changes.iter().filter(|change| verdict.documents.contains(&change.document)).collect()
    }
}
