//! Gathers the evidence on the workloads of an audit that lack ready Pods.

use super::args::cluster::Session;
use super::args::diagnostics::print_diagnostics;
use crate::audit::{Evidence, Subject};
use crate::cluster::ReadError;
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::yaml::Diagnostic;

/// Reads it from the cluster, or else from the dump. Events that can't be read change no exit code.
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

pub(super) fn note_unread_events(error: &ReadError) {
    let message = format!("events can't be read, so a workload without ready Pods may lack its reason: {error}");
    print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
}
