//! The operator's resource that the workload is made from.

use super::lists::Scene;
use crate::kubernetes::Place;
use crate::operators::{Feature, NoteKind};
use crate::rules::finding::{Finding, Fix, Identity};
use crate::rules::info::RuleInfo;

impl Scene<'_> {
    /// Returns the kind of the resource that an operator makes the workload from.
    pub(crate) fn operator_kind(&self) -> Option<&str> {
        self.component.map(|component| component.resource.kind.as_str()).or(self.workload().operator.as_deref())
    }

    /// Returns true if the resource does not ask its operator for a feature.
    pub(crate) fn lacks_feature(&self, feature: Feature) -> bool {
        self.component.is_some_and(|component| component.switches.iter().any(|switch| switch.feature == feature))
    }

    /// Returns the number of shards of a `ValkeyCluster`, on the component of its first node.
    pub(crate) fn valkey_shards(&self) -> Option<u64> {
        let first =
            self.component.filter(|component| component.resource.kind == "ValkeyCluster" && !component.is_twin)?;
        u64::try_from(1 + first.twins.iter().filter(|name| name.ends_with("-0")).count()).ok()
    }

    /// Returns the operator's notes of one kind as findings of a rule, on the resource.
    pub(crate) fn note_findings(&self, rule: &RuleInfo, kind: NoteKind) -> Vec<Finding> {
        let Some(component) = self.component else { return Vec::new() };
        let mut findings = Vec::new();
        for note in component.notes.iter().filter(|note| note.kind == kind) {
            let resource = &component.resource;
            let identity = Identity { rule: rule.id.into(), workload: resource.clone(), subject: note.subject.clone() };
            let at = Place::new(resource.clone(), note.at.clone());
            let finding = Finding::new(identity, rule.severity, at, note.message.clone());
            findings.push(finding.fix(Fix::display(&note.advice)));
        }
        findings
    }
}
