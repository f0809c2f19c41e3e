//! The Pod template that containers are read from, with the objects around it.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use serde_json::Value;

use super::script_cache::ScriptCache;
use crate::budget::Meter;
use crate::kubernetes::{
    Inventory, Kind, KindRole, Lookup, ObjectRef, Pointer, Recorder, Seen, is_made_from_another, json, list, text,
};
use crate::needs::Needs;
use crate::shell::{Effects, Text};
use crate::workload::assumption::Assumptions;

/// Work of looking at a field of an object.
pub(super) const WORK_OF_FIELD: usize = 32;
/// Work of finding an object that was looked up.
pub(super) const WORK_OF_LOOKUP: usize = 500;

/// Texts up to this size are copied as often as they are read.
const SMALL: usize = 256;

/// A Pod template and its surroundings: what all its containers share.
pub(crate) struct Pod<'a> {
    /// The object that holds the template.
    pub(crate) object: &'a Value,
    pub(crate) namespace: &'a str,
    pub(crate) template: &'a Value,
    /// The template's path in the object.
    pub(crate) template_at: Pointer,
    /// The volumes of the template, by name.
    pub(crate) volumes: BTreeMap<&'a str, &'a Value>,
    /// The indices of the object's claim templates, by name.
    pub(crate) claim_templates: BTreeMap<&'a str, usize>,
    /// The objects around it. Whatever is looked up here is something that the model needs.
    pub(crate) inventory: &'a Recorder<'a>,
    /// Scripts that were run before, where somebody keeps them.
    pub(super) scripts: Option<&'a ScriptCache>,
    /// What reading it has taken so far.
    pub(crate) meter: Meter,
    /// The assumptions that this reading has used, if it may use any.
    pub(crate) assumptions: Assumptions,
    /// True if a projected Secret hides every file of the sources before it, as it does under rulesets before 0.7.
    pub(crate) secrets_hide_volumes: bool,
    /// Long texts of objects that were read, by where they are in memory: containers share files.
    texts: RefCell<HashMap<*const u8, Text>>,
    /// The effects of each container on the others, by its address; `None` for a script that is too large.
    pub(super) effects: RefCell<HashMap<*const Value, Option<Rc<Effects>>>>,
}

impl<'a> Pod<'a> {
    /// The Pod template of a workload; nothing for other objects, and for a ReplicaSet whose Deployment says the same.
    pub(crate) fn of_workload(
        object: &'a Value,
        inventory: &'a Recorder<'a>,
        scripts: Option<&'a ScriptCache>,
    ) -> Option<Self> {
        let kind = Kind::of(&ObjectRef::of(object))?;
        if kind.role == KindRole::Controller && is_made_from_another(object) {
            return None;
        }
        let template_at = Pointer::new(kind.template?);
        let template = template_at.find(object)?;
        // Reversed, so that the first of each name stays.
        let volumes = list(template, "/spec/volumes").iter().rev();
        let claims = list(object, "/spec/volumeClaimTemplates").iter().enumerate().rev();
        Some(Self {
            object,
            namespace: text(object, "/metadata/namespace"),
            template,
            template_at,
            volumes: volumes.map(|volume| (text(volume, "/name"), volume)).collect(),
            claim_templates: claims.map(|(index, claim)| (text(claim, "/metadata/name"), index)).collect(),
            inventory,
            scripts,
            meter: Meter::new(inventory.budget()),
            assumptions: Assumptions::default(),
            secrets_hide_volumes: false,
            texts: RefCell::default(),
            effects: RefCell::default(),
        })
    }

    /// Returns the same Pod for a second reading, which may assume and has a meter of its own.
    pub(crate) fn with_assumptions(&self, assumptions: Assumptions) -> Self {
        Self {
            template_at: self.template_at.clone(),
            volumes: self.volumes.clone(),
            claim_templates: self.claim_templates.clone(),
            meter: Meter::new(self.inventory.budget()),
            assumptions,
            texts: RefCell::default(),
            effects: RefCell::default(),
            ..*self
        }
    }

