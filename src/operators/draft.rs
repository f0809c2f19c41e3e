//! Builds a component, and records which field of the resource each of its values comes from.

use std::sync::Arc;

use serde_json::{Map, Value, json};

use super::component::{CONTAINER, Component, ComponentFacts};
use super::field_map::FieldMap;
use super::resource::OperatorResource;
use super::switch::{FeatureSwitch, OperatorFeature};
use crate::kubernetes::{ObjectRef, Pointer, array_at, json};

/// The JSON pointer to the Pod spec in every component.
pub(super) const POD: &str = "/spec/template/spec";

/// The most lines of an operator's generated configuration file that are mapped to their own resource field. Later
/// lines map to the whole block of the resource that configures the component.
const MAX_MAPPED_LINES: u32 = 1024;

/// A component under construction. Its methods take JSON pointers into the workload and into the operator's resource.
pub(super) struct ComponentDraft<'a> {
    pub(super) resource: &'a OperatorResource<'a>,
    pub(super) facts: ComponentFacts,
    /// The JSON pointer to the resource's field that accepts redis.conf directives; `None` for Sentinels.
    pub(super) directives: Option<&'static str>,
    switches: Vec<FeatureSwitch>,
    name: String,
    source_block: Pointer,
    object: Value,
    generated_objects: Vec<Arc<Value>>,
    fields: FieldMap,
}

/// One line of a configuration file that the operator generates.
pub(super) struct ConfigFileLine {
    text: String,
    /// The resource field that determines this line; `None` if the operator hardcodes the line.
    field: Option<String>,
}

impl ConfigFileLine {
    pub(super) fn hardcoded(text: impl Into<String>) -> Self {
        Self { text: text.into(), field: None }
    }

    pub(super) fn from_resource_field(text: impl Into<String>, field_pointer: &str) -> Self {
        Self { text: text.into(), field: Some(field_pointer.to_owned()) }
    }
}

