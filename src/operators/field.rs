//! One field of a resource that holds a value of a container, or a directive of its server.

use serde_json::{Map, Value, json};

use crate::kubernetes::{Pointer, plain, text};
use crate::redis::{is_buffer_limit, split_directive, to_arguments};

/// The container paths of the memory amounts.
const AMOUNTS: [&str; 2] = ["resources.requests.memory", "resources.limits.memory"];
/// The handlers of a probe.
pub(super) const HANDLERS: [&str; 4] = ["exec", "httpGet", "tcpSocket", "grpc"];
/// The probes of a container, each with the name that Spotahome gives it.
pub(super) const PROBES: [(&str, &str); 3] = [
    ("livenessProbe", "customLivenessProbe"),
    ("readinessProbe", "customReadinessProbe"),
    ("startupProbe", "customStartupProbe"),
];

/// A field of a resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Field {
    /// The path of the block that holds it, joined by dots: `spec.redis`. An entry of `containers` goes by its name.
    block: String,
    form: Form,
    /// The path within the block, joined by dots; or the name of a directive.
    name: String,
}

/// How a block holds a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Form {
    /// As a member.
    Plain,
    /// As words of `command`: `--maxmemory`, `768mb`.
    Options,
    /// As a line of this list, which the operator sends to running servers.
    Lines(&'static str),
    /// As a member of `config`, which the operator sends to running servers.
    Config,
}

impl Form {
    const DIRECTIVES: [Self; 4] =
        [Self::Options, Self::Lines("customConfig"), Self::Lines("dynamicConfig"), Self::Config];

    fn member(self) -> Option<&'static str> {
        match self {
            Self::Plain => None,
            Self::Options => Some("command"),
            Self::Lines(list) => Some(list),
            Self::Config => Some("config"),
        }
    }
}

/// Returns true if a container path is a memory amount.
pub(super) fn is_amount(path: &str) -> bool {
    AMOUNTS.contains(&path)
}

/// Returns true if a container path is a timing of a probe. It can be added, unlike a word of a command.
pub(super) fn is_timing(path: &str) -> bool {
    split_probe(path).is_some_and(|(_, rest)| ["timeoutSeconds", "initialDelaySeconds"].contains(&rest))
}

/// Splits a container path into the name of a probe and the path within it.
pub(super) fn split_probe(path: &str) -> Option<(&str, &str)> {
    path.split_once('.').filter(|(probe, _)| PROBES.iter().any(|(name, _)| name == probe))
}

impl Field {
    /// Returns the field that holds all annotations of a resource.
    pub(crate) fn annotations() -> Self {
        Self::new("metadata", Form::Plain, "annotations")
    }

    pub(super) fn new(block: &str, form: Form, name: &str) -> Self {
        Self { block: block.to_owned(), form, name: name.to_owned() }
    }

    /// Reads a field from its parts as the mark has them; `None` if Plimsoll writes no such field.
    pub(crate) fn parse(block: &str, name: &str, via: Option<&str>) -> Option<Self> {
        let form = match via {
            None => Form::Plain,
            via => Form::DIRECTIVES.into_iter().find(|form| form.member() == via)?,
        };
        let field = Self::new(block, form, name);
        let path = field.container_path();
        let is_written = via.is_some() || is_amount(&path) || split_probe(&path).is_some();
        (block.split('.').next() == Some("spec") && is_written).then_some(field)
    }

    pub(crate) fn block(&self) -> &str {
        &self.block
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the member of the block that holds a directive; `None` for any other value.
    pub(crate) fn via(&self) -> Option<&'static str> {
        self.form.member()
    }

    /// Returns true if the operator applies a change to running servers, without a rollout.
    pub(crate) fn is_live(&self) -> bool {
        matches!(self.form, Form::Lines(_) | Form::Config)
    }

    /// Returns the path that the field sets in a container, or the name of its directive.
    pub(crate) fn container_path(&self) -> String {
        for (probe, custom) in PROBES {
            if let Some(rest) = self.name.strip_prefix(custom) {
                return format!("{probe}{rest}");
            }
        }
        self.name.clone()
    }

    /// Returns the field with another name in the same block.
    pub(crate) fn sibling(&self, name: &str) -> Self {
        Self::new(&self.block, self.form, name)
    }

    /// Returns the path that users know it by: `spec.redis.command`.
    pub(crate) fn path(&self) -> String {
        let path = format!("{}.{}", self.block, self.via().unwrap_or(&self.name));
        path.replace(".containers.server.", ".containers[server].")
    }

