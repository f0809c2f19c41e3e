//! Puts the result of `fix` before the engine of `check --before`, and names what it would do to a server that runs.

use std::collections::BTreeMap;
use std::fmt;

use super::finding_id::FindingId;
use super::selection::Selection;
use crate::change::{JudgedEdit, RandomPlaces, judge_edit, list_new_findings};
use crate::engine::{DetailedFinding, FixTrust};
use crate::kubernetes::ObjectRef;
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload, map_in_parallel};
use crate::policy::{Policies, ShownAdvice};
use crate::purpose::{KnownPurpose, Purpose};
use crate::report::DataOutcome;
use crate::rules::{self, ChangeHarm, Precaution, Scene, Severity, evicting_policy};
use crate::workload::Container;

/// A reason not to write a change for a server that is deployed.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Danger {
    /// A rule on changes finds harm. `is_refused` if the API server takes no such update.
    Harm {
        id: FindingId,
        message: String,
        step: String,
        is_refused: bool,
    },
    /// The change brings a finding that fails `check`, or makes one worse.
    NewFinding(FindingId),
    /// The data may not fit under a new ceiling.
    Unmeasured,
    /// The restart loses the keys of a queue or a store. `effect` has the gate's words.
    LosesData {
        purpose: Purpose,
        effect: String,
    },
    SharesFolder,
    /// The restart undoes the step that a held suggestion begins with.
    UndoesStep,
}

/// The effect of applying a workload's fixes, the gravest last.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Effect {
    data: Option<DataOutcome>,
    pub(super) words: String,
}

impl Effect {
    pub(super) fn loses_data(&self) -> bool {
        self.data > Some(DataOutcome::Unknown)
    }
}

/// The judgement of one changed workload.
pub(super) struct EditVerdict {
    pub(super) owner: DocumentId,
    pub(super) workload: ObjectRef,
    /// The objects whose changes reach it.
    pub(super) documents: Vec<DocumentId>,
    pub(super) effect: Effect,
    pub(super) dangers: Vec<Danger>,
}

impl Danger {
    /// Returns true if any change that restarts the server brings it.
    pub(super) fn is_of_restart(&self) -> bool {
        matches!(self, Self::LosesData { .. } | Self::SharesFolder | Self::UndoesStep)
    }
}

impl fmt::Display for Danger {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Harm { message, step, .. } => write!(out, "{message}: {step}"),
            Self::NewFinding(id) => write!(out, "`check` would then fail for {}; follow that rule's advice in the same change", id.rule),
            Self::Unmeasured => {
                let step = Precaution::MeasureData.word(false);
                write!(out, "a full server would refuse writes or drop keys; first {step}")
            }
            Self::LosesData { purpose, effect } => {
                write!(out, "it is a {purpose}, and applying this {effect}. First move its data to a volume (docs/moving-data.md)")
            }
            Self::SharesFolder => {
                out.write_str("its rolling update would put two servers on one folder; first set the strategy to Recreate")
            }
            Self::UndoesStep => out.write_str(
                "a restart would undo `CONFIG SET appendonly yes`; apply this together with the append-only file, and let no \
                 restart come between that step and the edit",
            ),
        }
    }
}

/// A workload before and after the edits, with the gate's result.
pub(super) struct EditedWorkload<'a> {
    pub(super) owner: DocumentId,
    old: &'a ManifestWorkload<'a>,
    new: &'a ManifestWorkload<'a>,
    edit: JudgedEdit,
    policies: &'a Policies,
}

/// Judges each workload that differs between two states of one set. `list_dangers` is the costly part.
pub(super) fn judge_sets(
    [old, new]: [&ManifestSet; 2],
    random: &RandomPlaces,
    policies: &Policies,
    list_dangers: impl Fn(&EditedWorkload) -> Vec<Danger> + Sync,
) -> Vec<EditVerdict> {
    let policies = &policies.showing(ShownAdvice::None);
    let identify = |one: &ManifestWorkload| (one.file().to_owned(), one.name().clone(), one.workload.object.clone());
    let (olds, news) = (old.workloads_under(Some(policies)), new.workloads_under(Some(policies)));
    let olds: BTreeMap<_, _> = olds.iter().map(|one| (identify(one), one)).collect();
    let verdicts = map_in_parallel(&news, |is| {
        let was = olds.get(&identify(is))?;
        let edit = judge_edit(was, is, random, policies)?;
        let edited = EditedWorkload { owner: new.find_id(is, is.name())?, old: was, new: is, edit, policies };
        let EditedWorkload { owner, edit, .. } = &edited;
        Some(EditVerdict {
            owner: *owner,
            workload: is.workload.object.clone(),
            effect: Effect { data: edit.change.data, words: edit.change.predict() },
            dangers: list_dangers(&edited),
            documents: edit.objects.iter().filter_map(|name| new.find_id(is, name)).collect(),
        })
    });
    verdicts.into_iter().flatten().collect()
}

