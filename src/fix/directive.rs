//! Chooses where a directive is written in a manifest.
//!
//! The webhook appends a directive, because it must be able to remove its value again. `plimsoll fix` instead changes
//! the value where the user wrote it, or adds a line to the user's ConfigMap. Each such edit is first verified on the
//! model.

use std::sync::Arc;

use serde_json::Value;

use super::round::{FixRound, ObjectAfterFix, PendingFileFix, list_referenced_config_maps};
use super::words::{append_line, are_directive_values_equivalent, replace_directive_value};
use crate::kubernetes::{Layered, ObjectRef, Place, Pointer, array_at, scalar_to_string};
use crate::manifests::{DocumentId, ManifestWorkload, with_shared_models};
use crate::rules::{Edit, has_lasting_volume};
use crate::workload::{Container, Delivery, Fact, Setting, Workload};

/// The maximum number of edits that are tried for one directive. Each attempt parses the workload again.
const MAX_ATTEMPTS: usize = 16;

/// A directive that a fix sets for one server container.
#[derive(Clone, Copy)]
pub(super) struct DirectiveToWrite<'a> {
    pub(super) container: &'a str,
    pub(super) name: &'a str,
    pub(super) value: &'a str,
}

impl<'a> DirectiveToWrite<'a> {
    /// Returns the directive that the chosen alternative sets; `None` unless that is its only edit.
    pub(super) fn from_selected_alternative(selected: &'a PendingFileFix) -> Option<Self> {
        match selected.chosen.edits.as_slice() {
            [Edit::Directive { container, name, value, .. }] => Some(Self { container, name, value }),
            _ => None,
        }
    }
}

/// Writes a directive where it takes effect; `None` if there is no such place.
pub(super) fn write_directive(
    round: &FixRound,
    selected: &PendingFileFix,
    directive: DirectiveToWrite,
) -> Option<ObjectAfterFix> {
    let DirectiveToWrite { container, name, value } = directive;
    let server = selected.workload.workload.containers.iter().find(|server| server.name == container)?;
    let config = server.config.as_ref()?;
    // A server that has run keeps its copy of such a file, so only its command line still reaches it.
    if config.is_written_once() && has_lasting_volume(server) && !config.is_set_on_command_line(name) {
        let is_option = matches!(*server.delivery_of(name), Delivery::Args | Delivery::Script | Delivery::Env(_));
        return if is_option { write_by_delivery(round, selected, server) } else { None };
    }
    let attempt = DirectiveWriter { round, due: selected, directive };
    if let Some(edited) = attempt.find_config_map_already_fixed() {
        return Some(edited);
    }
    if let Some(edited) =
        config.directive(name).value().and_then(|setting| attempt.replace_effective_value(server, setting))
    {
        return Some(edited);
    }
    let is_for_file = matches!(*server.delivery_of(name), Delivery::Overlay(_)) || selected.chosen.needs_config_map;
    if let Some(file) = config.files.last().filter(|file| is_for_file && file.object.kind == "ConfigMap")
        && let Some(text) = attempt.find_current_value(file).and_then(Value::as_str)
        && let Some(edited) = attempt.try_writing_text(file, append_line(text, &format!("{name} {value}")))
    {
        return Some(ObjectAfterFix {
            description: Some(format!("add `{name} {value}` to {}", format_place_for_message(file))),
            ..edited
        });
    }
    if selected.chosen.needs_config_map {
        return None;
    }
    write_by_delivery(round, selected, server)
}

fn write_by_delivery(round: &FixRound, selected: &PendingFileFix, server: &Container) -> Option<ObjectAfterFix> {
    let before = round.current_object(selected.owner)?;
    let mut object = selected.apply_to_copy(before)?;
    restore_trailing_whitespace_in_env(before, &mut object, &server.at.key("env"));
    Some(ObjectAfterFix { document: selected.owner, object: Arc::new(object), description: None })
}

struct DirectiveWriter<'a> {
    round: &'a FixRound<'a>,
    due: &'a PendingFileFix<'a>,
    directive: DirectiveToWrite<'a>,
}

