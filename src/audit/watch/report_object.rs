//! Builds a workload's report object, with its name and owner, and the digest that shows whether the stored report is
//! equal.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use jiff::Timestamp;
use kube::ResourceExt as _;
use kube::api::{ApiResource, DynamicObject};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::kubernetes::{Kind, ObjectRef, array_at, text_at};
use crate::report::PolicyReportObject;
use crate::rules::Severity;

/// The label that marks the report objects that Plimsoll manages.
pub(super) const MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "plimsoll");
/// The annotation with the number of findings that did not fit into the report.
const OMITTED_FINDINGS_ANNOTATION: &str = "plimsoll.dev/findings-left-out";
/// The longest report name that is used unchanged. A longer name is cut and gets a digest, which makes it longer than
/// this, so the two forms never collide.
const MAX_PLAIN_NAME: usize = 200;

/// The SHA-256 of a report's content and owner.
pub(super) type ReportDigest = [u8; 32];

/// The report on a workload as it should be stored.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ReportObject {
    owner: ObjectRef,
    owner_uid: String,
    omitted_findings: usize,
    /// The report as JSON text, which takes a fraction of the memory of the parsed form.
    content: String,
    pub(super) digest: ReportDigest,
}

/// A summary of a report object that the API server stores.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StoredReport {
    pub(super) version: Option<String>,
    /// The kind of the workload that the report is about.
    pub(super) kind: String,
    /// The fingerprints of the report's findings of high severity.
    pub(super) high_severity_fingerprints: BTreeSet<String>,
    /// For each result in the report, a hash of its fingerprint and the Unix time at which it was first found.
    first_found: Box<[(u64, i64)]>,
    pub(super) digest: ReportDigest,
}

/// A finding of high severity from a report, with the workload that it is about.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct HighSeverityFinding {
    pub(super) owner: ObjectRef,
    pub(super) owner_uid: String,
    pub(super) fingerprint: String,
    pub(super) rule: String,
    pub(super) message: String,
}

/// Returns the name of a workload's report object. The name is stable, and unique to the workload.
pub(super) fn report_name_for_workload(workload: &ObjectRef) -> String {
    let mut kind = workload.kind.to_ascii_lowercase();
    if Kind::of(workload).is_some_and(Kind::is_shadowed_by_same_name_in_kinds_table) {
        kind = format!("{kind}.{}", workload.group());
    }
    let name = format!("plimsoll-{kind}-{}", workload.name);
    if name.len() <= MAX_PLAIN_NAME {
        return name;
    }
    let digest = Sha256::digest(&name);
    let digest: String = digest.iter().take(16).map(|byte| format!("{byte:02x}")).collect();
    format!("{}-{digest}", name.get(..MAX_PLAIN_NAME).unwrap_or_default().trim_end_matches(['-', '.']))
}

impl ReportObject {
    pub(super) fn new(owner: &ObjectRef, owner_uid: &str, report: &PolicyReportObject) -> Self {
        let content = serde_json::to_string(report).unwrap_or_default();
        let left_out = report.count_omitted_results();
        let digest = sha256_of_parts(&[
            &owner.name,
            owner_uid,
            &format_count_unless_zero(left_out).unwrap_or_default(),
            MANAGED_BY.1,
            &content,
        ]);
        Self { owner: owner.clone(), owner_uid: owner_uid.to_owned(), omitted_findings: left_out, content, digest }
    }

    /// Lists the report's findings of high severity, except those that did not fit into the report.
    pub(super) fn list_high_severity_findings(&self) -> Vec<HighSeverityFinding> {
        let report: PolicyReportObject = serde_json::from_str(&self.content).unwrap_or_default();
        let mut high = Vec::new();
        for result in report.results.into_iter().filter(|result| result.severity == Severity::High.name()) {
            high.push(HighSeverityFinding {
                owner: self.owner.clone(),
                owner_uid: self.owner_uid.clone(),
                fingerprint: result.fingerprint().to_owned(),
                rule: result.rule,
                message: result.message,
            });
        }
        high
    }

