//! The load that a Redis is sized for: data size, write rate, persistence and topology, with defaults and validation.

use clap::ValueEnum;
use serde::Serialize;

use crate::kubernetes::Quantity;
use crate::purpose::Purpose;
use crate::rules::Writes;

const MIB: u64 = 1 << 20;
const MAX_DATA_SET_BYTES: u64 = 64 << 40;
/// The default allowance for data growth. With 25% added, today's data fills 80% of maxmemory, which is the threshold
/// of the memory alert.
const DEFAULT_GROWTH_PERCENT: u16 = 25;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PersistenceKind {
    /// The append-only file.
    Aof,
    /// Snapshots.
    Rdb,
    /// Both.
    Both,
    /// Neither: the data is lost at a restart.
    None,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TopologyKind {
    /// One server.
    Standalone,
    /// A master and replicas.
    Replication,
    /// A master and replicas, with a Sentinel in each Pod.
    Sentinel,
    /// Redis Cluster.
    Cluster,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SizingProfile {
    /// The usual sizes.
    Baseline,
    /// The usual sizes.
    Production,
    /// A cache, unless --purpose names another use.
    Cache,
    /// Room for a fork that copies every page, limits on output buffers, and at least the default memory.
    Resilient,
    /// As resilient.
    #[default]
    Bounded,
}

impl SizingProfile {
    pub(crate) fn reserves_for_full_fork_and_limits_buffers(self) -> bool {
        matches!(self, Self::Resilient | Self::Bounded)
    }
}

/// Returns the name of an enum value as it is written on the command line.
pub(super) fn command_line_spelling_of(choice: &impl ValueEnum) -> String {
    choice.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
}

/// The load as given on the command line or measured on a server. A field that is `None` gets its default.
#[derive(Debug, Default)]
pub(crate) struct LoadInput {
    /// The size of the data set over all shards, in bytes.
    pub(crate) data_bytes: Option<u64>,
    pub(crate) purpose: Option<Purpose>,
    pub(crate) profile: SizingProfile,
    pub(crate) growth_percent: Option<u16>,
    pub(crate) writes_per_second: Option<u32>,
    pub(crate) commands_per_second: Option<u32>,
    pub(crate) snapshot_seconds: Option<u32>,
    pub(crate) persistence: Option<PersistenceKind>,
    pub(crate) topology: Option<TopologyKind>,
    pub(crate) shards: Option<u16>,
    /// The number of replicas of each master.
    pub(crate) replicas: Option<u16>,
    pub(crate) eviction_policy: Option<String>,
    /// Notes for the user on how the numbers were obtained.
    pub(crate) notes: Vec<String>,
}

impl LoadInput {
    /// Fills the unset fields from the load measured on a server. The measured shards and replicas are used only if the
    /// topology stays the same.
    pub(crate) fn fill_unset_fields_from_measured(self, mut measured: Self) -> Self {
        if let Some(purpose) = self.given_purpose_or_cache_from_profile() {
            measured.eviction_policy.take_if(|policy| !is_eviction_policy_suitable(purpose, policy));
            measured.persistence.take_if(|persistence| !is_persistence_suitable(purpose, *persistence));
        }
        let keeps_topology = self.topology.is_none_or(|topology| Some(topology) == measured.topology);
        Self {
            data_bytes: self.data_bytes.or(measured.data_bytes),
            purpose: self.purpose,
            profile: self.profile,
            growth_percent: self.growth_percent,
            writes_per_second: self.writes_per_second.or(measured.writes_per_second),
            commands_per_second: self.commands_per_second.or(measured.commands_per_second),
            snapshot_seconds: self.snapshot_seconds.or(measured.snapshot_seconds),
            persistence: self.persistence.or(measured.persistence),
            topology: self.topology.or(measured.topology),
            shards: self.shards.or(measured.shards.filter(|_| keeps_topology)),
            replicas: self.replicas.or(measured.replicas.filter(|_| keeps_topology)),
            eviction_policy: self.eviction_policy.or(measured.eviction_policy),
            notes: measured.notes,
        }
    }

    fn given_purpose_or_cache_from_profile(&self) -> Option<Purpose> {
        match (self.purpose, self.profile) {
            (None, SizingProfile::Cache) => Some(Purpose::Cache),
            (purpose, _) => purpose,
        }
    }
}

fn is_eviction_policy_suitable(purpose: Purpose, eviction_policy: &str) -> bool {
    (purpose == Purpose::Cache) != (eviction_policy == "noeviction")
}

fn is_persistence_suitable(purpose: Purpose, persistence: PersistenceKind) -> bool {
    purpose != Purpose::Queue || persistence.has_append_only_file()
}

impl PersistenceKind {
    pub(super) fn has_append_only_file(self) -> bool {
        matches!(self, Self::Aof | Self::Both)
    }
}

/// The load that a Redis is sized for, validated and with all defaults filled in.
#[derive(Debug)]
pub(crate) struct Load {
    /// The size of the data set over all shards, in bytes.
    pub(super) data_bytes: u64,
    pub(super) purpose: Option<Purpose>,
    pub(super) profile: SizingProfile,
    pub(super) growth_percent: u16,
    /// The write rate of one master.
    pub(super) writes: Writes,
    /// The command rate of one master.
    pub(super) commands_per_second: u32,
    pub(super) persistence: PersistenceKind,
    pub(super) topology: TopologyKind,
    pub(super) shards: u16,
    pub(super) replicas: u16,
    pub(super) policy: String,
    pub(super) notes: Vec<String>,
}

/// The reason why the given load does not describe a Redis that can work.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LoadError {
    #[error("give the size of the data set with --data, or a server with --live-address or --info")]
    NoData,
    #[error("the data set is above 64Ti; check its unit")]
    TooLarge,
    #[error("--shards is for --topology cluster")]
    ShardsWithoutCluster,
    #[error("--shards: a cluster takes at least 3 masters to survive the loss of one")]
    TooFewShards,
    #[error("--replicas: a standalone server has none; add --topology replication, sentinel or cluster")]
    ReplicasOfStandalone,
    #[error("--replicas: this topology takes at least {0}")]
    TooFewReplicas(u16),
    #[error("--maxmemory-policy does not fit a {0}; leave it out to get {policy}", policy = .0.recommended_eviction_policy())]
    UnsuitableEvictionPolicy(Purpose),
    #[error("--persistence: a queue keeps its jobs in an append-only file; write aof or both")]
    UnsuitablePersistence,
    #[error(
        "a master without persistence comes back empty, and wipes its replicas; add --persistence rdb, or --profile cache"
    )]
    MasterWithoutPersistence,
}

