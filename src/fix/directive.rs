//! Chooses where a directive is written in a manifest.
//!
//! Admission appends, since it must be able to take its value out again. Here a value is changed where the user wrote it,
//! and a line goes into the user's ConfigMap. Each such edit is tried on the model first.

use std::sync::Arc;

use serde_json::Value;

use super::round::{Due, Edited, Round, config_maps};
use super::words::{add_line, means_the_same, replace_value};
use crate::kubernetes::{Inventory, Layered, ObjectRef, Place, Pointer, list, plain};
use crate::manifests::{DocumentId, ManifestWorkload};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Edit, is_unbounded};
use crate::workload::{Container, Delivery, Fact, Setting, Surroundings, Workload};

/// The most edits that are tried for one directive: each reads the workload again.
const MAX_ATTEMPTS: usize = 16;

/// A directive that a fix gives to a server.
#[derive(Clone, Copy)]
pub(super) struct Directive<'a> {
    pub(super) container: &'a str,
    pub(super) name: &'a str,
    pub(super) value: &'a str,
}

impl<'a> Directive<'a> {
    /// Returns `None` for a fix that does anything else.
    pub(super) fn of(due: &'a Due) -> Option<Self> {
        match due.chosen.edits.as_slice() {
            [Edit::Directive { container, name, value, .. }] => Some(Self { container, name, value }),
            _ => None,
        }
    }
}

/// Writes a directive where it takes effect; `None` if there is no such place.
pub(super) fn write_directive(round: &Round, due: &Due, directive: Directive) -> Option<Edited> {
    let Directive { container, name, value } = directive;
    let server = due.workload.workload.containers.iter().find(|server| server.name == container)?;
    let config = server.config.as_ref()?;
    let attempt = Attempt { round, due, directive };
    if let Some(edited) = attempt.find_done() {
        return Some(edited);
    }
    // Post-renderers have given such a server its first maxmemory as an option. Moving it would restart the server.
    let appends =
        config.rests_on_shortcuts && name == MAXMEMORY && is_unbounded(server) && !due.chosen.needs_config_map;
    if !appends
        && let Some(edited) = config.directive(name).value().and_then(|setting| attempt.replace(server, setting))
    {
        return Some(edited);
    }
    let is_for_file = matches!(*server.delivery_of(name), Delivery::Overlay(_)) || due.chosen.needs_config_map;
    if let Some(file) = config.files.last().filter(|file| is_for_file && file.object.kind == "ConfigMap")
        && let Some(text) = attempt.find(file).and_then(Value::as_str)
        && let Some(edited) = attempt.write(file, add_line(text, &format!("{name} {value}")))
    {
        return Some(Edited { description: Some(format!("add `{name} {value}` to {}", name_place(file))), ..edited });
    }
    if due.chosen.needs_config_map {
        return None;
    }
    let before = round.object(due.owner)?;
    let mut object = due.patch(before)?;
    keep_final_blanks(before, &mut object, &server.at.key("env"));
    Some(Edited { document: due.owner, object: Arc::new(object), description: None })
}

struct Attempt<'a> {
    round: &'a Round<'a>,
    due: &'a Due<'a>,
    directive: Directive<'a>,
}

