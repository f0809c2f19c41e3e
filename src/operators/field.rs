//! A field of an operator's resource that sets a container's value, such as its memory limit, or a server's directive.

use serde_json::{Map, Value, json};

use super::buffer_key::{self, BufferKey};
use crate::kubernetes::{Pointer, scalar_to_string, text_at};
use crate::redis::{
    MAXMEMORY_CLIENTS, format_directive_as_command_line_arguments, is_buffer_limit_with_client_class,
    split_directive_name_and_value,
};

/// The paths of the memory request and the memory limit within a container.
const MEMORY_PATHS: [&str; 2] = ["resources.requests.memory", "resources.limits.memory"];
/// The keys of a probe's possible handlers.
pub(super) const PROBE_HANDLERS: [&str; 4] = ["exec", "httpGet", "tcpSocket", "grpc"];
/// The probes of a container, each with the name of the matching field in Spotahome's resource.
pub(super) const PROBES: [(&str, &str); 3] = [
    ("livenessProbe", "customLivenessProbe"),
    ("readinessProbe", "customReadinessProbe"),
    ("startupProbe", "customStartupProbe"),
];

/// A field of an operator's resource that Plimsoll can read and write.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ResourceField {
    /// The dotted path of the custom resource's block that contains the field, such as `spec.redis`. An entry of
    /// `containers` is addressed by its name.
    block_path: String,
    form: FieldForm,
    /// The field's dotted path within its block, such as `resources.limits.memory`, or the name of a Redis directive.
    name: String,
}

/// The form in which a value or directive is stored in a block of the resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FieldForm {
    /// An ordinary nested field, such as `resources.limits.memory`.
    Plain,
    /// Command-line options in `command`, such as `--maxmemory`, `768mb`.
    Options,
    /// The directive is one line in the resource's list of this name, such as `customConfig`. The operator sends the
    /// lines to running servers.
    Lines(&'static str),
    /// The directive is an entry of the resource's map `config`. The operator sends the entries to running servers.
    Config,
}

impl FieldForm {
    const DIRECTIVES: [Self; 4] =
        [Self::Options, Self::Lines("customConfig"), Self::Lines("dynamicConfig"), Self::Config];

    fn key_of_directive_list_or_map(self) -> Option<&'static str> {
        match self {
            Self::Plain => None,
            Self::Options => Some("command"),
            Self::Lines(list) => Some(list),
            Self::Config => Some("config"),
        }
    }
}

/// Returns true if `container_path` is the memory request or the memory limit.
pub(super) fn is_memory_request_or_limit(container_path: &str) -> bool {
    MEMORY_PATHS.contains(&container_path)
}

/// Returns true if `container_path` is a probe's timeout or initial delay. Unlike an argument of the probe's command,
/// such a value can be added if it is missing.
pub(super) fn is_probe_timeout_or_delay(container_path: &str) -> bool {
    split_probe_name_from_path(container_path)
        .is_some_and(|(_, rest)| ["timeoutSeconds", "initialDelaySeconds"].contains(&rest))
}

/// Splits a path such as `livenessProbe.timeoutSeconds` into the probe's name and the rest; `None` if the path is not
/// inside a probe.
pub(super) fn split_probe_name_from_path(container_path: &str) -> Option<(&str, &str)> {
    container_path.split_once('.').filter(|(probe, _)| PROBES.iter().any(|(name, _)| name == probe))
}

impl ResourceField {
    /// Returns the field `metadata.annotations` of a resource.
    pub(crate) fn for_metadata_annotations() -> Self {
        Self::new("metadata", FieldForm::Plain, "annotations")
    }

    pub(super) fn new(block: &str, form: FieldForm, name: &str) -> Self {
        Self { block_path: block.to_owned(), form, name: name.to_owned() }
    }

    /// Rebuilds a field from an entry of the mark: its block's path, its name and, for a directive, the key of the list
    /// or map that contains it. Returns `None` if Plimsoll never writes such a field.
    pub(crate) fn from_mark_entry(block_path: &str, name: &str, directive_list_key: Option<&str>) -> Option<Self> {
        let form = match directive_list_key {
            None => FieldForm::Plain,
            directive_list_key => FieldForm::DIRECTIVES
                .into_iter()
                .find(|form| form.key_of_directive_list_or_map() == directive_list_key)?,
        };
        let field = Self::new(block_path, form, name);
        let path = field.path_in_container_or_directive_name();
        let is_written = directive_list_key.is_some()
            || is_memory_request_or_limit(&path)
            || split_probe_name_from_path(&path).is_some();
        (block_path.split('.').next() == Some("spec") && is_written).then_some(field)
    }