impl<'a> ComponentDraft<'a> {
    /// Starts building a component's workload with this kind and name. `source_block` is the JSON pointer to the block
    /// of the custom resource that configures it, such as `/spec/redis`.
    pub(super) fn new(resource: &'a OperatorResource<'a>, (kind, name): (&str, &str), source_block: &str) -> Self {
        let object = json!({
            "apiVersion": "apps/v1", "kind": kind, "metadata": metadata_in_resource_namespace(resource, name),
            "spec": {"template": {"spec": {"containers": [{}]}}},
        });
        let mut draft = Self {
            resource,
            facts: ComponentFacts::default(),
            directives: None,
            switches: Vec::new(),
            name: name.to_owned(),
            source_block: Pointer::new(source_block),
            object,
            generated_objects: Vec::new(),
            fields: FieldMap::default(),
        };
        for field in ["/metadata/labels", "/metadata/annotations", "/metadata/uid", "/metadata/creationTimestamp"] {
            draft.copy_field_from_resource(field, field);
        }
        draft
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn value_at(&self, workload_pointer: &str) -> Option<&Value> {
        json::at(&self.object, workload_pointer)
    }

    /// Sets a value that the operator hardcodes. Missing parent objects are created.
    pub(super) fn set_value_at(&mut self, workload_pointer: &str, value: impl Into<Value>) {
        if let Some(place) = get_or_create_at_pointer(&mut self.object, workload_pointer) {
            *place = value.into();
        }
    }

    /// Appends a hardcoded value to the list at `workload_pointer`, and returns the JSON pointer of the new item.
    pub(super) fn push_item_and_return_pointer(&mut self, workload_pointer: &str, value: impl Into<Value>) -> String {
        let index = array_at(&self.object, workload_pointer).len();
        match get_or_create_at_pointer(&mut self.object, workload_pointer) {
            Some(Value::Array(items)) => items.push(value.into()),
            Some(other) => *other = Value::Array(vec![value.into()]),
            None => {}
        }
        format!("{workload_pointer}/{index}")
    }

    /// Appends a value that the operator derives from a resource field to the list at `workload_pointer`.
    pub(super) fn push_item_derived_from_field(
        &mut self,
        workload_pointer: &str,
        value: impl Into<Value>,
        field_pointer: &str,
    ) {
        let item = self.push_item_and_return_pointer(workload_pointer, value);
        self.record_derived_from_field(&item, field_pointer);
    }

    /// Records that a resource field determines the value at `workload_pointer`, without being copied there.
    pub(super) fn record_derived_from_field(&mut self, workload_pointer: &str, field_pointer: &str) {
        self.fields.record_derived_from_field(workload_pointer, field_pointer);
    }

    /// Records that the operator copies a resource field to `workload_pointer` whenever the field is set.
    pub(super) fn record_copied_from_field(&mut self, workload_pointer: &str, field_pointer: &str) {
        self.fields.record_copied_from_field(workload_pointer, field_pointer);
    }

    /// Removes the recorded source fields of everything below `workload_pointer`, before that value is replaced.
    pub(super) fn forget_source_fields_of_values_below(&mut self, workload_pointer: &str) {
        self.fields.remove_mappings_below(&Pointer::new(workload_pointer));
    }

    /// Copies a resource field to `workload_pointer` if the field is set, and records the mapping in either case.
    pub(super) fn copy_field_from_resource(&mut self, workload_pointer: &str, field_pointer: &str) {
        self.record_copied_from_field(workload_pointer, field_pointer);
        if let Some(value) = self.resource.non_null_value_at(field_pointer) {
            self.set_value_at(workload_pointer, value.clone());
        }
    }

    /// Copies each of `field_names` from a block of the resource to the object at `workload_pointer`.
    pub(super) fn copy_named_fields_from_block(
        &mut self,
        workload_pointer: &str,
        block_pointer: &str,
        field_names: &[&str],
    ) {
        for name in field_names {
            self.copy_field_from_resource(&format!("{workload_pointer}/{name}"), &format!("{block_pointer}/{name}"));
        }
    }

    /// Appends the items of a list in the resource to the list at `workload_pointer`.
    pub(super) fn append_items_from_resource_list(&mut self, workload_pointer: &str, field_pointer: &str) {
        for (index, item) in self.resource.list_at(field_pointer).iter().enumerate() {
            let item = self.push_item_and_return_pointer(workload_pointer, item.clone());
            self.record_copied_from_field(&item, &format!("{field_pointer}/{index}"));
        }
    }

    /// Sets `labels` as the workload's selector, and gives the Pods these labels and the resource's labels.
    pub(super) fn set_selector_and_pod_labels(&mut self, labels: &Value) {
        self.set_value_at("/spec/selector/matchLabels", labels.clone());
        let mut all =
            self.resource.non_null_value_at("/metadata/labels").and_then(Value::as_object).cloned().unwrap_or_default();
        all.extend(labels.as_object().cloned().unwrap_or_default());
        self.set_value_at("/spec/template/metadata/labels", all);
    }

    /// Mounts a Pod volume or a claim template into the server container. `source_field` is the resource field that
    /// causes the mount.
    pub(super) fn add_server_volume_mount(&mut self, volume_name: &str, mount_path: &str, source_field: &str) {
        self.push_item_derived_from_field(
            &format!("{CONTAINER}/volumeMounts"),
            json!({"name": volume_name, "mountPath": mount_path}),
            source_field,
        );
    }

    /// Generates a ConfigMap with one file, and mounts it at `folder` in the server container.
    pub(super) fn generate_and_mount_config_map(
        &mut self,
        config_map_name: &str,
        (folder, file): (&str, &str),
        lines: &[ConfigFileLine],
    ) {
        let name = ObjectRef::new("v1", "ConfigMap", &self.resource.name.namespace, config_map_name);
        let mut text = String::new();
        let mut number = 0;
        for (line_text, source_field) in
            lines.iter().flat_map(|line| line.text.split('\n').map(move |part| (part, &line.field)))
        {
            number += 1;
            text.extend([line_text, "\n"]);
            if number <= MAX_MAPPED_LINES
                && let Some(field) = source_field
            {
                self.fields.record_source_of_generated_object(name.clone(), Some(number), field);
            }
        }
        let metadata = metadata_in_resource_namespace(self.resource, config_map_name);
        self.generated_objects.push(Arc::new(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {file: text}}),
        ));
        self.push_item_and_return_pointer(
            &format!("{POD}/volumes"),
            json!({"name": "operator-config", "configMap": {"name": config_map_name}}),
        );
        self.push_item_and_return_pointer(
            &format!("{CONTAINER}/volumeMounts"),
            json!({"name": "operator-config", "mountPath": folder}),
        );
    }

    /// Generates the headless Service that governs a StatefulSet.
    pub(super) fn generate_governing_service(&mut self, service_name: &str) {
        self.set_value_at("/spec/serviceName", service_name);
        let spec = json!({"clusterIP": "None", "selector": self.value_at("/spec/selector/matchLabels")});
        let metadata = metadata_in_resource_namespace(self.resource, service_name);
        self.generated_objects
            .push(Arc::new(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})));
    }

    /// Generates a PodDisruptionBudget for the Pods. `budget_spec` contains `minAvailable` or `maxUnavailable`.
    pub(super) fn generate_pod_disruption_budget(&mut self, name: &str, mut budget_spec: Value, source_field: &str) {
        if let Some(spec) = budget_spec.as_object_mut() {
            spec.entry("selector").or_insert_with(|| self.value_at("/spec/selector").cloned().unwrap_or_default());
        }
        let metadata = metadata_in_resource_namespace(self.resource, name);
        self.add_generated_object(
            json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": budget_spec}),
            source_field,
        );
    }

    /// Adds an object that the operator generates because of the resource field `source_field`.
    pub(super) fn add_generated_object(&mut self, object: Value, source_field: &str) {
        self.fields.record_source_of_generated_object(ObjectRef::of(&object), None, source_field);
        self.generated_objects.push(Arc::new(object));
    }

    /// Records that the component lacks `feature` until the resource's `enabling_field` has `enabling_value`.
    pub(super) fn record_disabled_feature_and_field_to_enable_it(
        &mut self,
        feature: OperatorFeature,
        enabling_field: &str,
        enabling_value: &'static str,
    ) {
        self.switches.push(FeatureSwitch { feature, field: Pointer::new(enabling_field), value: enabling_value });
    }

    /// Gives the server a password from a Secret. `source_field` is the resource field that names the Secret.
    pub(super) fn add_password_from_secret(&mut self, (secret, key): (&str, &str), source_field: &str) {
        let source = json!({"secretKeyRef": {"name": secret, "key": key}});
        for name in ["REDIS_PASSWORD", "REDISCLI_AUTH"] {
            self.push_item_derived_from_field(
                &format!("{CONTAINER}/env"),
                json!({"name": name, "valueFrom": source}),
                source_field,
            );
        }
        for argument in ["--requirepass", "$(REDIS_PASSWORD)", "--masterauth", "$(REDIS_PASSWORD)"] {
            self.push_item_derived_from_field(&format!("{CONTAINER}/args"), argument, source_field);
        }
    }

    pub(super) fn into_component(self) -> Component {
        Component {
            name: self.name,
            resource: self.resource.name.clone(),
            object: Arc::new(self.object),
            twins: Vec::new(),
            is_twin: false,
            directives: self.directives.map(Pointer::new),
            switches: self.switches,
            notes: Vec::new(),
            generated_objects: self.generated_objects,
            fields: self.fields,
            source_block: self.source_block,
            facts: self.facts,
        }
    }
}

