//! A word of a probe's command whose own timeout is raised, such as `timeout 1 redis-cli -a secret ping`.
//!
//! The word may hold a password. So a plan has only its digest as `was`, and as `set` the numbers that change, each by its
//! place among the word's numbers and the texts between them: `{"1":"5"}`.

use serde_json::{Map, Value};

use crate::patch::ownership::digests::digest;
use crate::patch::ownership::mark::{Entry, Key};
use crate::patch::ownership::owned::value_of;

/// Returns true for a path such as `readinessProbe.exec.command.2`.
pub(super) fn is_path(path: &str) -> bool {
    path.split_once("Probe.exec.command.").is_some_and(|(probe, index)| {
        ["liveness", "readiness", "startup"].contains(&probe) && index.parse::<usize>().is_ok()
    })
}

/// Returns the plan's entry for the mark's.
pub(super) fn conceal(entry: &Entry) -> Option<Entry> {
    let was = entry.was.as_ref()?;
    let (old, new) = (split(was.as_str()?), split(entry.set.as_str()?));
    let mut numbers = Map::new();
    for (index, (old, new)) in old.into_iter().zip(new).enumerate() {
        if old != new && is_number(new) {
            numbers.insert(index.to_string(), Value::from(str::from_utf8(new).ok()?));
        }
    }
    Some(Entry { set: Value::Object(numbers), was: Some(Value::from(digest(was))), ..entry.clone() })
}

/// Returns the mark's entry for the plan's; `None` if the object has another word.
pub(super) fn reveal(object: &Value, key: &Key, entry: &Entry) -> Option<Entry> {
    let was = value_of(object, key)?;
    if entry.was.as_ref()?.as_str()? != digest(was) {
        return None;
    }
    let mut parts = split(was.as_str()?);
    for (index, number) in entry.set.as_object()? {
        let (part, number) = (parts.get_mut(index.parse::<usize>().ok()?)?, number.as_str()?.as_bytes());
        if !is_number(part) || !is_number(number) {
            return None;
        }
        *part = number;
    }
    let set = Value::from(String::from_utf8(parts.concat()).ok()?);
    Some(Entry { set, was: Some(was.clone()), ..entry.clone() })
}

fn split(word: &str) -> Vec<&[u8]> {
    word.as_bytes().chunk_by(|one, next| is_number(&[*one]) == is_number(&[*next])).collect()
}

fn is_number(part: &[u8]) -> bool {
    part.iter().all(|byte| byte.is_ascii_digit() || *byte == b'.')
}