    pub(crate) fn dotted_path_of_enclosing_block(&self) -> &str {
        &self.block_path
    }

    pub(crate) fn directive_name_or_path_in_block(&self) -> &str {
        &self.name
    }

    /// Returns the key of the list or map that contains the directive, such as `customConfig`; `None` if the field is
    /// not a directive.
    pub(crate) fn key_of_enclosing_directive_list_or_map(&self) -> Option<&'static str> {
        self.form.key_of_directive_list_or_map()
    }

    /// Returns true if the operator applies a change of this field to running servers, without a rollout.
    pub(crate) fn is_applied_without_restart(&self) -> bool {
        matches!(self.form, FieldForm::Lines(_) | FieldForm::Config)
    }

    /// Returns true for a directive that a mark may list, but that Plimsoll no longer writes.
    pub(crate) fn is_withdrawn(&self) -> bool {
        self.name == MAXMEMORY_CLIENTS
    }

    /// Returns the path that the field sets in a container, or the name of its directive.
    pub(crate) fn path_in_container_or_directive_name(&self) -> String {
        for (probe, custom) in PROBES {
            if let Some(rest) = self.name.strip_prefix(custom) {
                return format!("{probe}{rest}");
            }
        }
        self.name.clone()
    }

    /// Returns the field of the given name that is in the same block as this field, and is stored in the same form.
    pub(crate) fn sibling_field_in_same_block(&self, name: &str) -> Self {
        Self::new(&self.block_path, self.form, name)
    }

    /// Returns the dotted path that is shown to users, such as `spec.redis.command`.
    pub(crate) fn display_path(&self) -> String {
        let path =
            format!("{}.{}", self.block_path, self.key_of_enclosing_directive_list_or_map().unwrap_or(&self.name));
        path.replace(".containers.server.", ".containers[server].")
    }

    /// Returns the JSON pointer of the list that contains the directive; `None` if the field is not stored in a list.
    pub(crate) fn directive_list_pointer(&self) -> Option<Pointer> {
        let member = self.key_of_enclosing_directive_list_or_map().filter(|_| self.form != FieldForm::Config)?;
        Some(Pointer::new(&format!("/{}/{member}", self.block_path.replace('.', "/"))))
    }

    /// Returns the field's value in `resource`, which is the last value if a list repeats the directive; `None` if it
    /// is unset.
    pub(crate) fn read_effective_value(&self, resource: &Value) -> Option<Value> {
        self.read_all_values(resource).pop()
    }

    /// Lists all values of the field, since a list may contain a directive more than once.
    pub(crate) fn read_all_values(&self, resource: &Value) -> Vec<Value> {
        if let Some(key) = self.buffer_key() {
            return key.read(resource);
        }
        let found = self
            .path_segments()
            .into_iter()
            .try_fold(resource, get_child_by_key_index_or_item_name)
            .filter(|value| !value.is_null());
        match (self.directive_list_pointer(), found) {
            (Some(_), Some(Value::Array(list))) => {
                self.find_directive_occurrences(list).into_iter().map(|(_, value)| value).collect()
            }
            (None, Some(value)) => vec![value.clone()],
            _ => Vec::new(),
        }
    }

    /// Sets the field in `resource`, replacing the last occurrence if a list repeats the directive. Returns false, and
    /// changes nothing, if a value on the field's path has an unexpected JSON type.
    pub(crate) fn try_set_value(&self, resource: &mut Value, value: &Value) -> bool {
        if let Some(key) = self.buffer_key() {
            return key.write(resource, &scalar_to_string(value));
        }
        let Some(place) = self.path_segments().into_iter().try_fold(resource, get_or_create_child) else {
            return false;
        };
        if self.directive_list_pointer().is_none() {
            place.clone_from(value);
            return true;
        }
        if place.is_null() {
            *place = json!([]);
        }
        let Some(list) = place.as_array_mut() else { return false };
        let (name, value) = (&self.name, scalar_to_string(value));
        let items = match self.form {
            FieldForm::Options => {
                format_directive_as_command_line_arguments(name, &value).into_iter().map(Value::from).collect()
            }
            _ => vec![json!(format!("{name} {value}"))],
        };
        let end = list.len();
        let replaced = self
            .find_directive_occurrences(list)
            .pop()
            .map_or(end..end, |(index, _)| index..index + self.list_items_per_directive_occurrence());
        list.splice(replaced, items);
        true
    }

    /// Removes `value` from the field, and then removes any enclosing blocks that have become empty.
    pub(crate) fn remove_value_and_emptied_parent_blocks(&self, resource: &mut Value, value: &Value) {
        if let Some(key) = self.buffer_key() {
            return key.remove(resource, &scalar_to_string(value));
        }
        let steps = self.path_segments();
        let Some(place) = steps.iter().copied().try_fold(&mut *resource, get_or_create_child) else { return };
        match place.as_array_mut().filter(|_| self.directive_list_pointer().is_some()) {
            Some(list) => {
                if let Some((index, _)) =
                    self.find_directive_occurrences(list).into_iter().rfind(|(_, found)| found == value)
                {
                    list.drain(index..index + self.list_items_per_directive_occurrence());
                }
            }
            None => *place = Value::Null,
        }
        if let (Some(spec), [_, below @ ..]) = (resource.get_mut("spec"), steps.as_slice()) {
            remove_empty_values_along_path(spec, below);
        }
    }

    /// Returns the JSON pointer of the map `config`, if this is an output buffer's limit in it.
    pub(crate) fn buffer_map_pointer(&self) -> Option<Pointer> {
        self.buffer_key().map(|_| Pointer::new(buffer_key::MAP))
    }

    fn buffer_key(&self) -> Option<BufferKey<'_>> {
        (self.form == FieldForm::Config).then(|| BufferKey::new(&self.name))?
    }

    /// Lists the keys from the root of the resource to the value, or to the list that contains the directive.
    fn path_segments(&self) -> Vec<&str> {
        let mut steps: Vec<&str> =
            self.block_path.split('.').chain(self.key_of_enclosing_directive_list_or_map()).collect();
        match self.form {
            FieldForm::Plain => steps.extend(self.name.split('.')),
            FieldForm::Config => steps.push(&self.name),
            FieldForm::Options | FieldForm::Lines(_) => {}
        }
        steps
    }

    /// Returns the number of list items that one occurrence of the directive occupies.
    fn list_items_per_directive_occurrence(&self) -> usize {
        match self.form {
            // A buffer limit has five items: the option, the client class, two sizes and the seconds.
            FieldForm::Options if is_buffer_limit_with_client_class(&self.name) => 5,
            FieldForm::Options => 2,
            _ => 1,
        }
    }

    /// Returns the index and the value of each occurrence of the directive in `list`.
    fn find_directive_occurrences(&self, list: &[Value]) -> Vec<(usize, Value)> {
        let mut occurrences = Vec::new();
        for (index, items) in list.windows(self.list_items_per_directive_occurrence()).enumerate() {
            let line = items.iter().map(scalar_to_string).collect::<Vec<_>>().join(" ");
            let pair = match self.form {
                // Plimsoll can't replace an option whose name and value share one list item, so such an option is
                // skipped.
                FieldForm::Options
                    if items.first().and_then(Value::as_str).is_none_or(|option| option.contains(' ')) =>
                {
                    None
                }
                FieldForm::Options => line.strip_prefix("--").and_then(split_directive_name_and_value),
                _ => split_directive_name_and_value(&line),
            };
            if let Some((_, value)) = pair.filter(|(name, _)| name.eq_ignore_ascii_case(&self.name)) {
                occurrences.push((index, Value::from(value)));
            }
        }
        occurrences
    }
}

