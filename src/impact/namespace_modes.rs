//! The mode of each namespace, and the workloads that `enforce` would deny there.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::kubernetes::ObjectRef;
use crate::policy::{InstalledWebhookSettings, Mode, Policies, Target};

/// A namespace with Redis workloads whose requests reach the webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NamespaceMode {
    pub(crate) namespace: String,
    /// The namespace's effective mode; `None` if no installation of Plimsoll could be read.
    pub(crate) mode: Option<Mode>,
    /// The workloads that are denied under `enforce`, at their next rollout or if they are created anew.
    pub(crate) denied: BTreeSet<ObjectRef>,
}

impl NamespaceMode {
    pub(crate) fn find_mode(
        policies: &Policies,
        installed: Option<&InstalledWebhookSettings>,
        namespace: &str,
    ) -> Option<Mode> {
        let cap = installed?.mode_for_namespace_unless_labels_needed(policies.labels_of_namespace(namespace))?;
        Some(cap.min(policies.of(&Target::namespace(namespace)).mode))
    }

    /// Returns the effective mode and the denied workloads of each namespace in `denied_by_namespace`.
    pub(crate) fn list_for_namespaces(
        policies: &Policies,
        installed: Option<&InstalledWebhookSettings>,
        denied_by_namespace: BTreeMap<String, BTreeSet<ObjectRef>>,
    ) -> Vec<Self> {
        let mut namespaces = Vec::with_capacity(denied_by_namespace.len());
        for (namespace, denied) in denied_by_namespace {
            let mode = Self::find_mode(policies, installed, &namespace);
            namespaces.push(Self { namespace, mode, denied });
        }
        namespaces
    }
}
