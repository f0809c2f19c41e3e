//! The context in which a Pod's containers are analysed: the Pod template, the inventory, the budget and the caches.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use serde_json::Value;

use super::script_cache::ScriptCache;
use crate::budget::Meter;
use crate::kubernetes::{
    Inventory, Kind, KindRole, Lookup, LookupRecorder, ObjectRef, Pointer, Seen, array_at,
    is_controlled_by_deployment_or_custom_resource, json, text_at,
};
use crate::needs::Needs;
use crate::shell::{CommandEffects, PartialText};
use crate::workload::assumption::AssumptionTracker;

/// The work charged to the budget for reading one field of an object.
pub(super) const WORK_OF_FIELD: usize = 32;
/// The work charged to the budget for finding an object in the inventory.
pub(super) const WORK_OF_LOOKUP: usize = 500;

/// The size in bytes up to which a string from a manifest is copied for each script that reads it, and not cached.
const MAX_UNCACHED_TEXT_BYTES: usize = 256;

/// A Pod template with the inventory, budget and caches that the analyses of all its containers share.
pub(crate) struct PodContext<'a> {
    /// The workload object that contains the Pod template.
    pub(crate) object: &'a Value,
    pub(crate) namespace: &'a str,
    pub(crate) template: &'a Value,
    /// The JSON pointer to the Pod template in the workload object.
    pub(crate) template_at: Pointer,
    /// The volumes of the template, by name.
    pub(crate) volumes: BTreeMap<&'a str, &'a Value>,
    /// The position of each claim template in `spec.volumeClaimTemplates`, by name.
    pub(crate) claim_templates: BTreeMap<&'a str, usize>,
    /// The other known objects. Each look-up is recorded as a dependency of the model.
    pub(crate) inventory: &'a LookupRecorder<'a>,
    /// The cache of simulated start scripts, shared between models; `None` if every script is simulated afresh.
    pub(super) script_cache: Option<&'a ScriptCache>,
    /// The work and memory budget for building this model.
    pub(crate) meter: Meter,
    /// The tracker that decides if this model may rest on assumptions, such as that this is the Pod's first start, and
    /// that records each assumption made.
    pub(crate) assumptions: AssumptionTracker,
    /// A cache of long manifest strings, such as scripts, in the form that the shell interpreter reads, keyed by the
    /// string's memory address. It avoids a copy for each container that mounts the same file.
    texts: RefCell<HashMap<*const u8, PartialText>>,
    /// A cache of the result of simulating each sidecar's command, keyed by the memory address of the sidecar's JSON.
    /// An entry is `None` if that simulation exceeded the budget.
    pub(super) effects: RefCell<HashMap<*const Value, Option<Rc<CommandEffects>>>>,
}

impl<'a> PodContext<'a> {
    /// Builds the context for analysing a workload's Pod template. `None` if the object's kind has no Pod template, or
    /// if a controller created the object from another, as with a Deployment's ReplicaSet.
    pub(crate) fn from_workload_object(
        object: &'a Value,
        inventory: &'a LookupRecorder<'a>,
        script_cache: Option<&'a ScriptCache>,
    ) -> Option<Self> {
        let kind = Kind::of(&ObjectRef::of(object))?;
        if kind.role == KindRole::Controller && is_controlled_by_deployment_or_custom_resource(object) {
            return None;
        }
        let template_at = Pointer::new(kind.template?);
        let template = template_at.find(object)?;
        // The lists are reversed before they are collected into maps, so that the first entry wins among duplicate
        // names.
        let volumes = array_at(template, "/spec/volumes").iter().rev();
        let claims = array_at(object, "/spec/volumeClaimTemplates").iter().enumerate().rev();
        Some(Self {
            object,
            namespace: text_at(object, "/metadata/namespace"),
            template,
            template_at,
            volumes: volumes.map(|volume| (text_at(volume, "/name"), volume)).collect(),
            claim_templates: claims.map(|(index, claim)| (text_at(claim, "/metadata/name"), index)).collect(),
            inventory,
            script_cache,
            meter: Meter::new(inventory.budget()),
            assumptions: AssumptionTracker::default(),
            texts: RefCell::default(),
            effects: RefCell::default(),
        })
    }

    /// Returns a copy of this context for analysing the Pod again, with `assumptions`, a fresh budget and empty caches.
    pub(crate) fn clone_with_assumptions_and_fresh_budget(&self, assumptions: AssumptionTracker) -> Self {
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

    /// Runs a sidecar's simulation on a budget separate from the Pod's; `None` if it exceeds that budget. The strings
    /// that it caches are dropped afterwards. See [`Meter::run_on_sidecar_budget`].
    pub(super) fn run_on_sidecar_budget<T>(
        &self,
        run: impl FnOnce() -> T,
        result_size: impl FnOnce(&T) -> usize,
    ) -> Option<T> {
        let texts = self.texts.take();
        let result = self.meter.run_on_sidecar_budget(run, result_size);
        self.texts.replace(texts);
        result
    }

    pub(crate) fn without_script_cache(self) -> Self {
        Self { script_cache: None, ..self }
    }

    /// Returns true if an annotation asks a webhook to inject files or variables into the Pod, such as
    /// `vault.hashicorp.com/agent-inject`. Service meshes don't count, since their proxies add neither.
    pub(crate) fn has_injector_annotation_other_than_service_mesh(&self) -> bool {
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

    /// Lists the containers and native sidecars with their JSON pointers. A native sidecar is an init container with
    /// `restartPolicy: Always`.
    pub(crate) fn list_containers_and_native_sidecars(&self) -> Vec<(Pointer, &'a Value)> {
        let mut containers = Vec::new();
        for (field, is_init) in [("/spec/containers", false), ("/spec/initContainers", true)] {
            for (index, container) in array_at(self.template, field).iter().enumerate() {
                let keeps_running = !is_init || text_at(container, "/restartPolicy") == "Always";
                if keeps_running && container.is_object() {
                    containers.push((self.template_at.join(field).key(index), container));
                }
            }
        }
        containers
    }

    /// Returns the Pod's volume with this name; `None` if the template has no such volume.
    pub(crate) fn volume_by_name(&self, name: &str) -> Option<&'a Value> {
        self.volumes.get(name).copied()
    }

    /// Returns true if the StatefulSet has a claim template with this name, which overrides a volume of the same name.
    pub(crate) fn has_claim_template(&self, name: &str) -> bool {
        self.claim_templates.contains_key(name)
    }

    /// Converts a string from a manifest into text for the shell interpreter, and caches long strings. The result is
    /// unknown text if the memory budget is spent.
    pub(crate) fn to_cached_shell_text(&self, text: &'a str) -> PartialText {
        let mut texts = self.texts.borrow_mut();
        if let Some(known) = texts.get(&text.as_ptr()).filter(|known| known.size_in_bytes() == text.len()) {
            return known.clone();
        }
        if !self.meter.keep(text.len()) {
            return PartialText::fully_unknown(Needs::Budget);
        }
        let converted = PartialText::from(text);
        if text.len() > MAX_UNCACHED_TEXT_BYTES {
            texts.insert(text.as_ptr(), converted.clone());
        }
        converted
    }

    /// Returns a reference to the named ConfigMap in the Pod's namespace.
    pub(crate) fn config_map_ref(&self, name: &str) -> ObjectRef {
        ObjectRef::new("v1", "ConfigMap", self.namespace, name)
    }

    /// Looks up the named ConfigMap in the Pod's namespace.
    pub(crate) fn look_up_config_map(&self, name: &str) -> Seen<&'a Value> {
        self.inventory.first(&Lookup::Object(self.config_map_ref(name)))
    }
}
