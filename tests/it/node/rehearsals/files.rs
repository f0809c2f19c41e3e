//! The manifests of a rehearsal: a sound deployment from tests/node/rehearsals, and its application.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::command::root;

/// A way to deploy Redis. Each has a file of its name, in which the master's workload is `store`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Single,
    Deployment,
    Pod,
    Replicas,
    Pair,
    Sentinel,
    Sidecars,
    Lookup,
    Cluster,
}

impl Shape {
    /// Returns the variables that tell the application where to connect.
    fn address(self) -> Value {
        match self {
            Self::Sentinel | Self::Sidecars => json!([{"name": "REDIS_SENTINELS", "value": "watch:26379"}]),
            Self::Lookup => json!([{"name": "REDIS_SENTINELS", "value": "watch:5000"}]),
            Self::Replicas => json!([{"name": "REDIS_URL", "value": "redis://store-0.store:6379"}]),
            Self::Cluster => {
                json!([{"name": "REDIS_URL", "value": "redis://store:6379"}, {"name": "REDIS_CLUSTER", "value": "true"}])
            }
            _ => json!([{"name": "REDIS_URL", "value": "redis://store:6379"}]),
        }
    }
}

/// The objects of a repository.
#[derive(Clone)]
pub(super) struct Files {
    namespace: String,
    /// All but the application, which is deployed by itself.
    pub(super) objects: Vec<Value>,
    pub(super) web: Value,
}

impl Files {
    pub(super) fn new(shape: Shape, namespace: &str, ledger: &Path) -> Self {
        let folder = root().join("tests/node/rehearsals");
        let mut web = read_objects(&folder.join("web.yaml")).remove(0);
        web["metadata"]["namespace"] = namespace.into();
        pod_of(&mut web)["containers"][0]["env"] = shape.address();
        pod_of(&mut web)["volumes"][0]["hostPath"]["path"] = json!(ledger);
        let mut files = Self { namespace: namespace.to_owned(), objects: Vec::new(), web };
        for object in read_objects(&folder.join(format!("{shape:?}.yaml").to_lowercase())) {
            files.add(object);
        }
        files
    }

    pub(super) fn add(&mut self, mut object: Value) {
        object["metadata"]["namespace"] = self.namespace.as_str().into();
        self.objects.push(object);
    }

    #[track_caller]
    pub(super) fn object(&mut self, kind: &str, name: &str) -> &mut Value {
        let mut all = self.objects.iter_mut().chain([&mut self.web]);
        all.find(|object| object["kind"] == kind && object["metadata"]["name"] == name).unwrap()
    }

    /// Returns the master's workload.
    pub(super) fn store(&mut self) -> &mut Value {
        &mut self.objects[0]
    }

    /// Returns the master's container.
    pub(super) fn server(&mut self) -> &mut Value {
        &mut pod_of(self.store())["containers"][0]
    }

    /// Replaces an option of the servers, in their arguments and in their scripts.
    #[track_caller]
    pub(super) fn replace_option(&mut self, old: [&str; 2], new: [&str; 2]) {
        let in_script = |[name, value]: [&str; 2]| format!("{name} {}", if value.is_empty() { "''" } else { value });
        let in_list = |[name, value]: [&str; 2]| format!("{name:?},{value:?}");
        let text = json!(self.objects).to_string();
        let edited = text.replace(&in_list(old), &in_list(new)).replace(&in_script(old), &in_script(new));
        assert_ne!(edited, text, "no server has {old:?}");
        self.objects = serde_json::from_str(&edited).unwrap();
    }

    /// Replaces a text in any object.
    #[track_caller]
    pub(super) fn replace(&mut self, old: &str, new: &str) {
        let text = json!(self.objects).to_string();
        assert!(text.contains(old), "no object has {old}");
        self.objects = serde_json::from_str(&text.replace(old, new)).unwrap();
    }

    pub(super) fn write(&self, folder: &Path) {
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("redis.yaml"), write_stream(&self.objects)).unwrap();
        fs::write(folder.join("web.yaml"), write_stream(std::slice::from_ref(&self.web))).unwrap();
    }

    /// Takes in the edits that `fix` has made.
    pub(super) fn read(&mut self, folder: &Path) {
        self.objects.clear();
        for object in read_objects(&folder.join("redis.yaml")) {
            self.add(object);
        }
    }

    /// Counts the Pods of all workloads but the application.
    pub(super) fn count_pods(&self) -> u64 {
        let workloads = self.objects.iter().filter(|object| is_workload(object));
        workloads.map(|object| object["spec"]["replicas"].as_u64().unwrap_or(1)).sum()
    }
}

fn is_workload(object: &Value) -> bool {
    ["StatefulSet", "Deployment", "Pod"].iter().any(|kind| object["kind"] == *kind)
}

/// Returns the spec of a workload's Pods.
pub(super) fn pod_of(workload: &mut Value) -> &mut Value {
    if workload["kind"] == "Pod" { &mut workload["spec"] } else { &mut workload["spec"]["template"]["spec"] }
}

/// Appends an item to a list that may be absent.
pub(super) fn push(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(items) => items.push(item),
        None => *list = json!([item]),
    }
}

pub(super) fn write_stream(objects: &[Value]) -> String {
    objects.iter().map(|object| format!("---\n{}\n", serde_saphyr::to_string(object).unwrap())).collect()
}

fn read_objects(file: &Path) -> Vec<Value> {
    serde_saphyr::from_multiple(&fs::read_to_string(file).unwrap()).unwrap()
}
