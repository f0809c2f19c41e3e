//! Objects as YAML lines with their paths, so that a diff can name the container of a line.

use serde_json::Value;

use crate::kubernetes::is_control_or_line_break_or_bidi_char;

/// One line of YAML, with the path of its parent field, such as `spec.template.spec.containers[redis].resources`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct YamlLine {
    pub(crate) text: String,
    pub(crate) path: String,
}

/// The position at which a value is written in the YAML output.
#[derive(Clone, Copy, Default)]
struct YamlCursor<'a> {
    /// The text before the value on its first line, such as a key or a list dash.
    prefix: &'a str,
    /// The indentation of the value's further lines.
    indent: usize,
    /// The field path that is recorded for the value's first line.
    path: &'a str,
}

/// Converts an object to YAML lines, each with its field path.
pub(crate) fn to_yaml_lines(object: &Value) -> Vec<YamlLine> {
    let mut lines = Vec::new();
    append_yaml_lines(&mut lines, YamlCursor::default(), object);
    lines
}

/// Appends the YAML lines of a map or a list to `lines`.
fn append_yaml_lines(lines: &mut Vec<YamlLine>, cursor: YamlCursor, value: &Value) {
    let YamlCursor { prefix: lead, indent, path: place } = cursor;
    let blank = " ".repeat(indent);
    let start = |index: usize| if index == 0 && !lead.is_empty() { lead.to_owned() } else { blank.clone() };
    match value {
        Value::Object(map) => {
            for (index, (key, value)) in map.iter().enumerate() {
                let start = format!("{}{}:", start(index), format_scalar(&Value::String(key.clone())));
                let child_path = if place.is_empty() { key.clone() } else { format!("{place}.{key}") };
                append_value_after_key_or_dash(lines, YamlCursor { prefix: &start, ..cursor }, value, &child_path);
            }
        }
        Value::Array(list) => {
            for (index, value) in list.iter().enumerate() {
                let name = value.get("name").and_then(Value::as_str).map_or_else(|| index.to_string(), str::to_owned);
                let start = format!("{}-", start(index));
                if is_non_empty_map_or_list(value) {
                    let (lead, place) = (format!("{start} "), format!("{place}[{name}]"));
                    append_yaml_lines(lines, YamlCursor { prefix: &lead, indent: indent + 2, path: &place }, value);
                } else {
                    append_value_after_key_or_dash(lines, YamlCursor { prefix: &start, ..cursor }, value, place);
                }
            }
        }
        _ => append_value_after_key_or_dash(lines, cursor, value, place),
    }
}

/// Appends the YAML lines of a value that follows a key or a list dash.
fn append_value_after_key_or_dash(lines: &mut Vec<YamlLine>, cursor: YamlCursor, value: &Value, child_path: &str) {
    let YamlCursor { prefix: start, indent, path: place } = cursor;
    let mut push = |text: String, place: &str| lines.push(YamlLine { text, path: place.to_owned() });
    match value {
        Value::String(text) if text.contains('\n') => {
            push(format!("{start} {}", if text.ends_with('\n') { "|" } else { "|-" }), place);
            for line in text.lines() {
                push(format!("{}{line}", " ".repeat(indent + 2)).trim_end().to_owned(), child_path);
            }
        }
        _ if is_non_empty_map_or_list(value) => {
            push(start.to_owned(), place);
            append_yaml_lines(lines, YamlCursor { prefix: "", indent: indent + 2, path: child_path }, value);
        }
        _ => push(format!("{start} {}", format_scalar(value)), place),
    }
}

fn is_non_empty_map_or_list(value: &Value) -> bool {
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
        && !text.contains(|letter: char| is_control_or_line_break_or_bidi_char(letter) || letter == '\'')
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
        to_yaml_lines(value).into_iter().map(|line| line.text + "\n").collect()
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
        let lines = to_yaml_lines(&object);
        assert_eq!(lines.last().unwrap().text, "      memory: 1Gi");
        assert_eq!(lines.last().unwrap().path, "containers[redis].limits");
    }
}