    /// Returns the same Pod for a reading in which Secrets hide their projected volumes; `None` if it projects none.
    pub(crate) fn hidden_by_secrets(&self) -> Option<Self> {
        let mut sources = self.volumes.values().flat_map(|volume| list(volume, "/projected/sources"));
        let has_secret = !self.secrets_hide_volumes && sources.any(|source| source["secret"].is_object());
        has_secret.then(|| Self {
            secrets_hide_volumes: true,
            ..self.with_assumptions(Assumptions::default()).without_cache()
        })
    }

    /// Runs a sidecar's script by [`Meter::run_apart`]. The texts that it reads are dropped with it.
    pub(super) fn run_apart<T>(&self, run: impl FnOnce() -> T, size: impl FnOnce(&T) -> usize) -> Option<T> {
        let texts = self.texts.take();
        let done = self.meter.run_apart(run, size);
        self.texts.replace(texts);
        done
    }

    pub(crate) fn without_cache(self) -> Self {
        Self { scripts: None, ..self }
    }

    /// Returns true if an annotation asks for files or variables that are put into the Pod when it is created, such as
    /// `vault.hashicorp.com/agent-inject`. The proxies of meshes bring none.
    pub(crate) fn is_injected(&self) -> bool {
        const MESHES: [&str; 3] = ["istio.io/", "linkerd.io/", "kuma.io/"];
        let annotations = json::at(self.template, "/metadata/annotations").and_then(Value::as_object);
        for key in annotations.into_iter().flat_map(|annotations| annotations.keys()) {
            self.meter.work(WORK_OF_FIELD + key.len());
            if key.contains("inject") && !MESHES.iter().any(|mesh| key.contains(mesh)) {
                return true;
            }
        }
        false
    }

    /// The containers and native sidecars, with their places. An init container with `restartPolicy: Always` is a sidecar.
    pub(crate) fn list_containers(&self) -> Vec<(Pointer, &'a Value)> {
        let mut containers = Vec::new();
        for (field, is_init) in [("/spec/containers", false), ("/spec/initContainers", true)] {
            for (index, container) in list(self.template, field).iter().enumerate() {
                let keeps_running = !is_init || text(container, "/restartPolicy") == "Always";
                if keeps_running && container.is_object() {
                    containers.push((self.template_at.join(field).key(index), container));
                }
            }
        }
        containers
    }

    /// The volume of this name.
    pub(crate) fn volume(&self, name: &str) -> Option<&'a Value> {
        self.volumes.get(name).copied()
    }

    /// Whether a claim template of a StatefulSet has this name: it wins over a volume.
    pub(crate) fn has_claim_template(&self, name: &str) -> bool {
        self.claim_templates.contains_key(name)
    }

    /// A text of an object, as scripts read it; unknown where there is no room for it.
    pub(crate) fn read_text(&self, text: &'a str) -> Text {
        let mut texts = self.texts.borrow_mut();
        if let Some(known) = texts.get(&text.as_ptr()).filter(|known| known.size() == text.len()) {
            return known.clone();
        }
        if !self.meter.keep(text.len()) {
            return Text::any(Needs::Budget);
        }
        let read = Text::from(text);
        if text.len() > SMALL {
            texts.insert(text.as_ptr(), read.clone());
        }
        read
    }

    /// What a ConfigMap of its namespace is called.
    pub(crate) fn config_map_ref(&self, name: &str) -> ObjectRef {
        ObjectRef::new("v1", "ConfigMap", self.namespace, name)
    }

    /// A ConfigMap of its namespace.
    pub(crate) fn config_map(&self, name: &str) -> Seen<&'a Value> {
        self.inventory.first(&Lookup::Object(self.config_map_ref(name)))
    }
}