impl Attempt<'_> {
    fn document(&self, name: &ObjectRef) -> Option<DocumentId> {
        self.round.set.find_id(self.due.workload, name)
    }

    fn find(&self, place: &Place) -> Option<&Value> {
        place.at.find(self.round.object(self.document(&place.object)?)?)
    }

    /// Returns a ConfigMap that has the directive already, by the fix of another server that reads it.
    fn find_done(&self) -> Option<Edited> {
        let Directive { name, value, .. } = self.directive;
        config_maps(self.due.workload).find_map(|config_map| {
            let document = self.document(config_map)?;
            let object = Arc::clone(self.round.drafts.get(&document)?);
            let edited =
                Edited { document, object, description: Some(format!("set `{name} {value}` in {config_map}")) };
            self.takes_effect(&*self.read(self.due.workload, &edited)?).then_some(edited)
        })
    }

    fn takes_effect(&self, model: &Workload) -> bool {
        let Directive { container, name, value } = self.directive;
        find_value(model, container, name).value().is_some_and(|set| means_the_same(set, value))
    }

    /// Replaces the value that is in force.
    fn replace(&self, server: &Container, setting: &Setting<String>) -> Option<Edited> {
        let Directive { name, value, .. } = self.directive;
        let candidates = self.list_places(server, &setting.origin).into_iter().filter_map(|place| {
            let old = plain(self.find(&place)?);
            let line = place.line.and_then(|line| usize::try_from(line).ok());
            let new = if means_the_same(old.trim(), &setting.value) {
                old.replacen(old.trim(), value, 1)
            } else {
                replace_value(&old, line, name, (&setting.value, value))?
            };
            Some((place, new))
        });
        candidates.take(MAX_ATTEMPTS).find_map(|(place, new)| {
            let description = format!("change {name} from {} to {value} in {}", setting.value, name_place(&place));
            self.write(&place, new).map(|edited| Edited { description: Some(description), ..edited })
        })
    }

    /// Lists the texts that may hold a value: its origin, the word after that, and what a script may take it from.
    fn list_places(&self, server: &Container, origin: &Place) -> Vec<Place> {
        let workload = &self.due.workload.workload;
        let mut places = vec![origin.clone()];
        let index = origin.at.segments().last().and_then(|last| last.parse::<usize>().ok());
        if let Some((words, index)) = origin.at.parent().zip(index) {
            places.push(Place::new(origin.object.clone(), words.key(index + 1)));
        }
        let init_containers = workload.template.join("spec/initContainers");
        let own = ["env", "command", "args"].map(|field| workload.place(server.at.key(field)));
        let data = config_maps(self.due.workload).map(|name| Place::new(name.clone(), Pointer::new("/data")));
        for place in own.into_iter().chain([workload.place(init_containers)]).chain(data) {
            if let Some(value) = self.find(&place) {
                list_scalars(&mut places, place, value);
            }
        }
        places.retain(|place| self.find(place).is_some_and(|value| value.is_string() || value.is_number()));
        places
    }

    /// Writes a text; `None` unless the server then has the directive, and no other server gets what it did not ask for.
    fn write(&self, place: &Place, text: String) -> Option<Edited> {
        let document = self.document(&place.object)?;
        let mut object = Value::clone(self.round.object(document)?);
        *object.pointer_mut(place.at.as_str())? = Value::from(text);
        let edited = Edited { document, object: Arc::new(object), description: None };
        let model = self.read(self.due.workload, &edited)?;
        let mut others = self.round.readers(document).iter().filter(|other| !std::ptr::eq(**other, self.due.workload));
        let is_harmless = self.takes_effect(&model)
            && self.agrees(self.due.workload, &model)
            && others.all(|other| self.read(other, &edited).is_some_and(|model| self.agrees(other, &model)));
        is_harmless.then_some(edited)
    }

    /// Reads a workload as the round found it, but with an edited object: itself, or a ConfigMap.
    fn read(&self, workload: &ManifestWorkload, edited: &Edited) -> Option<Arc<Workload>> {
        let is_edited = self.round.set.find_id(workload, workload.name()) == Some(edited.document);
        let object = if is_edited { &edited.object } else { workload.object() };
        let inventory = Layered::with(workload.inventory(), Arc::clone(&edited.object));
        let surroundings = Surroundings::from(&inventory as &dyn Inventory);
        surroundings.with_aliases(self.round.policies.image_aliases()).read_workload(object)
    }

    /// Returns true if each server of a workload keeps its value of the directive in `model`, or gets the one that its own
    /// fix asks for.
    fn agrees(&self, workload: &ManifestWorkload, model: &Workload) -> bool {
        let name = self.directive.name;
        workload.workload.servers().all(|server| {
            match (find_value(&workload.workload, &server.name, name), find_value(model, &server.name, name)) {
                (Fact::Unset, Fact::Unset) => true,
                (Fact::Set(old), Fact::Set(new)) if old == new => true,
                (_, Fact::Set(new)) => {
                    let own = self.round.due.iter().filter(|due| std::ptr::eq(due.workload, workload));
                    own.flat_map(|due| &due.chosen.edits).any(|edit| {
                        matches!(edit, Edit::Directive { container, name: asked, value, .. }
    if *container == server.name && asked == name && means_the_same(value, &new))
                    })
                }
                _ => false,
            }
        })
    }
}

fn find_value(workload: &Workload, container: &str, name: &str) -> Fact<String> {
    let server = workload.containers.iter().find(|server| server.name == container);
    match server.and_then(|server| server.config.as_ref()).map(|config| config.directive(name)) {
        Some(Fact::Set(setting)) => Fact::Set(setting.value),
        Some(Fact::Unknown(needs)) => Fact::Unknown(needs),
        Some(Fact::Unset) | None => Fact::Unset,
    }
}

fn list_scalars(places: &mut Vec<Place>, place: Place, value: &Value) {
    let members: Vec<(Pointer, &Value)> = match value {
        Value::Object(map) => map.iter().map(|(key, value)| (place.at.key(key), value)).collect(),
        Value::Array(items) => items.iter().enumerate().map(|(index, item)| (place.at.key(index), item)).collect(),
        _ => return places.push(place),
    };
    for (at, member) in members {
        list_scalars(places, Place::new(place.object.clone(), at), member);
    }
}

/// Names a place: `redis.conf of ConfigMap shop/cache`, `args`.
fn name_place(place: &Place) -> String {
    if place.object.kind == "ConfigMap" {
        return format!("{} of {}", place.at.segments().last().unwrap_or_default(), place.object);
    }
    let field = place.at.segments().find(|segment| ["args", "command", "env"].contains(&segment.as_str()));
    field.unwrap_or_else(|| "the Pod template".to_owned())
}

/// Restores the line break that ended a variable before an option was appended, so that a block scalar stays one.
fn keep_final_blanks(before: &Value, object: &mut Value, env: &Pointer) {
    for (index, entry) in list(before, env.as_str()).iter().enumerate() {
        let old = entry.get("value").and_then(Value::as_str).unwrap_or_default();
        if let Some(Value::String(new)) = object.pointer_mut(env.key(index).key("value").as_str())
            && new != old
        {
            new.push_str(old.get(old.trim_end().len()..).unwrap_or_default());
        }
    }
}