    /// Returns the place of the list that holds a directive.
    pub(crate) fn list(&self) -> Option<Pointer> {
        let member = self.via().filter(|_| self.form != Form::Config)?;
        Some(Pointer::new(&format!("/{}/{member}", self.block.replace('.', "/"))))
    }

    /// Returns the value in force: of several the last.
    pub(crate) fn get(&self, resource: &Value) -> Option<Value> {
        self.values(resource).pop()
    }

    /// Lists all values that the field has: a list may name a directive twice.
    pub(crate) fn values(&self, resource: &Value) -> Vec<Value> {
        let found = self.steps().into_iter().try_fold(resource, step_into).filter(|value| !value.is_null());
        match (self.list(), found) {
            (Some(_), Some(Value::Array(list))) => self.find_all(list).into_iter().map(|(_, value)| value).collect(),
            (None, Some(value)) => vec![value.clone()],
            _ => Vec::new(),
        }
    }

    /// Replaces the value in force, or adds one. Returns false, and changes nothing, if the resource has another shape.
    pub(crate) fn set(&self, resource: &mut Value, value: &Value) -> bool {
        let Some(place) = self.steps().into_iter().try_fold(resource, make_step) else { return false };
        if self.list().is_none() {
            place.clone_from(value);
            return true;
        }
        if place.is_null() {
            *place = json!([]);
        }
        let Some(list) = place.as_array_mut() else { return false };
        let (name, value) = (&self.name, plain(value));
        let words = match self.form {
            Form::Options => to_arguments(name, &value).into_iter().map(Value::from).collect(),
            _ => vec![json!(format!("{name} {value}"))],
        };
        let end = list.len();
        let replaced = self.find_all(list).pop().map_or(end..end, |(index, _)| index..index + self.width());
        list.splice(replaced, words);
        true
    }

    /// Removes a value, and the blocks that it leaves empty.
    pub(crate) fn remove(&self, resource: &mut Value, value: &Value) {
        let steps = self.steps();
        let Some(place) = steps.iter().copied().try_fold(&mut *resource, make_step) else { return };
        match place.as_array_mut().filter(|_| self.list().is_some()) {
            Some(list) => {
                if let Some((index, _)) = self.find_all(list).into_iter().rfind(|(_, found)| found == value) {
                    list.drain(index..index + self.width());
                }
            }
            None => *place = Value::Null,
        }
        if let (Some(spec), [_, below @ ..]) = (resource.get_mut("spec"), steps.as_slice()) {
            prune(spec, below);
        }
    }

    /// Lists the steps from the root to the value, or to its list.
    fn steps(&self) -> Vec<&str> {
        let mut steps: Vec<&str> = self.block.split('.').chain(self.via()).collect();
        match self.form {
            Form::Plain => steps.extend(self.name.split('.')),
            Form::Config => steps.push(&self.name),
            Form::Options | Form::Lines(_) => {}
        }
        steps
    }

    /// Returns the number of items that the directive takes in its list.
    fn width(&self) -> usize {
        match self.form {
            // The option, the class, two sizes and seconds.
            Form::Options if is_buffer_limit(&self.name) => 5,
            Form::Options => 2,
            _ => 1,
        }
    }

    /// Finds the directive in a list: the index of each occurrence, with its value.
    fn find_all(&self, list: &[Value]) -> Vec<(usize, Value)> {
        let mut found = Vec::new();
        for (index, items) in list.windows(self.width()).enumerate() {
            let line = items.iter().map(plain).collect::<Vec<_>>().join(" ");
            let pair = match self.form {
                // An option that has its value in the same word is not one that Plimsoll can replace.
                Form::Options if items.first().and_then(Value::as_str).is_none_or(|option| option.contains(' ')) => {
                    None
                }
                Form::Options => line.strip_prefix("--").and_then(split_directive),
                _ => split_directive(&line),
            };
            if let Some((_, value)) = pair.filter(|(name, _)| name.eq_ignore_ascii_case(&self.name)) {
                found.push((index, Value::from(value)));
            }
        }
        found
    }
}

/// Finds an entry of a list by its index or its name.
fn position(list: &[Value], step: &str) -> Option<usize> {
    let index = step.parse().ok().filter(|index| *index < list.len());
    index.or_else(|| list.iter().position(|entry| text(entry, "/name") == step))
}

