//! Builds a `SavedReport` from the report objects of a cluster: Plimsoll's results, and other tools' results on the
//! same workloads. A workload without findings has no report object, so the `SavedReport` omits it.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::{PolicyReportObject, PolicyReportResult, Reference, SOURCE};
use crate::kubernetes::{ObjectRef, Pointer, parse_json_without_managed_fields};
use crate::policy::Action;
use crate::report::saved::{Inner, SavedFinding, SavedFix, SavedReport, SavedServer, SavedWorkload};
use crate::rules::{Applicability, Severity, UNKNOWN_FACT};

/// The namespace, name, API group and kind of a workload. The API version is omitted, since tools may use different
/// versions.
type UnversionedWorkloadKey = (String, String, String, String);

impl PolicyReportObject {
    /// Parses the JSON of a report object, whatever tool wrote it; `None` if the JSON is not a report.
    pub(crate) fn parse_json(json_text: &str) -> Option<Self> {
        let object = parse_json_without_managed_fields(json_text).ok()?;
        let namespace = object.pointer("/metadata/namespace").and_then(Value::as_str).unwrap_or_default().to_owned();
        let mut report: Self = serde_json::from_value(object).ok()?;
        let references = report.results.iter_mut().flat_map(|result| &mut result.resources).chain(&mut report.scope);
        for reference in references.filter(|reference| reference.namespace.is_empty()) {
            reference.namespace.clone_from(&namespace);
        }
        Some(report)
    }

    fn is_written_by_plimsoll(&self) -> bool {
        self.source == SOURCE
    }
}

impl SavedReport {
    /// Builds a report from the report objects of a cluster, with `time` as the time of its creation.
    #[must_use]
    pub(crate) fn from_report_objects(reports: &[PolicyReportObject], time: Timestamp) -> Self {
        let mut workloads: BTreeMap<UnversionedWorkloadKey, (ObjectRef, Vec<SavedFinding>)> = BTreeMap::new();
        for workload in
            reports.iter().filter(|report| report.is_written_by_plimsoll()).filter_map(|report| report.scope.as_ref())
        {
            workloads.entry(workload.to_workload_key()).or_insert_with(|| (workload.to_object_ref(), Vec::new()));
        }
        for report in reports {
            for result in report.results.iter().filter(|result| !matches!(&*result.result, "pass" | "skip")) {
                let scope = report.scope.as_slice();
                let targets = if result.resources.is_empty() { scope } else { &result.resources };
                for workload in targets {
                    if let Some((workload, findings)) = workloads.get_mut(&workload.to_workload_key()) {
                        findings.push(result.to_saved_finding(report, workload));
                    }
                }
            }
        }
        let mut findings = Vec::new();
        let mut saved_workloads = Vec::with_capacity(workloads.len());
        let mut workloads: Vec<_> = workloads.into_values().collect();
        workloads.sort_by_cached_key(|(_, workload_findings)| !workload_findings.iter().any(SavedFinding::is_fatal));
        for (workload, mut workload_findings) in workloads {
            workload_findings
                .sort_by(|first, second| first.rank().cmp(&second.rank()).then_with(|| first.rule.cmp(&second.rule)));
            findings.extend(workload_findings);
            saved_workloads.push(build_placeholder_workload(workload));
        }
        findings.sort_by_cached_key(|finding| !finding.is_fatal());
        Self::from_findings(findings, saved_workloads, reports.len(), time)
    }
}

impl Reference {
    fn to_workload_key(&self) -> UnversionedWorkloadKey {
        let group = self.api_version.split_once('/').map_or("", |(group, _)| group);
        (self.namespace.clone(), self.name.clone(), group.to_owned(), self.kind.clone())
    }

    fn to_object_ref(&self) -> ObjectRef {
        ObjectRef::new(&self.api_version, &self.kind, &self.namespace, &self.name)
    }
}

impl PolicyReportResult {
    fn to_saved_finding(&self, report: &PolicyReportObject, workload: &ObjectRef) -> SavedFinding {
        let is_own = report.is_written_by_plimsoll();
        let source = if self.source.is_empty() { &report.source } else { &self.source };
        let parts = [source, &self.policy, &self.rule].into_iter().filter(|part| !part.is_empty());
        let full_name = parts.map(String::as_str).collect::<Vec<_>>().join("/");
        let rule = if is_own { self.rule.clone() } else { full_name };
        let property = |name: &str| if is_own { self.properties.get(name).cloned() } else { None };
        let (object, at, line) = parse_object_pointer_and_line(workload, &property("place").unwrap_or_default());
        let fix = property("fix").map(|description| SavedFix {
            first_step: None,
            applicability: parse_enum_variant(&property("applicability").unwrap_or_default())
                .unwrap_or(Applicability::Display),
            description,
            patches: json!([]),
            edits: Vec::new(),
            refused: None,
            restarts: false,
            order: None,
        });
        SavedFinding {
            severity: parse_severity(&self.severity),
            message: self.message.replace(['\n', '\r', '\t'], " "),
            fingerprint: property("fingerprint").unwrap_or_else(|| compute_fingerprint(&rule, workload)),
            subject: property("subject").unwrap_or_default(),
            workload: workload.clone(),
            workload_file: None,
            workload_line: None,
            object,
            at,
            inner: line.map(|line| Inner { line, column: None }),
            file: None,
            line: None,
            column: None,
            end_line: None,
            end_column: None,
            related: Vec::new(),
            needs: (rule == UNKNOWN_FACT).then(|| self.message.clone()),
            fix,
            action: parse_enum_variant(&property("action").unwrap_or_default()).unwrap_or(Action::Audit),
            suppressed_by: None,
            counts_as: None,
            advisory: false,
            counted_with: None,
            position_in_run: None,
            assumed: None,
            rule,
        }
    }
}

