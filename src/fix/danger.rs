//! Judges the result of `fix` as `check --before` would, and lists the dangers to servers that are already running.

use std::collections::BTreeMap;
use std::fmt;

use super::finding_id::FindingId;
use super::measure::{MemoryCeiling, MemoryUsageCheck};
use super::restart::{
    adds_eviction_policy_without_maxmemory, causes_needless_restart, lacks_maxmemory, may_sentinels_monitor,
};
use super::selection::FixSelection;
use crate::change::{JudgedEdit, RandomFieldDetector, judge_edit, list_new_findings};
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
    /// A rule of `check --before` reports harm. `is_refused` is true if the API server would reject the update.
    Harm {
        id: FindingId,
        message: String,
        step: String,
        is_refused: bool,
    },
    /// The change introduces a finding that fails `check`, or makes such a finding worse.
    NewFinding(FindingId),
    /// The server's data may not fit under a new memory limit or maxmemory.
    DataMayNotFit,
    /// The restart loses keys, and the server is not known to be a cache. `effect` describes the loss.
    LosesData {
        /// The server's purpose if it is a queue or a store; otherwise `None`.
        purpose: Option<Purpose>,
        effect: String,
    },
    /// The edit declares a cache, after which a restart or a maxmemory would be allowed to drop keys.
    DeclaresCache,
    LosesCluster,
    SharesFolder,
    /// The restart would undo `CONFIG SET appendonly yes`, which the user must run before a withheld suggestion.
    UndoesAofPrecaution,
    /// The change would restart the server only to set CPU values or a default value.
    NeedlessRestart,
    /// The restart empties a cache that still needs a maxmemory, and adding that later would empty it again.
    LacksMaxmemory,
    /// The change sets an eviction policy without a maxmemory, so the policy would have no effect.
    EvictionPolicyWithoutMaxmemory,
    /// The Sentinels would restart at the same time as the servers of this workload.
    RestartsWithServers(ObjectRef),
}

/// The effect of deploying a workload's fixes on its running servers. A more severe effect compares as greater.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RolloutEffect {
    /// The effect on the data; `None` if the data is untouched or there is none, as in a Sentinel.
    data: Option<DataOutcome>,
    pub(super) memory_check: Option<MemoryUsageCheck>,
    restarts: bool,
    pub(super) description: String,
}

impl RolloutEffect {
    pub(super) fn loses_data(&self) -> bool {
        self.data > Some(DataOutcome::Unknown)
    }
}

/// The effect and the dangers of deploying one edited workload.
pub(super) struct EditVerdict {
    pub(super) owner: DocumentId,
    pub(super) workload: ObjectRef,
    /// The changed objects that affect the workload.
    pub(super) documents: Vec<DocumentId>,
    pub(super) effect: RolloutEffect,
    pub(super) dangers: Vec<Danger>,
    /// The workload's model if the edit restarts its Pods; otherwise `None`.
    restarted: Option<Box<Workload>>,
}

impl Danger {
    /// Returns true if the danger comes from the restart itself, whichever change triggers it.
    pub(super) fn is_caused_by_restart(&self) -> bool {
        !matches!(
            self,
            Self::Harm { .. }
                | Self::NewFinding(_)
                | Self::DataMayNotFit
                | Self::EvictionPolicyWithoutMaxmemory
                | Self::DeclaresCache
        )
    }

    /// Returns true if the change is only postponed until another change is made.
    pub(super) fn only_waits_for_another_change(&self) -> bool {
        matches!(self, Self::NeedlessRestart | Self::LacksMaxmemory | Self::EvictionPolicyWithoutMaxmemory)
    }

    /// Returns true if `fix --new` may write the change once the user has taken the manual step in the message.
    pub(super) fn can_be_written_after_manual_step(&self) -> bool {
        !matches!(self, Self::NewFinding(_) | Self::RestartsWithServers(_))
    }

    pub(super) fn is_rejected_by_api_server(&self) -> bool {
        matches!(self, Self::Harm { is_refused: true, .. })
    }
}