fn step_into<'a>(value: &'a Value, step: &str) -> Option<&'a Value> {
    match value {
        Value::Array(list) => list.get(position(list, step)?),
        _ => value.get(step),
    }
}

/// Steps into a member or an entry, and creates it if it is missing.
fn make_step<'a>(value: &'a mut Value, step: &str) -> Option<&'a mut Value> {
    if value.is_null() {
        *value = Value::Object(Map::new());
    }
    match value {
        Value::Object(map) => {
            let member = map.entry(step).or_insert(Value::Null);
            if step == "containers" && member.is_null() {
                *member = json!([]);
            }
            Some(member)
        }
        Value::Array(list) => {
            if step == "server" && position(list, step).is_none() {
                list.push(json!({"name": step}));
            }
            let index = position(list, step)?;
            list.get_mut(index)
        }
        _ => None,
    }
}

/// Removes what is empty along these steps, the innermost first.
fn prune(value: &mut Value, steps: &[&str]) {
    let [step, below @ ..] = steps else { return };
    match value {
        Value::Object(map) => {
            let Some(member) = map.get_mut(*step) else { return };
            prune(member, below);
            if member.is_null() || *member == json!({}) || *member == json!([]) {
                map.shift_remove(*step);
            }
        }
        Value::Array(list) => {
            let Some(entry) = position(list, step).and_then(|index| list.get_mut(index)) else { return };
            prune(entry, below);
            list.retain(|entry| *entry != json!({"name": step}));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Asserts what setting a value makes of a spec, and that removing it again gives the first one.
    #[track_caller]
    fn adds(field: &Field, spec: &Value, wanted: &Value) {
        let (mut resource, value) = (json!({"spec": spec}), json!("7"));
        assert!(field.set(&mut resource, &value));
        assert_eq!((&resource["spec"], field.get(&resource).as_ref()), (wanted, Some(&value)));
        assert_eq!(Field::parse(field.block(), field.name(), field.via()).as_ref(), Some(field));
        field.remove(&mut resource, &value);
        assert_eq!(resource["spec"], *spec);
    }

    #[test]
    fn each_form_is_added_and_removed_without_a_trace() {
        let command = json!({"redis": {"command": ["redis-server", "--maxmemory-policy", "noeviction"]}});
        let longer =
            json!({"redis": {"command": ["redis-server", "--maxmemory-policy", "noeviction", "--maxmemory", "7"]}});
        adds(&Field::new("spec.redis", Form::Options, "maxmemory"), &command, &longer);
        let lines = Field::new("spec.redisConfig", Form::Lines("dynamicConfig"), "maxmemory");
        adds(&lines, &json!({}), &json!({"redisConfig": {"dynamicConfig": ["maxmemory 7"]}}));
        adds(&Field::new("spec", Form::Config, "maxmemory"), &json!({}), &json!({"config": {"maxmemory": "7"}}));
        let timing = Field::new("spec.containers.server", Form::Plain, "readinessProbe.timeoutSeconds");
        let server = json!({"name": "server", "readinessProbe": {"timeoutSeconds": "7"}});
        adds(&timing, &json!({}), &json!({"containers": [server]}));
        adds(&timing, &json!({"containers": [{"name": "a"}]}), &json!({"containers": [{"name": "a"}, server]}));
    }

    #[test]
    fn the_last_line_of_a_directive_is_replaced_in_place() {
        let mut resource = json!({"spec": {"redis": {"customConfig": ["maxmemory 1", "MaxMemory 2", "hz 5"]}}});
        Field::new("spec.redis", Form::Lines("customConfig"), "maxmemory").set(&mut resource, &json!("3"));
        assert_eq!(resource["spec"]["redis"]["customConfig"], json!(["maxmemory 1", "maxmemory 3", "hz 5"]));
    }

    #[test]
    fn a_resource_of_another_shape_is_left_alone() {
        for spec in [json!({"redis": 7}), json!({"redis": []}), json!({"redis": {"command": "redis-server"}})] {
            let mut resource = json!({"spec": spec});
            assert!(!Field::new("spec.redis", Form::Options, "maxmemory").set(&mut resource, &json!("1")));
            assert_eq!(resource["spec"], spec);
        }
    }

    #[test]
    fn a_mark_can_name_no_other_field() {
        assert_eq!(Field::parse("metadata", "resources.limits.memory", None), None);
        assert_eq!(Field::parse("spec.redis", "image", None), None);
        assert_eq!(Field::parse("spec.redis", "maxmemory", Some("args")), None);
    }
}
