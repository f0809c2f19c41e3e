//! Formats the edits of a fix as lines of YAML, for a developer who sees only the webhook's response.

use serde_json::{Map, Value, json};

use crate::kubernetes::{Pointer, scalar_to_string};
use crate::rules::Edit;
use crate::workload::{Container, Delivery, Workload};

/// Lines for the user to write, under a heading that names their location.
#[derive(Debug, PartialEq)]
pub(crate) struct Snippet {
    pub(crate) heading: String,
    /// The lines to write. A string is shown as it is, and any other value as YAML.
    pub(crate) body: Value,
}

impl Snippet {
    /// Builds one snippet for each location that `edits` change. The edits must not contain text from another object.
    pub(crate) fn from_edits(workload: &Workload, object: &Value, edits: &[Edit]) -> Vec<Self> {
        let mut snippets: Vec<Self> = Vec::new();
        for edit in edits {
            let snippet = match edit {
                Edit::Directive { container, name, value, .. } => {
                    let Some(server) = workload.containers.iter().find(|server| server.name == *container) else {
                        continue;
                    };
                    let Some(snippet) = Self::for_directive(workload, object, server, name, value) else { continue };
                    snippet
                }
                Edit::Set { object: Some(_), value, .. } => Self { heading: "Create".to_owned(), body: value.clone() },
                Edit::Set { object: None, at, value } => Self::for_field(workload, object, at, value),
            };
            snippet.append_or_merge_into(&mut snippets);
        }
        snippets
    }

    /// Builds the snippet that adds to a container's field `key`. A key that is pasted beside the same key replaces it, so
    /// the lines leave out a key that the container has.
    fn for_container_field(container: &Container, object: &Value, key: &str, addition: Value) -> Self {
        let place = match (container.at.key(key).find(object), &addition) {
            (Some(Value::Array(items)), Value::Array(_)) if !items.is_empty() => format!("Append to the {key} of"),
            (Some(Value::Object(fields)), Value::Object(_)) if !fields.is_empty() => format!("Merge into the {key} of"),
            _ => return Self { heading: format!("Add to container {}", container.name), body: json!({key: addition}) },
        };
        Self { heading: format!("{place} container {}", container.name), body: addition }
    }

    /// Appends this snippet to `snippets`, or merges it into an existing snippet with the same heading.
    pub(crate) fn append_or_merge_into(self, snippets: &mut Vec<Self>) {
        match snippets.iter_mut().find(|existing| existing.heading == self.heading) {
            Some(existing) => merge_json_values(&mut existing.body, self.body),
            None => snippets.push(self),
        }
    }

    /// Builds the snippet for a directive: at the line that already sets the directive, or else at a location that
    /// takes precedence. Returns `None` if the server has no configuration.
    fn for_directive(
        workload: &Workload,
        object: &Value,
        server: &Container,
        directive: &str,
        value: &str,
    ) -> Option<Self> {
        let config = server.config.as_ref()?;
        let written = config.directive(directive);
        let line = Value::from(format!("{directive} {value}"));
        if let Some(origin) = written.value().map(|setting| &setting.origin) {
            let heading = match origin.line {
                Some(number) if origin.object != workload.object => {
                    format!("In place of line {number} in {} {}", origin.object.kind, origin.object.name)
                }
                _ => format!("In place of the present {directive} of container {}", server.name),
            };
            return Some(Self { heading, body: line });
        }
        if let Some(file) = config.files.first().filter(|file| file.object.kind == "ConfigMap") {
            let heading = format!("At the end of the configuration in ConfigMap {}", file.object.name);
            return Some(Self { heading, body: line });
        }
        if server.delivery != Delivery::Args || config.image_command.is_some() {
            let heading = format!("At the end of the last configuration file that container {} reads", server.name);
            return Some(Self { heading, body: line });
        }
        let mut args = format!("--{directive}").split(' ').map(str::to_owned).collect::<Vec<_>>();
        args.extend(value.split(' ').map(|word| word.trim_matches('"').to_owned()));
        Some(Self::for_container_field(server, object, "args", args.into()))
    }

