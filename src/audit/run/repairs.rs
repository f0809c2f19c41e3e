//! The fixes of an audit, put to the API server as dry runs.

use crate::cluster::ClusterReader;
use crate::engine::{Judged, ObjectPatch};
use crate::report::{CheckedWorkload, Repair, RunReport};
use crate::rules::Applicability;
use crate::workload::Workload;

/// Asks what the API server says to each fix that is a patch, one after the other: a refusal goes on its finding, and all
/// in order in the report.
pub(crate) async fn try_fixes(reader: &ClusterReader, report: &mut RunReport) {
    for CheckedWorkload { workload, findings, .. } in &mut report.workloads {
        for found in findings.iter_mut().filter(|found| found.counts()) {
            if let Some(repair) = try_fix(reader, workload, &found.weighed.judged).await {
                found.refused.clone_from(&repair.refused);
                report.repairs.push(repair);
            }
        }
    }

    Repair::sort(&mut report.repairs);
}

/// Nothing where a human must choose, so that there is no patch.
async fn try_fix(reader: &ClusterReader, workload: &Workload, judged: &Judged) -> Option<Repair> {
    let Judged { finding, patches, .. } = judged;
    let fix = finding.fix.as_ref().filter(|fix| fix.applicability != Applicability::Display && !patches.is_empty())?;
    let mut refused = None;
    for ObjectPatch { object, patch } in patches {
        refused = refused.or(reader.try_patch(object, patch).await.err());
    }
    // The workload would be stored, and not all of its Pods made.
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
