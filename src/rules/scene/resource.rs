//! Reads the custom resource from which an operator makes the workload.

use super::lists::Scene;
use crate::kubernetes::{ObjectRef, Place};
use crate::operators::{NoteKind, OperatorFeature, find_operator_of_resource};
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Identity, Severity};

impl Scene<'_> {
    /// Returns the kind of the resource that an operator makes the workload from.
    pub(crate) fn custom_resource_kind(&self) -> Option<&str> {
        self.component.map(|component| component.resource.kind.as_str()).or(self.workload().operator.as_deref())
    }

    /// Returns the name of the object that the user writes: the custom resource, or else the workload.
    pub(crate) fn written_object_name(&self) -> &ObjectRef {
        self.component.map_or(&self.workload().object, |component| &component.resource)
    }

    /// Returns true if an update takes the directive at `place` from a list that the operator sends with `CONFIG SET`.
    pub(crate) fn is_sent_to_running_servers(&self, directive: &str, place: &Place) -> bool {
        let (Some(component), Some(before)) = (self.component, self.before) else { return false };
        let Some(operator) = find_operator_of_resource(&component.resource) else { return false };
        let source = component.translate_place_to_resource(place);
        operator.list_fields_for_directive(before.resource, &component.name, directive).iter().any(|field| {
            field.is_applied_without_restart()
                && field.directive_list_pointer().is_some_and(|list| source.at.is_within(&list))
        })
    }

    /// Returns true if the custom resource leaves an optional feature of its operator, such as a claim, turned off.
    pub(crate) fn is_operator_feature_off(&self, feature: OperatorFeature) -> bool {
        self.component.is_some_and(|component| component.switches.iter().any(|switch| switch.feature == feature))
    }

    /// Returns true if the servers have no maxmemory unless the operator runs with a feature gate.
    pub(crate) fn has_maxmemory_only_by_operator_gate(&self) -> bool {
        self.component.is_some_and(crate::operators::Component::has_maxmemory_only_by_gate)
    }

    /// Returns the bytes of the owner's maxmemory, if the servers read it only with the operator's feature gate.
    pub(crate) fn find_maxmemory_in_gated_file(&self) -> Option<u64> {
        self.component?.maxmemory_in_gated_file()
    }

    /// Returns true if the operator may copy an annotation of its resource into the Pod template.
    pub(crate) fn operator_may_copy_annotations_to_pods(&self) -> bool {
        let operator = self.component.and_then(|component| find_operator_of_resource(&component.resource));
        operator.is_some_and(|operator| operator.pointer_to_annotations_not_copied_to_pods().is_some())
    }

    /// Returns the number of shards of a `ValkeyCluster`; `None` unless this component is the resource's first node.
    pub(crate) fn count_valkey_cluster_shards(&self) -> Option<u64> {
        let first =
            self.component.filter(|component| component.resource.kind == "ValkeyCluster" && !component.is_twin)?;
        u64::try_from(1 + first.twins.iter().filter(|name| name.ends_with("-0")).count()).ok()
    }

    /// Converts the component's operator notes of the given `kind` into violations of `rule`, placed on the custom
    /// resource.
    pub(crate) fn violations_from_operator_notes(
        &self,
        rule: &'static str,
        severity: Severity,
        kind: NoteKind,
    ) -> Vec<Finding> {
        let Some(component) = self.component else { return Vec::new() };
        let mut findings = Vec::new();
        for note in component.notes.iter().filter(|note| note.kind == kind) {
            let resource = &component.resource;
            let identity = Identity { rule: rule.into(), workload: resource.clone(), subject: note.subject.clone() };
            let at = Place::new(resource.clone(), note.at.clone());
            let finding = Finding::new(identity, severity, at, note.message.clone());
            findings.push(finding.with_fix(Fix::display(&note.advice)));
        }
        findings
    }
}
