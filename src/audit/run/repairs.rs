//! Sends the fixes of an audit to the API server as dry-run patches.

use crate::cluster::ClusterReader;
use crate::engine::{Judged, ObjectPatch};
use crate::report::{CheckedWorkload, Repair, RunReport};
use crate::rules::Applicability;
use crate::workload::Workload;

/// Sends each fix to the API server as a dry run, one at a time. A rejection is noted on its finding, and all results
/// are added to `report.repairs`, sorted.
pub(crate) async fn dry_run_fixes(reader: &ClusterReader, report: &mut RunReport) {
    for CheckedWorkload { workload, findings, .. } in &mut report.workloads {
        for finding in findings.iter_mut().filter(|finding| finding.is_unsuppressed()) {
            if let Some(repair) = dry_run_fix(reader, workload, &finding.judged).await {
                finding.refused.clone_from(&repair.refused);
                report.repairs.push(repair);
            }
        }
    }

    Repair::sort_safest_first(&mut report.repairs);
}

/// Sends one finding's patches as dry runs; `None` if there is no patch, because the user must choose a fix.
async fn dry_run_fix(reader: &ClusterReader, workload: &Workload, judged: &Judged) -> Option<Repair> {
    let Judged { finding, patches, .. } = judged;
    let fix = finding.fix.as_ref().filter(|fix| fix.applicability != Applicability::Display && !patches.is_empty())?;
    let mut refused = None;
    for ObjectPatch { object, patch } in patches {
        refused = refused.or(reader.try_patch(object, patch).await.err());
    }
    // A lack of capacity counts as a rejection too: the workload would be stored, but not all of its Pods created.
    let refused = refused.map(|error| error.to_string()).or_else(|| fix.no_room.clone());
    Some(Repair {
        rule: finding.rule.to_string(),
        workload: finding.workload.clone(),
        subject: finding.subject.clone(),
        fix: fix.description.clone(),
        applicability: fix.applicability,
        restarts: patches.iter().any(|patch| patch.restarts(workload)),
        refused,
    })
}
