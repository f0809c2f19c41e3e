//! Finds the chart value or JSON patch that a rendered value came from. Templates may rename and move values, so the
//! search compares values, and uses the surrounding keys to choose between candidates. A tie gives no result.

use std::cmp::Reverse;

use serde_json::Value;

use super::layer::{LineAndColumn, YamlLayer, child_by_key_or_index, find_value_by_keys, scalar_to_string};
use crate::yaml::Location;

/// The minimum key length for substring matches. Shorter keys occur inside too many words.
const MIN_KEY_LENGTH: usize = 3;
/// The keys that are in the path of almost every field, and so don't help to tell fields apart.
const COMMON_KEYS: [&str; 4] = ["spec", "template", "containers", "data"];

/// A value in a rendered object whose source is searched for, with the keys and names around it.
pub(crate) struct RenderedValue<'a> {
    pub(crate) value: &'a Value,
    /// The trimmed text of the scalar, or of its relevant line; empty for a list or map.
    pub(crate) text: String,
    /// The keys on the path to the value, without list indices and `COMMON_KEYS`.
    pub(crate) fields: Vec<String>,
    /// The normalized name of the directive, flag or environment variable that has this value.
    directive: String,
    container: String,
    /// The normalized name of the object, followed by the data key if the object is a ConfigMap.
    object_name: String,
}

impl<'a> RenderedValue<'a> {
    /// Describes the value at `keys` in a rendered object, or one `line` of it; `None` if there is no such value.
    pub(crate) fn new(object: &'a Value, keys: &[String], line: Option<LineAndColumn>) -> Option<Self> {
        let value = find_value_by_keys(object, keys)?;
        let (last, above) = keys.split_last()?;
        let parent = find_value_by_keys(object, above)?;
        let whole = scalar_to_string(value).unwrap_or_default();
        let text = match line {
            Some((line, _)) => whole.lines().nth(line.saturating_sub(1)),
            // A flag inside a start script has no line number, so the last `--maxmemory` line is used. That is the flag
            // that findings concern among those which charts pass through.
            None => whole.lines().rfind(|line| line.contains("--maxmemory") && !line.contains("--maxmemory-")),
        };
        let text = text.unwrap_or(&whole).trim();
        let previous = last.parse::<usize>().ok().and_then(|index| parent.get(index.checked_sub(1)?)?.as_str());
        let directive = match (text.split_once([' ', '=']), previous) {
            (Some((first, _)), _) => first,
            (None, Some(flag)) if flag.starts_with("--") => flag,
            (None, _) if last == "value" => parent.get("name").and_then(Value::as_str).unwrap_or_default(),
            (None, _) => "",
        };
        let named =
            keys.iter().filter(|key| !is_list_index_or_append_marker(key) && !COMMON_KEYS.contains(&key.as_str()));
        let container = keys.iter().position(|key| key == "containers").and_then(|at| keys.get(..at + 2));
        let container = container.and_then(|keys| find_value_by_keys(object, keys)?.get("name")?.as_str());
        let name = object.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
        Some(Self {
            value,
            text: text.to_owned(),
            fields: named.cloned().collect(),
            directive: to_lowercase_alphanumeric_singular(directive),
            container: to_lowercase_alphanumeric_singular(container.unwrap_or_default()),
            object_name: to_lowercase_alphanumeric_singular(&format!(
                "{name}{}",
                if above == ["data"] { last.as_str() } else { "" }
            )),
        })
    }

    /// Returns the 1-based line of `candidate` that contains the rendered value, or 0 if the whole candidate matches;
    /// `None` if there is no match.
    fn find_line_number_in_source_value(&self, candidate: &Value) -> Option<usize> {
        let Some(written) = scalar_to_string(candidate) else {
            return (candidate == self.value && child_count(candidate) > 0).then_some(0);
        };
        let written = written.trim();
        if written.is_empty() || self.text.is_empty() {
            return None;
        }
        if written == self.text || written.split_once('=').is_some_and(|(_, value)| value == self.text) {
            return Some(0);
        }
        if written.contains('\n') {
            let lines = candidate.as_str()?.lines().enumerate();
            return lines.filter(|(_, line)| line.trim() == self.text).last().map(|(index, _)| index + 1);
        }
        if self.text.contains('\n') {
            return None;
        }
        let is_word = self.text.split([' ', '=', ':', '"', '\'', '(', ')']).skip(1).any(|word| word == written);
        let is_phrase = written.contains(' ') && self.text.contains(written);
        (is_word || is_phrase).then_some(0)
    }

    /// Scores how well a candidate's keys fit: first the rendered field, then its container and object. Returns `None`
    /// if the match is likely a coincidence.
    fn score_key_path_as_source_of_value(&self, keys: &[String], candidate: &Value) -> Option<KeyMatchScore> {
        let keys: Vec<String> = keys
            .iter()
            .filter(|key| !is_list_index_or_append_marker(key))
            .map(|key| to_lowercase_alphanumeric_singular(key))
            .collect();
        let fields: Vec<String> = self.fields.iter().map(|field| to_lowercase_alphanumeric_singular(field)).collect();
        let last = keys.last()?;
        let shared = fields.iter().filter(|field| keys.iter().any(|key| either_key_contains_other(key, field))).count();
        let names_directive = either_key_contains_other(last, &self.directive);
        let names_field = fields.iter().any(|field| either_key_contains_other(last, field));
        let written = scalar_to_string(candidate).unwrap_or_default();
        let is_plausible = match ValueRarity::from_text(written.trim()) {
            ValueRarity::Unique => true,
            ValueRarity::Rare => names_directive || shared > 0,
            ValueRarity::Common => names_directive || (names_field && shared >= fields.len().min(keys.len()).min(2)),
        };
        let in_container = keys.contains(&self.container);
        let in_owner =
            keys.iter().filter(|key| key.len() >= MIN_KEY_LENGTH && self.object_name.contains(key.as_str())).count();
        let field_score = shared + 2 * usize::from(names_directive) + usize::from(*last == self.directive);
        is_plausible.then_some(KeyMatchScore { field: field_score, object: in_owner + 2 * usize::from(in_container) })
    }
}