/// Returns the position of the list item that `segment` addresses, as an index or by the item's `name`; `None` if there
/// is no such item.
fn find_item_by_index_or_name(list: &[Value], segment: &str) -> Option<usize> {
    let index = segment.parse().ok().filter(|index| *index < list.len());
    index.or_else(|| list.iter().position(|entry| text_at(entry, "/name") == segment))
}

fn get_child_by_key_index_or_item_name<'a>(value: &'a Value, segment: &str) -> Option<&'a Value> {
    match value {
        Value::Array(list) => list.get(find_item_by_index_or_name(list, segment)?),
        _ => value.get(segment),
    }
}

/// Returns the child of a JSON object or list that `segment` addresses. A missing object key, or a missing container
/// named `server`, is created. Returns `None` for a scalar, or for any other missing list item.
fn get_or_create_child<'a>(value: &'a mut Value, segment: &str) -> Option<&'a mut Value> {
    if value.is_null() {
        *value = Value::Object(Map::new());
    }
    match value {
        Value::Object(map) => {
            let member = map.entry(segment).or_insert(Value::Null);
            if segment == "containers" && member.is_null() {
                *member = json!([]);
            }
            Some(member)
        }
        Value::Array(list) => {
            if segment == "server" && find_item_by_index_or_name(list, segment).is_none() {
                list.push(json!({"name": segment}));
            }
            let index = find_item_by_index_or_name(list, segment)?;
            list.get_mut(index)
        }
        _ => None,
    }
}

