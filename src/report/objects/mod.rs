//! Findings as report objects of a cluster hold them: `Report` of openreports.io and `PolicyReport` of wgpolicyk8s.io name and
//! mean their fields alike. Such objects are read by whoever may read reports, and not by whoever may read all that Plimsoll
//! reads.

mod read;
mod write;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::kubernetes::ObjectRef;

/// Who wrote a report, as report objects have it.
pub(crate) const SOURCE: &str = "plimsoll";

/// The property that holds the fingerprint of a finding.
const FINGERPRINT: &str = "fingerprint";

/// What a report object holds beside its metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ObjectReport {
    /// Who wrote it; nothing where each result says so.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) source: String,
    /// What all results are about; nothing where each result says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) scope: Option<Reference>,
    pub(crate) summary: ResultCounts,
    /// Plimsoll's reports list the most severe first.
    pub(crate) results: Vec<ObjectResult>,
}

/// An object that a report names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Reference {
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// Policy Reporter tells workloads apart by their name and this, not by their namespace.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) uid: String,
}

/// How many results there are, those that found no room among them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ResultCounts {
    pub(crate) pass: usize,
    pub(crate) fail: usize,
    pub(crate) warn: usize,
    pub(crate) error: usize,
    pub(crate) skip: usize,
}

/// What one rule said.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ObjectResult {
    pub(crate) policy: String,
    pub(crate) rule: String,
    /// `pass`, `fail`, `warn`, `error` or `skip`.
    pub(crate) result: String,
    /// `critical`, `high`, `medium`, `low`, `info`, or nothing.
    pub(crate) severity: String,
    pub(crate) message: String,
    pub(crate) properties: BTreeMap<String, String>,
    /// The tool that found it. Policy Reporter reads this, not the source of the report.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) source: String,
    /// What it is about, where that is not the scope of its report.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) resources: Vec<Reference>,
}

impl ObjectResult {
    /// What makes it the same finding over time; empty where another tool says it.
    pub(crate) fn fingerprint(&self) -> &str {
        self.properties.get(FINGERPRINT).map(String::as_str).unwrap_or_default()
    }
}

impl Reference {
    pub(crate) fn of(object: &ObjectRef, uid: &str) -> Self {
        let ObjectRef { api_version, kind, namespace, name } = object.clone();
        Self { api_version, kind, namespace, name, uid: uid.to_owned() }
    }
}
