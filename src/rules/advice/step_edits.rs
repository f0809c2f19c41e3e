//! Turns the steps of a suggestion into the edits that fixes are made of.
//!
//! Unlike other edits, these edits may remove a field by setting it to null, and create an object by setting its root.

use serde_json::{Value, json};

use crate::kubernetes::{Inventory, ObjectRef, Place, Pointer, array_at, text_at};
use crate::purpose::PURPOSE;
use crate::rules::advice::step::{AdviceStep, preferred_anti_affinity_term};
use crate::rules::finding::fix::Edit;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Container, Role, Workload};

/// The `timeoutSeconds` of a suggested `readinessProbe`.
pub(in crate::rules) const READINESS_TIMEOUT_SECONDS: i64 = 5;

impl AdviceStep {
    /// Returns the edits of a step that contains its own JSON pointers; `None` if the edits depend on the workload.
    pub(in crate::rules) fn to_edits_if_self_contained(&self) -> Option<Vec<Edit>> {
        let edit = match self.clone() {
            Self::Field { object, at, value } => Edit::Set { object, at, value },
            Self::ProbeTiming { at, seconds, command: Some((command, text)) } => {
                return Some(vec![set_workload_field_edit(command, text), set_workload_field_edit(at, seconds)]);
            }
            Self::ProbeTiming { at, seconds, .. } => set_workload_field_edit(at, seconds),
            Self::ReadinessProbe { at, port, .. } => set_workload_field_edit(
                at,
                json!({"tcpSocket": {"port": port?}, "timeoutSeconds": READINESS_TIMEOUT_SECONDS}),
            ),
            Self::StartupProbe { at, probe, .. } => set_workload_field_edit(at, probe),
            Self::Spread { at, selector } => set_workload_field_edit(at, vec![preferred_anti_affinity_term(&selector)]),
            _ => return None,
        };
        Some(vec![edit])
    }
}

/// The server container that a suggestion applies to, with its workload and the inventory.
pub(crate) struct SuggestionTarget<'a> {
    workload: &'a Workload,
    object: &'a Value,
    inventory: &'a dyn Inventory,
    server: &'a Container,
}

impl<'a> SuggestionTarget<'a> {
    /// Creates the target for the container `container_name`, or else for the first container that runs Redis.
    pub(crate) fn new(
        workload: &'a Workload,
        object: &'a Value,
        inventory: &'a dyn Inventory,
        container_name: Option<&str>,
    ) -> Option<Self> {
        let named = workload.containers.iter().find(|server| container_name == Some(&server.name));
        let server = named.or(workload.servers().next()).or(workload.redis_containers().next())?;
        Some(Self { workload, object, inventory, server })
    }

    /// Converts `steps` into edits of objects; `None` if any step can't be expressed as an edit.
    pub(crate) fn list_edits_for_steps(&self, steps: &[AdviceStep]) -> Option<Vec<Edit>> {
        let mut edits = Vec::new();
        for step in steps {
            edits.extend(self.list_edits_for_step(step)?);
        }
        Some(edits)
    }

