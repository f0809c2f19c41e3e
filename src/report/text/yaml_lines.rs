//! Objects as YAML lines with their paths, so that a diff can name the container of a line.

use serde_json::Value;

use crate::kubernetes::is_unprintable;

/// One line, and the place of what it belongs to, such as `spec.template.spec.containers[redis].resources`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Line {
    pub(crate) text: String,
    pub(crate) place: String,
}

/// Where a value is written.
#[derive(Clone, Copy, Default)]
struct Cursor<'a> {
    /// What its first line starts with.
    lead: &'a str,
    /// Of its other lines.
    indent: usize,
    /// The place that its first line belongs to.
    place: &'a str,
}

/// The lines of an object.
pub(crate) fn lines(object: &Value) -> Vec<Line> {
    let mut lines = Vec::new();
    write(&mut lines, Cursor::default(), object);
    lines
}

/// Writes a map or a list.
fn write(lines: &mut Vec<Line>, at: Cursor, value: &Value) {
    let Cursor { lead, indent, place } = at;
    let blank = " ".repeat(indent);
    let start = |index: usize| if index == 0 && !lead.is_empty() { lead.to_owned() } else { blank.clone() };
    match value {
        Value::Object(map) => {
            for (index, (key, value)) in map.iter().enumerate() {
                let start = format!("{}{}:", start(index), format_scalar(&Value::String(key.clone())));
                let below = if place.is_empty() { key.clone() } else { format!("{place}.{key}") };
                write_member(lines, Cursor { lead: &start, ..at }, value, &below);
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
                    write_member(lines, Cursor { lead: &start, ..at }, value, place);
                }
            }
        }
        _ => write_member(lines, at, value, place),
    }
}

/// Writes the value after a key or a dash.
fn write_member(lines: &mut Vec<Line>, at: Cursor, value: &Value, below: &str) {
    let Cursor { lead: start, indent, place } = at;
    let mut push = |text: String, place: &str| lines.push(Line { text, place: place.to_owned() });
    match value {
        Value::String(text) if text.contains('\n') => {
            push(format!("{start} {}", if text.ends_with('\n') { "|" } else { "|-" }), place);
            for line in text.lines() {
                push(format!("{}{line}", " ".repeat(indent + 2)).trim_end().to_owned(), below);
            }
        }
        _ if is_block(value) => {
            push(start.to_owned(), place);
            write(lines, Cursor { lead: "", indent: indent + 2, place: below }, value);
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

/// Quoted where it has to be; in single quotes where that saves escapes.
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

    fn text(value: &Value) -> String {
        lines(value).into_iter().map(|line| line.text + "\n").collect()
    }

    #[test]
    fn reads_back_as_it_was() {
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
        let back: Value = serde_saphyr::from_str(&text(&object)).unwrap();
        assert_eq!(back, object, "{}", text(&object));
    }

    #[test]
    fn lines_know_their_container() {
        let object = json!({"containers": [{"name": "redis", "limits": {"memory": "1Gi"}}]});
        let lines = lines(&object);
        assert_eq!(lines.last().unwrap().text, "      memory: 1Gi");
        assert_eq!(lines.last().unwrap().place, "containers[redis].limits");
    }
}
