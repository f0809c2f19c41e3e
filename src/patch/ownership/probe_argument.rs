//! Stores a raised timeout inside an argument of a probe's command, such as `timeout 1 redis-cli -a secret ping`,
//! without the rest of the argument, which may contain a password.
//!
//! The argument is split into numbers and the texts between them, and each changed number is keyed by its index among
//! those segments. A plan has `{"set":{"1":"5"},"was":DIGEST}`. A mark must also restore the user's argument, and has
//! `{"set":{"1":"5"},"was":{"1":"1","digest":SHORT_DIGEST}}`.

use serde_json::{Map, Value};

use super::digests::digest;
use super::mark::{Entry, Key};
use crate::redis::probe_argument_may_hold_password;

const DIGEST_KEY: &str = "digest";
/// The hex digits of the digest in a mark. They show an edit, and are too few to confirm a guess at a password.
const DIGEST_DIGITS: usize = 4;

/// Returns true if `path` names an argument of a probe's command, such as `readinessProbe.exec.command.2`.
pub(crate) fn is_probe_argument_path(path: &str) -> bool {
    path.split_once("Probe.exec.command.").is_some_and(|(probe, index)| {
        ["liveness", "readiness", "startup"].contains(&probe) && index.parse::<usize>().is_ok()
    })
}

/// Converts the mark's entry for a probe argument into a plan entry, which has only a digest and the changed numbers.
pub(crate) fn to_redacted_plan_entry(entry: &Entry) -> Option<Entry> {
    let was = entry.was.as_ref()?;
    let numbers = list_changed_numbers(was.as_str()?, entry.set.as_str()?);
    Some(Entry { set: Value::Object(numbers), was: Some(Value::from(digest(was))), ..entry.clone() })
}

/// Converts a plan entry back into the mark's entry with the full probe argument; `None` if `argument` does not match
/// the entry's digest.
pub(crate) fn to_unredacted_mark_entry(argument: &Value, entry: &Entry) -> Option<Entry> {
    if entry.was.as_ref()?.as_str()? != digest(argument) {
        return None;
    }
    let set = replace_numbers(argument, entry.set.as_object()?)?;
    Some(Entry { set, was: Some(argument.clone()), ..entry.clone() })
}

/// Returns the form in which a mark stores an entry; `None` unless it is a probe argument that may hold a password.
pub(super) fn shorten_for_mark(key: &Key, entry: &Entry) -> Option<Entry> {
    let was = entry.was.as_ref()?;
    let (old, new) = (was.as_str()?, entry.set.as_str()?);
    if !key.is_probe_argument() || !probe_argument_may_hold_password(old) {
        return None;
    }
    let mut old_numbers = list_changed_numbers(new, old);
    old_numbers.insert(DIGEST_KEY.to_owned(), short_digest(was));
    Some(Entry { set: list_changed_numbers(old, new).into(), was: Some(old_numbers.into()), ..entry.clone() })
}

/// Reverses [`shorten_for_mark`]. `argument` may have the old or the new numbers; `None` if it has otherwise changed.
pub(super) fn expand_from_mark(argument: &Value, entry: &Entry) -> Option<Entry> {
    let mut old_numbers = entry.was.as_ref()?.as_object()?.clone();
    let stored_digest = old_numbers.shift_remove(DIGEST_KEY)?;
    let was = replace_numbers(argument, &old_numbers).filter(|was| short_digest(was) == stored_digest)?;
    Some(Entry { set: replace_numbers(&was, entry.set.as_object()?)?, was: Some(was), ..entry.clone() })
}

fn short_digest(argument: &Value) -> Value {
    Value::from(&digest(argument)[..DIGEST_DIGITS])
}

/// Returns the numbers of `new` that differ from those of `old`, by their index.
fn list_changed_numbers(old: &str, new: &str) -> Map<String, Value> {
    let mut numbers = Map::new();
    let pairs = split_into_numbers_and_text(old).into_iter().zip(split_into_numbers_and_text(new));
    for (index, (old, new)) in pairs.enumerate() {
        if old != new && is_number(new) {
            numbers.insert(index.to_string(), String::from_utf8_lossy(new).into());
        }
    }
    numbers
}

fn replace_numbers(argument: &Value, numbers: &Map<String, Value>) -> Option<Value> {
    let mut segments = split_into_numbers_and_text(argument.as_str()?);
    for (index, number) in numbers {
        let (segment, number) = (segments.get_mut(index.parse::<usize>().ok()?)?, number.as_str()?.as_bytes());
        if !is_number(segment) || !is_number(number) {
            return None;
        }
        *segment = number;
    }
    String::from_utf8(segments.concat()).ok().map(Value::from)
}

fn split_into_numbers_and_text(word: &str) -> Vec<&[u8]> {
    word.as_bytes().chunk_by(|byte, next| is_number(&[*byte]) == is_number(&[*next])).collect()
}

fn is_number(segment: &[u8]) -> bool {
    segment.iter().all(|byte| byte.is_ascii_digit() || *byte == b'.')
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_mark_restores_an_argument_without_holding_it() {
        let script = |seconds: &str, password: &str| json!(format!("timeout {seconds} redis-cli -a {password} ping"));
        let key = Key::directive("redis", "readinessProbe.exec.command.2");
        let entry = Entry { set: script("10", "hunter2"), was: Some(script("0.5", "hunter2")), ..Entry::awaited() };
        let short = shorten_for_mark(&key, &entry).unwrap();
        assert!(!json!(short).to_string().contains("hunter"));
        for seconds in ["10", "0.5"] {
            assert_eq!(expand_from_mark(&script(seconds, "hunter2"), &short).as_ref(), Some(&entry));
        }
        assert_eq!(expand_from_mark(&script("10", "hunter3"), &short), None);
    }
}
