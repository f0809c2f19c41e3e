//! Reads fields of the Pod template directly from the manifest.

use serde_json::{Map, Value};

use super::lists::Scene;
use crate::kubernetes::{Pointer, json, selector_matches_labels, text_at};
use crate::operators::format_field_path;
use crate::workload::Container;

/// The labels whose value is the name of a Helm release.
const INSTANCE: [&str; 2] = ["app.kubernetes.io/instance", "release"];

impl<'a> Scene<'a> {
    /// Returns true if a label selector matches the workload's Pods, under any release name if theirs is a guess.
    pub(crate) fn may_select_own_pods(&self, selector: Option<&Value>) -> bool {
        let mut selector = selector.cloned();
        if let Some(selector) = &mut selector
            && self.rendering_facts().is_some_and(|facts| facts.guessed_name.is_some())
        {
            if let Some(Value::Object(labels)) = selector.get_mut("matchLabels") {
                labels.retain(|key, _| !INSTANCE.contains(&key.as_str()));
            }
            if let Some(Value::Array(expressions)) = selector.get_mut("matchExpressions") {
                expressions.retain(|expression| !INSTANCE.contains(&text_at(expression, "/key")));
            }
        }
        selector_matches_labels(selector.as_ref(), self.pod_labels())
    }

    /// Returns a workload's selector without the labels that contain a guessed Helm release name. Those labels would
    /// select no Pod if the real release has another name.
    pub(crate) fn selector_without_guessed_release_name(&self, workload: &Value) -> Option<Value> {
        let mut selector = json::at(workload, "/spec/selector")?.clone();
        let labels = selector.get_mut("matchLabels")?.as_object_mut()?;
        let Some(name) = self.rendering_facts().and_then(|facts| facts.guessed_name.as_deref()) else {
            return Some(selector);
        };
        // The guessed release name is the chart's name, which labels such as `app.kubernetes.io/name` contain anyway.
        let has_instance = INSTANCE.iter().any(|key| labels.contains_key(*key));
        labels.retain(|key, value| match value.as_str().unwrap_or_default() {
            _ if INSTANCE.contains(&key.as_str()) => false,
            value if value == name => has_instance || key == "app.kubernetes.io/name",
            value => !value.contains(name),
        });
        if labels.is_empty() { None } else { Some(selector) }
    }

    /// Returns the Pod template's `spec`, or JSON null if there is none.
    pub(crate) fn pod_spec(&self) -> &'a Value {
        self.pod_template_value_at("/spec").unwrap_or(&Value::Null)
    }

    pub(crate) fn pod_labels(&self) -> Option<&'a Map<String, Value>> {
        self.pod_template_value_at("/metadata/labels")?.as_object()
    }

    /// Returns the pointer to a field of the Pod template, such as `spec/affinity`.
    pub(crate) fn pointer_in_pod_template(&self, path: &str) -> Pointer {
        self.workload().template.join(path)
    }

    /// Returns the name of the custom resource's field that sets a field of the Pod template, such as `spec/affinity`.
    pub(crate) fn resource_field_for_pod_field(&self, path: &str) -> Option<String> {
        Some(format_field_path(&self.component?.find_resource_field_copied_to(&self.pointer_in_pod_template(path))?))
    }

    /// Returns a container's JSON from the manifest, or JSON null if it is not found.
    pub(crate) fn container_json(&self, container: &Container) -> &'a Value {
        container.at.find(self.object()).unwrap_or(&Value::Null)
    }

    /// Lists the JSON of each init container and container, with its JSON pointer.
    pub(crate) fn list_containers_with_pointers(&self) -> Vec<(Pointer, &'a Value)> {
        let mut containers = Vec::new();
        for field in ["initContainers", "containers"] {
            for (index, container) in self.pod_spec()[field].as_array().into_iter().flatten().enumerate() {
                containers.push((self.pointer_in_pod_template("spec").key(field).key(index), container));
            }
        }
        containers
    }

    /// Returns true if the Pod template describes the whole Pod. It does not if an operator adds to the Pod, or if the
    /// template has no labels, which means that the manifest is only a patch.
    pub(crate) fn is_pod_template_complete(&self) -> bool {
        self.custom_resource_kind().is_none() && (self.pod_labels().is_some() || self.workload().object.kind == "Pod")
    }

    /// Returns true if an annotation asks another webhook to add variables or volumes to the Pod.
    pub(crate) fn has_injection_annotation(&self) -> bool {
        let annotations = self.pod_template_value_at("/metadata/annotations").and_then(Value::as_object);
        annotations
            .is_some_and(|annotations| annotations.keys().any(|key| key.contains("inject") && !key.contains("istio")))
    }

    fn pod_template_value_at(&self, pointer: &str) -> Option<&'a Value> {
        json::at(self.template, pointer)
    }
}