    /// Builds the report object for a server-side apply. A result keeps its timestamp from `earlier_reports` on the
    /// same workload.
    pub(super) fn build_manifest_to_apply(
        &self,
        resource: &ApiResource,
        earlier_reports: &[&StoredReport],
        now: Timestamp,
    ) -> Value {
        let owner = &self.owner;
        let mut object: Value = serde_json::from_str(&self.content).unwrap_or_default();
        for result in object.get_mut("results").and_then(Value::as_array_mut).into_iter().flatten() {
            let key = hash_result_identity(&self.owner_uid, result);
            let times = earlier_reports.iter().flat_map(|stored| stored.first_found.iter());
            let first = times.filter(|(hash, _)| *hash == key).map(|(_, second)| *second).min();
            result["timestamp"] = json!({"seconds": first.unwrap_or(now.as_second()), "nanos": 0});
        }
        object["apiVersion"] = json!(resource.api_version);
        object["kind"] = json!(resource.kind);
        object["metadata"] = json!({
            "name": report_name_for_workload(owner),
            "namespace": owner.namespace,
            "labels": {MANAGED_BY.0: MANAGED_BY.1},
            // The owner reference makes Kubernetes delete the report together with its workload.
            "ownerReferences": [{
                "apiVersion": owner.api_version, "kind": owner.kind, "name": owner.name, "uid": self.owner_uid,
            }],
        });
        if let Some(count) = format_count_unless_zero(self.omitted_findings) {
            object["metadata"]["annotations"] = json!({OMITTED_FINDINGS_ANNOTATION: count});
        }
        object
    }
}

impl StoredReport {
    pub(super) fn from_object(object: &DynamicObject) -> Self {
        // Deserializing into `PolicyReportObject` drops the timestamps, so they are not part of the digest.
        let report: PolicyReportObject = serde_json::from_value(object.data.clone()).unwrap_or_default();
        let owner = match object.owner_references() {
            [owner] => (owner.name.as_str(), owner.uid.as_str()),
            _ => ("", ""),
        };
        let text = |map: &std::collections::BTreeMap<String, String>, key| map.get(key).cloned().unwrap_or_default();
        let content = serde_json::to_string(&report).unwrap_or_default();
        let (omitted_count, manager) =
            (text(object.annotations(), OMITTED_FINDINGS_ANNOTATION), text(object.labels(), MANAGED_BY.0));
        let high = report.results.iter().filter(|result| result.severity == Severity::High.name());
        Self {
            version: object.resource_version(),
            high_severity_fingerprints: high.map(|result| result.fingerprint().to_owned()).collect(),
            first_found: read_first_found_times(object, owner.1),
            kind: report.scope.unwrap_or_default().kind,
            digest: sha256_of_parts(&[owner.0, owner.1, &omitted_count, &manager, &content]),
        }
    }
}

/// Reads when each result of a report was first found. Earlier Plimsoll releases wrote no timestamp, so such a result
/// gets the report's creation time.
fn read_first_found_times(object: &DynamicObject, owner_uid: &str) -> Box<[(u64, i64)]> {
    let created = object.metadata.creation_timestamp.as_ref().map(|time| time.0.as_second());
    let mut times = Vec::new();
    for result in array_at(&object.data, "/results") {
        let second = result.pointer("/timestamp/seconds").and_then(Value::as_i64).or(created);
        times.extend(second.map(|second| (hash_result_identity(owner_uid, result), second)));
    }
    times.into()
}

/// Hashes a result's fingerprint with its workload's UID, so that a recreated workload has new findings. The hash is
/// stable only within this process.
fn hash_result_identity(owner_uid: &str, result: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    (owner_uid, text_at(result, "/properties/fingerprint")).hash(&mut hasher);
    hasher.finish()
}

fn format_count_unless_zero(omitted_findings: usize) -> Option<String> {
    (omitted_findings > 0).then(|| omitted_findings.to_string())
}

fn sha256_of_parts(parts: &[&str]) -> ReportDigest {
    Sha256::digest(parts.join("\0")).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gives_each_workload_a_unique_report_name() {
        let name = |kind: &str, name: &str| report_name_for_workload(&ObjectRef::new("apps/v1", kind, "shop", name));
        assert_eq!(name("StatefulSet", "cart"), "plimsoll-statefulset-cart");
        assert_ne!(name("StatefulSet", "cart"), name("Deployment", "cart"));
        let long = name("Deployment", &"a".repeat(253));
        assert_ne!(long, name("Deployment", &"a".repeat(252)));
        // A workload that is named after the shortened name must still get a different report name.
        let named_so = long.strip_prefix("plimsoll-deployment-").unwrap();
        assert_ne!(name("Deployment", named_so), long);
        assert!(long.len() <= 253);
    }
}
