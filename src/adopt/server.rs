//! A running Redis server, and the `INFO` values that decide whether it can be given a maxmemory.

use crate::live::{ContainerRestarts, PodEndpoint, PodServer, QueryError};
use crate::rules::maxmemory::first_limit::maxmemory_with_headroom;
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::{Answers, LiveServer};

/// The Redis server in one container of a Pod, with the result of querying it.
#[derive(Debug, Clone)]
pub(super) struct QueriedServer {
    pub(super) pod: String,
    pub(super) container: String,
    /// The memory limit of the running container, in bytes.
    pub(super) limit: Option<u64>,
    /// Who has changed the Pod's resources.
    pub(super) resizer: Option<&'static str>,
    /// The start value that the webhook has given the Pod.
    pub(super) start_maxmemory: Option<u64>,
    pub(super) restarts: ContainerRestarts,
    /// The server's `INFO` values, or a description of the missing input (such as a password) needed to read them.
    pub(super) info: Result<ServerInfo, String>,
    /// False if the server's `CONFIG` command is renamed or not permitted.
    pub(super) accepts_config_command: bool,
    pub(super) contact: PodEndpoint,
    /// All replies, which say whether it saves, and whether its Cluster serves.
    pub(super) live: LiveServer,
}

/// The values from one `INFO` reply that adoption needs. Amounts are in bytes.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct ServerInfo {
    /// The `run_id`, which changes each time the server starts.
    pub(super) run_id: String,
    /// The used memory that Redis compares with maxmemory.
    pub(super) used_bytes: u64,
    pub(super) peak_bytes: u64,
    /// True if the peak is known to have been buffers, and not data.
    pub(super) was_peak_buffers: bool,
    pub(super) reserved: ReservedMemory,
    /// The bytes by which the replication backlog will still grow.
    pub(super) unfilled_backlog: u64,
    /// The current maxmemory; 0 means unlimited.
    pub(super) maxmemory: u64,
    pub(super) uptime_seconds: u64,
    pub(super) is_replica: bool,
    pub(super) connected_replicas: u64,
    /// The `master_replid`, which a master shares with its replicas.
    pub(super) replication_id: String,
    /// The `maxmemory-policy`; empty if `INFO` does not report it.
    pub(super) eviction_policy: String,
    /// True if the server was started with a configuration file, which `CONFIG REWRITE` may change.
    pub(super) has_config_file: bool,
    /// True while the server loads its data from disk or syncs from a master, or has never synced.
    pub(super) is_loading: bool,
}

impl QueriedServer {
    /// Reads the result of querying a Pod's server; `None` if the process turns out to be a Sentinel.
    pub(super) fn from_query_unless_sentinel(pod_server: PodServer) -> Option<Self> {
        let PodServer { live, errors: refusals, mut restarts, resizer, start_maxmemory, endpoint: contact } =
            pod_server;
        // In a loop of OOM kills the Pod's status lags behind, so a refused connection also counts as down.
        restarts.is_down |=
            restarts.was_oom_killed && matches!(refusals.first(), Some(QueryError::ConnectionRefused(_)));
        let info = &live.answers.info;
        if info.text("redis_mode").or(info.text("server_mode")) == Some("sentinel") {
            return None;
        }
        let sample = ServerInfo::from_info_reply(&live.answers).ok_or_else(|| match refusals.first() {
            Some(QueryError::NoPassword) => {
                format!("a password for {} (--live-secrets, or --live-credentials FILE)", live.name)
            }
            Some(refusal @ (QueryError::WrongPassword | QueryError::NoSecret(_))) => format!(
                "{}. Set $REDISCLI_AUTH and name this workload, or pass --live-password-file FILE, with --live-user NAME if it has users",
                refusal.describe_missing_input(&live.name)
            ),
            Some(refusal) => refusal.describe_missing_input(&live.name),
            None => format!("the memory figures in the INFO of {}", live.name),
        });
        Some(Self {
            accepts_config_command: live.answers.config.text(MAXMEMORY).is_some(),
            pod: live.name.clone(),
            container: live.container.clone(),
            limit: live.limit_bytes,
            resizer,
            start_maxmemory,
            restarts,
            info: sample,
            contact,
            live,
        })
    }
}

impl ServerInfo {
    pub(super) fn from_info_reply(answers: &Answers) -> Option<Self> {
        let info = &answers.info;
        let data = answers.bytes_counted_for_maxmemory()?;
        let is_busy = ["loading", "master_sync_in_progress"].iter().any(|name| info.number(name) == Some(1));
        Some(Self {
            run_id: sanitise_info_value(info.text("run_id")?),
            used_bytes: data,
            peak_bytes: info.number("used_memory_peak").unwrap_or(0).max(data),
            was_peak_buffers: Some(answers.highest_possible_data_bytes()) < info.number("used_memory_peak"),
            reserved: ReservedMemory::for_running_server(answers),
            unfilled_backlog: answers.unfilled_backlog_bytes(),
            maxmemory: info.number(MAXMEMORY)?,
            uptime_seconds: info.number("uptime_in_seconds").unwrap_or(0),
            is_replica: matches!(info.text("role"), Some("slave" | "replica")),
            connected_replicas: info.number("connected_slaves").unwrap_or(0),
            replication_id: sanitise_info_value(info.text("master_replid").unwrap_or_default()),
            eviction_policy: sanitise_info_value(info.text("maxmemory_policy").unwrap_or_default()),
            has_config_file: info.text("config_file").is_some_and(|path| !path.is_empty()),
            is_loading: is_busy || answers.is_replica_that_never_reached_its_master(),
        })
    }

    /// Returns true if the policy is `allkeys-*`, under which a full server evicts keys and never refuses a write.
    pub(super) fn has_allkeys_eviction_policy(&self) -> bool {
        self.eviction_policy.starts_with("allkeys-")
    }

    /// Returns the lowest maxmemory with enough headroom: the data takes at most 80% of it, and the peak usage fits.
    pub(super) fn lowest_maxmemory_with_headroom(&self) -> u64 {
        let peak = if self.was_peak_buffers { 0 } else { self.peak_bytes };
        maxmemory_with_headroom(self.used_bytes.saturating_add(self.unfilled_backlog), peak, self.reserved)
    }
}

/// Keeps at most 40 letters, digits and hyphens of an `INFO` value, which is untrusted and is stored in an annotation.
fn sanitise_info_value(info_value: &str) -> String {
    /// The length of a genuine Redis `run_id`.
    const MAX_LENGTH: usize = 40;
    info_value.chars().filter(|letter| letter.is_ascii_alphanumeric() || *letter == '-').take(MAX_LENGTH).collect()
}
