//! Adds, recognises and removes owned directives as the last lines of a file in a ConfigMap (`delivery: configmap`).

use std::collections::BTreeSet;

use serde_json::Value;

use super::directive::Directive;
use super::tail::{DirectiveSyntax, Tail};
use crate::kubernetes::Pointer;
use crate::patch::edit::{self, TreeError};
use crate::patch::ownership::mark::{Entry, Key, Mark};
use crate::rules::{Derived, OwnedValue};

/// The value of `via` in the mark's entries for directives in a ConfigMap.
const VIA_CONFIG_MAP: &str = "configmap";

/// An owned directive in a ConfigMap.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Line {
    /// The key in the ConfigMap's `data` whose text ends with this line.
    pub(crate) key: String,
    /// The directive's name, such as `maxmemory`.
    pub(crate) name: String,
    /// The directive's value, such as `768mb`.
    pub(crate) value: String,
    /// The memory limit and the formula from which the value was computed; `None` if the value is not derived.
    pub(crate) derived: Option<Derived>,
}

impl Line {
    /// Returns the line as an [`OwnedValue`] for the rules. `container` names the Redis container that reads the line.
    #[must_use]
    pub(crate) fn owned_by(&self, container: &str) -> OwnedValue {
        self.to_mark_entry().to_owned_value(&Key::directive(container, &self.name))
    }

    fn from_mark_entry(key: &Key, entry: &Entry) -> Option<Self> {
        let value = entry.set.as_str()?.to_owned();
        let derived = entry.limit.clone().zip(entry.derive.clone());
        let derived = derived.map(|(limit, by)| Derived { limit, by });
        Some(Self { key: key.container.clone(), name: key.path.clone(), value, derived })
    }

    fn to_mark_entry(&self) -> Entry {
        Entry::for_delivered_directive(VIA_CONFIG_MAP.to_owned(), &self.value, self.derived.as_ref())
    }

    fn as_directive(&self) -> Directive<'_> {
        Directive { name: &self.name, value: &self.value }
    }
}

/// Lists the lines that a ConfigMap's mark records, even if the ConfigMap no longer contains them.
pub(crate) fn list_lines_in_mark(config_map: &Value) -> Vec<Line> {
    let mut marked = Vec::new();
    for (key, entry) in Mark::of(config_map).entries {
        if entry.via.as_deref() == Some(VIA_CONFIG_MAP) {
            marked.extend(Line::from_mark_entry(&key, &entry));
        }
    }
    marked
}

/// Lists the owned lines of a ConfigMap: the lines that its mark records and that are still at the end of their files.
#[must_use]
pub(crate) fn lines(config_map: &Value) -> Vec<Line> {
    let marked = list_lines_in_mark(config_map);
    let mut lines = marked.clone();
    lines.retain(|line| has_trailing_line(config_map, line, &marked));
    lines
}

fn has_trailing_line(config_map: &Value, line: &Line, lines_in_mark: &[Line]) -> bool {
    read_data_text(config_map, &line.key).is_some_and(|text| {
        split_trailing_directives(text, &line.key, lines_in_mark).contains_directive(line.as_directive())
    })
}

/// Removes the owned lines from a ConfigMap, together with the mark's entries.
pub(crate) fn take_out_lines(config_map: &mut Value) {
    let (marked, lines) = (list_lines_in_mark(config_map), lines(config_map));
    for key in list_data_keys(&lines) {
        let Some(text) = read_data_text(config_map, key) else { continue };
        let mut tail = split_trailing_directives(text, key, &marked);
        for line in lines.iter().filter(|line| line.key == key) {
            tail.remove_directive(&line.name);
        }
        let remaining_text = tail.format_whole_text();
        // This can't fail, because the key was just read.
        let _ = edit::set(config_map, &pointer_to_data_key(key), Value::from(remaining_text));
    }
    Mark::default().write(config_map);
}

/// Copies the owned lines of `stored` verbatim into `config_map`, which lacks them. A file gets its lines only if the
/// rest of its text is the same in both ConfigMaps.
pub(crate) fn keep_lines(config_map: &mut Value, stored: &Value) {
    let mut stored_without_lines = stored.clone();
    take_out_lines(&mut stored_without_lines);
    let lines = lines(stored);
    let stored_mark = Mark::of(stored);
    // The comparison ignores trailing line breaks, because Plimsoll may have added a break before its own line.
    let trimmed =
        |object: &Value, key: &str| read_data_text(object, key).map(|text| text.trim_end_matches('\n').to_owned());
    let mut mark = Mark::default();
    for key in list_data_keys(&lines) {
        let Some(text) =
            read_data_text(stored, key).filter(|_| trimmed(&stored_without_lines, key) == trimmed(config_map, key))
        else {
            continue;
        };
        if edit::set(config_map, &pointer_to_data_key(key), Value::from(text)).is_err() {
            continue;
        }
        for line in lines.iter().filter(|line| line.key == key) {
            let mark_key = Key::directive(key, &line.name);
            let entry = stored_mark.entries.get(&mark_key).cloned().unwrap_or_else(|| line.to_mark_entry());
            mark.entries.insert(mark_key, entry);
        }
    }
    mark.write(config_map);
}

