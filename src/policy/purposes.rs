//! The evidence in a Git repository about the purposes of its Redis servers, such as cache or queue. Only commands that
//! read files have this evidence, never admission.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use crate::purpose::KnownPurpose;

/// A purpose, such as `cache`, that plimsoll.toml or an Argo CD or Flux object declares for some workloads.
#[derive(Debug, Clone)]
pub(crate) struct PurposeDeclaration {
    pub(crate) purpose: KnownPurpose,
    /// The canonical paths of the files and folders to which the declaration applies; empty for all.
    pub(crate) paths: Vec<PathBuf>,
    /// The workloads to which the declaration applies, as `NAME` or `NAMESPACE/NAME`; empty for all.
    pub(crate) workloads: Vec<String>,
}

/// Identifies a Service that clients connect to. Several folders or releases may each define a Service of one name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ServiceAddress {
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// The file and line of the Service, or of its Helm release; `None` if the Service is not among the manifests of
    /// the application that connects to it.
    pub(crate) defined_at: Option<(Arc<str>, usize)>,
}

/// The purpose declarations and the Redis clients found in all files, Kustomize overlays and Helm releases of a run.
#[derive(Debug, Clone, Default)]
pub(crate) struct RepositoryPurposes {
    pub(crate) declarations: Vec<PurposeDeclaration>,
    /// A JSON summary of each application workload that connects to a Redis Service, keyed by that Service.
    pub(crate) clients: BTreeMap<ServiceAddress, Vec<Arc<Value>>>,
    /// The NetworkPolicies in plain manifest files, keyed by their canonical folder.
    pub(crate) network_policies: BTreeMap<PathBuf, Vec<NetworkPolicyInFile>>,
}

#[derive(Debug, Clone)]
pub(crate) struct NetworkPolicyInFile {
    pub(crate) file: Arc<str>,
    pub(crate) object: Arc<Value>,
}
