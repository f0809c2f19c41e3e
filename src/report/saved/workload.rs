//! A workload in a saved report: its name, source location, topology and memory, without its findings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::memory::{Headroom, SavedServer};
use crate::kubernetes::ObjectRef;
use crate::purpose::KnownPurpose;
use crate::report::CheckedWorkload;
use crate::report::checked::format_workload_title;
use crate::rules::Writes;
use crate::workload::ADDRESS_ONLY_KIND;

/// The label that names the component which an operator creates. Only reports have this label; no object does.
const COMPONENT_LABEL: &str = "plimsoll.dev/component";

/// The label that names a server other than Redis, such as Dragonfly. Only reports have this label.
const OTHER_SERVER_LABEL: &str = "plimsoll.dev/server";

/// A Redis workload.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct SavedWorkload {
    /// The kind, namespace and name of the workload.
    pub(crate) object: ObjectRef,
    /// The path of the workload's file as it was given; `None` for an object in a cluster.
    pub(crate) file: Option<String>,
    /// The line of `file` on which the workload starts, counted from 1.
    pub(crate) line: Option<usize>,
    /// The labels of the workload.
    pub(crate) labels: BTreeMap<String, String>,
    /// The topology: `standalone`, `replication`, `sentinel`, `cluster` or `unknown`.
    pub(crate) topology: String,
    /// The value of `spec.replicas`, or 1 if that is unset; `None` for a `DaemonSet` or a bare Pod, or if it is
    /// unknown.
    pub(crate) replicas: Option<u64>,
    /// The memory figures of each Redis server; empty if the workload runs only Sentinels.
    pub(crate) servers: Vec<SavedServer>,
    /// True if the audit queried running servers of this workload.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) asked: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) purpose: Option<KnownPurpose>,
}

impl CheckedWorkload {
    /// Returns the worst memory headroom among the workload's servers; `None` if no server runs.
    pub(in crate::report) fn worst_memory_headroom(&self) -> Option<Headroom> {
        if self.workload.replicas.value() == Some(&0) {
            return None;
        }
        self.workload
            .servers()
            .map(|server| SavedServer::new(&self.workload, server, Writes::ASSUMED, None).headroom())
            .min()
    }
}

impl SavedWorkload {
    /// Returns the name of the component that the operator creates; `None` unless this is an operator's resource.
    pub(in crate::report) fn component_name(&self) -> Option<&str> {
        self.labels.get(COMPONENT_LABEL).map(String::as_str)
    }

    /// Returns true if `object` is this workload, or is the component that an operator creates for it.
    pub(in crate::report) fn is_deployed_as(&self, object: &ObjectRef) -> bool {
        match self.component_name() {
            Some(name) => name == object.name && self.object.namespace == object.namespace,
            None => self.object == *object,
        }
    }

    /// Returns the namespace and the name of each object that [`Self::is_deployed_as`] accepts.
    pub(in crate::report) fn deployed_name(&self) -> (&str, &str) {
        (&self.object.namespace, self.component_name().unwrap_or(&self.object.name))
    }

    pub(in crate::report) fn display_name(&self) -> String {
        format_workload_title(&self.object, self.component_name())
    }

    /// Returns the worst memory headroom among the workload's servers; `None` if no server runs.
    pub(in crate::report) fn worst_memory_headroom(&self) -> Option<Headroom> {
        if self.object.kind == ADDRESS_ONLY_KIND {
            return Some(Headroom::Unknown); // A server without a workload has no manifest, so its limit is unknown.
        }
        if self.replicas == Some(0) {
            return None;
        }
        if self.labels.contains_key(OTHER_SERVER_LABEL) {
            return Some(Headroom::Unknown); // Plimsoll models the peak memory only of Redis.
        }
        self.servers.iter().map(SavedServer::headroom).min()
    }

    pub(super) fn new(checked: &CheckedWorkload) -> Self {
        let workload = &checked.workload;
        let mut labels = checked.labels.clone();
        labels.extend(checked.component.clone().map(|name| (COMPONENT_LABEL.to_owned(), name)));
        if workload.is_dragonfly() {
            labels.insert(OTHER_SERVER_LABEL.to_owned(), workload.flavour.name().to_owned());
        }
        Self {
            object: workload.object.clone(),
            file: checked.spot.as_ref().map(|spot| spot.file.to_string()),
            line: checked.spot.as_ref().map(|spot| spot.span.start.line),
            labels,
            topology: workload.topology.name().to_owned(),
            replicas: workload.replicas.value().copied(),
            servers: workload
                .servers()
                .map(|server| {
                    SavedServer::new(
                        workload,
                        server,
                        checked.writes,
                        checked.adopted_maxmemory.get(&server.name).copied(),
                    )
                })
                .collect(),
            asked: !workload.live.is_empty(),
            purpose: checked.purpose.clone(),
        }
    }
}