    fn for_field(workload: &Workload, object: &Value, at: &Pointer, value: &Value) -> Self {
        let name = format!("{} {}", workload.object.kind, workload.object.name);
        if value.is_null() {
            return Self { heading: format!("Remove from {name}"), body: at.as_str().into() };
        }
        let container = workload.containers.iter().find(|container| at.is_within(&container.at));
        let keys: Vec<String> =
            at.segments().skip(container.map_or(0, |container| container.at.segments().count())).collect();
        let mut body = value.clone();
        for key in keys.iter().rev() {
            body = if key == "-" || key.parse::<usize>().is_ok() { json!([body]) } else { json!({key: body}) };
        }
        match container.zip(keys.first()) {
            _ if keys.iter().any(|key| key.parse::<usize>().is_ok()) => {
                Self { heading: format!("In {name}, in place of the item of the same name"), body }
            }
            // The edit has the whole new value, which already contains the old one.
            Some((container, _)) if keys.len() == 1 && at.find(object).is_some() => {
                Self { heading: format!("Set in container {}", container.name), body }
            }
            Some((container, key)) => Self::for_container_field(container, object, key, body[key].take()),
            None => Self { heading: format!("Add to {name}"), body },
        }
    }

    /// Returns the heading, followed by the indented lines of the body.
    pub(crate) fn format_lines(&self) -> Vec<String> {
        let mut lines = vec![format!("{}:", self.heading)];
        match &self.body {
            Value::Object(fields) => write_yaml_block(&mut lines, fields, "  "),
            Value::Array(items) => lines.extend(items.iter().map(|item| format!("  - {}", format_flow_yaml(item)))),
            other => lines.extend(scalar_to_string(other).lines().map(|line| format!("  {line}"))),
        }
        lines
    }
}

fn merge_json_values(into: &mut Value, more: Value) {
    match (into, more) {
        (Value::Object(fields), Value::Object(more)) => {
            for (key, value) in more {
                merge_json_values(fields.entry(key).or_insert(Value::Null), value);
            }
        }
        (Value::Array(items), Value::Array(more)) => items.extend(more),
        (Value::String(text), Value::String(more)) => *text = format!("{text}\n{more}"),
        (into, more) => *into = more,
    }
}

/// Writes a map in YAML block style. A value without a nested map stays on one line, and so does each item of a list.
fn write_yaml_block(lines: &mut Vec<String>, fields: &Map<String, Value>, indent: &str) {
    for (key, value) in fields {
        match value {
            Value::Object(inner) if inner.values().any(contains_map) => {
                lines.push(format!("{indent}{key}:"));
                write_yaml_block(lines, inner, &format!("{indent}  "));
            }
            Value::Array(items) if items.iter().any(contains_map) => {
                lines.push(format!("{indent}{key}:"));
                lines.extend(items.iter().map(|item| format!("{indent}  - {}", format_flow_yaml(item))));
            }
            _ => lines.push(format!("{indent}{key}: {}", format_flow_yaml(value))),
        }
    }
}

fn contains_map(value: &Value) -> bool {
    value.is_object() || value.as_array().is_some_and(|items| items.iter().any(contains_map))
}

fn format_flow_yaml(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let fields: Vec<String> =
                fields.iter().map(|(key, value)| format!("{key}: {}", format_flow_yaml(value))).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Array(items) => format!("[{}]", items.iter().map(format_flow_yaml).collect::<Vec<_>>().join(", ")),
        Value::String(text) if can_be_unquoted_in_yaml(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Returns true if `text` needs no quotes to be read as that string in YAML 1.1, which kubectl uses.
fn can_be_unquoted_in_yaml(text: &str) -> bool {
    const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
    let is_size = ["Mi", "Gi", "mb", "gb"].iter().any(|unit| text.ends_with(unit));
    let starts_as_word = text.trim_start_matches(['-', '/']).starts_with(|letter: char| letter.is_ascii_alphabetic());
    (is_size || starts_as_word)
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./".contains(letter))
        && !KEYWORDS.contains(&text.to_ascii_lowercase().as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formatted_lines_parse_back_to_the_same_value() {
        let body = json!({
            "args": ["--save", "", "--appendonly", "yes", "$(PASSWORD)", "6379", "1e3", "a: b"],
            "resources": {"requests": {"memory": "512Mi"}, "limits": {"memory": "1024"}},
            "env": [{"name": "N", "valueFrom": {"secretKeyRef": {"name": "on", "key": "password"}}}],
        });
        let lines = Snippet { heading: "Add".to_owned(), body: body.clone() }.format_lines();
        assert_eq!(lines[3], "    requests: {memory: 512Mi}");
        assert!(lines[1].contains("\"yes\""), "{lines:?}");
        assert_eq!(serde_saphyr::from_str::<Value>(&lines.join("\n")).unwrap()["Add"], body);
    }
}