impl fmt::Display for Danger {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Harm { message, step, .. } => write!(out, "{message}: {step}"),
            Self::NewFinding(id) => write!(out, "`check` would then fail for {0}; follow the advice of `plimsoll explain {0}` in the same change", id.rule),
            Self::DataMayNotFit => {
                let step = Precaution::CheckUsedMemory.format_instruction(false);
                write!(out, "a full server would refuse writes or drop keys; first {step}")
            }
            Self::LosesData { purpose: None, effect } => write!(
                out,
                "it is not declared a cache, and applying this {effect}. First move its data to a volume \
                 (docs/moving-data.md), or {}; a cache takes `{PURPOSE}: cache`",
                Precaution::AcceptKeyLoss.format_instruction(false)
            ),
            Self::LosesData { purpose: Some(purpose), effect } => {
                write!(out, "it is a {purpose}, and applying this {effect}. First move its data to a volume (docs/moving-data.md)")
            }
            Self::DeclaresCache => out.write_str("it would be declared a cache, which may lose its keys; first make sure that it is one"),
            Self::LosesCluster => {
                let step = Precaution::AcceptClusterLoss.format_instruction(false);
                write!(out, "each node loses its nodes.conf with its Pod, so the restart leaves no Cluster: first {step}")
            }
            Self::SharesFolder => {
                out.write_str("its rolling update would put two servers on one folder; first set the strategy to Recreate")
            }
            Self::UndoesAofPrecaution => out.write_str(
                "a restart would undo `CONFIG SET appendonly yes`; apply this together with the append-only file, and let no \
                 restart come between that step and the edit",
            ),
            Self::NeedlessRestart => {
                out.write_str("a CPU value or a default is not worth a restart; it is written with the next change that is")
            }
            Self::LacksMaxmemory => {
                out.write_str("the restart empties the cache, so it waits for the maxmemory, which would empty it again")
            }
            Self::EvictionPolicyWithoutMaxmemory => out.write_str("an eviction policy does nothing without a maxmemory, so it waits for that"),
            Self::RestartsWithServers(servers) => write!(
                out,
                "Sentinels would restart together with {servers}, which can leave no master. First deploy the other \
                 changes, and wait until the Sentinels agree on a master. A single change that restarts both needs a planned \
                 stop"
            ),
        }
    }
}

/// A workload before and after the edits, with the result of `check --before` for them.
pub(super) struct EditedWorkload<'a> {
    pub(super) owner: DocumentId,
    old: &'a ManifestWorkload<'a>,
    new: &'a ManifestWorkload<'a>,
    edit: JudgedEdit,
    policies: &'a Policies,
}

/// Judges each workload that differs between the `old` and the `new` manifests. Most of the cost is in `list_dangers`.
pub(super) fn judge_changed_workloads(
    [old, new]: [&ManifestSet; 2],
    random_places: &RandomFieldDetector,
    policies: &Policies,
    list_dangers: impl Fn(&EditedWorkload) -> Vec<Danger> + Sync,
) -> Vec<EditVerdict> {
    let policies = &policies.with_advice_computed_for(ShownAdvice::None);
    let identify = |workload: &ManifestWorkload| {
        (workload.file().to_owned(), workload.name().clone(), workload.workload.object.clone())
    };
    let (old_workloads, new_workloads) = (
        old.redis_workloads_with_image_aliases(Some(policies)),
        new.redis_workloads_with_image_aliases(Some(policies)),
    );
    let old_workloads: BTreeMap<_, _> = old_workloads.iter().map(|workload| (identify(workload), workload)).collect();
    let verdicts = map_in_parallel(&new_workloads, |new_workload| {
        let old_workload = old_workloads.get(&identify(new_workload))?;
        let edit = judge_edit(old_workload, new_workload, random_places, policies)?;
        let edited = EditedWorkload {
            owner: new.find_document_id_for_workload(new_workload, new_workload.name())?,
            old: old_workload,
            new: new_workload,
            edit,
            policies,
        };
        let EditedWorkload { owner, edit, .. } = &edited;
        Some(EditVerdict {
            owner: *owner,
            workload: new_workload.workload.object.clone(),
            effect: RolloutEffect {
                data: edit.change.data.filter(|data| *data != DataOutcome::Untouched),
                memory_check: edited.find_required_memory_check(),
                restarts: edit.change.restarts,
                description: edit.change.describe_effect_of_applying(),
            },
            restarted: edit.change.restarts.then(|| new_workload.workload.clone()),
            dangers: list_dangers(&edited),
            documents: edit
                .objects
                .iter()
                .filter_map(|name| new.find_document_id_for_workload(new_workload, name))
                .collect(),
        })
    });
    verdicts.into_iter().flatten().collect()
}

