//! The report objects that store findings in a cluster: `Report` of openreports.io and `PolicyReport` of
//! wgpolicyk8s.io, which have the same fields. A user who may read these objects may not be allowed to read everything
//! that Plimsoll reads.

mod read;
mod write;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::kubernetes::ObjectRef;

/// The value of `source` in the report objects that Plimsoll writes.
pub(crate) const SOURCE: &str = "plimsoll";

/// The key in a result's `properties` under which the finding's fingerprint is stored.
const FINGERPRINT: &str = "fingerprint";

/// The content of a `Report` or `PolicyReport` object, without its metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PolicyReportObject {
    /// The tool that wrote the report; empty if each result has its own `source`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) source: String,
    /// The object that all results are about; `None` if each result lists its own `resources`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) scope: Option<Reference>,
    pub(crate) summary: ResultCounts,
    /// The results. Plimsoll's reports list the most severe result first.
    pub(crate) results: Vec<PolicyReportResult>,
}

/// A reference from a report object to the Kubernetes object that it is about.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Reference {
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// The object's UID. Policy Reporter distinguishes workloads by name and UID, not by namespace.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) uid: String,
}

/// The number of results of each kind, including the results that were omitted to keep the report small.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ResultCounts {
    pub(crate) pass: usize,
    pub(crate) fail: usize,
    pub(crate) warn: usize,
    pub(crate) error: usize,
    pub(crate) skip: usize,
}

/// The result of one rule in a report object.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PolicyReportResult {
    pub(crate) policy: String,
    pub(crate) rule: String,
    /// The kind of result: `pass`, `fail`, `warn`, `error` or `skip`.
    pub(crate) result: String,
    /// The severity: `critical`, `high`, `medium`, `low`, `info`, or empty.
    pub(crate) severity: String,
    pub(crate) message: String,
    pub(crate) properties: BTreeMap<String, String>,
    /// The tool that produced this result. Policy Reporter reads this field, not the `source` of the whole report.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) source: String,
    /// The objects that this result is about; empty if it is about the `scope` of its report.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) resources: Vec<Reference>,
}

impl PolicyReportResult {
    /// Returns the fingerprint that identifies the finding over time; empty for another tool's result.
    pub(crate) fn fingerprint(&self) -> &str {
        self.properties.get(FINGERPRINT).map(String::as_str).unwrap_or_default()
    }
}

impl Reference {
    pub(crate) fn from_object_and_uid(object: &ObjectRef, uid: &str) -> Self {
        let ObjectRef { api_version, kind, namespace, name } = object.clone();
        Self { api_version, kind, namespace, name, uid: uid.to_owned() }
    }
}
