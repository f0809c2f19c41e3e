//! Reads the workload as it was before a change, and the related objects that may change with the workload.

use std::collections::BTreeSet;

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{ObjectRef, array_at, may_be_same_namespace, text_at};
use crate::rules::scene::before::WorkloadBeforeChange;

impl<'a> Scene<'a> {
    pub(crate) fn with_state_before_change(mut self, before: Option<WorkloadBeforeChange<'a>>) -> Self {
        self.before = before;
        self
    }

    /// Returns the scene of the workload before the change; `None` if no change is being evaluated.
    pub(crate) fn scene_before_change(&self) -> Option<Scene<'a>> {
        let before = self.before?;
        Some(Scene::new(self.context(), before.workload, before.object, before.inventory))
    }

    pub(crate) fn is_workload_removed(&self) -> bool {
        self.before.is_some_and(|before| before.is_removed)
    }

    /// Returns true if the change updates the stored workload, and neither removes, renames nor moves it.
    pub(crate) fn is_workload_updated_in_place(&self) -> bool {
        let Some(before) = self.before else { return false };
        let old = &before.workload.object;
        let new = &self.workload().object;
        !before.is_removed
            && self.workload_relocation().is_none()
            && old.kind == new.kind
            && old.name == new.name
            && may_be_same_namespace(&old.namespace, &new.namespace)
    }

    /// Finds this scene's version of an object from the other side of a change. Either side may omit the namespace.
    pub(crate) fn find_own_version_of_object(&self, object_ref: &ObjectRef) -> Option<&'a Value> {
        let mut name = object_ref.clone();
        let own_namespace = &self.workload().object.namespace;
        if may_be_same_namespace(&name.namespace, own_namespace) {
            name.namespace.clone_from(own_namespace);
        }
        self.inventory().object(&name).found()
    }

    /// Lists the ConfigMaps and claims that the Pods use, and the Services, NetworkPolicies and PodDisruptionBudgets
    /// that select the Pods.
    pub(crate) fn list_related_object_refs(&self) -> BTreeSet<ObjectRef> {
        let namespace = &self.workload().object.namespace;
        let mut names = BTreeSet::new();
        let mut add = |kind: &str, name: &str| {
            if !name.is_empty() {
                names.insert(ObjectRef::new("v1", kind, namespace, name));
            }
        };
        for volume in array_at(self.pod_spec(), "/volumes") {
            add("PersistentVolumeClaim", text_at(volume, "/persistentVolumeClaim/claimName"));
            for source in array_at(volume, "/projected/sources").iter().chain([volume]) {
                add("ConfigMap", text_at(source, "/configMap/name"));
            }
        }
        for container in array_at(self.pod_spec(), "/containers") {
            for source in array_at(container, "/envFrom") {
                add("ConfigMap", text_at(source, "/configMapRef/name"));
            }
            for variable in array_at(container, "/env") {
                add("ConfigMap", text_at(variable, "/valueFrom/configMapKeyRef/name"));
            }
        }
        names.extend(
            self.selecting_services().iter().copied().chain(self.list_single_pod_services()).map(ObjectRef::of),
        );
        names.extend(self.list_ingress_network_policies().into_iter().flatten().map(ObjectRef::of));
        names.extend(self.workload().disruption_budgets.value().into_iter().flatten().cloned());
        names
    }
}
