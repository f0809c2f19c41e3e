//! Builds the two kinds of advice for a server that loses its data on restart: store the data durably, or turn
//! persistence off.

use super::lists::Scene;
use super::replication::has_persistence_disabled;
use crate::kubernetes::Pointer;
use crate::purpose::{KnownPurpose, Purpose};
use crate::redis::EMPTY_WORD;
use crate::rules::advice::directive::{SAVE, has_data_directory_on_no_volume};
use crate::rules::advice::precaution::Precaution;
use crate::rules::advice::remedy::{AdviceOption, Suggestion};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::{Context, Lifecycle};
use crate::rules::define::door::Door;
use crate::rules::finding::cost::MAXMEMORY_POLICY;
use crate::rules::finding::fix::Fix;
use crate::rules::maxmemory::disk::max_data_copies_on_disk;
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::size;
use crate::workload::{ChartRelease, Container, Persistence, Strategy, Topology, VolumeSource, clean_absolute_path};

const GIB: u64 = 1 << 30;

impl Scene<'_> {
    /// Returns true if a server's files are known to be deleted with its Pod.
    pub(crate) fn loses_files_with_pod(&self, server: &Container) -> bool {
        match server.storage.as_ref().and_then(|storage| storage.volume.value()).map(|volume| &volume.source) {
            Some(VolumeSource::EmptyDir | VolumeSource::Memory | VolumeSource::EphemeralClaim(_)) => true,
            _ => has_data_directory_on_no_volume(server) || !self.may_have_durable_volume(),
        }
    }

    /// Returns `keep_data_advice`, the suggestion to turn persistence off, or both with the better fit first. Turning
    /// persistence off is offered only if it is harmless.
    pub(crate) fn advise_keeping_data_or_not_saving(&self, server: &Container, keep_data_advice: AdviceOption) -> Fix {
        let Some(stop_saving) = self.suggest_disabling_persistence(server) else { return keep_data_advice.into() };
        Fix::manual_from_options(match self.purpose() {
            Some(purpose) if purpose.is_cache_by_declaration_or_labels() => vec![stop_saving.into()],
            _ if Self::has_disposable_data(self.workload(), server) && self.loses_files_with_pod(server) => {
                vec![stop_saving.into(), keep_data_advice]
            }
            _ => vec![keep_data_advice, stop_saving.with_condition("it is a cache").into()],
        })
    }

    /// Suggests every change that a server needs to keep its data across a restart.
    pub(crate) fn suggest_durable_storage(&self, server: &Container) -> AdviceOption {
        let workload = self.workload();
        let durable = self.find_purpose_requiring_durability();
        let enables_aof = has_persistence_disabled(server)
            || (durable.is_some() && configured_persistence(server) == Some(Persistence::Rdb));
        let mut suggestion = Suggestion::default();
        if self.loses_files_with_pod(server) {
            let is_single = workload.object.kind == "Pod" || workload.replicas.value().is_some_and(|pods| *pods <= 1);
            if workload.object.kind != "StatefulSet" && (!is_single || workload.object.kind == "Rollout") {
                let also = if enables_aof { ", and turn persistence on" } else { "" };
                return AdviceOption::from_decision_text(format!(
                    "move to a StatefulSet with a claim at the data directory{also} (it starts empty)"
                ));
            }
            suggestion.steps.push(AdviceStep::Claim(self.recommend_claim_size(server, enables_aof)));
            if matches!(workload.strategy, Some(Strategy::Rolling { .. })) {
                suggestion.steps.push(AdviceStep::Recreate);
            }
            suggestion.precautions.extend(self.precaution_before_moving_data(server));
        } else if let Some(mount) = server.storage.as_ref().and_then(|storage| storage.missed.first()) {
            suggestion = self.suggest_mount_as_data_directory(server, mount).unwrap_or_default();
        } else {
            suggestion.precautions.push(Precaution::TurnOnAof);
        }
        if enables_aof {
            suggestion.steps.push(AdviceStep::set_directive("appendonly", "yes"));
            suggestion.steps.extend(self.suggest_higher_limit_for_fork(server));
        }
        suggestion.into()
    }

    /// Returns a claim size that the rule `volume-too-small` accepts, in whole Gi. `enables_aof` is true if the advice
    /// also turns the append-only file on.
    fn recommend_claim_size(&self, server: &Container, enables_aof: bool) -> String {
        let config = server.config.as_ref();
        let configured = configured_persistence(server);
        let has_aof = enables_aof || configured == Some(Persistence::Aof);
        let gets_snapshots = ChartRelease::recognise_from_workload(self.object(), &server.name)
            .is_some_and(|release| release.chart.claim_enables_snapshots);
        let persistence = match (configured, enables_aof) {
            (Some(_), _) if gets_snapshots && has_aof => Persistence::Both,
            (Some(Persistence::None), true) => Persistence::Aof,
            (Some(Persistence::Rdb), true) => Persistence::Both,
            (persistence, _) => persistence.unwrap_or(Persistence::Rdb),
        };
        let maxmemory = config.and_then(|config| config.maxmemory.value()).map(|setting| setting.value);
        let memory_bytes = maxmemory.filter(|bytes| *bytes > 0).or(server.memory.limit_bytes()).unwrap_or(1);
        let file_bytes =
            self.max_data_set_bytes(server).unwrap_or(0).saturating_mul(max_data_copies_on_disk(persistence));
        format!("{}Gi", file_bytes.max(memory_bytes.saturating_mul(2)).div_ceil(GIB))
    }

    /// Suggests setting the `dir` directive to the `mountPath` of the volume mount at `mount`.
    pub(crate) fn suggest_mount_as_data_directory(&self, server: &Container, mount: &Pointer) -> Option<Suggestion> {
        let folder = clean_absolute_path(mount.key("mountPath").find(self.object())?.as_str()?);
        let mut suggestion = Suggestion::new(vec![AdviceStep::set_directive("dir", &*folder)]);
        suggestion.precautions.extend(self.precaution_before_moving_data(server));
        Some(suggestion)
    }

    /// Returns the precaution to take before a server's data directory moves to a volume, which would lose its keys.
    /// Returns `None` for a replica or a cache.
    pub(crate) fn precaution_before_moving_data(&self, server: &Container) -> Option<Precaution> {
        if self.workload().topology == Topology::Cluster {
            return Some(Precaution::AcceptClusterLoss);
        }
        if self.workload().is_permanent_replica_of_other_workload(server) {
            return None;
        }
        match self.find_purpose_requiring_durability() {
            Some(purpose) if purpose.only_copy_of.is_none() => Some(Precaution::DrainQueue),
            None if self.purpose().is_some_and(KnownPurpose::is_cache_by_declaration_or_labels) => None,
            _ if self.is_watched_by_sentinels() => Some(Precaution::AcceptKeyLoss),
            _ => Some(Precaution::CopyKeysToSpareServer),
        }
    }

    /// Prefixes the text of `advice` with the precaution that the user must take first if the server is already
    /// running.
    pub(crate) fn prefix_advice_with_precaution(&self, precaution: Option<Precaution>, advice: String) -> String {
        let context = self.context();
        let Some(precaution) = precaution else { return advice };
        match context.door {
            Door::Files => format!("if it is deployed, first {}; then {advice}", precaution.format_instruction(false)),
            Door::Admission if context.old.is_none() && context.lifecycle != Lifecycle::MayHoldData => advice,
            door => format!("first {}; then {advice}", precaution.format_instruction(door == Door::Admission)),
        }
    }

    /// Suggests a higher memory limit if the user's maxmemory fits the limit only as long as the server never forks.
    /// Lowering maxmemory instead could evict keys.
    fn suggest_higher_limit_for_fork(&self, server: &Container) -> Option<AdviceStep> {
        let context = self.context();
        let (maxmemory, limit) = (server.config.as_ref()?.maxmemory.value()?.value, server.memory.limit_bytes()?);
        let fits_now = Some(maxmemory) <= context.derivation.maxmemory_for(self.workload(), server, limit);
        let is_own = !context.owned.contains(&server.name, size::MAXMEMORY);
        if !is_own || !fits_now || Some(maxmemory) <= context.derivation.maxmemory(limit) {
            return None;
        }
        let sizing = Sizing::for_server(context.derivation, self.workload(), server).forking();
        Some(AdviceStep::RaiseLimit(size::format_quantity(sizing.limit(Need::Maxmemory(maxmemory), 0))))
    }

    /// Suggests turning persistence off. Returns `None` if the keys must be kept, or if replicas would copy a master
    /// that has restarted empty.
    fn suggest_disabling_persistence(&self, server: &Container) -> Option<Suggestion> {
        let may_be_followed = self.has_replicas_in_other_workloads()
            || (!self.can_list_other_workloads() && self.has_role_or_shard_in_name());
        let keeps_keys = self.must_keep_persistence(server);
        // The server is declared a cache but sets `noeviction`. Only the user knows which of the two is intended.
        let is_disputed = keeps_keys
            && self
                .purpose()
                .is_some_and(|purpose| purpose.is_declared() && purpose.is_cache_by_declaration_or_labels());
        if (keeps_keys && !is_disputed) || self.workload().topology != Topology::Standalone || may_be_followed {
            return None;
        }
        let persistence = configured_persistence(server)?;
        let mut steps = Vec::new();
        if !self.purpose().is_some_and(KnownPurpose::is_declared) {
            steps.push(AdviceStep::Purpose(Purpose::Cache));
            // The webhook adds the directives to a new cache automatically, so the purpose annotation is enough.
            let Context { door, lifecycle, .. } = self.context();
            if *door == Door::Admission && *lifecycle == Lifecycle::Creating {
                return Some(Suggestion::new(steps));
            }
            if server.config.as_ref()?.directive(MAXMEMORY_POLICY).is_unset() && self.purpose().is_none() {
                steps.push(AdviceStep::set_directive(MAXMEMORY_POLICY, Purpose::Cache.recommended_eviction_policy()));
            }
        }
        if matches!(persistence, Persistence::Rdb | Persistence::Both) {
            steps.push(AdviceStep::set_directive(SAVE, EMPTY_WORD));
        }
        if matches!(persistence, Persistence::Aof | Persistence::Both) {
            steps.push(AdviceStep::set_directive("appendonly", "no"));
        }
        if steps.is_empty() {
            return None;
        }
        if is_disputed {
            steps.insert(0, AdviceStep::set_directive(MAXMEMORY_POLICY, Purpose::Cache.recommended_eviction_policy()));
            return Some(Suggestion::new(steps).with_condition("its keys may be lost"));
        }
        Some(Suggestion::new(steps))
    }
}

fn configured_persistence(server: &Container) -> Option<Persistence> {
    server.config.as_ref()?.persistence.value().copied()
}
