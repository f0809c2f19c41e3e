//! Objects as YAML lines with their paths, so that a diff can name the container of a line.

use serde_json::Value;

use crate::kubernetes::is_unprintable;

/// One line of YAML, with the path of its parent field, such as `spec.template.spec.containers[redis].resources`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Line {
    pub(crate) text: String,
    pub(crate) place: String,
}

/// The position at which a value is written in the YAML output.
#[derive(Clone, Copy, Default)]
struct Cursor<'a> {
    /// The text before the value on its first line, such as a key or a list dash.
    lead: &'a str,
    /// The indentation of the value's further lines.
    indent: usize,
    /// The field path that is recorded for the value's first line.
    place: &'a str,
}

/// Converts an object to YAML lines, each with its field path.
pub(crate) fn lines(object: &Value) -> Vec<Line> {
    let mut lines = Vec::new();
    write(&mut lines, Cursor::default(), object);
    lines
}

/// Appends the YAML lines of a map or a list to `lines`.
fn write(lines: &mut Vec<Line>, cursor: Cursor, value: &Value) {
    let Cursor { prefix: lead, indent, path: place } = cursor;
    let blank = " ".repeat(indent);
    let start = |index: usize| if index == 0 && !lead.is_empty() { lead.to_owned() } else { blank.clone() };
    match value {
        Value::Object(map) => {
            for (index, (key, value)) in map.iter().enumerate() {
                let start = format!("{}{}:", start(index), format_scalar(&Value::String(key.clone())));
                let child_path = if place.is_empty() { key.clone() } else { format!("{place}.{key}") };
                write_member(lines, Cursor { lead: &start, ..cursor }, value, &child_path);
            }
        }
        Value::Array(list) => {
            for (index, value) in list.iter().enumerate() {
                let name = value.get("name").and_then(Value::as_str).map_or_else(|| index.to_string(), str::to_owned);
                let start = format!("{}-", start(index));
                if is_block(value) {
                    let (lead, place) = (format!("{start} "), format!("{place}[{name}]"));
                    write(lines, Cursor { lead: &lead, indent: indent + 2, place: &place }, value);
                } else {
                    write_member(lines, Cursor { lead: &start, ..cursor }, value, place);
                }
            }
        }
        _ => write_member(lines, cursor, value, place),
    }
}

/// Appends the YAML lines of a value that follows a key or a list dash.
fn write_member(lines: &mut Vec<Line>, cursor: Cursor, value: &Value, child_path: &str) {
    let Cursor { lead: start, indent, path: place } = cursor;
    let mut push = |text: String, place: &str| lines.push(Line { text, place: place.to_owned() });
    match value {
        Value::String(text) if text.contains('\n') => {
            push(format!("{start} {}", if text.ends_with('\n') { "|" } else { "|-" }), place);
            for line in text.lines() {
                push(format!("{}{line}", " ".repeat(indent + 2)).trim_end().to_owned(), child_path);
            }
        }
        _ if is_block(value) => {
            push(start.to_owned(), place);
            write(lines, Cursor { lead: "", indent: indent + 2, place: child_path }, value);
        }
        _ => push(format!("{start} {}", format_scalar(value)), place),
    }
}

fn is_block(value: &Value) -> bool {
    match value {
        Value::Object(map) => !map.is_empty(),
        Value::Array(list) => !list.is_empty(),
        _ => false,
    }
}

/// Formats a YAML scalar, quoted only if necessary, and in single quotes if that avoids escapes.
fn format_scalar(value: &Value) -> String {
    if let Value::String(text) = value
        && text.contains('"')
        && !text.contains(|letter: char| is_unprintable(letter) || letter == '\'')
    {
        return format!("'{text}'");
    }
    let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
    let text = serde_saphyr::to_string_with_options(value, options);
    text.map_or_else(|_| value.to_string(), |text| text.trim_end().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn format_yaml(value: &Value) -> String {
        lines(value).into_iter().map(|line| line.text + "\n").collect()
    }

    #[test]
    fn writes_yaml_that_parses_back_to_the_same_object() {
        let object = json!({
            "kind": "StatefulSet",
            "metadata": {"annotations": {"a/b": "true", "c": "{\"v\":1}"}, "labels": {}},
            "data": {"redis.conf": "port 6379\n\nsave \"\"\n", "end": "one\ntwo"},
            "spec": {
                "replicas": 2, "serviceName": "", "octal": "0755", "none": null, "empty": [],
                "containers": [
                    {"name": "redis", "args": ["--save", "", "yes", "a: b", "#x"], "ports": [{"containerPort": 6379}]},
                    {"image": "redis:7.4", "nested": [["a"], ["b", "c"]]},
                ],
            },
        });
        let back: Value = serde_saphyr::from_str(&format_yaml(&object)).unwrap();
        assert_eq!(back, object, "{}", format_yaml(&object));
    }

    #[test]
    fn includes_the_container_name_in_the_path_of_a_line() {
        let object = json!({"containers": [{"name": "redis", "limits": {"memory": "1Gi"}}]});
        let lines = lines(&object);
        assert_eq!(lines.last().unwrap().text, "      memory: 1Gi");
        assert_eq!(lines.last().unwrap().place, "containers[redis].limits");
    }
}