/// Builds the metadata of an object in the resource's namespace.
pub(super) fn metadata_in_resource_namespace(resource: &OperatorResource, name: &str) -> Value {
    match resource.name.namespace.as_str() {
        "" => json!({"name": name}),
        namespace => json!({"name": name, "namespace": namespace}),
    }
}

/// Builds a probe that pings the server, as a stand-in for the operator's own probe script. Each of `timing_fields` is
/// a probe field with its value, such as `periodSeconds`.
pub(super) fn build_ping_probe(timing_fields: &[(&str, u64)]) -> Value {
    let mut probe =
        Map::from_iter([("exec".to_owned(), json!({"command": ["sh", "-c", "redis-cli ping | grep PONG"]}))]);
    probe.extend(timing_fields.iter().map(|(name, value)| ((*name).to_owned(), json!(value))));
    Value::Object(probe)
}

/// Returns the value at `json_pointer`, creating missing objects on the path; `None` for a list index that does not
/// exist.
fn get_or_create_at_pointer<'v>(tree: &'v mut Value, json_pointer: &str) -> Option<&'v mut Value> {
    let mut current = tree;
    for key in Pointer::new(json_pointer).segments() {
        if current.is_array() {
            current = current.get_mut(key.parse::<usize>().ok()?)?;
            continue;
        }
        if !current.is_object() {
            *current = Value::Object(Map::new());
        }
        current = current.as_object_mut()?.entry(key).or_insert(Value::Null);
    }
    Some(current)
}
