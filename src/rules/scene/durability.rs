//! Builds the two kinds of advice for a server that loses its data on restart: store the data durably, or turn
//! persistence off.

use super::lists::Scene;
use super::replication::keeps_nothing;
use crate::kubernetes::Pointer;
use crate::purpose::{KnownPurpose, Purpose};
use crate::redis::EMPTY_WORD;
use crate::rules::context::{Context, Lifecycle};
use crate::rules::cost::MAXMEMORY_POLICY;
use crate::rules::directive::{SAVE, is_on_no_volume};
use crate::rules::info::Door;
use crate::rules::maxmemory::disk::copies_on_disk;
use crate::rules::maxmemory::size;
use crate::rules::precaution::Precaution;
use crate::rules::proposal::Proposal;
use crate::rules::remedy::{Remedy, Suggestion};
use crate::rules::ruleset::{follows_purposes, spares_caches_denials};
use crate::rules::step::Step;
use crate::workload::{Container, Persistence, Strategy, Topology, VolumeSource};

const GIB: u64 = 1 << 30;

impl Scene<'_> {
    /// Returns true if a server's files are known to be deleted with its Pod.
    pub(crate) fn loses_files(&self, server: &Container) -> bool {
        match server.storage.as_ref().and_then(|storage| storage.volume.value()).map(|volume| &volume.source) {
            Some(VolumeSource::EmptyDir | VolumeSource::Memory | VolumeSource::EphemeralClaim(_)) => true,
            _ => is_on_no_volume(server) || !self.may_have_lasting_volume(),
        }
    }

    /// Returns `keep_data_advice`, the suggestion to turn persistence off, or both with the better fit first. Turning
    /// persistence off is offered only if it is harmless.
    pub(crate) fn keep_or_stop_saving(&self, server: &Container, keep_data_advice: Remedy) -> Proposal {
        let Some(stop_saving) = self.stop_saving(server) else { return keep_data_advice.into() };
        Proposal::by_hand(match self.deciding_purpose() {
            Some(purpose) if purpose.may_lose_keys() => vec![stop_saving.into()],
            _ if Self::is_cache(self.workload(), server) && self.loses_files(server) => {
                vec![stop_saving.into(), keep_data_advice]
            }
            _ => vec![keep_data_advice, stop_saving.only_if("it is a cache").into()],
        })
    }

    /// Suggests every change that a server needs to keep its data across a restart.
    pub(crate) fn keep_data(&self, server: &Container) -> Remedy {
        let workload = self.workload();
        let durable = self.find_durable_purpose();
        let enables_aof =
            keeps_nothing(server) || (durable.is_some() && persistence_of(server) == Some(Persistence::Rdb));
        let mut suggestion = Suggestion::default();
        if self.loses_files(server) {
            let is_single = workload.object.kind == "Pod" || workload.replicas.value().is_some_and(|pods| *pods <= 1);
            if workload.object.kind != "StatefulSet" && (!is_single || workload.object.kind == "Rollout") {
                let also = if enables_aof { ", and turn persistence on" } else { "" };
                return Remedy::decision(format!(
                    "move to a StatefulSet with a claim at the data directory{also} (it starts empty)"
                ));
            }
            suggestion.steps.push(Step::Claim(self.size_claim(server, enables_aof)));
            if matches!(workload.strategy, Some(Strategy::Rolling { .. })) {
                suggestion.steps.push(Step::Recreate);
            }
            suggestion.precautions.extend(self.rescue_keys(server));
        } else if let Some(mount) = server.storage.as_ref().and_then(|storage| storage.missed.first()) {
            suggestion = self.move_directory(server, mount).unwrap_or_default();
        } else {
            suggestion.precautions.push(Precaution::TurnOnAof);
        }
        if enables_aof {
            suggestion.steps.push(Step::directive("appendonly", "yes"));
            suggestion.steps.extend(self.make_room_to_fork(server));
        }
        suggestion.into()
    }

    /// Returns a claim size that the rule `volume-too-small` accepts, in whole Gi. `enables_aof` is true if the advice
    /// also turns the append-only file on.
    fn size_claim(&self, server: &Container, enables_aof: bool) -> String {
        let config = server.config.as_ref();
        let persistence = match (config.and_then(|config| config.persistence.value().copied()), enables_aof) {
            (Some(Persistence::None), true) => Persistence::Aof,
            (Some(Persistence::Rdb), true) => Persistence::Both,
            (persistence, _) => persistence.unwrap_or(Persistence::Rdb),
        };
        let maxmemory = config.and_then(|config| config.maxmemory.value()).map(|setting| setting.value);
        let memory_bytes = maxmemory.filter(|bytes| *bytes > 0).or(server.memory.limit_bytes()).unwrap_or(1);
        let file_bytes = self.full_data_set(server).unwrap_or(0).saturating_mul(copies_on_disk(persistence));
        format!("{}Gi", file_bytes.max(memory_bytes.saturating_mul(2)).div_ceil(GIB))
    }

    /// Suggests setting the `dir` directive to the `mountPath` of the volume mount at `mount`.
    pub(crate) fn move_directory(&self, server: &Container, mount: &Pointer) -> Option<Suggestion> {
        let folder = mount.key("mountPath").find(self.object())?.as_str()?;
        let mut suggestion = Suggestion::new(vec![Step::directive("dir", folder)]);
        suggestion.precautions.extend(self.rescue_keys(server));
        Some(suggestion)
    }

    /// Returns the precaution to take before a server's data directory moves to a volume, which would lose its keys.
    /// Returns `None` for a replica or a cache.
    pub(crate) fn rescue_keys(&self, server: &Container) -> Option<Precaution> {
        if self.workload().topology == Topology::Cluster {
            return Some(Precaution::GiveUpCluster);
        }
        if self.workload().is_plain_replica(server) {
            return None;
        }
        match self.find_durable_purpose() {
            Some(purpose) if purpose.only_copy_of.is_none() => Some(Precaution::Drain),
            None if self.deciding_purpose().is_some_and(KnownPurpose::may_lose_keys) => None,
            _ if self.is_under_sentinel() => Some(Precaution::GiveUpKeys),
            _ => Some(Precaution::CopyData),
        }
    }

    /// Prefixes the text of `advice` with the precaution that the user must take first if the server is already
    /// running.
    pub(crate) fn begin_with(&self, precaution: Option<Precaution>, advice: String) -> String {
        let context = self.context();
        let Some(precaution) = precaution else { return advice };
        match context.door {
            Door::Files => format!("if it is deployed, first {}; then {advice}", precaution.word(false)),
            Door::Admission if context.old.is_none() && context.lifecycle != Lifecycle::MayHoldData => advice,
            door => format!("first {}; then {advice}", precaution.word(door == Door::Admission)),
        }
    }

    /// Suggests a higher memory limit if the user's maxmemory fits the limit only as long as the server never forks.
    /// Lowering maxmemory instead could evict keys.
    fn make_room_to_fork(&self, server: &Container) -> Option<Step> {
        let context = self.context();
        let (maxmemory, limit) = (server.config.as_ref()?.maxmemory.value()?.value, server.memory.limit_bytes()?);
        let fits_now = Some(maxmemory) <= context.derivation.maxmemory_for(self.workload(), server, limit);
        let is_own = !context.owned.contains(&server.name, size::MAXMEMORY);
        (is_own && fits_now && Some(maxmemory) > context.derivation.maxmemory(limit))
            .then(|| Step::RaiseLimit(size::quantity(context.derivation.limit_for(maxmemory))))
    }

    /// Suggests turning persistence off. Returns `None` if the keys must be kept, or if replicas would copy a master
    /// that has restarted empty.
    fn stop_saving(&self, server: &Container) -> Option<Suggestion> {
        let may_be_followed = self.has_followers() || (!self.knows_partners() && self.is_named_as_part());
        let keeps_keys = self.wants_data_kept(server) || self.purpose().is_some_and(KnownPurpose::keeps_keys);
        // The server is declared a cache but sets `noeviction`. Only the user knows which of the two is intended.
        let is_disputed = keeps_keys
            && self.deciding_purpose().is_some_and(|purpose| purpose.is_declared() && purpose.may_lose_keys());
        if (keeps_keys && !is_disputed) || self.workload().topology != Topology::Standalone || may_be_followed {
            return None;
        }
        let persistence = persistence_of(server)?;
        let mut steps = Vec::new();
        if follows_purposes(self.ruleset()) && !self.purpose().is_some_and(KnownPurpose::is_declared) {
            steps.push(Step::Purpose(Purpose::Cache));
            // The webhook adds the directives to a new cache automatically, so the purpose annotation is enough.
            let Context { door, lifecycle, .. } = self.context();
            if *door == Door::Admission && *lifecycle == Lifecycle::Creating && spares_caches_denials(self.ruleset()) {
                return Some(Suggestion::new(steps));
            }
            if server.config.as_ref()?.directive(MAXMEMORY_POLICY).is_unset() && self.purpose().is_none() {
                steps.push(Step::directive(MAXMEMORY_POLICY, Purpose::Cache.eviction_policy()));
            }
        }
        if matches!(persistence, Persistence::Rdb | Persistence::Both) {
            steps.push(Step::directive(SAVE, EMPTY_WORD));
        }
        if matches!(persistence, Persistence::Aof | Persistence::Both) {
            steps.push(Step::directive("appendonly", "no"));
        }
        if steps.is_empty() {
            return None;
        }
        if is_disputed {
            steps.insert(0, Step::directive(MAXMEMORY_POLICY, Purpose::Cache.eviction_policy()));
            return Some(Suggestion::new(steps).only_if("its keys may be lost"));
        }
        Some(Suggestion::new(steps))
    }
}

fn persistence_of(server: &Container) -> Option<Persistence> {
    server.config.as_ref()?.persistence.value().copied()
}