    fn list_edits_for_step(&self, step: &AdviceStep) -> Option<Vec<Edit>> {
        let resources = self.server.at.key("resources");
        Some(match step {
            AdviceStep::Directive { name, value } => vec![self.edit_to_set_directive(name, value.clone())],
            AdviceStep::LowerMaxmemory(bytes) => {
                vec![self.edit_to_set_directive(MAXMEMORY, size::format_redis_size(*bytes))]
            }
            AdviceStep::RaiseLimit(amount) | AdviceStep::Memory(amount) => self.edits_to_set_memory(amount)?,
            AdviceStep::CpuRequest(amount) => {
                vec![set_workload_field_edit(resources.join("requests/cpu"), amount.as_str())]
            }
            AdviceStep::CpuLimit(cores) => {
                vec![set_workload_field_edit(resources.join("limits/cpu"), cores.to_string())]
            }
            AdviceStep::Quorum { line, old, new } => vec![self.edit_to_set_quorum(line, *old, *new)?],
            AdviceStep::Purpose(purpose) => {
                vec![set_workload_field_edit(Pointer::new("/metadata/annotations").key(PURPOSE), purpose.name())]
            }
            AdviceStep::Claim(size) => self.edits_to_add_data_claim(size)?,
            AdviceStep::ClaimSize { request, size } => vec![self.edit_to_set_value_at(request, size.as_str().into())],
            AdviceStep::Recreate => {
                vec![set_workload_field_edit(Pointer::new("/spec/strategy"), json!({"type": "Recreate"}))]
            }
            AdviceStep::DisruptionBudget => {
                let spec = json!({"maxUnavailable": 1, "selector": {"matchLabels": self.pod_selector_labels()?}});
                vec![self.edit_to_create_object(
                    "policy/v1",
                    "PodDisruptionBudget",
                    &self.workload.object.name,
                    &spec,
                )?]
            }
            AdviceStep::HeadlessService(name) => {
                let spec = json!({"clusterIP": "None", "publishNotReadyAddresses": true, "selector": self.pod_selector_labels()?});
                vec![self.edit_to_create_object("v1", "Service", name, &spec)?]
            }
            AdviceStep::Flag { name, value, .. } => vec![self.edit_to_set_dragonfly_flag(name, value)],
            _ => step.to_edits_if_self_contained()?,
        })
    }

    fn edit_to_set_directive(&self, name: &str, value: String) -> Edit {
        Edit::Directive { container: self.server.name.clone(), name: name.to_owned(), value, derived: None }
    }

    fn edit_to_set_value_at(&self, place: &Place, value: Value) -> Edit {
        let object = Some(place.object.clone()).filter(|object| *object != self.workload.object);
        Edit::Set { object, at: place.at.clone(), value }
    }

    /// Returns the edits that set the memory request and limit. They go to the Pod's `resources` if the limit is set
    /// there.
    fn edits_to_set_memory(&self, amount: &str) -> Option<Vec<Edit>> {
        let resources = match self.server.memory.limit_written() {
            Some(limit) => limit.at.parent()?.parent()?,
            None => self.server.at.key("resources"),
        };
        Some(vec![
            set_workload_field_edit(resources.join("requests/memory"), amount),
            set_workload_field_edit(resources.join("limits/memory"), amount),
        ])
    }

    fn edit_to_set_quorum(&self, line: &Place, old_quorum: u64, new_quorum: u64) -> Option<Edit> {
        let object = if line.object == self.workload.object {
            self.object
        } else {
            self.inventory.object(&line.object).found()?
        };
        Some(self.edit_to_set_value_at(
            line,
            replace_quorum(line.at.find(object)?.as_str()?, old_quorum, new_quorum)?.into(),
        ))
    }

    fn edit_to_set_dragonfly_flag(&self, name: &str, value: &str) -> Edit {
        let args = self.server.at.key("args");
        let flag = format!("--{name}=");
        let written = array_at(self.object, args.as_str());
        match written.iter().rposition(|word| word.as_str().is_some_and(|word| word.starts_with(&flag))) {
            Some(index) => set_workload_field_edit(args.key(index), flag + value),
            None => self.edit_to_append_to_list(args, (flag + value).into()),
        }
    }

