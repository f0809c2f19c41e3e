//! Puts the result of `fix` before the engine of `check --before`, and names what it would do to a server that runs.

use std::collections::BTreeMap;
use std::fmt;

use super::finding_id::FindingId;
use super::measure::{Ceiling, Measure};
use super::restart::{gets_idle_policy, is_needless, lacks_maxmemory, may_watch};
use super::selection::Selection;
use crate::change::{JudgedEdit, RandomPlaces, judge_edit, list_new_findings};
use crate::engine::{DetailedFinding, FixTrust};
use crate::kubernetes::ObjectRef;
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload, map_in_parallel};
use crate::policy::{Policies, ShownAdvice};
use crate::purpose::{KnownPurpose, PURPOSE, Purpose};
use crate::report::DataOutcome;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, ChangeHarm, Precaution, Scene, Severity};
use crate::workload::{Container, Workload};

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
    /// The restart loses keys, and the server is no known cache. `effect` has the gate's words.
    LosesData {
        /// Set for a queue or a store.
        purpose: Option<Purpose>,
        effect: String,
    },
    /// The edit declares a cache, after which a restart or a maxmemory would be allowed to drop keys.
    DeclaresCache,
    LosesCluster,
    SharesFolder,
    /// The restart undoes the step that a held suggestion begins with.
    UndoesStep,
    /// The restart brings only CPU values or a default.
    Needless,
    /// The restart empties a cache, and its maxmemory would take another.
    LacksMaxmemory,
    /// An eviction policy comes without a maxmemory.
    IdlePolicy,
    /// Sentinels would restart together with these servers.
    WithServers(ObjectRef),
}

/// The effect of applying a workload's fixes, the gravest last.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Effect {
    data: Option<DataOutcome>,
    pub(super) measure: Option<Measure>,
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
    /// Its model, if it restarts.
    restarted: Option<Box<Workload>>,
}

impl Danger {
    /// Returns true if any change that restarts the server brings it.
    pub(super) fn is_of_restart(&self) -> bool {
        !matches!(
            self,
            Self::Harm { .. } | Self::NewFinding(_) | Self::Unmeasured | Self::IdlePolicy | Self::DeclaresCache
        )
    }

    /// Returns true if the change only waits for another one.
    pub(super) fn is_postponement(&self) -> bool {
        matches!(self, Self::Needless | Self::LacksMaxmemory | Self::IdlePolicy)
    }

    /// Returns true if `--new` may write the change, once the user has done what the message says.
    pub(super) fn has_step(&self) -> bool {
        !matches!(self, Self::NewFinding(_) | Self::WithServers(_))
    }

    pub(super) fn is_refused(&self) -> bool {
        matches!(self, Self::Harm { is_refused: true, .. })
    }
}

impl fmt::Display for Danger {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Harm { message, step, .. } => write!(out, "{message}: {step}"),
            Self::NewFinding(id) => write!(out, "`check` would then fail for {0}; follow the advice of `plimsoll explain {0}` in the same change", id.rule),
            Self::Unmeasured => {
                let step = Precaution::MeasureData.word(false);
                write!(out, "a full server would refuse writes or drop keys; first {step}")
            }
            Self::LosesData { purpose: None, effect } => write!(
                out,
                "it is not declared a cache, and applying this {effect}. First move its data to a volume \
                 (docs/moving-data.md), or {}; a cache takes `{PURPOSE}: cache`",
                Precaution::GiveUpKeys.word(false)
            ),
            Self::LosesData { purpose: Some(purpose), effect } => {
                write!(out, "it is a {purpose}, and applying this {effect}. First move its data to a volume (docs/moving-data.md)")
            }
            Self::DeclaresCache => out.write_str("it would be declared a cache, which may lose its keys; first make sure that it is one"),
            Self::LosesCluster => {
                let step = Precaution::GiveUpCluster.word(false);
                write!(out, "each node loses its nodes.conf with its Pod, so the restart leaves no Cluster: first {step}")
            }
            Self::SharesFolder => {
                out.write_str("its rolling update would put two servers on one folder; first set the strategy to Recreate")
            }
            Self::UndoesStep => out.write_str(
                "a restart would undo `CONFIG SET appendonly yes`; apply this together with the append-only file, and let no \
                 restart come between that step and the edit",
            ),
            Self::Needless => {
                out.write_str("a CPU value or a default is not worth a restart; it is written with the next change that is")
            }
            Self::LacksMaxmemory => {
                out.write_str("the restart empties the cache, so it waits for the maxmemory, which would empty it again")
            }
            Self::IdlePolicy => out.write_str("an eviction policy does nothing without a maxmemory, so it waits for that"),
            Self::WithServers(servers) => write!(
                out,
                "Sentinels would restart together with {servers}, which can leave no master. First deploy the other \
                 changes, and wait until the Sentinels agree on a master. A single change that restarts both needs a planned \
                 stop"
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
            effect: Effect { data: edit.change.data, measure: edited.find_measure(), words: edit.change.predict() },
            restarted: edit.change.restarts.then(|| is.workload.clone()),
            dangers: list_dangers(&edited),
            documents: edit.objects.iter().filter_map(|name| new.find_id(is, name)).collect(),
        })
    });
    verdicts.into_iter().flatten().collect()
}

