//! Builds a component, and records which field of the resource each of its values comes from.

use std::sync::Arc;

use serde_json::{Map, Value, json};

use super::component::{CONTAINER, Component, Facts};
use super::field_map::FieldMap;
use super::resource::Resource;
use super::switch::{Feature, Switch};
use crate::kubernetes::{ObjectRef, Pointer, array_at, json};

/// The JSON pointer to the Pod spec in every component.
pub(super) const POD: &str = "/spec/template/spec";

/// The maximum number of lines in a generated file that are mapped to their own resource field. Later lines map to the
/// component's whole block.
const MAX_MAPPED_LINES: u32 = 1024;

/// A component under construction. Its methods take JSON pointers into the workload and into the operator's resource.
pub(super) struct Draft<'a> {
    pub(super) resource: &'a Resource<'a>,
    pub(super) facts: Facts,
    /// The JSON pointer to the resource's field that accepts redis.conf directives; `None` for Sentinels.
    pub(super) directives: Option<&'static str>,
    switches: Vec<Switch>,
    name: String,
    home: Pointer,
    object: Value,
    made: Vec<Arc<Value>>,
    fields: FieldMap,
}

/// One line of a configuration file that the operator generates.
pub(super) struct Line {
    text: String,
    /// The resource field that determines this line; `None` if the operator hardcodes the line.
    field: Option<String>,
}

impl Line {
    pub(super) fn fixed(text: impl Into<String>) -> Self {
        Self { text: text.into(), field: None }
    }

    pub(super) fn from_field(text: impl Into<String>, field_pointer: &str) -> Self {
        Self { text: text.into(), field: Some(field_pointer.to_owned()) }
    }
}