    /// Returns the edits that replace the data directory's volume with a claim, or mount a new claim at that directory.
    fn edits_to_add_data_claim(&self, size: &str) -> Option<Vec<Edit>> {
        let storage = self.server.storage.as_ref().filter(|_| self.server.role == Role::Server)?;
        let at = self.workload.template.join("spec/volumes");
        let volumes = array_at(self.object, at.as_str());
        let mut edits = Vec::new();
        let name = if let Some(volume) = storage.volume.value() {
            volume.name.clone()
        } else {
            let is_taken = volumes.iter().any(|volume| volume["name"] == "data") || self.workload.servers().count() > 1;
            let name = if is_taken { format!("{}-data", self.server.name) } else { "data".to_owned() };
            let directory = storage.directory.value().filter(|directory| *directory != "/")?;
            edits.push(self.edit_to_append_to_list(
                self.server.at.key("volumeMounts"),
                json!({"name": name, "mountPath": directory}),
            ));
            name
        };
        let index = volumes.iter().position(|volume| text_at(volume, "/name") == name);
        let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}});
        if self.workload.object.kind == "StatefulSet" {
            edits.extend(index.map(|index| {
                set_workload_field_edit(if volumes.len() == 1 { at } else { at.key(index) }, Value::Null)
            }));
            let template = json!({"metadata": {"name": name}, "spec": spec});
            edits.push(self.edit_to_append_to_list(Pointer::new("/spec/volumeClaimTemplates"), template));
            return Some(edits);
        }
        let claim = format!("{}-{name}", self.workload.object.name);
        let volume = json!({"name": name, "persistentVolumeClaim": {"claimName": claim}});
        edits.push(match index {
            Some(index) => set_workload_field_edit(at.key(index), volume),
            None => self.edit_to_append_to_list(at, volume),
        });
        edits.push(self.edit_to_create_object("v1", "PersistentVolumeClaim", &claim, &spec)?);
        Some(edits)
    }

    fn edit_to_append_to_list(&self, at: Pointer, item: Value) -> Edit {
        if array_at(self.object, at.as_str()).is_empty() {
            set_workload_field_edit(at, vec![item])
        } else {
            set_workload_field_edit(at.key("-"), item)
        }
    }

    fn pod_selector_labels(&self) -> Option<&Value> {
        let of_template = self.workload.template.join("metadata/labels").find(self.object);
        self.object.pointer("/spec/selector/matchLabels").or(of_template)
    }

    /// Returns the edit that creates an object in the workload's namespace; `None` if the object already exists.
    fn edit_to_create_object(&self, api_version: &str, kind: &str, name: &str, spec: &Value) -> Option<Edit> {
        let metadata = json!({"name": name, "namespace": self.workload.object.namespace});
        let value = json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec});
        let object = ObjectRef::of(&value);
        let is_free = self.inventory.object(&object).found().is_none();
        is_free.then(|| Edit::Set { object: Some(object), at: Pointer::root(), value })
    }
}

fn set_workload_field_edit(at: Pointer, value: impl Into<Value>) -> Edit {
    Edit::Set { object: None, at, value: value.into() }
}

/// Replaces the quorum in a variable's value, a configuration file or a script; `None` if `text` lacks the old quorum.
fn replace_quorum(text: &str, old_quorum: u64, new_quorum: u64) -> Option<String> {
    const MONITOR: &str = "sentinel monitor ";
    if text == old_quorum.to_string() {
        return Some(new_quorum.to_string());
    }
    let word = format!(" {old_quorum}");
    let mut edited = String::new();
    for line in text.split_inclusive('\n') {
        let start = line.find(MONITOR).unwrap_or(line.len());
        let mut places = line.match_indices(&word).map(|(at, _)| at).filter(|at| *at > start);
        let ends_word = |rest: &str| !rest.starts_with(|letter: char| letter.is_alphanumeric() || letter == '.');
        match places.find(|at| line.get(at + word.len()..).is_some_and(ends_word)) {
            Some(at) => edited.extend([line.get(..=at)?, &new_quorum.to_string(), line.get(at + word.len()..)?]),
            None => edited.push_str(line),
        }
    }
    (edited != text).then_some(edited)
}

#[cfg(test)]
mod tests {
    use super::replace_quorum;

    #[test]
    fn only_the_quorum_is_replaced() {
        let script = "sleep 1\necho \"sentinel monitor m 1.2.3.4 16379 1\" > /s.conf\n";
        assert_eq!(replace_quorum(script, 1, 2), Some(script.replace("379 1", "379 2")));
        assert_eq!(replace_quorum("sentinel monitor m host 6379 $QUORUM", 1, 2), None);
    }
}