/// A rating of how distinctive a value is. The more common a value, the more likely a match is a coincidence.
enum ValueRarity {
    /// The value is so distinctive that any match counts: a directive, a flag or a size in Redis' units.
    Unique,
    /// The value is a quantity, tag or name, whose match counts only if a key matches too.
    Rare,
    /// The value is a number, boolean, list or map, which often matches by coincidence.
    Common,
}

impl ValueRarity {
    fn from_text(text: &str) -> Self {
        let is_size = text.starts_with(|first: char| first.is_ascii_digit()) && text.ends_with(['b', 'B']);
        if text.contains([' ', '\n', '=']) || text.starts_with("--") || is_size {
            Self::Unique
        } else if text.len() < MIN_KEY_LENGTH
            || is_list_index_or_append_marker(text)
            || matches!(text, "true" | "false" | "yes")
        {
            Self::Common
        } else {
            Self::Rare
        }
    }
}

/// A measure of how well the keys of a source value fit a rendered value. `field` is compared before `object`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct KeyMatchScore {
    /// The score for keys that name the rendered field or directive.
    field: usize,
    /// The score for keys that name the rendered object or container.
    object: usize,
}

struct Candidate<'a> {
    score: (KeyMatchScore, Reverse<usize>),
    layer: &'a YamlLayer,
    keys: Vec<String>,
    line: usize,
}

/// Returns the location of the value in `layers` that the rendered value most likely came from. The first layer has the
/// highest precedence.
pub(crate) fn locate_best_matching_value(layers: &[YamlLayer], rendered_value: &RenderedValue) -> Option<Location> {
    let mut candidates = Vec::new();
    for (rank, layer) in layers.iter().enumerate() {
        let mut matches = Vec::new();
        collect_matching_key_paths(&layer.value, &mut Vec::new(), rendered_value, &mut matches);
        for (keys, line) in matches {
            let path = [layer.target.as_slice(), &keys].concat();
            let Some(key_score) = find_value_by_keys(&layer.value, &keys)
                .and_then(|value| rendered_value.score_key_path_as_source_of_value(&path, value))
            else {
                continue;
            };
            if !layers.iter().take(rank).any(|higher| layer_sets_value_at_path(higher, &path)) {
                candidates.push(Candidate { score: (key_score, Reverse(rank)), layer, keys, line });
            }
        }
    }
    candidates.sort_by_key(|candidate| candidate.score);
    let best = candidates.pop()?;
    if candidates.last().is_some_and(|second| second.score == best.score) {
        return None;
    }
    best.layer.locate_value(&best.keys, (best.line > 0).then_some((best.line, None)))
}

/// Returns the location of the value at `path` in the first layer that sets it; `None` unless that value contains the
/// rendered value.
pub(crate) fn locate_matching_value_at(
    layers: &[YamlLayer],
    path: &[String],
    rendered_value: &RenderedValue,
) -> Option<Location> {
    for layer in layers {
        let Some(keys) = path.strip_prefix(layer.target.as_slice()) else { continue };
        if let Some(value) = find_value_by_keys(&layer.value, keys) {
            let line = rendered_value.find_line_number_in_source_value(value)?;
            return layer.locate_value(keys, (line > 0).then_some((line, None)));
        }
    }
    None
}

fn collect_matching_key_paths(
    value: &Value,
    keys: &mut Vec<String>,
    rendered_value: &RenderedValue,
    matches: &mut Vec<(Vec<String>, usize)>,
) {
    if let Some(line) = rendered_value.find_line_number_in_source_value(value) {
        matches.push((keys.clone(), line));
        return;
    }
    let names: Vec<String> = match value {
        Value::Object(map) => map.keys().cloned().collect(),
        _ => (0..child_count(value)).map(|index| index.to_string()).collect(),
    };
    for name in names {
        let Some(below) = child_by_key_or_index(value, &name) else { continue };
        keys.push(name);
        collect_matching_key_paths(below, keys, rendered_value, matches);
        keys.pop();
    }
}

/// Returns true if a layer sets the value at `path`. Helm replaces a list as a whole.
fn layer_sets_value_at_path(layer: &YamlLayer, path: &[String]) -> bool {
    let Some(rest) = path.strip_prefix(layer.target.as_slice()) else { return false };
    let keys: Vec<String> = rest.iter().take_while(|key| !is_list_index_or_append_marker(key)).cloned().collect();
    let is_appended = path.iter().any(|key| key == "-");
    !is_appended && find_value_by_keys(&layer.value, &keys).is_some_and(|value| !value.is_object())
}

fn child_count(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.len(),
        Value::Object(map) => map.len(),
        _ => 0,
    }
}

fn is_list_index_or_append_marker(key: &str) -> bool {
    key == "-" || key.parse::<u64>().is_ok()
}

/// Reduces a key to what its spellings share: `memoryLimits` and `memory-limit` become `memorylimit`.
fn to_lowercase_alphanumeric_singular(key: &str) -> String {
    let letters: String = key.chars().filter(char::is_ascii_alphanumeric).collect();
    letters.to_ascii_lowercase().trim_end_matches('s').to_owned()
}

fn either_key_contains_other(first_key: &str, second_key: &str) -> bool {
    first_key.len().min(second_key.len()) >= MIN_KEY_LENGTH
        && (first_key.contains(second_key) || second_key.contains(first_key))
}
