//! One running server, and the numbers that decide whether it can be given a maxmemory.

use crate::live::{Contact, PodServer, Refusal, Restarts};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::Answers;

/// The server in one container of a Pod.
#[derive(Debug, Clone)]
pub(super) struct Server {
    pub(super) pod: String,
    pub(super) container: String,
    /// The memory limit of the running container, in bytes.
    pub(super) limit: Option<u64>,
    pub(super) restarts: Restarts,
    /// Its numbers, or the input that it takes to get them.
    pub(super) sample: Result<Sample, String>,
    /// False if `CONFIG` is renamed, or not permitted.
    pub(super) takes_config: bool,
    pub(super) contact: Contact,
}

/// The numbers of one `INFO`. Amounts are in bytes.
#[derive(Debug, Clone)]
pub(super) struct Sample {
    /// The `run_id`, which changes at each start.
    pub(super) run: String,
    /// The memory that Redis compares with maxmemory.
    pub(super) data: u64,
    pub(super) peak: u64,
    /// 0 for none.
    pub(super) maxmemory: u64,
    pub(super) uptime_seconds: u64,
    pub(super) is_replica: bool,
    /// The `master_replid`, which a master shares with its replicas.
    pub(super) replication_id: String,
    /// The `maxmemory-policy`; empty if the server does not say.
    pub(super) policy: String,
    /// True if it was started with a configuration file, which `CONFIG REWRITE` may change.
    pub(super) has_file: bool,
    /// True while it loads its file, or its first copy from a master.
    pub(super) is_loading: bool,
}

impl Server {
    /// Returns `None` for a Sentinel that was taken for a server.
    pub(super) fn read(asked: PodServer) -> Option<Self> {
        let PodServer { live, refusals, mut restarts, contact } = asked;
        // In a loop of OOM kills, the Pod's status lags behind.
        restarts.is_down |= restarts.was_oom_killed && matches!(refusals.first(), Some(Refusal::ConnectionRefused(_)));
        let info = &live.answers.info;
        if info.text("redis_mode").or(info.text("server_mode")) == Some("sentinel") {
            return None;
        }
        let sample = Sample::read(&live.answers).ok_or_else(|| match refusals.first() {
            Some(Refusal::NoPassword) => {
                format!("a password for {} (--live-secrets, or --live-credentials FILE)", live.name)
            }
            Some(refusal) => refusal.requirement(&live.name),
            None => format!("the memory figures in the INFO of {}", live.name),
        });
        Some(Self {
            takes_config: live.answers.config.text(MAXMEMORY).is_some(),
            pod: live.name,
            container: live.container,
            limit: live.limit_bytes,
            restarts,
            sample,
            contact,
        })
    }
}

impl Sample {
    pub(super) fn read(answers: &Answers) -> Option<Self> {
        let info = &answers.info;
        let data = answers.counted_memory()?;
        let is_busy = ["loading", "master_sync_in_progress"].iter().any(|name| info.number(name) == Some(1));
        Some(Self {
            run: to_word(info.text("run_id")?),
            data,
            peak: info.number("used_memory_peak").unwrap_or(0).max(data),
            maxmemory: info.number(MAXMEMORY)?,
            uptime_seconds: info.number("uptime_in_seconds").unwrap_or(0),
            is_replica: matches!(info.text("role"), Some("slave" | "replica")),
            replication_id: to_word(info.text("master_replid").unwrap_or_default()),
            policy: to_word(info.text("maxmemory_policy").unwrap_or_default()),
            has_file: info.text("config_file").is_some_and(|path| !path.is_empty()),
            is_loading: is_busy || answers.has_never_synced(),
        })
    }

    /// Returns true if it may evict any key, so that it never refuses a write.
    pub(super) fn evicts_any_key(&self) -> bool {
        self.policy.starts_with("allkeys-")
    }

    /// Returns the lowest maxmemory that leaves room to grow: the data takes four fifths of it, and the peak fits.
    pub(super) fn lowest_maxmemory(&self) -> u64 {
        self.data.saturating_add(self.data / 4).max(self.peak)
    }
}

/// Cuts a field down to one word. It is stored in an annotation, and a server may say anything.
fn to_word(field: &str) -> String {
    /// The length of a real `run_id`.
    const MAX_LENGTH: usize = 40;
    field.chars().filter(|letter| letter.is_ascii_alphanumeric() || *letter == '-').take(MAX_LENGTH).collect()
}
