//! The rounds of a plan that apply suggestions. They come once no fix is due.

use super::left::Left;
use super::plan::{PlannedFixes, RoundEnd, key_of};
use super::round::{Due, Round};
use super::selection::Selection;
use super::suggested::{Suggestions, apply_suggestion, list_new_objects, to_fixable};
use super::withheld::may_lose_snapshots;
use crate::engine::Fixable;
use crate::manifests::{ManifestSet, ManifestWorkload, map_in_parallel};
use crate::policy::Policies;

impl PlannedFixes {
    /// Applies one suggestion to each workload, and lists the findings for which none is left.
    pub(super) fn suggest(
        &mut self,
        set: &ManifestSet,
        policies: &Policies,
        workloads: &[ManifestWorkload],
        selection: &Selection,
        suggestions: Suggestions,
    ) -> RoundEnd {
        let mut due: Vec<Due> = Vec::new();
        self.left.clear();
        for (workload, advice) in workloads.iter().zip(map_in_parallel(workloads, |one| one.find_advice(policies))) {
            let Some(owner) = set.find_id(workload, workload.name()).filter(|id| !selection.skipped.contains(id))
            else {
                continue;
            };
            for advised in advice.iter().filter(|one| suggestions.fails(one) && selection.has_rule(&one.finding)) {
                let key = (owner, advised.finding.rule.to_string(), advised.finding.subject.clone());
                let chosen = suggestions.choose(advised).filter(|chosen| chosen.values.is_empty());
                let fixable = chosen.map(|chosen| to_fixable(advised, chosen));
                let fixable = fixable.filter(|fixable| !self.blocked.contains(&key) && can_write(workload, fixable));
                match (fixable, self.applied.get(&key).filter(|applied| applied.fixable.is_suggestion)) {
                    (None, _) => self.left.push(Left::new(advised, workload.anchor_file(), suggestions)),
                    // A new object is in no set yet, so its finding stays.
                    (Some(_), Some(applied)) if !list_new_objects(applied.edits()).is_empty() => {}
                    (Some(fixable), Some(applied)) if applied.fixable.finding.fix == fixable.finding.fix => {
                        self.blocked.insert(key);
                        return RoundEnd::StartOver;
                    }
                    (Some(_), _) if due.last().is_some_and(|last| last.owner == owner) => {}
                    (Some(fixable), _) => due.push(Due { workload, owner, fixable }),
                }
            }
        }
        let mut round = Round::new(set, policies, workloads, &due);
        for one in &due {
            let edits =
                apply_suggestion(&mut round, one).filter(|all| !all.iter().any(|it| self.is_locked(set, it.document)));
            if edits.is_none() {
                self.blocked.insert(key_of(one.owner, &one.fixable));
            }
            for edited in edits.unwrap_or_default() {
                self.record(set, &mut round.drafts, (one.owner, &one.fixable), edited);
            }
        }
        if due.is_empty() { RoundEnd::Done } else { RoundEnd::Changed(round.drafts) }
    }
}

/// Returns false for a suggestion that the workload's source has no safe place for. Only a YAML file takes a new object.
fn can_write(workload: &ManifestWorkload, fixable: &Fixable) -> bool {
    let creates = fixable.finding.fix.as_ref().is_some_and(|fix| !list_new_objects(&fix.edits).is_empty());
    let takes_objects = !workload.is_rendered() && !workload.file().ends_with(".json");
    (takes_objects || !creates) && !may_lose_snapshots(workload, &fixable.finding)
}