/// Adds a danger to each workload of Sentinels that restarts together with its servers. A workload that has another danger
/// does not count, since its changes are about to be planned again.
pub(super) fn add_joint_restarts(verdicts: &mut [EditVerdict], selection: &Selection) {
    if selection.holds_as_in_0_6 {
        return;
    }
    let mut restarted = Vec::new();
    for (index, verdict) in verdicts.iter().enumerate().filter(|(_, verdict)| verdict.dangers.is_empty()) {
        restarted.extend(verdict.restarted.as_deref().map(|workload| (index, workload)));
    }
    let mut joint = Vec::new();
    for (index, sentinels) in restarted.iter().filter(|(_, workload)| workload.sentinels.is_some()) {
        if let Some((_, servers)) = restarted.iter().find(|(_, servers)| may_watch(sentinels, servers)) {
            joint.push((*index, Danger::WithServers(servers.object.clone())));
        }
    }
    for (index, danger) in joint {
        if let Some(verdict) = verdicts.get_mut(index) {
            verdict.dangers.push(danger);
        }
    }
}

impl EditedWorkload<'_> {
    /// Lists the dangers. New findings count only without any other, since the result is then about to change.
    pub(super) fn list_dangers(&self, selection: &Selection) -> Vec<Danger> {
        let mut dangers = self.list_harms(selection);
        dangers.extend(self.find_danger_of_restart(selection));
        if dangers.is_empty() { self.list_new_findings(selection) } else { dangers }
    }

    /// Lists the dangers that one edit can bring by itself.
    pub(super) fn list_harms(&self, selection: &Selection) -> Vec<Danger> {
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
        if self.servers().any(|(was, is)| self.is_unmeasured(was, is, selection)) {
            dangers.push(Danger::Unmeasured);
        }
        if !selection.holds_as_in_0_6 && self.servers().any(|(was, is)| gets_idle_policy(was, is)) {
            dangers.push(Danger::IdlePolicy);
        }
        let was_known_cache = self.old.purpose(self.policies).is_some_and(|purpose| purpose.may_lose_keys());
        if !selection.holds_as_in_0_6 && self.is_known_cache() && !was_known_cache {
            dangers.push(Danger::DeclaresCache);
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
        if self.edit.dissolves_cluster && !selection.holds_as_in_0_6 {
            return Some(Danger::LosesCluster);
        }
        let purpose = self.new.purpose(self.policies);
        let empties = change.data > Some(DataOutcome::Unknown);
        let is_in_doubt =
            change.data == Some(DataOutcome::Unknown) && change.data_reason.is_some() && !change.needs_measuring;
        let keeping = purpose.as_ref().filter(|purpose| purpose.keeps_keys()).map(|purpose| purpose.value);
        let may_be_emptied = selection.holds_as_in_0_6 || purpose.as_ref().is_some_and(KnownPurpose::may_lose_keys);
        if (keeping.is_some() && (empties || is_in_doubt)) || (empties && !may_be_emptied) {
            return Some(Danger::LosesData { purpose: keeping, effect: change.predict() });
        }
        if has_pending_step(self.new, self.policies, selection) {
            return Some(Danger::UndoesStep);
        }
        if selection.holds_as_in_0_6 {
            return None;
        }
        if empties && self.waits_for_maxmemory(selection) {
            return Some(Danger::LacksMaxmemory);
        }
        // An idle policy is held back by itself, and waits for the maxmemory instead of any restart.
        let has_idle_policy = self.servers().any(|(was, is)| gets_idle_policy(was, is));
        (!has_idle_policy && is_needless(self.old, self.new)).then_some(Danger::Needless)
    }

    /// Pairs each server with its edited self.
    fn servers(&self) -> impl Iterator<Item = (&Container, &Container)> {
        self.old.workload.servers().zip(self.new.workload.servers())
    }

    /// An eviction policy alone makes no cache: stores and queues have one by mistake.
    fn is_known_cache(&self) -> bool {
        self.new.purpose(self.policies).is_some_and(|purpose| purpose.may_lose_keys())
    }

    fn find_measure(&self) -> Option<Measure> {
        let may_evict = self.is_known_cache();
        self.servers().find_map(|(was, is)| Some(Measure::new(Ceiling::find(was, is, may_evict)?, self.old, was)))
    }

    fn is_unmeasured(&self, old: &Container, new: &Container, selection: &Selection) -> bool {
        if selection.holds_as_in_0_6 {
            let keeps_keys = self.new.purpose(self.policies).is_some_and(|purpose| purpose.keeps_keys());
            let may_evict = self.is_known_cache() || (!keeps_keys && Scene::is_cache(&self.new.workload, new));
            return Ceiling::find(old, new, may_evict).is_some();
        }
        match Ceiling::find(old, new, self.is_known_cache()) {
            // With `--memory`, the user has chosen the size.
            Some(Ceiling::Both { .. }) => selection.memory.is_none(),
            ceiling => ceiling.is_some(),
        }
    }

    /// Returns true if a server is still without the maxmemory that a selected rule asks for.
    fn waits_for_maxmemory(&self, selection: &Selection) -> bool {
        if !self.new.workload.servers().any(lacks_maxmemory) {
            return false;
        }
        self.new.decide(self.policies).iter().any(|weighed| {
            let finding = &weighed.judged.finding;
            let directive = rules::entry(&finding.rule).and_then(|entry| entry.info.adds_directive);
            directive == Some(MAXMEMORY) && selection.fails(weighed) && selection.has_rule(finding)
        })
    }
}

/// Returns true if the user is told to change the running server in a way that lasts only until it restarts.
fn has_pending_step(workload: &ManifestWorkload, policies: &Policies, selection: &Selection) -> bool {
    let found = workload.find_fixable(policies, FixTrust::Suggested);
    let mut firsts =
        found.iter().filter(|one| selection.wants_suggestion(one)).filter_map(|one| one.suggestions().next());
    firsts.any(|first| first.trust == FixTrust::Suggested && first.precautions.contains(&Precaution::TurnOnAof))
}
