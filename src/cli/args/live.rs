//! Reads a cluster's objects, for every command that judges the workloads in a cluster.

use serde_json::Value;

use super::cluster::{ClusterArgs, start_runtime};
use super::diagnostics::print_diagnostics;
use crate::audit::{AuditScope, ClusterSession, RedisPodIndex, scan_cluster};
use crate::cli::failure::CliError;
use crate::cli::progress;
use crate::kubernetes::capacity::NodeMemory;
use crate::kubernetes::text_at;
use crate::manifests::ManifestSet;
use crate::policy::{InstallationDefaults, InstalledWebhookSettings, Policies};
use crate::yaml::Diagnostic;

/// The namespaces and labels that select which of a cluster's workloads are judged.
pub(crate) struct ClusterWorkloadScope {
    /// The namespaces to read; empty for the namespace of the kubeconfig's context.
    pub(crate) namespaces: Vec<String>,
    /// True to read all namespaces and ignore `namespaces`.
    pub(crate) all_namespaces: bool,
    /// A label selector as for `kubectl -l`; empty for all workloads.
    pub(crate) selector: String,
}

/// The objects that were read from a cluster or from a dump of it.
pub(crate) struct ClusterObjectsRead {
    pub(crate) set: ManifestSet,
    /// The errors for the kinds or files that could not be read. They are already printed to standard error.
    pub(crate) unread: Vec<Diagnostic>,
    /// True if all kinds of workloads, or all paths of a dump, could be read.
    pub(crate) is_complete: bool,
    /// The memory of the nodes; `None` unless all Pods were listed.
    pub(crate) nodes: Option<NodeMemory>,
    /// The only namespace that was read from a cluster; `None` for several namespaces, for all, or for a dump.
    pub(crate) namespace: Option<String>,
    pub(crate) pods: RedisPodIndex,
    /// The settings of the cluster's webhook, if they can be read.
    pub(crate) installed: Option<InstalledWebhookSettings>,
    /// The connection for further API requests; `None` unless a cluster was read.
    pub(crate) session: Option<ClusterSession>,
}

impl ClusterObjectsRead {
    /// Reads a cluster's objects, and prints to standard error which kinds could not be read.
    pub(crate) fn read_from_cluster(cluster: &ClusterArgs, scope: ClusterWorkloadScope) -> Result<Self, CliError> {
        let runtime = start_runtime()?;
        let cluster = runtime.block_on(cluster.connect())?;
        progress::start_stage("Reading the cluster");
        let mut namespaces = scope.namespaces;
        namespaces.sort();
        namespaces.dedup();
        if scope.all_namespaces {
            namespaces.clear();
        } else if namespaces.is_empty() {
            namespaces.push(cluster.namespace);
        }
        let scope = AuditScope { namespaces, selector: scope.selector };
        let scanned = runtime.block_on(scan_cluster(&cluster.reader, &scope));
        let scanned = scanned.map_err(|error| CliError::Run(format!("can't list workloads: {error}")))?;
        let mut diagnostics = Vec::with_capacity(scanned.unread.len());
        for (kind, error) in &scanned.unread {
            let message =
                format!("{} can't be read, so the facts that depend on them are unknown: {error}", kind.plural);
            diagnostics.push(Diagnostic { message, ..Diagnostic::default() });
        }
        print_diagnostics(&diagnostics);
        let namespaces = scanned.objects.labels_by_namespace();
        if let Some(name) = scope.namespaces.iter().find(|name| !namespaces.contains_key(*name))
            && !namespaces.is_empty()
        {
            return Err(CliError::Usage(format!("the cluster has no namespace {name}")));
        }
        let is_whole = !scanned.unread.iter().any(|(kind, _)| kind.template.is_some() && !kind.is_defined_by_crd());
        Ok(Self {
            set: scanned.objects,
            unread: diagnostics,
            is_complete: is_whole,
            nodes: scanned.nodes,
            namespace: if let [only] = scope.namespaces.as_slice() { Some(only.clone()) } else { None },
            pods: scanned.pods,
            installed: scanned.installed,
            session: Some(ClusterSession { reader: cluster.reader, runtime }),
        })
    }
}

/// Returns `policies` with the cluster's RedisPolicies and exceptions added, as the webhook would use them. Prints the
/// errors of invalid ones.
pub(crate) fn add_cluster_policies(set: &ManifestSet, policies: &Policies) -> Policies {
    let (policies, refused) = policies.of_objects(list_policy_and_exception_objects(set));
    let mut diagnostics = Vec::new();
    for refused in refused {
        for diagnostic in refused.diagnostics {
            let message = format!("{} can't be used: {diagnostic}", refused.object);
            diagnostics.push(Diagnostic { message, ..Diagnostic::default() });
        }
    }
    print_diagnostics(&diagnostics);
    policies
}

/// Lists the cluster's policies and exceptions.
pub(crate) fn list_policy_and_exception_objects(set: &ManifestSet) -> impl Iterator<Item = &Value> {
    set.objects_of_kind("RedisPolicy").chain(set.objects_of_kind("RedisPolicyException"))
}

/// Prints a warning for each setting in `defaults` that a RedisPolicy of the cluster weakens.
pub(crate) fn warn_if_policies_weaken_defaults(set: &ManifestSet, defaults: &InstallationDefaults) {
    let mut notes = Vec::new();
    for policy in set.objects_of_kind("RedisPolicy") {
        for warning in defaults.list_warnings_if_policy_is_less_strict(policy) {
            let message = format!("RedisPolicy {}: {warning}", text_at(policy, "/metadata/name"));
            notes.push(Diagnostic { message, ..Diagnostic::default() });
        }
    }
    print_diagnostics(&notes);
}