/// Appends `line` to its file in the ConfigMap, and records the line in the mark. The file's other owned lines stay,
/// and all owned lines are sorted by name.
///
/// # Errors
/// Fails if the ConfigMap's `data` is not an object in which the key can be written.
pub(crate) fn put_line(config_map: &mut Value, line: &Line) -> Result<(), TreeError> {
    let owned_lines = lines(config_map);
    let mut old_text = read_data_text(config_map, &line.key).unwrap_or_default().to_owned();
    if !old_text.is_empty() && !old_text.ends_with('\n') {
        old_text.push('\n');
    }
    let mut tail = split_trailing_directives(&old_text, &line.key, &owned_lines);
    tail.insert_sorted(line.as_directive());
    edit::set(config_map, &pointer_to_data_key(&line.key), Value::from(tail.format_whole_text()))?;
    let mut mark = Mark::of(config_map);
    mark.entries.insert(Key::directive(&line.key, &line.name), line.to_mark_entry());
    mark.write(config_map);
    Ok(())
}

/// Lists the ConfigMap keys that `lines` belong to.
fn list_data_keys(lines: &[Line]) -> BTreeSet<&str> {
    lines.iter().map(|line| line.key.as_str()).collect()
}

/// Splits the `text` of the ConfigMap key `data_key` into the user's text and the trailing directives that `owned_lines` name.
fn split_trailing_directives<'t>(text: &'t str, data_key: &str, owned_lines: &[Line]) -> Tail<'t> {
    let owned: Vec<Directive> =
        owned_lines.iter().filter(|line| line.key == data_key).map(Line::as_directive).collect();
    Tail::split_off_trailing_directives(DirectiveSyntax::Lines, text, &owned)
}

fn pointer_to_data_key(key: &str) -> Pointer {
    Pointer::new("/data").key(key)
}

fn read_data_text<'a>(config_map: &'a Value, key: &str) -> Option<&'a str> {
    pointer_to_data_key(key).find(config_map)?.as_str()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn new_line(name: &str, value: &str) -> Line {
        Line { key: "redis.conf".into(), name: name.into(), value: value.into(), derived: None }
    }

    fn maxmemory_line(value: &str) -> Line {
        let derived = Some(Derived { limit: "1Gi".into(), by: "ratio:0.75".into() });
        Line { derived, ..new_line("maxmemory", value) }
    }

    fn users_config_map() -> Value {
        json!({"metadata": {"name": "conf"}, "data": {"redis.conf": "appendonly no\n"}})
    }

    #[test]
    fn adds_and_removes_a_line() {
        let mut config_map = users_config_map();
        put_line(&mut config_map, &maxmemory_line("768mb")).unwrap();
        assert_eq!(config_map["data"]["redis.conf"], "appendonly no\nmaxmemory 768mb\n");
        assert_eq!(lines(&config_map), [maxmemory_line("768mb")]);
        let owned = maxmemory_line("768mb").owned_by("redis").maxmemory.unwrap();
        assert_eq!((owned.bytes, owned.limit_bytes), (768 << 20, 1 << 30));
        take_out_lines(&mut config_map);
        assert_eq!(config_map["data"], users_config_map()["data"]);
        assert!(lines(&config_map).is_empty());
    }

    #[test]
    fn adds_restores_and_removes_two_lines_in_either_order() {
        let both = "appendonly no\nmaxmemory 768mb\nmaxmemory-policy allkeys-lru\n";
        let [maxmemory, policy] = [maxmemory_line("768mb"), new_line("maxmemory-policy", "allkeys-lru")];
        for order in [[&maxmemory, &policy], [&policy, &maxmemory]] {
            let mut stored = users_config_map();
            for line in order {
                put_line(&mut stored, line).unwrap();
            }
            assert_eq!(stored["data"]["redis.conf"], both);
            assert_eq!(lines(&stored), [maxmemory.clone(), policy.clone()]);
            let mut reapplied = users_config_map();
            keep_lines(&mut reapplied, &stored);
            assert_eq!(reapplied, stored);
            put_line(&mut reapplied, &Line { value: "384mb".into(), ..maxmemory.clone() }).unwrap();
            assert_eq!(reapplied["data"]["redis.conf"], both.replace("768mb", "384mb"));
            take_out_lines(&mut stored);
            assert_eq!(stored["data"], users_config_map()["data"]);
        }
    }

    #[test]
    fn a_line_stays_owned_if_the_user_changes_another_line() {
        let mut config_map = users_config_map();
        put_line(&mut config_map, &maxmemory_line("768mb")).unwrap();
        put_line(&mut config_map, &new_line("maxmemory-policy", "allkeys-lru")).unwrap();
        let text = "appendonly no\nmaxmemory 768mb\nmaxmemory-policy noeviction\n";
        config_map["data"]["redis.conf"] = json!(text);
        assert_eq!(lines(&config_map), [maxmemory_line("768mb")]);
        take_out_lines(&mut config_map);
        assert_eq!(config_map["data"]["redis.conf"], "appendonly no\nmaxmemory-policy noeviction\n");
    }

    #[test]
    fn a_line_that_the_user_changed_is_not_owned() {
        let mark = r#"{"v":1,"redis.conf/maxmemory":{"via":"configmap","set":"768mb","limit":"1Gi"}}"#;
        let object = json!({"metadata": {"annotations": {"plimsoll.dev/applied": mark}}, "data": {"redis.conf": "maxmemory 700mb\n"}});
        assert!(lines(&object).is_empty());
    }
}