/// Adds a danger to each Sentinel workload that restarts together with its servers. Workloads that already have a
/// danger are ignored, because their changes are about to be planned again.
pub(super) fn flag_sentinels_restarting_with_servers(verdicts: &mut [EditVerdict], selection: &FixSelection) {
    if selection.withholds_as_in_0_6 {
        return;
    }
    let mut restarted = Vec::new();
    for (index, verdict) in verdicts.iter().enumerate().filter(|(_, verdict)| verdict.dangers.is_empty()) {
        restarted.extend(verdict.restarted.as_deref().map(|workload| (index, workload)));
    }
    let mut joint_restarts = Vec::new();
    for (index, sentinels) in restarted.iter().filter(|(_, workload)| workload.sentinels.is_some()) {
        if let Some((_, servers)) = restarted.iter().find(|(_, servers)| may_sentinels_monitor(sentinels, servers)) {
            joint_restarts.push((*index, Danger::RestartsWithServers(servers.object.clone())));
        }
    }
    for (index, danger) in joint_restarts {
        if let Some(verdict) = verdicts.get_mut(index) {
            verdict.dangers.push(danger);
        }
    }
}

impl EditedWorkload<'_> {
    /// Lists all dangers of the edit. New findings are listed only if there is no other danger, because any other
    /// danger leads to a new plan.
    pub(super) fn list_dangers(&self, selection: &FixSelection) -> Vec<Danger> {
        let mut dangers = self.list_dangers_unrelated_to_restart(selection);
        dangers.extend(self.find_danger_of_restart(selection));
        if dangers.is_empty() { self.list_new_failing_findings(selection) } else { dangers }
    }

    /// Lists the dangers that a single edit can cause, apart from the restart and from new findings.
    pub(super) fn list_dangers_unrelated_to_restart(&self, selection: &FixSelection) -> Vec<Danger> {
        let mut dangers = Vec::new();
        for DetailedFinding { judged, .. } in self.edit.harms.iter().filter(|harm| harm.judged.suppressed_by.is_none())
        {
            let finding = &judged.finding;
            // A rejected update counts at any severity: the severity is lower if the files don't show how they are
            // deployed.
            let is_refused =
                rules::entry(&finding.rule).is_some_and(|entry| entry.traits.change_harm == Some(ChangeHarm::Refused));
            if is_refused || finding.severity >= Severity::Medium {
                let step = finding.fix.as_ref().map(|fix| fix.description.clone()).unwrap_or_default();
                let (id, message) = (FindingId::from_finding(finding), finding.message.clone());
                dangers.push(Danger::Harm { id, message, step, is_refused });
            }
        }
        if self
            .pair_old_and_new_servers()
            .any(|(old_server, new_server)| self.needs_memory_check(old_server, new_server, selection))
        {
            dangers.push(Danger::DataMayNotFit);
        }
        if !selection.withholds_as_in_0_6
            && self
                .pair_old_and_new_servers()
                .any(|(old_server, new_server)| adds_eviction_policy_without_maxmemory(old_server, new_server))
        {
            dangers.push(Danger::EvictionPolicyWithoutMaxmemory);
        }
        let was_known_cache =
            self.old.find_purpose(self.policies).is_some_and(|purpose| purpose.is_cache_by_declaration_or_labels());
        if !selection.withholds_as_in_0_6 && self.is_known_cache() && !was_known_cache {
            dangers.push(Danger::DeclaresCache);
        }
        dangers
    }

    pub(super) fn list_new_failing_findings(&self, selection: &FixSelection) -> Vec<Danger> {
        let mut findings = list_new_findings(self.old, self.new, self.policies);
        findings.retain(|new| selection.finding_fails_check(new));
        findings.iter().map(|new| Danger::NewFinding(FindingId::from_finding(&new.judged.finding))).collect()
    }

    fn find_danger_of_restart(&self, selection: &FixSelection) -> Option<Danger> {
        let change = &self.edit.change;
        if !change.restarts {
            return None;
        }
        if self.edit.overlaps_on_data_directory {
            return Some(Danger::SharesFolder);
        }
        if self.edit.dissolves_cluster && !selection.withholds_as_in_0_6 {
            return Some(Danger::LosesCluster);
        }
        let purpose = self.new.find_purpose(self.policies);
        let empties = change.data > Some(DataOutcome::Unknown);
        let is_in_doubt =
            change.data == Some(DataOutcome::Unknown) && change.data_reason.is_some() && !change.needs_measuring;
        let key_keeping_purpose =
            purpose.as_ref().filter(|purpose| purpose.is_queue_or_store()).map(|purpose| purpose.value);
        let may_be_emptied = selection.withholds_as_in_0_6
            || purpose.as_ref().is_some_and(KnownPurpose::is_cache_by_declaration_or_labels);
        if (key_keeping_purpose.is_some() && (empties || is_in_doubt)) || (empties && !may_be_emptied) {
            return Some(Danger::LosesData {
                purpose: key_keeping_purpose,
                effect: change.describe_effect_of_applying(),
            });
        }
        if has_pending_aof_precaution(self.new, self.policies, selection) {
            return Some(Danger::UndoesAofPrecaution);
        }
        if selection.withholds_as_in_0_6 {
            return None;
        }
        if empties && self.still_lacks_required_maxmemory(selection) {
            return Some(Danger::LacksMaxmemory);
        }
        // An eviction policy without a maxmemory is withheld separately: it waits for the maxmemory, not for any
        // restart.
        let has_idle_policy = self
            .pair_old_and_new_servers()
            .any(|(old_server, new_server)| adds_eviction_policy_without_maxmemory(old_server, new_server));
        (!has_idle_policy && causes_needless_restart(self.old, self.new)).then_some(Danger::NeedlessRestart)
    }

    /// Returns each server container before and after the edits.
    fn pair_old_and_new_servers(&self) -> impl Iterator<Item = (&Container, &Container)> {
        self.old.workload.servers().zip(self.new.workload.servers())
    }

    /// Returns true if the server's purpose allows it to lose keys. An eviction policy alone does not prove that,
    /// because stores and queues often have one by mistake.
    fn is_known_cache(&self) -> bool {
        self.new.find_purpose(self.policies).is_some_and(|purpose| purpose.is_cache_by_declaration_or_labels())
    }

    fn find_required_memory_check(&self) -> Option<MemoryUsageCheck> {
        let may_evict = self.is_known_cache();
        self.pair_old_and_new_servers().find_map(|(old_server, new_server)| {
            Some(MemoryUsageCheck::new(
                MemoryCeiling::find_new_or_lowered(old_server, new_server, may_evict)?,
                self.old,
                old_server,
            ))
        })
    }

    fn needs_memory_check(&self, old: &Container, new: &Container, selection: &FixSelection) -> bool {
        if selection.withholds_as_in_0_6 {
            let keeps_keys = self.new.find_purpose(self.policies).is_some_and(|purpose| purpose.is_queue_or_store());
            let may_evict =
                self.is_known_cache() || (!keeps_keys && Scene::has_disposable_data(&self.new.workload, new));
            return MemoryCeiling::find_new_or_lowered(old, new, may_evict).is_some();
        }
        match MemoryCeiling::find_new_or_lowered(old, new, self.is_known_cache()) {
            // With `--memory`, the user has chosen the size.
            Some(MemoryCeiling::Both { .. }) => selection.memory.is_none(),
            Some(MemoryCeiling::Maxmemory { limit, .. }) if limit > old.memory.limit_bytes() => {
                limit != selection.memory
            }
            ceiling => ceiling.is_some(),
        }
    }

    /// Returns true if a server still lacks the maxmemory that a selected rule requires.
    fn still_lacks_required_maxmemory(&self, selection: &FixSelection) -> bool {
        if !self.new.workload.servers().any(lacks_maxmemory) {
            return false;
        }
        self.new.judge_in_detail(self.policies).iter().any(|detailed| {
            let finding = &detailed.judged.finding;
            let directive = rules::entry(&finding.rule).and_then(|entry| entry.info.adds_directive);
            directive == Some(MAXMEMORY)
                && selection.finding_fails_check(detailed)
                && selection.includes_rule_of(finding)
        })
    }
}

/// Returns true if a suggestion asks the user to turn on the append-only file at run time, which a restart undoes.
fn has_pending_aof_precaution(workload: &ManifestWorkload, policies: &Policies, selection: &FixSelection) -> bool {
    let fixable_findings = workload.list_fixable_findings(policies, FixTrust::Suggested);
    let mut first_suggestions = fixable_findings
        .iter()
        .filter(|fixable| selection.should_apply_suggestion_for(fixable))
        .filter_map(|fixable| fixable.suggestions().next());
    first_suggestions
        .any(|first| first.trust == FixTrust::Suggested && first.precautions.contains(&Precaution::TurnOnAof))
}
