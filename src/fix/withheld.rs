//! The fixes that suit a new workload, but are not written into files.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use super::growth::LargeStep;
use crate::kubernetes::ObjectRef;
use crate::manifests::{ManifestWorkload, is_in_kustomization};
use crate::rules::{Edit, Finding, SAVE};

#[derive(PartialEq, Eq)]
pub(crate) struct Withheld {
    pub(super) workload: ObjectRef,
    pub(super) file: Arc<str>,
    pub(super) rule: String,
    pub(super) subject: String,
    pub(super) risk: Risk,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Risk {
    LargeStep(LargeStep),
    /// Another reader of the source may mount a volume.
    LostSnapshots,
}

impl Withheld {
    pub(super) fn new(finding: &Finding, file: &Arc<str>, risk: Risk) -> Self {
        Self {
            workload: finding.workload.clone(),
            file: Arc::clone(file),
            rule: finding.rule.to_string(),
            subject: finding.subject.clone(),
            risk,
        }
    }
}

impl fmt::Display for Risk {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LargeStep(step) => step.fmt(out),
            Self::LostSnapshots => out.write_str(
                "other values or an overlay may add a volume, to which nothing would be saved. Set `save \"\"` yourself \
                 where the server has none",
            ),
        }
    }
}

/// Returns true if a fix turns snapshots off in a source that other values or overlays may build on.
pub(super) fn may_lose_snapshots(workload: &ManifestWorkload, finding: &Finding) -> bool {
    let mut edits = finding.fix.iter().flat_map(|fix| &fix.edits);
    edits.any(|edit| matches!(edit, Edit::Directive { name, .. } if name == SAVE))
        && (workload.is_rendered() || workload.files().iter().any(|file| is_in_kustomization(Path::new(file))))
}
