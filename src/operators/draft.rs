//! Builds a component, and records where each part comes from.

use std::sync::Arc;

use serde_json::{Map, Value, json};

use super::component::{CONTAINER, Component, Facts};
use super::field_map::FieldMap;
use super::resource::Resource;
use super::switch::{Feature, Switch};
use crate::kubernetes::{ObjectRef, Pointer, json, list};

/// The Pod's spec in every component.
pub(super) const POD: &str = "/spec/template/spec";

/// Lines of one file that map to a field of their own. Later ones map to the component's block.
const MAX_MAPPED_LINES: u32 = 1024;

/// A component under construction. `at` is a place in the workload, `field` one in the resource.
pub(super) struct Draft<'a> {
    pub(super) resource: &'a Resource<'a>,
    pub(super) facts: Facts,
    /// See [`Component::directives`].
    pub(super) directives: Option<&'static str>,
    switches: Vec<Switch>,
    name: String,
    home: Pointer,
    object: Value,
    made: Vec<Arc<Value>>,
    fields: FieldMap,
}

/// One line of a file that the operator writes.
pub(super) struct Line {
    text: String,
    /// The field that decides it.
    field: Option<String>,
}

impl Line {
    pub(super) fn fixed(text: impl Into<String>) -> Self {
        Self { text: text.into(), field: None }
    }

    pub(super) fn from_field(text: impl Into<String>, field: &str) -> Self {
        Self { text: text.into(), field: Some(field.to_owned()) }
    }
}

