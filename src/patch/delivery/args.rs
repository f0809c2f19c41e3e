//! Owned directives as words in a container's `args`: the option, then each word of its value. Of several the last one
//! wins.
//!
//! `args` replace an image's default command. Where an image needs that command, it is written before the first directive,
//! recorded as `was` in the mark, and taken out with the last directive.

use std::ops::Range;

use serde_json::{Value, json};

use super::directive::Directive;
use crate::kubernetes::{Pointer, list};
use crate::patch::edit::{self, TreeError};
use crate::redis::{has_option, is_buffer_limit, to_arguments};

/// Writes the image's default command into a container without `command` and `args`.
pub(crate) fn start_with(object: &mut Value, container: &Pointer, command: Option<&Value>) -> Result<(), TreeError> {
    match command {
        Some(command) if is_bare(object, container) => {
            edit::set(object, &container.key("args"), command.clone()).map(drop)
        }
        _ => Ok(()),
    }
}

/// Whether a container runs its image's default command.
pub(crate) fn is_bare(object: &Value, container: &Pointer) -> bool {
    container
        .find(object)
        .is_some_and(|container| list(container, "/command").is_empty() && list(container, "/args").is_empty())
}

/// Puts a directive behind all other words.
pub(crate) fn append(object: &mut Value, container: &Pointer, directive: Directive) -> Result<(), TreeError> {
    let args = container.key("args");
    let words = to_arguments(directive.name, directive.value);
    if !args.find(object).is_some_and(Value::is_array) {
        return edit::set(object, &args, json!(words)).map(drop);
    }
    for word in words {
        edit::set(object, &args.key("-"), Value::from(word))?;
    }
    Ok(())
}

/// The index of a directive's first word; the last if there are several.
pub(crate) fn position(object: &Value, container: &Pointer, directive: Directive) -> Option<usize> {
    find_words(read_args(object, container)?, directive).map(|range| range.start)
}

/// Whether there is an option of this name, whoever wrote it.
pub(crate) fn is_occupied(object: &Value, container: &Pointer, name: &str) -> bool {
    let words = read_args(object, container).unwrap_or_default();
    if is_buffer_limit(name) {
        return has_option(words.iter().filter_map(Value::as_str).flat_map(str::split_whitespace), name);
    }
    let option = format!("--{name}");
    words.iter().any(|word| is_option(word, &option))
}

/// Whether a word begins with an option, and with no longer one.
fn is_option(word: &Value, option: &str) -> bool {
    let word = word.as_str().unwrap_or_default().trim_start().to_lowercase();
    let rest = word.strip_prefix(option);
    rest.is_some_and(|rest| !rest.starts_with(|letter: char| letter == '-' || letter.is_alphanumeric()))
}

/// Takes the words of a directive out, and `args` where nothing is left but the image's `command` that we wrote.
pub(crate) fn take_out(object: &mut Value, container: &Pointer, directive: Directive, command: Option<&Value>) {
    let args = container.key("args");
    let Some(list) = object.pointer_mut(args.as_str()).and_then(Value::as_array_mut) else { return };
    let Some(range) = find_words(list, directive) else { return };
    list.drain(range);
    if list.is_empty() || command.and_then(Value::as_array) == Some(&*list) {
        edit::remove(object, &args);
    }
}

/// Changes the value of an existing directive.
pub(crate) fn rewrite(object: &mut Value, container: &Pointer, directive: Directive, wanted: &str) {
    let list = object.pointer_mut(container.key("args").as_str()).and_then(Value::as_array_mut);
    if let Some(list) = list
        && let Some(range) = find_words(list, directive)
    {
        list.splice(range, to_arguments(directive.name, wanted).into_iter().map(Value::from));
    }
}

fn read_args<'a>(object: &'a Value, container: &Pointer) -> Option<&'a [Value]> {
    Some(container.key("args").find(object)?.as_array()?.as_slice())
}

fn find_words(words: &[Value], directive: Directive) -> Option<Range<usize>> {
    let wanted = to_arguments(directive.name, directive.value);
    let start = words.windows(wanted.len()).rposition(|some| some == wanted.as_slice())?;
    Some(start..start + wanted.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_is_distinguished_from_one_whose_name_is_longer() {
        let at = Pointer::new("/c");
        let object = json!({"c": {"args": ["--maxmemory-policy", "allkeys-lru"]}});
        assert!(!is_occupied(&object, &at, "maxmemory"));
        assert!(is_occupied(&object, &at, "maxmemory-policy"));
        let object = json!({"c": {"args": ["--MaxMemory 1gb"]}});
        assert!(is_occupied(&object, &at, "maxmemory"));
    }
}
