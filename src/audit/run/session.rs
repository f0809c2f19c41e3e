//! Keeps an audit's connection to the cluster, and reads the evidence on workloads that lack ready Pods.

use crate::audit::{Evidence, Subject};
use crate::cluster::ClusterReader;
use crate::manifests::{ManifestSet, ManifestWorkload};

/// A connection that is kept for later requests, so that a credential plugin runs only once.
pub(crate) struct Session {
    pub(crate) reader: ClusterReader,
    pub(crate) runtime: tokio::runtime::Runtime,
}

/// Reads the evidence on outages from the cluster, or from the dump in `set` if there is no session. Unreadable Events
/// don't change the exit code.
pub(super) fn gather_evidence(
    session: Option<&Session>,
    set: &ManifestSet,
    workloads: &[ManifestWorkload],
) -> Evidence {
    let mut subjects: Vec<Subject> = workloads.iter().filter_map(Subject::of).collect();
    let Some(Session { runtime, reader }) = session else { return Evidence::of_dump(set, &subjects) };
    subjects.retain(Subject::is_suspect);
    let mut evidence = runtime.block_on(Evidence::read(reader, &subjects));
    runtime.block_on(evidence.read_nodes(reader));
    evidence
}