/// Removes the empty values along the path `segments`, the innermost first.
fn remove_empty_values_along_path(value: &mut Value, segments: &[&str]) {
    let [segment, below @ ..] = segments else { return };
    match value {
        Value::Object(map) => {
            let Some(member) = map.get_mut(*segment) else { return };
            remove_empty_values_along_path(member, below);
            if member.is_null() || *member == json!({}) || *member == json!([]) {
                map.shift_remove(*segment);
            }
        }
        Value::Array(list) => {
            let Some(entry) = find_item_by_index_or_name(list, segment).and_then(|index| list.get_mut(index)) else {
                return;
            };
            remove_empty_values_along_path(entry, below);
            list.retain(|entry| *entry != json!({"name": segment}));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Asserts that setting the field turns `spec` into `wanted`, and that removing the value restores `spec`.
    #[track_caller]
    fn assert_set_and_remove(field: &ResourceField, spec: &Value, wanted: &Value) {
        let (mut resource, value) = (json!({"spec": spec}), json!("7"));
        assert!(field.try_set_value(&mut resource, &value));
        assert_eq!((&resource["spec"], field.read_effective_value(&resource).as_ref()), (wanted, Some(&value)));
        assert_eq!(
            ResourceField::from_mark_entry(
                field.dotted_path_of_enclosing_block(),
                field.directive_name_or_path_in_block(),
                field.key_of_enclosing_directive_list_or_map()
            )
            .as_ref(),
            Some(field)
        );
        field.remove_value_and_emptied_parent_blocks(&mut resource, &value);
        assert_eq!(resource["spec"], *spec);
    }

    #[test]
    fn removing_an_added_value_restores_the_resource_in_each_form() {
        let command = json!({"redis": {"command": ["redis-server", "--maxmemory-policy", "noeviction"]}});
        let longer =
            json!({"redis": {"command": ["redis-server", "--maxmemory-policy", "noeviction", "--maxmemory", "7"]}});
        assert_set_and_remove(&ResourceField::new("spec.redis", FieldForm::Options, "maxmemory"), &command, &longer);
        let lines = ResourceField::new("spec.redisConfig", FieldForm::Lines("dynamicConfig"), "maxmemory");
        assert_set_and_remove(&lines, &json!({}), &json!({"redisConfig": {"dynamicConfig": ["maxmemory 7"]}}));
        assert_set_and_remove(
            &ResourceField::new("spec", FieldForm::Config, "maxmemory"),
            &json!({}),
            &json!({"config": {"maxmemory": "7"}}),
        );
        let timing = ResourceField::new("spec.containers.server", FieldForm::Plain, "readinessProbe.timeoutSeconds");
        let server = json!({"name": "server", "readinessProbe": {"timeoutSeconds": "7"}});
        assert_set_and_remove(&timing, &json!({}), &json!({"containers": [server]}));
        assert_set_and_remove(
            &timing,
            &json!({"containers": [{"name": "a"}]}),
            &json!({"containers": [{"name": "a"}, server]}),
        );
    }

    #[test]
    fn the_last_line_of_a_directive_is_replaced_in_place() {
        let mut resource = json!({"spec": {"redis": {"customConfig": ["maxmemory 1", "MaxMemory 2", "hz 5"]}}});
        ResourceField::new("spec.redis", FieldForm::Lines("customConfig"), "maxmemory")
            .try_set_value(&mut resource, &json!("3"));
        assert_eq!(resource["spec"]["redis"]["customConfig"], json!(["maxmemory 1", "maxmemory 3", "hz 5"]));
    }

    #[test]
    fn does_not_change_a_resource_with_an_unexpected_shape() {
        for spec in [json!({"redis": 7}), json!({"redis": []}), json!({"redis": {"command": "redis-server"}})] {
            let mut resource = json!({"spec": spec});
            assert!(
                !ResourceField::new("spec.redis", FieldForm::Options, "maxmemory")
                    .try_set_value(&mut resource, &json!("1"))
            );
            assert_eq!(resource["spec"], spec);
        }
    }

    #[test]
    fn rejects_mark_entries_for_fields_that_plimsoll_never_writes() {
        assert_eq!(ResourceField::from_mark_entry("metadata", "resources.limits.memory", None), None);
        assert_eq!(ResourceField::from_mark_entry("spec.redis", "image", None), None);
        assert_eq!(ResourceField::from_mark_entry("spec.redis", "maxmemory", Some("args")), None);
    }
}
