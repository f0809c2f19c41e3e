//! The fixes that suit a new workload, but are too risky for `fix` to write into files or to standard output.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use super::growth::LargeMemoryChange;
use super::round::PendingFileFix;
use crate::kubernetes::ObjectRef;
use crate::manifests::is_used_by_kustomization_in_ancestor_folder;
use crate::patch::stages::stage_of_finding;
use crate::rules::{Edit, SAVE, Stage};
use crate::workload::Config;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WithheldRiskyFix {
    pub(super) workload: ObjectRef,
    pub(super) file: Arc<str>,
    /// The manifest, or the overlay or release that renders the workload.
    pub(super) source: Arc<str>,
    pub(super) rule: String,
    pub(super) subject: String,
    pub(super) risk: FileFixRisk,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileFixRisk {
    LargeStep(LargeMemoryChange),
    /// The fix turns snapshots off, but other Helm values or an overlay may give the server a volume.
    LostSnapshots,
    /// The server has a directive newer than all known Redis releases, so it may be running without the fix. The fix
    /// would then restart it at the next Helm upgrade.
    NewerDirective,
}

impl WithheldRiskyFix {
    pub(super) fn new(pending: &PendingFileFix, file: &Arc<str>, risk: FileFixRisk) -> Self {
        let finding = &pending.fixable.finding;
        Self {
            source: pending.workload.source_file().into(),
            workload: finding.workload.clone(),
            file: Arc::clone(file),
            rule: finding.rule.to_string(),
            subject: finding.subject.clone(),
            risk,
        }
    }
}

impl FileFixRisk {
    /// Returns the step that comes before the fix, in the imperative.
    pub(super) fn describe_step(self) -> &'static str {
        match self {
            Self::LargeStep(LargeMemoryChange::Ceiling { .. }) => "check that its used_memory fits the new size",
            Self::LargeStep(_) => "check that a node has room for the new request",
            Self::LostSnapshots => "make sure that no values or overlay give it a volume",
            Self::NewerDirective => "make sure that it may restart",
        }
    }
}

impl fmt::Display for FileFixRisk {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LargeStep(step) => step.fmt(out),
            Self::NewerDirective => {
                out.write_str("its configuration has a line that no known release takes. Set the value yourself")
            }
            Self::LostSnapshots => out.write_str(
                "other values or an overlay may add a volume, to which nothing would be saved. Set `save \"\"` yourself \
                 where the server has none",
            ),
        }
    }
}

/// Returns true if a fix turns snapshots off in a chart or Kustomize base, to which other values or overlays may add a
/// volume.
pub(super) fn disables_snapshots_in_shared_source(PendingFileFix { workload, chosen, .. }: &PendingFileFix) -> bool {
    chosen.edits.iter().any(|edit| matches!(edit, Edit::Directive { name, .. } if name == SAVE))
        && (workload.is_rendered()
            || workload
                .list_own_referenced_and_service_files()
                .iter()
                .any(|file| is_used_by_kustomization_in_ancestor_folder(Path::new(file))))
}

/// Returns true if a fix is derived from a configuration that only a Redis release newer than all known ones could
/// accept.
pub(super) fn relies_on_unknown_redis_release(
    PendingFileFix { workload, fixable, chosen, .. }: &PendingFileFix,
) -> bool {
    let reads_config = matches!(stage_of_finding(&fixable.finding), Some(Stage::Limit | Stage::Maxmemory))
        || chosen.edits.iter().any(|edit| matches!(edit, Edit::Directive { .. }));
    let servers = workload.workload.servers().filter(|server| server.name == fixable.finding.subject);
    reads_config
        && servers.filter_map(|server| server.config.as_ref()).any(Config::starts_only_on_redis_newer_than_known)
}
