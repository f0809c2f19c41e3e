//! The two ways out for a server whose data does not last: to keep the data, or to stop writing it.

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
    /// Returns true if a server's files are known to end with its Pod.
    pub(crate) fn loses_files(&self, server: &Container) -> bool {
        match server.storage.as_ref().and_then(|storage| storage.volume.value()).map(|volume| &volume.source) {
            Some(VolumeSource::EmptyDir | VolumeSource::Memory | VolumeSource::EphemeralClaim(_)) => true,
            _ => is_on_no_volume(server) || !self.may_have_lasting_volume(),
        }
    }

    /// Offers a way to keep a server's data, and the way of a cache where that does no harm. The fitting one comes first.
    pub(crate) fn keep_or_stop_saving(&self, server: &Container, keep: Remedy) -> Proposal {
        let Some(stop) = self.stop_saving(server) else { return keep.into() };
        Proposal::by_hand(match self.deciding_purpose() {
            Some(purpose) if purpose.may_lose_keys() => vec![stop.into()],
            _ if Self::is_cache(self.workload(), server) && self.loses_files(server) => vec![stop.into(), keep],
            _ => vec![keep, stop.only_if("it is a cache").into()],
        })
    }

    /// Suggests all that a server lacks to keep its data over a restart.
    pub(crate) fn keep_data(&self, server: &Container) -> Remedy {
        let workload = self.workload();
        let durable = self.find_durable_purpose();
        let appends = keeps_nothing(server) || (durable.is_some() && persistence_of(server) == Some(Persistence::Rdb));
        let mut suggestion = Suggestion::default();
        if self.loses_files(server) {
            let is_single = workload.object.kind == "Pod" || workload.replicas.value().is_some_and(|pods| *pods <= 1);
            if workload.object.kind != "StatefulSet" && (!is_single || workload.object.kind == "Rollout") {
                let also = if appends { ", and turn persistence on" } else { "" };
                return Remedy::decision(format!(
                    "move to a StatefulSet with a claim at the data directory{also} (it starts empty)"
                ));
            }
            suggestion.steps.push(Step::Claim(self.size_claim(server, appends)));
            if matches!(workload.strategy, Some(Strategy::Rolling { .. })) {
                suggestion.steps.push(Step::Recreate);
            }
            suggestion.precautions.extend(self.rescue_keys(server));
        } else if let Some(mount) = server.storage.as_ref().and_then(|storage| storage.missed.first()) {
            suggestion = self.move_directory(server, mount).unwrap_or_default();
        } else {
            suggestion.precautions.push(Precaution::TurnOnAof);
        }
        if appends {
            suggestion.steps.push(Step::directive("appendonly", "yes"));
            suggestion.steps.extend(self.make_room_to_fork(server));
        }
        suggestion.into()
    }

    /// Returns the claim that `volume-too-small` accepts, in whole Gi. `appends` is true if the advice turns AOF on.
    fn size_claim(&self, server: &Container, appends: bool) -> String {
        let config = server.config.as_ref();
        let persistence = match (config.and_then(|config| config.persistence.value().copied()), appends) {
            (Some(Persistence::None), true) => Persistence::Aof,
            (Some(Persistence::Rdb), true) => Persistence::Both,
            (persistence, _) => persistence.unwrap_or(Persistence::Rdb),
        };
        let maxmemory = config.and_then(|config| config.maxmemory.value()).map(|setting| setting.value);
        let most = maxmemory.filter(|bytes| *bytes > 0).or(server.memory.limit_bytes()).unwrap_or(1);
        let files = self.full_data_set(server).unwrap_or(0).saturating_mul(copies_on_disk(persistence));
        format!("{}Gi", files.max(most.saturating_mul(2)).div_ceil(GIB))
    }

    /// Makes the folder of a mount the data directory.
    pub(crate) fn move_directory(&self, server: &Container, mount: &Pointer) -> Option<Suggestion> {
        let folder = mount.key("mountPath").find(self.object())?.as_str()?;
        let mut suggestion = Suggestion::new(vec![Step::directive("dir", folder)]);
        suggestion.precautions.extend(self.rescue_keys(server));
        Some(suggestion)
    }

    /// Returns the step without which a server loses its keys on the way to a volume. A replica or a cache needs none.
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

    /// Begins advice in words with the step that a running server needs first.
    pub(crate) fn begin_with(&self, precaution: Option<Precaution>, advice: String) -> String {
        let context = self.context();
        let Some(precaution) = precaution else { return advice };
        match context.door {
            Door::Files => format!("if it is deployed, first {}; then {advice}", precaution.word(false)),
            Door::Admission if context.old.is_none() && context.lifecycle != Lifecycle::MayHoldData => advice,
            door => format!("first {}; then {advice}", precaution.word(door == Door::Admission)),
        }
    }

    /// Raises the limit of a server whose own maxmemory fits only while it never forks. A lower one could evict its keys.
    fn make_room_to_fork(&self, server: &Container) -> Option<Step> {
        let context = self.context();
        let (maxmemory, limit) = (server.config.as_ref()?.maxmemory.value()?.value, server.memory.limit_bytes()?);
        let fits_now = Some(maxmemory) <= context.derivation.maxmemory_for(self.workload(), server, limit);
        let is_own = !context.owned.contains(&server.name, size::MAXMEMORY);
        (is_own && fits_now && Some(maxmemory) > context.derivation.maxmemory(limit))
            .then(|| Step::RaiseLimit(size::quantity(context.derivation.limit_for(maxmemory))))
    }

    /// Returns `None` if the keys must stay, or if replicas would copy a master that has restarted empty.
    fn stop_saving(&self, server: &Container) -> Option<Suggestion> {
        let may_be_followed = self.has_followers() || (!self.knows_partners() && self.is_named_as_part());
        let keeps_keys = self.wants_data_kept(server) || self.purpose().is_some_and(KnownPurpose::keeps_keys);
        // Somebody wrote `noeviction` for a declared cache, so only the user knows which of the two holds.
        let is_disputed = keeps_keys
            && self.deciding_purpose().is_some_and(|purpose| purpose.is_declared() && purpose.may_lose_keys());
        if (keeps_keys && !is_disputed) || self.workload().topology != Topology::Standalone || may_be_followed {
            return None;
        }
        let persistence = persistence_of(server)?;
        let mut steps = Vec::new();
        if follows_purposes(self.ruleset()) && !self.purpose().is_some_and(KnownPurpose::is_declared) {
            steps.push(Step::Purpose(Purpose::Cache));
            // The webhook writes the directives of a new cache itself.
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
