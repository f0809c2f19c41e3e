//! A workload of a release, and the manifests that its user makes of it.

use plimsoll::kubernetes::{ObjectRef, Place, Quantity};
use plimsoll::patch::Mark;
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::plans::as_run;

pub(super) const CONTAINERS: &str = "/spec/template/spec/containers";
/// A claim that each subject is given, so that it can be created over old data.
pub(super) const CLAIM: &str = "kept";

/// The user's changes to the Pod template of a release.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Template {
    /// The factor of the limits; 0 counts as 1.
    pub(super) factor: u64,
    pub(super) restarts: u64,
    /// The user's maxmemory in MiB, in the arguments or a variable.
    pub(super) own: Option<u64>,
    /// The maxmemory in the ConfigMap, as a chart's checksum annotation reflects it.
    pub(super) checksum: Option<u64>,
}

/// A workload of a release, and where its user writes a maxmemory.
pub(super) struct Subject {
    pub(super) manifest: Value,
    pub(super) server: String,
    pub(super) limit_mib: u64,
    /// The delivery that Plimsoll chooses for it.
    pub(super) via: String,
    /// The ConfigMap that the server reads last, and the place in it.
    pub(super) file: Option<(Value, Place)>,
}

impl Subject {
    /// `None` for a workload that gets no maxmemory when it is created.
    pub(super) fn of(namespace: &mut Namespace, objects: &[Value], manifest: &Value) -> Option<Self> {
        manifest.pointer(CONTAINERS)?;
        let (stored, verdict) = namespace.apply(manifest, None);
        let mut entries = Mark::of(&stored).entries.into_iter();
        let (key, entry) = entries.find(|(key, _)| key.path == "maxmemory").filter(|_| verdict.denial.is_none())?;
        let workload = Workload::read(manifest, &namespace.snapshot)?;
        let server = workload.servers().find(|server| server.name == key.container)?;
        let file = server.config.as_ref()?.files.last().and_then(|place| {
            let config_map = objects.iter().find(|object| ObjectRef::of(object) == place.object)?;
            Some((config_map.clone(), place.clone())).filter(|_| place.object.kind == "ConfigMap")
        });
        let limit_mib = entry.limit_bytes()? >> 20;
        Some(Self { manifest: manifest.clone(), server: key.container, limit_mib, via: entry.via?, file })
    }

    pub(super) fn render(&self, template: Template) -> Value {
        let mut object = self.manifest.clone();
        let annotations = &mut object["spec"]["template"]["metadata"]["annotations"];
        annotations["restarts"] = json!(template.restarts.to_string());
        annotations["checksum"] = json!(format!("{:?}", template.checksum));
        let claim = json!({"name": CLAIM, "persistentVolumeClaim": {"claimName": CLAIM}});
        list(&mut object["spec"]["template"]["spec"]["volumes"]).push(claim);
        let containers = object.pointer_mut(CONTAINERS).unwrap().as_array_mut().unwrap();
        let server = containers.iter_mut().find(|container| container["name"] == *self.server).unwrap();
        if template.factor > 1 {
            server["resources"]["limits"]["memory"] = json!(format!("{}Mi", self.limit_mib * template.factor));
        }
        match (template.own, self.via.strip_prefix("env:")) {
            (Some(own), Some(name)) => append_to_variable(server, name, &format!("--maxmemory {own}mb")),
            (Some(own), None) => list(&mut server["args"]).extend([json!("--maxmemory"), json!(format!("{own}mb"))]),
            (None, _) => {}
        }
        object
    }

    pub(super) fn render_config_map(&self, own: Option<u64>) -> Option<Value> {
        let (mut config_map, place) = self.file.clone()?;
        if let Some(own) = own {
            let text = config_map.pointer_mut(place.at.as_str())?;
            *text = json!(format!("{}\nmaxmemory {own}mb\n", text.as_str()?));
        }
        Some(config_map)
    }

    pub(super) fn takes_words(&self) -> bool {
        self.via == "args" || self.via.starts_with("env:")
    }
}

fn list(value: &mut Value) -> &mut Vec<Value> {
    if value.is_null() {
        *value = json!([]);
    }
    value.as_array_mut().unwrap()
}

fn append_to_variable(container: &mut Value, name: &str, words: &str) {
    let variables = list(&mut container["env"]);
    match variables.iter_mut().find(|variable| variable["name"] == name) {
        Some(variable) => variable["value"] = json!(format!("{} {words}", variable["value"].as_str().unwrap())),
        None => variables.push(json!({"name": name, "value": words})),
    }
}

pub(super) fn read_maxmemory(namespace: &Namespace, object: &Value, server: &str) -> Option<u64> {
    let workload = Workload::read(&as_run(namespace, object), &namespace.snapshot)?;
    let config = workload.servers().find(|found| found.name == server)?.config.as_ref()?;
    config.maxmemory.value().map(|setting| setting.value).filter(|bytes| *bytes > 0)
}

pub(super) fn read_request(object: &Value, server: &str) -> Option<u64> {
    let container = object.pointer(CONTAINERS)?.as_array()?.iter().find(|container| container["name"] == server)?;
    Quantity::parse(container["resources"]["requests"]["memory"].as_str()?).ok()?.bytes()
}