impl<'a> Draft<'a> {
    /// Starts a workload of this kind and name. `home` is the block of the resource that describes it.
    pub(super) fn new(resource: &'a Resource<'a>, (kind, name): (&str, &str), home: &str) -> Self {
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
            home: Pointer::new(home),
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

    pub(super) fn get(&self, at: &str) -> Option<&Value> {
        json::at(&self.object, at)
    }

    /// Sets a value that the operator decides. Missing parents are created.
    pub(super) fn set(&mut self, at: &str, value: impl Into<Value>) {
        if let Some(place) = reach(&mut self.object, at) {
            *place = value.into();
        }
    }

    /// Appends a value that the operator decides, and returns its place.
    pub(super) fn push(&mut self, at: &str, value: impl Into<Value>) -> String {
        let index = list(&self.object, at).len();
        match reach(&mut self.object, at) {
            Some(Value::Array(items)) => items.push(value.into()),
            Some(other) => *other = Value::Array(vec![value.into()]),
            None => {}
        }
        format!("{at}/{index}")
    }

    /// Appends a value that the operator derives from a field.
    pub(super) fn push_from(&mut self, at: &str, value: impl Into<Value>, field: &str) {
        let item = self.push(at, value);
        self.derive(&item, field);
    }

    /// Records that a field decides a place, without being copied there.
    pub(super) fn derive(&mut self, at: &str, field: &str) {
        self.fields.add_origin(at, field);
    }

    /// Records that a field, once it is set, is copied to a place.
    pub(super) fn map(&mut self, at: &str, field: &str) {
        self.fields.add_copy(at, field);
    }

    /// Drops the origins of everything below a place that is about to be replaced.
    pub(super) fn forget(&mut self, at: &str) {
        self.fields.remove_below(&Pointer::new(at));
    }

    /// Copies a field over a place, if it is set.
    pub(super) fn copy(&mut self, at: &str, field: &str) {
        self.map(at, field);
        if let Some(value) = self.resource.get(field) {
            self.set(at, value.clone());
        }
    }

    /// Copies the fields of these names from a block of the resource.
    pub(super) fn copy_each(&mut self, at: &str, block: &str, names: &[&str]) {
        for name in names {
            self.copy(&format!("{at}/{name}"), &format!("{block}/{name}"));
        }
    }

    /// Appends the items of a list of the resource.
    pub(super) fn append(&mut self, at: &str, field: &str) {
        for (index, item) in self.resource.list(field).iter().enumerate() {
            let item = self.push(at, item.clone());
            self.map(&item, &format!("{field}/{index}"));
        }
    }

    /// Labels the Pods, and selects them by these labels.
    pub(super) fn select(&mut self, labels: &Value) {
        self.set("/spec/selector/matchLabels", labels.clone());
        let mut all = self.resource.get("/metadata/labels").and_then(Value::as_object).cloned().unwrap_or_default();
        all.extend(labels.as_object().cloned().unwrap_or_default());
        self.set("/spec/template/metadata/labels", all);
    }

    /// Mounts a volume of the Pod, or a claim template, into the server. `field` decides the mount.
    pub(super) fn mount(&mut self, volume: &str, path: &str, field: &str) {
        self.push_from(&format!("{CONTAINER}/volumeMounts"), json!({"name": volume, "mountPath": path}), field);
    }

    /// Makes a ConfigMap with one file, and mounts it at `folder`.
    pub(super) fn mount_file(&mut self, config_map: &str, (folder, file): (&str, &str), lines: &[Line]) {
        let name = ObjectRef::new("v1", "ConfigMap", &self.resource.name.namespace, config_map);
        let mut text = String::new();
        let mut number = 0;
        for line in lines.iter().flat_map(|line| line.text.split('\n').map(move |part| (part, &line.field))) {
            number += 1;
            text.extend([line.0, "\n"]);
            if let Some(field) = line.1.as_ref().filter(|_| number <= MAX_MAPPED_LINES) {
                self.fields.add_made(name.clone(), Some(number), field);
            }
        }
        let metadata = metadata(self.resource, config_map);
        self.made.push(Arc::new(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {file: text}}),
        ));
        self.push(&format!("{POD}/volumes"), json!({"name": "operator-config", "configMap": {"name": config_map}}));
        self.push(&format!("{CONTAINER}/volumeMounts"), json!({"name": "operator-config", "mountPath": folder}));
    }

    /// Makes the headless Service that governs a StatefulSet.
    pub(super) fn govern(&mut self, service: &str) {
        self.set("/spec/serviceName", service);
        let spec = json!({"clusterIP": "None", "selector": self.get("/spec/selector/matchLabels")});
        let metadata = metadata(self.resource, service);
        self.made.push(Arc::new(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})));
    }

    /// Makes a PodDisruptionBudget for the Pods. `bound` holds `minAvailable` or `maxUnavailable`.
    pub(super) fn protect(&mut self, name: &str, mut bound: Value, field: &str) {
        if let Some(spec) = bound.as_object_mut() {
            spec.entry("selector").or_insert_with(|| self.get("/spec/selector").cloned().unwrap_or_default());
        }
        let metadata = metadata(self.resource, name);
        self.make(
            json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": bound}),
            field,
        );
    }

    /// Makes another object, which `field` decides.
    pub(super) fn make(&mut self, object: Value, field: &str) {
        self.fields.add_made(ObjectRef::of(&object), None, field);
        self.made.push(Arc::new(object));
    }

    /// Records that the component lacks a feature until `field` has this value.
    pub(super) fn lacks(&mut self, feature: Feature, field: &str, value: &'static str) {
        self.switches.push(Switch { feature, field: Pointer::new(field), value });
    }

    /// Gives the server a password from a Secret. `field` names the Secret.
    pub(super) fn require_password(&mut self, (secret, key): (&str, &str), field: &str) {
        let source = json!({"secretKeyRef": {"name": secret, "key": key}});
        for name in ["REDIS_PASSWORD", "REDISCLI_AUTH"] {
            self.push_from(&format!("{CONTAINER}/env"), json!({"name": name, "valueFrom": source}), field);
        }
        for word in ["--requirepass", "$(REDIS_PASSWORD)", "--masterauth", "$(REDIS_PASSWORD)"] {
            self.push_from(&format!("{CONTAINER}/args"), word, field);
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

/// The metadata of an object in the resource's namespace.
pub(super) fn metadata(resource: &Resource, name: &str) -> Value {
    match resource.name.namespace.as_str() {
        "" => json!({"name": name}),
        namespace => json!({"name": name, "namespace": namespace}),
    }
}

/// A probe that pings the server, in place of the operator's own script.
pub(super) fn ping_probe(timings: &[(&str, u64)]) -> Value {
    let mut probe =
        Map::from_iter([("exec".to_owned(), json!({"command": ["sh", "-c", "redis-cli ping | grep PONG"]}))]);
    probe.extend(timings.iter().map(|(name, value)| ((*name).to_owned(), json!(value))));
    Value::Object(probe)
}

/// The value at a place, with maps created on the way; `None` for an index that a list does not have.
fn reach<'v>(tree: &'v mut Value, at: &str) -> Option<&'v mut Value> {
    let mut here = tree;
    for key in Pointer::new(at).segments() {
        if here.is_array() {
            here = here.get_mut(key.parse::<usize>().ok()?)?;
            continue;
        }
        if !here.is_object() {
            *here = Value::Object(Map::new());
        }
        here = here.as_object_mut()?.entry(key).or_insert(Value::Null);
    }
    Some(here)
}