impl DirectiveWriter<'_> {
    fn find_document_id(&self, name: &ObjectRef) -> Option<DocumentId> {
        self.round.set.find_document_id_for_workload(self.due.workload, name)
    }

    fn find_current_value(&self, place: &Place) -> Option<&Value> {
        place.at.find(self.round.current_object(self.find_document_id(&place.object)?)?)
    }

    /// Returns the ConfigMap that already has the directive, because the fix for another server that reads it set it.
    fn find_config_map_already_fixed(&self) -> Option<ObjectAfterFix> {
        let DirectiveToWrite { name, value, .. } = self.directive;
        list_referenced_config_maps(self.due.workload).find_map(|config_map| {
            let document = self.find_document_id(config_map)?;
            let object = Arc::clone(self.round.drafts.get(&document)?);
            let edited =
                ObjectAfterFix { document, object, description: Some(format!("set `{name} {value}` in {config_map}")) };
            self.is_directive_effective_in(&*self.read_model_with_edit(self.due.workload, &edited)?).then_some(edited)
        })
    }

    fn is_directive_effective_in(&self, model: &Workload) -> bool {
        let DirectiveToWrite { container, name, value } = self.directive;
        find_directive_value(model, container, name)
            .value()
            .is_some_and(|set| are_directive_values_equivalent(set, value))
    }

    /// Replaces the directive's effective value at the place where the user wrote it.
    fn replace_effective_value(&self, server: &Container, setting: &Setting<String>) -> Option<ObjectAfterFix> {
        let DirectiveToWrite { name, value, .. } = self.directive;
        let candidates = self.list_places_that_may_set_value(server, &setting.origin).into_iter().filter_map(|place| {
            let old = scalar_to_string(self.find_current_value(&place)?);
            let line = place.line.and_then(|line| usize::try_from(line).ok());
            let new = if are_directive_values_equivalent(old.trim(), &setting.value) {
                old.replacen(old.trim(), value, 1)
            } else {
                replace_directive_value(&old, line, name, (&setting.value, value))?
            };
            Some((place, new))
        });
        candidates.take(MAX_ATTEMPTS).find_map(|(place, new)| {
            let description =
                format!("change {name} from {} to {value} in {}", setting.value, format_place_for_message(&place));
            self.try_writing_text(&place, new).map(|edited| ObjectAfterFix { description: Some(description), ..edited })
        })
    }

    /// Lists the places that may contain the directive's value: `origin`, the next argument, and each text that a start
    /// script may take the value from.
    fn list_places_that_may_set_value(&self, server: &Container, origin: &Place) -> Vec<Place> {
        let workload = &self.due.workload.workload;
        let mut places = vec![origin.clone()];
        let index = origin.at.segments().last().and_then(|last| last.parse::<usize>().ok());
        if let Some((arguments, index)) = origin.at.parent().zip(index) {
            places.push(Place::new(origin.object.clone(), arguments.key(index + 1)));
        }
        let init_containers = workload.template.join("spec/initContainers");
        let own = ["env", "command", "args"].map(|field| workload.place(server.at.key(field)));
        let data =
            list_referenced_config_maps(self.due.workload).map(|name| Place::new(name.clone(), Pointer::new("/data")));
        for place in own.into_iter().chain([workload.place(init_containers)]).chain(data) {
            if let Some(value) = self.find_current_value(&place) {
                collect_scalar_places(&mut places, place, value);
            }
        }
        places
            .retain(|place| self.find_current_value(place).is_some_and(|value| value.is_string() || value.is_number()));
        places
    }

    /// Returns the object with `text` written at `place`; `None` if the directive does not take effect, or if another
    /// server gets a value that its own fix does not request.
    fn try_writing_text(&self, place: &Place, text: String) -> Option<ObjectAfterFix> {
        let document = self.find_document_id(&place.object)?;
        let mut object = Value::clone(self.round.current_object(document)?);
        *object.pointer_mut(place.at.as_str())? = Value::from(text);
        let edited = ObjectAfterFix { document, object: Arc::new(object), description: None };
        let model = self.read_model_with_edit(self.due.workload, &edited)?;
        let mut others = self
            .round
            .workloads_using_config_map(document)
            .iter()
            .filter(|other| !std::ptr::eq(**other, self.due.workload));
        let is_harmless = self.is_directive_effective_in(&model)
            && self.has_only_requested_directive_changes(self.due.workload, &model)
            && others.all(|other| {
                self.read_model_with_edit(other, &edited)
                    .is_some_and(|model| self.has_only_requested_directive_changes(other, &model))
            });
        is_harmless.then_some(edited)
    }

    /// Parses a workload as it was at the start of this round of fixes, but with one edited object: the workload itself
    /// or a ConfigMap.
    fn read_model_with_edit(&self, workload: &ManifestWorkload, edited: &ObjectAfterFix) -> Option<Arc<Workload>> {
        let is_edited =
            self.round.set.find_document_id_for_workload(workload, workload.name()) == Some(edited.document);
        let object = if is_edited { &edited.object } else { workload.object() };
        let inventory = Layered::with(workload.inventory(), Arc::clone(&edited.object));
        with_shared_models(&inventory).with_image_aliases(self.round.policies.image_aliases()).read_workload(object)
    }

    /// Returns true if, in `model`, each server of `workload` either keeps its value of the directive or gets the value
    /// that its own fix requests.
    fn has_only_requested_directive_changes(&self, workload: &ManifestWorkload, model: &Workload) -> bool {
        let name = self.directive.name;
        workload.workload.servers().all(|server| {
            match (
                find_directive_value(&workload.workload, &server.name, name),
                find_directive_value(model, &server.name, name),
            ) {
                (Fact::Unset, Fact::Unset) => true,
                (Fact::Set(old), Fact::Set(new)) if old == new => true,
                (_, Fact::Set(new)) => {
                    let named = self.round.pending_fixes_of(workload.name()).iter();
                    let own_alternatives = named.filter(|selected| std::ptr::eq(selected.workload, workload));
                    own_alternatives.flat_map(|selected| &selected.chosen.edits).any(|edit| {
                        matches!(edit, Edit::Directive { container, name: asked, value, .. }
    if *container == server.name && asked == name && are_directive_values_equivalent(value, &new))
                    })
                }
                _ => false,
            }
        })
    }
}

