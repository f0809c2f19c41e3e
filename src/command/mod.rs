//! The commands of next steps, as values. Only [`Printer`] spells them.

mod printer;

pub(crate) use self::printer::{Printer, format_adopt_in_message, kubectl_short_kind};

use std::collections::BTreeSet;

use serde_json::Value;

use crate::kubernetes::ObjectRef;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Command {
    /// Changes the Pod template of a workload, so that its controller replaces the Pods.
    Restart(ObjectRef),
    AwaitRollout(ObjectRef),
    /// Takes a workload back to this revision.
    RollBack(ObjectRef, u64),
    /// Sends a merge patch.
    Patch(ObjectRef, Value),
    DeletePod(ObjectRef),
    /// Waits until this many Pods of a workload are ready.
    AwaitReady(ObjectRef, u64),
    DescribePod(ObjectRef),
    /// Waits until the replica in this Pod is in sync with its master.
    AwaitSync(ObjectRef),
    /// Waits until each Sentinel knows the new replicas.
    AwaitSentinels,
    PauseWrites(ObjectRef),
    FailOver,
    AuditLive(Scope),
    Adopt(Adopt),
    /// Writes this memory limit, and a maxmemory that fits it, into the owner's files.
    Fix(FixTarget, u64),
}

/// The arguments that select workloads.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Scope {
    /// One workload, such as `sts/cart`.
    pub(crate) target: Option<String>,
    /// `None` for all namespaces.
    pub(crate) namespace: Option<String>,
    pub(crate) selector: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Adopt {
    pub(crate) scope: Scope,
    pub(crate) action: AdoptAction,
    pub(crate) reads_secrets: bool,
    pub(crate) memory: Option<u64>,
    pub(crate) allows_eviction: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum AdoptAction {
    #[default]
    Show,
    Record,
    SetNow,
    Undo,
}

/// What `fix` needs to find running workloads in their files, since it does not read the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FixTarget {
    /// Each as `NAMESPACE/NAME`.
    pub(crate) workloads: BTreeSet<String>,
    /// The name and the namespace of the Helm release. A chart is otherwise rendered under its own name.
    pub(crate) release: Option<(String, String)>,
    pub(crate) profile: Option<String>,
    pub(crate) allows_download: bool,
    /// The labels of the immutable selector, as `key=value`. They tell the server from a namesake in the files.
    pub(crate) labels: BTreeSet<String>,
}

impl Command {
    /// Returns true if no shell command does this, so that the printer writes an instruction.
    pub(crate) fn is_manual(&self) -> bool {
        matches!(self, Self::AwaitSync(_) | Self::AwaitSentinels | Self::PauseWrites(_) | Self::FailOver)
    }
}

impl Adopt {
    pub(crate) fn new(scope: Scope, action: AdoptAction) -> Self {
        Self { scope, action, ..Self::default() }
    }
}

impl FixTarget {
    /// Adds the workloads of `other` if they belong to the same Helm release, and so to the same files.
    pub(crate) fn merge_if_same_release(&mut self, other: &Self) {
        if self.release.is_some() && (&self.release, &self.profile) == (&other.release, &other.profile) {
            self.workloads.extend(other.workloads.iter().cloned());
            self.labels.retain(|label| other.labels.contains(label));
        }
    }
}
