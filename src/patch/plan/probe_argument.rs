//! Stores in a plan a raised timeout inside an argument of a probe's command, such as
//! `timeout 1 redis-cli -a secret ping`.
//!
//! The argument may contain a password. The plan therefore has only the argument's digest as `was`, and only the
//! changed numbers as `set`. The argument is split into numbers and the texts between them, and each changed number is
//! keyed by its index among those segments: `{"1":"5"}`.

use serde_json::{Map, Value};

use crate::patch::ownership::digests::digest;
use crate::patch::ownership::mark::{Entry, Key};
use crate::patch::ownership::owned::read_field_at_key;

/// Returns true if `path` names an argument of a probe's command, such as `readinessProbe.exec.command.2`.
pub(super) fn is_probe_argument_path(path: &str) -> bool {
    path.split_once("Probe.exec.command.").is_some_and(|(probe, index)| {
        ["liveness", "readiness", "startup"].contains(&probe) && index.parse::<usize>().is_ok()
    })
}

/// Converts the mark's entry for a probe argument into a plan entry, which has only a digest and the changed numbers.
pub(super) fn to_redacted_plan_entry(entry: &Entry) -> Option<Entry> {
    let was = entry.was.as_ref()?;
    let (old, new) = (split_into_numbers_and_text(was.as_str()?), split_into_numbers_and_text(entry.set.as_str()?));
    let mut numbers = Map::new();
    for (index, (old, new)) in old.into_iter().zip(new).enumerate() {
        if old != new && is_number(new) {
            numbers.insert(index.to_string(), Value::from(str::from_utf8(new).ok()?));
        }
    }
    Some(Entry { set: Value::Object(numbers), was: Some(Value::from(digest(was))), ..entry.clone() })
}

/// Converts a plan entry back into the mark's entry with the full probe argument; `None` if the argument in `object`
/// does not match the entry's digest.
pub(super) fn to_unredacted_mark_entry(object: &Value, key: &Key, entry: &Entry) -> Option<Entry> {
    let was = read_field_at_key(object, key)?;
    if entry.was.as_ref()?.as_str()? != digest(was) {
        return None;
    }
    let mut segments = split_into_numbers_and_text(was.as_str()?);
    for (index, number) in entry.set.as_object()? {
        let (segment, number) = (segments.get_mut(index.parse::<usize>().ok()?)?, number.as_str()?.as_bytes());
        if !is_number(segment) || !is_number(number) {
            return None;
        }
        *segment = number;
    }
    let set = Value::from(String::from_utf8(segments.concat()).ok()?);
    Some(Entry { set, was: Some(was.clone()), ..entry.clone() })
}

fn split_into_numbers_and_text(word: &str) -> Vec<&[u8]> {
    word.as_bytes().chunk_by(|byte, next| is_number(&[*byte]) == is_number(&[*next])).collect()
}

fn is_number(segment: &[u8]) -> bool {
    segment.iter().all(|byte| byte.is_ascii_digit() || *byte == b'.')
}