impl Load {
    pub(crate) fn validate_and_fill_defaults(input: LoadInput) -> Result<Self, LoadError> {
        let data_bytes = input.data_bytes.ok_or(LoadError::NoData)?;
        if data_bytes > MAX_DATA_SET_BYTES {
            return Err(LoadError::TooLarge);
        }
        let topology = input.topology.unwrap_or(TopologyKind::Standalone);
        let (shards, replicas) = resolve_shard_and_replica_counts(&input, topology)?;
        let persistence = choose_persistence(&input, topology)?;
        let per_second =
            input.writes_per_second.map_or(Writes::ASSUMED.per_second, |total| total.div_ceil(shards.into()));
        let commands = input.commands_per_second.map_or(0, |total| total.div_ceil(shards.into()));
        let writes = Writes { per_second, snapshot_seconds: input.snapshot_seconds.unwrap_or(0) };
        let policy = choose_eviction_policy(&input, persistence)?;
        Ok(Self {
            data_bytes,
            growth_percent: input.growth_percent.unwrap_or(DEFAULT_GROWTH_PERCENT),
            writes,
            commands_per_second: commands.max(per_second),
            persistence,
            topology,
            shards,
            replicas,
            policy,
            purpose: input.purpose,
            profile: input.profile,
            notes: input.notes,
        })
    }

    pub(super) fn pod_count(&self) -> u64 {
        u64::from(self.shards) * (1 + u64::from(self.replicas))
    }
}

