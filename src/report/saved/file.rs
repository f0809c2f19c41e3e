//! Serializes and deserializes a `SavedReport`. In the JSON each workload also has its purpose, and each finding has
//! the adjustments that decide whether it fails a run.

use std::borrow::Cow;

use jiff::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::diff_gate::find_gate_for_diff;
use super::finding_list::FindingDetails;
use super::purpose::WorkloadPurposes;
use super::sections::Sections;
use super::{SavedFinding, SavedReport, SavedRollout, SavedSummary, SavedUnread, SavedWorkload};
use crate::purpose::KnownPurpose;
use crate::report::Repair;
use crate::report::gate::GateAdjustment;
use crate::report::numbered::attach_positions;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReportFile<'a> {
    version: u32,
    time: Timestamp,
    findings: Vec<FindingEntry<'a>>,
    summary: Cow<'a, SavedSummary>,
    workloads: Vec<WorkloadEntry<'a>>,
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    unread: Cow<'a, [SavedUnread]>,
    #[serde(default, skip_serializing_if = "is_zero")]
    unread_redis: usize,
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    not_judged: Cow<'a, [SavedUnread]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rollouts: Option<Cow<'a, [SavedRollout]>>,
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    repairs: Cow<'a, [Repair]>,
    #[serde(flatten)]
    sections: Cow<'a, Sections>,
}

#[derive(Serialize, Deserialize)]
struct FindingEntry<'a> {
    #[serde(flatten)]
    finding: Cow<'a, SavedFinding>,
    #[serde(flatten)]
    counting: GateAdjustment,
    #[serde(default, rename = "countedWith", skip_serializing_if = "Option::is_none")]
    counted_with: Option<usize>,
}

#[derive(Serialize, Deserialize)]
struct WorkloadEntry<'a> {
    #[serde(flatten)]
    workload: Cow<'a, SavedWorkload>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    purpose: Option<KnownPurpose>,
}

impl Serialize for SavedReport {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut purposes = self.purposes.clone();
        let mut workloads = Vec::with_capacity(self.workloads.len());
        for workload in &self.workloads {
            workloads
                .push(WorkloadEntry { workload: Cow::Borrowed(workload), purpose: purposes.take_purpose(workload) });
        }
        let mut findings = Vec::with_capacity(self.findings.len());
        for finding in attach_positions(&self.findings, 0) {
            let counting = self.find_gate_adjustment(&finding);
            let counted_with = self.details_at(finding.position).and_then(|details| details.counted_with);
            findings.push(FindingEntry { finding: Cow::Borrowed(finding.item), counting, counted_with });
        }
        let file = ReportFile {
            version: self.version,
            time: self.time,
            findings,
            summary: Cow::Borrowed(&self.summary),
            workloads,
            unread: Cow::Borrowed(&self.unread),
            unread_redis: self.unread_redis,
            not_judged: Cow::Borrowed(&self.not_judged),
            rollouts: self.rollouts.as_deref().map(Cow::Borrowed),
            repairs: Cow::Borrowed(&self.repairs),
            sections: Cow::Borrowed(&self.sections),
        };
        file.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SavedReport {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let file = ReportFile::deserialize(deserializer)?;
        let mut purposes = WorkloadPurposes::default();
        let mut workloads = Vec::with_capacity(file.workloads.len());
        for WorkloadEntry { workload, purpose } in file.workloads {
            purposes.add_purpose(&workload, purpose);
            workloads.push(workload.into_owned());
        }
        let (mut findings, mut details) = (Vec::new(), Vec::new());
        for FindingEntry { finding, mut counting, counted_with } in file.findings {
            // Reports up to 0.5.0 mark advisory findings only in the list `sections.advisory`, not on each finding.
            counting.advisory |= file.sections.advisory.contains(&finding.fingerprint);
            findings.push(finding.into_owned());
            details.push(FindingDetails { gate_adjustment: counting, counted_with, ..FindingDetails::default() });
        }
        Ok(Self {
            version: file.version,
            time: file.time,
            findings,
            summary: file.summary.into_owned(),
            workloads,
            unread: file.unread.into_owned(),
            unread_redis: file.unread_redis,
            not_judged: file.not_judged.into_owned(),
            rollouts: file.rollouts.map(Cow::into_owned),
            repairs: file.repairs.into_owned(),
            diff_gate: find_gate_for_diff(&file.sections),
            sections: file.sections.into_owned(),
            purposes,
            details,
        })
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &usize) -> bool {
    *count == 0
}