fn find_directive_value(workload: &Workload, container_name: &str, directive_name: &str) -> Fact<String> {
    let server = workload.containers.iter().find(|server| server.name == container_name);
    match server.and_then(|server| server.config.as_ref()).map(|config| config.directive(directive_name)) {
        Some(Fact::Set(setting)) => Fact::Set(setting.value),
        Some(Fact::Unknown(needs)) => Fact::Unknown(needs),
        Some(Fact::Unset) | None => Fact::Unset,
    }
}

fn collect_scalar_places(places: &mut Vec<Place>, place: Place, value: &Value) {
    let members: Vec<(Pointer, &Value)> = match value {
        Value::Object(map) => map.iter().map(|(key, value)| (place.at.key(key), value)).collect(),
        Value::Array(items) => items.iter().enumerate().map(|(index, item)| (place.at.key(index), item)).collect(),
        _ => return places.push(place),
    };
    for (at, member) in members {
        collect_scalar_places(places, Place::new(place.object.clone(), at), member);
    }
}

/// Formats a place for a message, for example `redis.conf of ConfigMap shop/cache` or `args`.
fn format_place_for_message(place: &Place) -> String {
    if place.object.kind == "ConfigMap" {
        return format!("{} of {}", place.at.segments().last().unwrap_or_default(), place.object);
    }
    let field = place.at.segments().find(|segment| ["args", "command", "env"].contains(&segment.as_str()));
    field.unwrap_or_else(|| "the Pod template".to_owned())
}

/// Restores the trailing line break of each variable to which an option was appended, so that a YAML block scalar
/// remains a block scalar.
fn restore_trailing_whitespace_in_env(before: &Value, object: &mut Value, env: &Pointer) {
    for (index, entry) in array_at(before, env.as_str()).iter().enumerate() {
        let old = entry.get("value").and_then(Value::as_str).unwrap_or_default();
        if let Some(Value::String(new)) = object.pointer_mut(env.key(index).key("value").as_str())
            && new != old
        {
            new.push_str(old.get(old.trim_end().len()..).unwrap_or_default());
        }
    }
}
