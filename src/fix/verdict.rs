//! Judges the result of `fix` as `check --before` would, and lists the dangers to servers that are already running.

use std::collections::BTreeMap;

use super::danger::Danger;
use super::finding_id::FindingId;
use super::measure::{MemoryCeiling, MemoryUsageCheck};
use super::restart::{adds_eviction_policy_without_maxmemory, causes_needless_restart, may_sentinels_monitor};
use super::selection::FixSelection;
use super::server::DeployedServer;
use crate::change::{JudgedEdit, RandomFieldDetector, judge_edit, list_new_findings};
use crate::engine::{FixTrust, FixableFinding};
use crate::kubernetes::ObjectRef;
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload, map_in_parallel};
use crate::next::DataOutcome;
use crate::policy::{Policies, ShownAdvice};
use crate::purpose::KnownPurpose;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{
    self, ChangeHarm, Precaution, SettingGroup, Severity, find_evicting_maxmemory_policy, setting_group_of_rule,
};
use crate::workload::{Container, Workload};

/// The effect of deploying a workload's fixes on its running servers. A more severe effect compares as greater.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RolloutEffect {
    /// The effect on the data; `None` if the data is untouched or there is none, as in a Sentinel.
    data: Option<DataOutcome>,
    pub(super) memory_check: Option<MemoryUsageCheck>,
    pub(super) restarts: bool,
    pub(super) description: String,
}

impl RolloutEffect {
    pub(super) fn loses_data(&self) -> bool {
        self.data > Some(DataOutcome::Unknown)
    }
}

/// The servers that a change reaches, each with its effect on them. That is `None` if it is not predicted, or if the
/// server stays as it is.
pub(super) type ReachedServers = BTreeMap<DeployedServer, Option<RolloutEffect>>;

/// Adds `more`. The components of an operator's resource are one server, which keeps the most severe effect.
pub(super) fn add_reached_servers(
    reached: &mut ReachedServers,
    more: impl IntoIterator<Item = (DeployedServer, Option<RolloutEffect>)>,
) {
    for (server, effect) in more {
        let known = reached.entry(server).or_default();
        *known = known.take().max(effect);
    }
}

