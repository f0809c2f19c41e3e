//! Keeps an audit's connection to the cluster, and reads the evidence on workloads that lack ready Pods.

use crate::audit::{MonitoredWorkload, OutageEvidence};
use crate::cluster::ClusterReader;
use crate::manifests::{ManifestSet, ManifestWorkload};

/// A connection that is kept for later requests, so that a credential plugin runs only once.
pub(crate) struct ClusterSession {
    pub(crate) reader: ClusterReader,
    pub(crate) runtime: tokio::runtime::Runtime,
}

/// Reads the evidence on outages from the cluster, or from the dump in `set` if there is no session. Unreadable Events
/// don't change the exit code.
pub(super) fn gather_outage_evidence(
    session: Option<&ClusterSession>,
    set: &ManifestSet,
    workloads: &[ManifestWorkload],
    dump_time: Option<jiff::Timestamp>,
) -> OutageEvidence {
    let mut subjects: Vec<MonitoredWorkload> =
        workloads.iter().filter_map(MonitoredWorkload::from_manifest_workload).collect();
    let Some(ClusterSession { runtime, reader }) = session else {
        return OutageEvidence::from_cluster_dump(set, &subjects, dump_time);
    };
    subjects.retain(MonitoredWorkload::may_lack_ready_pods);
    let mut evidence = runtime.block_on(OutageEvidence::read_from_cluster(reader, &subjects));
    runtime.block_on(evidence.read_nodes_if_pods_stay_unready(reader));
    evidence
}