impl<'a> Draft<'a> {
    /// Starts a workload with this kind and name. `source_block` points to the block of the resource that configures
    /// it.
    pub(super) fn new(resource: &'a Resource<'a>, (kind, name): (&str, &str), source_block: &str) -> Self {
        let object = json!({
            "apiVersion": "apps/v1", "kind": kind, "metadata": metadata(resource, name),
            "spec": {"template": {"spec": {"containers": [{}]}}},
        });
        let mut draft = Self {
            resource,
            facts: Facts::default(),
            directives: None,
            switches: Vec::new(),
            name: name.to_owned(),
            home: Pointer::new(source_block),
            object,
            made: Vec::new(),
            fields: FieldMap::default(),
        };
        for field in ["/metadata/labels", "/metadata/annotations", "/metadata/uid", "/metadata/creationTimestamp"] {
            draft.copy(field, field);
        }
        draft
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn get(&self, workload_pointer: &str) -> Option<&Value> {
        json::at(&self.object, workload_pointer)
    }

    /// Sets a value that the operator hardcodes. Missing parent objects are created.
    pub(super) fn set(&mut self, workload_pointer: &str, value: impl Into<Value>) {
        if let Some(place) = reach(&mut self.object, workload_pointer) {
            *place = value.into();
        }
    }

    /// Appends a hardcoded value to the list at `workload_pointer`, and returns the JSON pointer of the new item.
    pub(super) fn push(&mut self, workload_pointer: &str, value: impl Into<Value>) -> String {
        let index = array_at(&self.object, workload_pointer).len();
        match reach(&mut self.object, workload_pointer) {
            Some(Value::Array(items)) => items.push(value.into()),
            Some(other) => *other = Value::Array(vec![value.into()]),
            None => {}
        }
        format!("{workload_pointer}/{index}")
    }

    /// Appends a value that the operator derives from a resource field to the list at `workload_pointer`.
    pub(super) fn push_from(&mut self, workload_pointer: &str, value: impl Into<Value>, field_pointer: &str) {
        let item = self.push(workload_pointer, value);
        self.derive(&item, field_pointer);
    }

    /// Records that a resource field determines the value at `workload_pointer`, without being copied there.
    pub(super) fn derive(&mut self, workload_pointer: &str, field_pointer: &str) {
        self.fields.add_origin(workload_pointer, field_pointer);
    }

    /// Records that the operator copies a resource field to `workload_pointer` whenever the field is set.
    pub(super) fn map(&mut self, workload_pointer: &str, field_pointer: &str) {
        self.fields.add_copy(workload_pointer, field_pointer);
    }

    /// Removes the recorded source fields of everything below `workload_pointer`, before that value is replaced.
    pub(super) fn forget(&mut self, workload_pointer: &str) {
        self.fields.remove_below(&Pointer::new(workload_pointer));
    }

    /// Copies a resource field to `workload_pointer` if the field is set, and records the mapping in either case.
    pub(super) fn copy(&mut self, workload_pointer: &str, field_pointer: &str) {
        self.map(workload_pointer, field_pointer);
        if let Some(value) = self.resource.get(field_pointer) {
            self.set(workload_pointer, value.clone());
        }
    }

    /// Copies each of `field_names` from a block of the resource to the object at `workload_pointer`.
    pub(super) fn copy_each(&mut self, workload_pointer: &str, block_pointer: &str, field_names: &[&str]) {
        for name in field_names {
            self.copy(&format!("{workload_pointer}/{name}"), &format!("{block_pointer}/{name}"));
        }
    }

    /// Appends the items of a list in the resource to the list at `workload_pointer`.
    pub(super) fn append(&mut self, workload_pointer: &str, field_pointer: &str) {
        for (index, item) in self.resource.list(field_pointer).iter().enumerate() {
            let item = self.push(workload_pointer, item.clone());
            self.map(&item, &format!("{field_pointer}/{index}"));
        }
    }

    /// Sets `labels` as the workload's selector, and gives the Pods these labels and the resource's labels.
    pub(super) fn select(&mut self, labels: &Value) {
        self.set("/spec/selector/matchLabels", labels.clone());
        let mut all = self.resource.get("/metadata/labels").and_then(Value::as_object).cloned().unwrap_or_default();
        all.extend(labels.as_object().cloned().unwrap_or_default());
        self.set("/spec/template/metadata/labels", all);
    }

    /// Mounts a Pod volume or a claim template into the server container. `source_field` is the resource field that
    /// causes the mount.
    pub(super) fn mount(&mut self, volume_name: &str, mount_path: &str, source_field: &str) {
        self.push_from(
            &format!("{CONTAINER}/volumeMounts"),
            json!({"name": volume_name, "mountPath": mount_path}),
            source_field,
        );
    }

    /// Generates a ConfigMap with one file, and mounts it at `folder` in the server container.
    pub(super) fn mount_file(&mut self, config_map_name: &str, (folder, file): (&str, &str), lines: &[Line]) {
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
                self.fields.add_made(name.clone(), Some(number), field);
            }
        }
        let metadata = metadata(self.resource, config_map_name);
        self.made.push(Arc::new(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {file: text}}),
        ));
        self.push(
            &format!("{POD}/volumes"),
            json!({"name": "operator-config", "configMap": {"name": config_map_name}}),
        );
        self.push(&format!("{CONTAINER}/volumeMounts"), json!({"name": "operator-config", "mountPath": folder}));
    }

    /// Generates the headless Service that governs a StatefulSet.
    pub(super) fn govern(&mut self, service_name: &str) {
        self.set("/spec/serviceName", service_name);
        let spec = json!({"clusterIP": "None", "selector": self.get("/spec/selector/matchLabels")});
        let metadata = metadata(self.resource, service_name);
        self.made.push(Arc::new(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})));
    }

    /// Generates a PodDisruptionBudget for the Pods. `budget_spec` contains `minAvailable` or `maxUnavailable`.
    pub(super) fn protect(&mut self, name: &str, mut budget_spec: Value, source_field: &str) {
        if let Some(spec) = budget_spec.as_object_mut() {
            spec.entry("selector").or_insert_with(|| self.get("/spec/selector").cloned().unwrap_or_default());
        }
        let metadata = metadata(self.resource, name);
        self.make(
            json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": budget_spec}),
            source_field,
        );
    }

    /// Adds an object that the operator generates because of the resource field `source_field`.
    pub(super) fn make(&mut self, object: Value, source_field: &str) {
        self.fields.add_made(ObjectRef::of(&object), None, source_field);
        self.made.push(Arc::new(object));
    }

    /// Records that the component lacks `feature` until the resource's `enabling_field` has `enabling_value`.
    pub(super) fn lacks(&mut self, feature: Feature, enabling_field: &str, enabling_value: &'static str) {
        self.switches.push(Switch { feature, field: Pointer::new(enabling_field), value: enabling_value });
    }

    /// Gives the server a password from a Secret. `source_field` is the resource field that names the Secret.
    pub(super) fn require_password(&mut self, (secret, key): (&str, &str), source_field: &str) {
        let source = json!({"secretKeyRef": {"name": secret, "key": key}});
        for name in ["REDIS_PASSWORD", "REDISCLI_AUTH"] {
            self.push_from(&format!("{CONTAINER}/env"), json!({"name": name, "valueFrom": source}), source_field);
        }
        for argument in ["--requirepass", "$(REDIS_PASSWORD)", "--masterauth", "$(REDIS_PASSWORD)"] {
            self.push_from(&format!("{CONTAINER}/args"), argument, source_field);
        }
    }

    pub(super) fn finish(self) -> Component {
        Component {
            name: self.name,
            resource: self.resource.name.clone(),
            object: Arc::new(self.object),
            twins: Vec::new(),
            is_twin: false,
            directives: self.directives.map(Pointer::new),
            switches: self.switches,
            notes: Vec::new(),
            made: self.made,
            fields: self.fields,
            home: self.home,
            facts: self.facts,
        }
    }
}

/// Builds the metadata of an object in the resource's namespace.
pub(super) fn metadata(resource: &Resource, name: &str) -> Value {
    match resource.name.namespace.as_str() {
        "" => json!({"name": name}),
        namespace => json!({"name": name, "namespace": namespace}),
    }
}

/// Builds a probe that pings the server, as a stand-in for the operator's own probe script.
pub(super) fn ping_probe(timings: &[(&str, u64)]) -> Value {
    let mut probe =
        Map::from_iter([("exec".to_owned(), json!({"command": ["sh", "-c", "redis-cli ping | grep PONG"]}))]);
    probe.extend(timings.iter().map(|(name, value)| ((*name).to_owned(), json!(value))));
    Value::Object(probe)
}

/// Returns the value at `json_pointer`, creating missing objects on the path; `None` for a list index that does not
/// exist.
fn reach<'v>(tree: &'v mut Value, json_pointer: &str) -> Option<&'v mut Value> {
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