/// The effect and the dangers of deploying one edited workload.
pub(super) struct EditVerdict {
    pub(super) owner: DocumentId,
    pub(super) server: DeployedServer,
    pub(super) workload: ObjectRef,
    /// The changed objects that affect the workload.
    pub(super) documents: Vec<DocumentId>,
    pub(super) effect: RolloutEffect,
    pub(super) dangers: Vec<Danger>,
    /// The value of the ignore annotation with which the edit passes `check --before`; `None` if it needs none.
    pub(super) accepting_annotation: Option<String>,
    /// The workload's model if the edit restarts its Pods; otherwise `None`.
    restarted: Option<Box<Workload>>,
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
            server: DeployedServer::of_workload(new_workload),
            workload: new_workload.workload.object.clone(),
            effect: RolloutEffect {
                data: edit.change.data.filter(|data| *data != DataOutcome::Untouched),
                memory_check: edited.find_required_memory_check(),
                restarts: edit.change.restarts,
                description: edit.change.describe_effect_of_applying(),
            },
            restarted: edit.change.restarts.then(|| new_workload.workload.clone()),
            dangers: list_dangers(&edited),
            accepting_annotation: edit.find_accepting_annotation(new_workload),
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
pub(super) fn flag_sentinels_restarting_with_servers(verdicts: &mut [EditVerdict]) {
    let mut restarted: Vec<(usize, &Workload)> = Vec::new();
    for (index, verdict) in verdicts.iter().enumerate().filter(|(_, verdict)| verdict.dangers.is_empty()) {
        restarted.extend(verdict.restarted.as_deref().map(|workload| (index, workload)));
    }
    let mut watched: BTreeMap<&ObjectRef, Vec<(usize, &Workload)>> = BTreeMap::new();
    for &(index, servers) in &restarted {
        if let Some(sentinels) = &servers.watched_by {
            watched.entry(sentinels).or_default().push((index, servers));
        }
    }
    let mut joint_restarts = Vec::new();
    for (index, sentinels) in &restarted {
        if sentinels.sentinels.is_none() || sentinels.servers().next().is_some() {
            continue;
        }
        // Name the servers that these Sentinels are known to watch, if there are any.
        let known_first = watched.get(&sentinels.object).into_iter().flatten();
        let named = known_first.chain(&restarted).find(|(other, servers)| {
            // The servers of an operator have only the Sentinels that it gives them.
            let is_of_operator =
                verdicts.get(*other).is_some_and(|verdict| verdict.server.workload != verdict.workload);
            let has_others = servers.watched_by.as_ref().is_some_and(|known| *known != sentinels.object);
            may_sentinels_monitor(sentinels, servers) && !(is_of_operator && has_others)
        });
        if let Some((_, servers)) = named {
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
    /// Lists all dangers of the edit. New findings and the reasons to wait are listed only if there is no other danger,
    /// because any other danger leads to a new plan.
    pub(super) fn list_dangers(&self, selection: &FixSelection) -> Vec<Danger> {
        let change = &self.edit.change;
        let mut dangers = self.list_dangers_unrelated_to_restart(selection);
        dangers.extend(self.find_danger_of_restart(selection));
        if !dangers.is_empty() {
            return dangers;
        }
        dangers.extend(self.list_new_failing_findings(selection));
        if change.may_leave_no_master {
            dangers.push(Danger::MayLeaveNoMaster);
        } else if change.restarts && !self.is_resized(selection) && self.waits_for_maxmemory(selection) {
            dangers.push(Danger::WaitsForMaxmemory);
        }
        dangers
    }

    /// Lists the dangers that a single edit can cause, apart from the restart and from new findings.
    pub(super) fn list_dangers_unrelated_to_restart(&self, selection: &FixSelection) -> Vec<Danger> {
        let (mut dangers, is_resized) = (Vec::new(), self.is_resized(selection));
        for judged in self.edit.harms.iter().filter(|harm| harm.suppressed_by.is_none() && !harm.finding.needs_consent)
        {
            let finding = &judged.finding;
            // A rejected update counts at any severity: the severity is lower if the files don't show how they are
            // deployed.
            let is_refused =
                rules::entry(&finding.rule).is_some_and(|entry| entry.info.change_harm == Some(ChangeHarm::Refused));
            if is_refused || (finding.severity >= Severity::Medium && !is_resized) {
                let step = finding.advice().unwrap_or_default();
                let (id, message) = (FindingId::from_finding(finding), finding.message());
                dangers.push(Danger::Harm { id, message, step, is_refused });
            }
        }
        if !is_resized && self.pair_old_and_new_servers().any(|(old, new)| self.needs_memory_check(old, new, selection))
        {
            dangers.push(Danger::DataMayNotFit);
        }
        if self
            .pair_old_and_new_servers()
            .any(|(old_server, new_server)| adds_eviction_policy_without_maxmemory(old_server, new_server))
        {
            dangers.push(Danger::EvictionPolicyWithoutMaxmemory);
        }
        let was_known_cache =
            self.old.find_purpose(self.policies).is_some_and(|purpose| purpose.is_cache_by_declaration_or_labels());
        if self.is_known_cache() && !was_known_cache {
            dangers.push(Danger::DeclaresCache);
        }
        dangers
    }

    pub(super) fn list_new_failing_findings(&self, selection: &FixSelection) -> Vec<Danger> {
        if self.is_resized(selection) {
            return Vec::new();
        }
        let mut findings = list_new_findings(self.old, self.new, self.policies);
        findings.retain(|new| selection.finding_fails_check(new));
        // `--suggested` would mend these without a step, so they hold nothing back there either.
        if !selection.follows_advice && !findings.is_empty() {
            for fixable in self.new.list_fixable_findings(self.policies, FixTrust::Suggested) {
                let first = fixable.suggestions().next();
                if first.is_some_and(|first| first.trust == FixTrust::Suggested && first.precautions.is_empty()) {
                    findings.retain(|new| !new.finding.is_same(&fixable.finding));
                }
            }
        }
        findings.iter().map(|new| Danger::NewFinding(FindingId::from_finding(&new.finding))).collect()
    }

    fn find_danger_of_restart(&self, selection: &FixSelection) -> Option<Danger> {
        let change = &self.edit.change;
        if !change.restarts {
            return None;
        }
        if change.shares_folder {
            return Some(Danger::SharesFolder);
        }
        if self.is_resized(selection) {
            return None;
        }
        if change.dissolves_cluster {
            return Some(Danger::LosesCluster);
        }
        let empties = change.data > Some(DataOutcome::Unknown);
        let is_in_doubt =
            change.data == Some(DataOutcome::Unknown) && change.data_reason.is_some() && !change.needs_measuring;
        if (empties || is_in_doubt) && !self.is_known_cache() {
            if change.misses_final_save && !empties {
                return Some(Danger::MissesFinalSave);
            }
            let purpose = self.new.find_purpose(self.policies).filter(KnownPurpose::is_queue_or_store);
            return Some(Danger::LosesData(purpose.map(|purpose| purpose.value)));
        }
        if has_pending_aof_precaution(self.new, self.policies, selection) {
            return Some(Danger::UndoesAofPrecaution);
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

    /// Returns true if the user has named this server and its size, and so has measured it and accepts its restart.
    fn is_resized(&self, selection: &FixSelection) -> bool {
        selection.resizes && selection.includes_workload(self.new)
    }

    fn find_memory_ceiling(&self, old: &Container, new: &Container) -> Option<MemoryCeiling> {
        let may_evict = self.is_known_cache() && find_evicting_maxmemory_policy(new).is_some();
        MemoryCeiling::find_new_or_lowered(old, new, may_evict, self.edit.change.data != Some(DataOutcome::Lost))
    }

    fn find_required_memory_check(&self) -> Option<MemoryUsageCheck> {
        self.pair_old_and_new_servers()
            .find_map(|(old, new)| Some(MemoryUsageCheck::new(self.find_memory_ceiling(old, new)?, self.old, old)))
    }

    fn needs_memory_check(&self, old: &Container, new: &Container, selection: &FixSelection) -> bool {
        match self.find_memory_ceiling(old, new) {
            // With `--memory`, the user has chosen the size.
            Some(MemoryCeiling::Both { .. } | MemoryCeiling::Load(_)) => selection.memory.is_none(),
            ceiling => ceiling.is_some(),
        }
    }

    /// Returns true if a later run can write a maxmemory that `check` demands, and would restart the server again.
    fn waits_for_maxmemory(&self, selection: &FixSelection) -> bool {
        let empties = self.edit.change.data > Some(DataOutcome::Unknown);
        let lacks_limit = self.new.workload.servers().any(|server| server.memory.limit_bytes().is_none());
        for fixable in self.new.list_fixable_findings(self.policies, FixTrust::Suggested) {
            if !selection.fails_check(&fixable) || !selection.includes_rule_of(&fixable.finding) {
                continue;
            }
            let can_be_written =
                lacks_limit || fixable.automatic_fix().is_some() || fixable.suggestions().next().is_some();
            if (can_be_written || empties) && is_about_maxmemory(&fixable) {
                return true;
            }
        }
        false
    }
}

pub(super) fn is_about_maxmemory(fixable: &FixableFinding) -> bool {
    let rule = &fixable.finding.rule;
    rules::entry(rule).is_some_and(|entry| entry.info.adds_directive == Some(MAXMEMORY))
        || setting_group_of_rule(rule) == Some(SettingGroup::MaxmemoryValue)
}

/// Returns true if a suggestion asks the user to turn on the append-only file at run time, which a restart undoes.
fn has_pending_aof_precaution(workload: &ManifestWorkload, policies: &Policies, selection: &FixSelection) -> bool {
    let fixable_findings = workload.list_fixable_findings(policies, FixTrust::Suggested);
    let mut first_suggestions = fixable_findings
        .iter()
        .filter(|fixable| selection.fails_check(fixable))
        .filter_map(|fixable| fixable.suggestions().next());
    first_suggestions
        .any(|first| first.trust == FixTrust::Suggested && first.precautions.contains(&Precaution::TurnOnAof))
}
