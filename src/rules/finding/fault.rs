//! The causes of outages that an audit can prove. `docs/troubleshooting.md` or `last_words.toml` has a row for each.

use serde::{Deserialize, Serialize};

/// A cause of an outage that the audit observed on a running server, in a log or in a status. Each rule lists in
/// `RuleInfo::explains` the causes that its findings can lead to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OutageCause {
    Full,
    SaveFailing,
    TooFewReplicas,
    Paused,
    Loading,
    Busy,
    NoFreeConnection,
    CertificateExpired,
    PasswordRefused,
    ProtectedMode,
    NoMaster,
    ForeignMaster,
    TwoMasters,
    ReplicaCutOff,
    ServerDown,
    MasterNotReady,
    DeadMaster,
    SentinelsCutOff,
    SentinelsDisagree,
    ForeignSentinels,
    Tilt,
    NoQuorum,
    ServiceMissesMaster,
    NobodyAdmitted,
    ProxyDown,
    OldAddresses,
    NodesCutOff,
    SlotsUnassigned,
    ShardDown,
    VolumeFull,
    NotWritable,
    NewerFormat,
    SnapshotDamaged,
    AofDamaged,
    AofIncomplete,
    AofUnknownCommand,
    TooFewDatabases,
    NodesFileDamaged,
    ConfigRefused,
    ConfigMissing,
    SentinelFileUnwritable,
    HostUnresolved,
    ModuleFailed,
    TlsFiles,
    AclRefused,
    PortTaken,
    MasterRefusesLogin,
    AllocationFailed,
    Bug,
    Shutdown,
    ProbeFailed,
    LateMaxmemory,
}

impl OutageCause {
    /// Returns the kebab-case name of the cause, as used in JSON output, in metrics and in the manual.
    pub(crate) fn name(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }
}
