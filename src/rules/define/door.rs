//! The three ways into the engine.

/// The entry point through which a workload is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Door {
    /// An admission request that the API server sends to the webhook.
    Admission,
    /// Manifests in files, which are checked without being applied.
    Files,
    /// The objects that are stored in a cluster, as the audit reads them.
    Cluster,
}