/// Parses an enum variant, such as an action or a severity, from its name in JSON.
fn parse_enum_variant<T: DeserializeOwned>(variant_name: &str) -> Option<T> {
    serde_json::from_value(json!(variant_name)).ok()
}

/// Parses a result's property `place`, which is a JSON pointer into the workload or the kind and name of another
/// object, optionally followed by a line number.
fn parse_object_pointer_and_line(workload: &ObjectRef, place_text: &str) -> (ObjectRef, Pointer, Option<u32>) {
    let (place_text, line) = match place_text.rsplit_once(" line ") {
        Some((before, line)) => (before, line.parse().ok()),
        None => (place_text, None),
    };
    match place_text.split_once(' ') {
        Some((kind, name)) if !place_text.starts_with('/') => {
            (ObjectRef::new("v1", kind, &workload.namespace, name), Pointer::root(), line)
        }
        _ => (workload.clone(), Pointer::new(place_text), line),
    }
}

/// Parses the severity of a result. Many tools give no severity, and such a result counts as `Info`.
fn parse_severity(severity_name: &str) -> Severity {
    if severity_name == "critical" {
        Severity::High
    } else {
        parse_enum_variant(severity_name).unwrap_or(Severity::Info)
    }
}

fn compute_fingerprint(rule: &str, workload: &ObjectRef) -> String {
    let digest = Sha256::digest([rule, &workload.kind, &workload.namespace, &workload.name].join("\0"));
    digest.iter().take(16).map(|byte| format!("{byte:02x}")).collect()
}

/// Builds the entry for a workload of which only the findings are known, and not its containers or memory.
fn build_placeholder_workload(object: ObjectRef) -> SavedWorkload {
    let server = SavedServer {
        unlimited: false,
        container: "(not in the report)".to_owned(),
        request_bytes: None,
        limit_bytes: None,
        maxmemory_bytes: None,
        maxmemory_origin: None,
        peak: None,
        needs: Some("a look at the workload: `plimsoll audit`".to_owned()),
    };
    SavedWorkload {
        object,
        asked: false,
        purpose: None,
        file: None,
        line: None,
        labels: BTreeMap::new(),
        topology: "unknown".to_owned(),
        replicas: None,
        servers: vec![server],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn includes_results_of_other_tools_only_for_the_same_workload() {
        let scope = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "cart"});
        let own_report = json!({"metadata": {"namespace": "shop"}, "source": "plimsoll", "scope": scope, "results": [
            {"policy": "baseline", "rule": "maxmemory-missing", "result": "fail", "severity": "high", "message": "a",
                "properties": {"place": "ConfigMap cart line 3", "action": "deny", "fingerprint": "f"}}]});
        let foreign_report = |name: &str| {
            json!({"metadata": {"namespace": "shop"}, "results": [
                {"source": "kyverno", "policy": "limits", "rule": "cpu", "result": "fail", "message": "b",
                    "resources": [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": name}]},
                {"source": "kyverno", "policy": "limits", "rule": "ram", "result": "pass"}]})
        };
        let objects = [foreign_report("cart"), own_report, foreign_report("web")];
        let reports: Vec<_> =
            objects.iter().filter_map(|object| PolicyReportObject::parse_json(&object.to_string())).collect();
        let report = SavedReport::from_report_objects(&reports, Timestamp::UNIX_EPOCH);
        let severities: Vec<_> = report.findings.iter().map(|finding| (&*finding.rule, finding.severity)).collect();
        assert_eq!(severities, [("maxmemory-missing", Severity::High), ("kyverno/limits/cpu", Severity::Info)]);
        assert_eq!(report.findings[0].place(), "ConfigMap shop/cart  line 3");
        assert_eq!((report.findings[0].action, report.workloads.len()), (Action::Deny, 1));
        assert_eq!((report.summary.by_severity.high, report.summary.by_severity.info), (1, 1));
    }
}
