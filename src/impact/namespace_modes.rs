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
    /// Returns the effective mode and the denied workloads of each namespace in `denied_by_namespace`.
    pub(crate) fn list_for_namespaces(
        policies: &Policies,
        installed: Option<&InstalledWebhookSettings>,
        denied_by_namespace: BTreeMap<String, BTreeSet<ObjectRef>>,
    ) -> Vec<Self> {
        let mut namespaces = Vec::with_capacity(denied_by_namespace.len());
        for (namespace, denied) in denied_by_namespace {
            let cap = installed.and_then(|installed| {
                installed.mode_for_namespace_unless_labels_needed(policies.labels_of_namespace(&namespace))
            });
            let mode = cap.map(|cap| cap.min(policies.of(&Target::namespace(&namespace)).mode));
            namespaces.push(Self { namespace, mode, denied });
        }
        namespaces
    }
}