impl EditedWorkload<'_> {
    /// Lists the dangers. New findings count only without any other, since the result is then about to change.
    pub(super) fn list_dangers(&self, selection: &Selection) -> Vec<Danger> {
        let mut dangers = self.list_harms();
        dangers.extend(self.find_danger_of_restart(selection));
        if dangers.is_empty() { self.list_new_findings(selection) } else { dangers }
    }

    /// Lists the dangers that one edit can bring by itself.
    pub(super) fn list_harms(&self) -> Vec<Danger> {
        let mut dangers = Vec::new();
        for DetailedFinding { judged, .. } in self.edit.harms.iter().filter(|harm| harm.judged.suppressed_by.is_none())
        {
            let finding = &judged.finding;
            // The gate is milder where the files don't show how they are applied.
            let is_refused =
                rules::entry(&finding.rule).is_some_and(|it| it.traits.change_harm == Some(ChangeHarm::Refused));
            if is_refused || finding.severity >= Severity::Medium {
                let step = finding.fix.as_ref().map(|fix| fix.description.clone()).unwrap_or_default();
                let (id, message) = (FindingId::of(finding), finding.message.clone());
                dangers.push(Danger::Harm { id, message, step, is_refused });
            }
        }
        let purpose = self.new.purpose(self.policies);
        let mut servers = self.old.workload.servers().zip(self.new.workload.servers());
        if servers.any(|(was, is)| needs_measuring(was, is, may_evict(self.new, is, purpose.as_ref()))) {
            dangers.push(Danger::Unmeasured);
        }
        dangers
    }

    pub(super) fn list_new_findings(&self, selection: &Selection) -> Vec<Danger> {
        let mut findings = list_new_findings(self.old, self.new, self.policies);
        findings.retain(|new| selection.fails(new));
        findings.iter().map(|new| Danger::NewFinding(FindingId::of(&new.judged.finding))).collect()
    }

    fn find_danger_of_restart(&self, selection: &Selection) -> Option<Danger> {
        let change = &self.edit.change;
        if !change.restarts {
            return None;
        }
        if self.edit.overlaps {
            return Some(Danger::SharesFolder);
        }
        let is_in_doubt = change.data == Some(DataOutcome::Unknown) && change.data_reason.is_some();
        if (is_in_doubt || change.data > Some(DataOutcome::Unknown))
            && let Some(purpose) = self.new.purpose(self.policies).filter(KnownPurpose::keeps_keys)
        {
            return Some(Danger::LosesData { purpose: purpose.value, effect: change.predict() });
        }
        has_pending_step(self.new, self.policies, selection).then_some(Danger::UndoesStep)
    }
}

/// Returns true for a server whose keys may go when it is full.
fn may_evict(workload: &ManifestWorkload, server: &Container, purpose: Option<&KnownPurpose>) -> bool {
    purpose.is_some_and(KnownPurpose::may_lose_keys)
        || (!purpose.is_some_and(KnownPurpose::keeps_keys) && Scene::is_cache(&workload.workload, server))
}

/// Returns true if a server gets a first or lower ceiling, or stops evicting under the one that it has.
fn needs_measuring(old: &Container, new: &Container, may_evict: bool) -> bool {
    let maxmemory =
        |server: &Container| Some(server.config.as_ref()?.maxmemory.value()?.value).filter(|bytes| *bytes > 0);
    let policy = new.config.as_ref().and_then(|config| config.maxmemory_policy.value());
    if evicting_policy(old).is_some() && policy.is_some_and(|policy| policy.value == "noeviction") {
        return maxmemory(new).is_some();
    }
    if maxmemory(new).is_none() {
        // Without a maxmemory, even a cache is killed at its limit.
        return old.memory.limit_bytes().is_none() && new.memory.limit_bytes().is_some();
    }
    !may_evict && maxmemory(old).is_none_or(|bytes| Some(bytes) > maxmemory(new))
}

/// Returns true if the user is told to change the running server in a way that lasts only until it restarts.
fn has_pending_step(workload: &ManifestWorkload, policies: &Policies, selection: &Selection) -> bool {
    let found = workload.find_fixable(policies, FixTrust::Suggested);
    let mut firsts =
        found.iter().filter(|one| selection.wants_suggestion(one)).filter_map(|one| one.suggestions().next());
    firsts.any(|first| first.trust == FixTrust::Suggested && first.precautions.contains(&Precaution::TurnOnAof))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measures(old: (&str, &str), new: (&str, &str), may_evict: bool) -> bool {
        let [old, new] = [old, new].map(|(args, limits)| {
            let text = format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{containers: [{{name: redis, image: 'redis:8.2.9', \
                 args: [{args}], resources: {{limits: {{{limits}}}}}}}]}}}}"
            );
            ManifestSet::of_text("a.yaml", &text, None).workloads()[0].workload.servers().next().unwrap().clone()
        });
        needs_measuring(&old, &new, may_evict)
    }

    #[test]
    fn a_first_or_lower_maxmemory_is_measured_unless_the_server_evicts() {
        let [none, low, high] = ["", "--maxmemory, 100mb", "--maxmemory, 200mb"].map(|args| (args, "memory: 1Gi"));
        assert!(measures(none, low, false) && measures(high, low, false));
        assert!(!measures(low, high, false) && !measures(low, low, false) && !measures(none, none, false));
        assert!(!measures(none, low, true) && !measures(high, low, true));
    }

    #[test]
    fn the_end_of_eviction_is_measured() {
        let evicting = ("--maxmemory, 100mb, --maxmemory-policy, volatile-ttl", "");
        assert!(measures(evicting, ("--maxmemory, 100mb, --maxmemory-policy, noeviction", ""), false));
        assert!(!measures(("--maxmemory-policy, volatile-ttl", ""), ("--maxmemory-policy, noeviction", ""), false));
    }

    #[test]
    fn a_first_limit_is_measured_unless_a_maxmemory_bounds_the_data() {
        assert!(measures(("", ""), ("", "memory: 1Gi"), true));
        assert!(!measures(("--maxmemory, 100mb", ""), ("--maxmemory, 100mb", "memory: 1Gi"), false));
    }
}