fn choose_persistence(input: &LoadInput, topology: TopologyKind) -> Result<PersistenceKind, LoadError> {
    let purpose = input.given_purpose_or_cache_from_profile();
    let must_persist =
        matches!(input.profile, SizingProfile::Production | SizingProfile::Resilient | SizingProfile::Bounded)
            && matches!(topology, TopologyKind::Replication | TopologyKind::Sentinel);
    // `bounded` admits a cache that comes back empty, since it fills again.
    let may_start_empty = input.profile == SizingProfile::Bounded
        && purpose.is_none_or(|purpose| purpose == Purpose::Cache)
        && input.eviction_policy.as_ref().is_none_or(|policy| policy.starts_with("allkeys-"));
    match (input.persistence, purpose) {
        (Some(persistence), Some(purpose)) if !is_persistence_suitable(purpose, persistence) => {
            Err(LoadError::UnsuitablePersistence)
        }
        (Some(PersistenceKind::None), _) if must_persist && !may_start_empty => {
            Err(LoadError::MasterWithoutPersistence)
        }
        (Some(persistence), _) => Ok(persistence),
        (None, Some(Purpose::Cache)) if must_persist => Ok(PersistenceKind::Rdb),
        (None, Some(Purpose::Cache)) => Ok(PersistenceKind::None),
        (None, _) => Ok(PersistenceKind::Aof),
    }
}

fn choose_eviction_policy(input: &LoadInput, persistence: PersistenceKind) -> Result<String, LoadError> {
    let policy = match (&input.eviction_policy, input.given_purpose_or_cache_from_profile()) {
        (Some(policy), Some(purpose)) if !is_eviction_policy_suitable(purpose, policy) => {
            return Err(LoadError::UnsuitableEvictionPolicy(purpose));
        }
        (Some(policy), _) => policy.as_str(),
        (None, Some(purpose)) => purpose.recommended_eviction_policy(),
        (None, None) if persistence == PersistenceKind::None => Purpose::Cache.recommended_eviction_policy(),
        (None, None) => Purpose::Store.recommended_eviction_policy(),
    };
    Ok(policy.to_owned())
}

/// Returns the number of masters, and the replicas of each.
fn resolve_shard_and_replica_counts(input: &LoadInput, topology: TopologyKind) -> Result<(u16, u16), LoadError> {
    let (shards, fewest_replicas) = match (topology, input.shards) {
        (TopologyKind::Cluster, Some(..3)) => return Err(LoadError::TooFewShards),
        (TopologyKind::Cluster, shards) => (shards.unwrap_or(3), 1),
        (_, Some(_)) => return Err(LoadError::ShardsWithoutCluster),
        (TopologyKind::Standalone, None) => (1, 0),
        (TopologyKind::Replication, None) => (1, 1),
        (TopologyKind::Sentinel, None) => (1, 2),
    };
    match input.replicas.unwrap_or(fewest_replicas) {
        1.. if topology == TopologyKind::Standalone => Err(LoadError::ReplicasOfStandalone),
        replicas if replicas < fewest_replicas => Err(LoadError::TooFewReplicas(fewest_replicas)),
        replicas => Ok((shards, replicas)),
    }
}

/// Parses a size in the units of Kubernetes or of Redis (`4Gi`, `1.5gb`, `500M`) into bytes.
pub(crate) fn parse_data_size(text: &str) -> Result<u64, &'static str> {
    const HINT: &str = "write a size of at least 1Mi with its unit, such as 500Mi, 4Gi or 1.5gb";
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let unit = match unit.to_ascii_uppercase().as_str() {
        "" | "B" => "",
        "K" => "k",
        "M" => "M",
        "G" => "G",
        "T" => "T",
        "KB" | "KI" | "KIB" => "Ki",
        "MB" | "MI" | "MIB" => "Mi",
        "GB" | "GI" | "GIB" => "Gi",
        "TB" | "TI" | "TIB" => "Ti",
        _ => return Err(HINT),
    };
    let bytes = Quantity::parse(&format!("{}{unit}", number.trim())).ok().and_then(Quantity::bytes);
    bytes.filter(|bytes| *bytes >= MIB).ok_or(HINT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_sizes_in_kubernetes_and_redis_units() {
        for (text, bytes) in [("4Gi", 4 << 30), ("1.5gb", 1536 * MIB), ("512m", 512_000_000), ("2 GiB", 2 << 30)] {
            assert_eq!(parse_data_size(text), Ok(bytes), "{text}");
        }
        for wrong in ["", "4", "0Gi", "-1Gi", "Gi", "4 apples", "4Gí"] {
            assert!(parse_data_size(wrong).is_err(), "{wrong}");
        }
    }
}
