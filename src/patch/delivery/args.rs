//! Stores owned directives in a container's `args`: the option, then each word of its value. If an option is repeated,
//! Redis uses the last occurrence.
//!
//! `args` replace an image's default command. If the image needs that command, Plimsoll writes the command before the
//! first directive, records it as `was` in the mark, and removes it with the last directive.

use std::ops::Range;

use serde_json::{Value, json};

use super::directive::Directive;
use crate::kubernetes::{Pointer, array_at};
use crate::patch::edit::{self, TreeError};
use crate::redis::{
    arguments_may_set_directive, format_directive_as_command_line_arguments, is_buffer_limit_with_client_class,
};

/// Writes the image's default `command` into `args`, if the container has neither `command` nor `args`.
pub(crate) fn write_image_command_to_args_if_unset(
    object: &mut Value,
    container: &Pointer,
    command: Option<&Value>,
) -> Result<(), TreeError> {
    match command {
        Some(command) if runs_image_default_command(object, container) => {
            edit::set(object, &container.key("args"), command.clone()).map(drop)
        }
        _ => Ok(()),
    }
}

/// Returns true if the container has neither `command` nor `args`, and so runs its image's default command.
pub(crate) fn runs_image_default_command(object: &Value, container: &Pointer) -> bool {
    container
        .find(object)
        .is_some_and(|container| array_at(container, "/command").is_empty() && array_at(container, "/args").is_empty())
}

/// Appends a directive to the container's `args`, and creates the list if it is missing.
pub(crate) fn append_directive(object: &mut Value, container: &Pointer, directive: Directive) -> Result<(), TreeError> {
    let args = container.key("args");
    let words = format_directive_as_command_line_arguments(directive.name, directive.value);
    if !args.find(object).is_some_and(Value::is_array) {
        return edit::set(object, &args, json!(words)).map(drop);
    }
    for word in words {
        edit::set(object, &args.key("-"), Value::from(word))?;
    }
    Ok(())
}

/// Returns the index in `args` at which the directive's last occurrence starts; `None` if the directive is absent.
pub(crate) fn find_directive_index(object: &Value, container: &Pointer, directive: Directive) -> Option<usize> {
    find_directive_range(read_args(object, container)?, directive).map(|range| range.start)
}

/// Returns true if `args` have the option `--<name>`, whether Plimsoll or the user wrote it.
pub(crate) fn has_option_named(object: &Value, container: &Pointer, directive_name: &str) -> bool {
    let words = read_args(object, container).unwrap_or_default();
    if is_buffer_limit_with_client_class(directive_name) {
        return arguments_may_set_directive(
            words.iter().filter_map(Value::as_str).flat_map(str::split_whitespace),
            directive_name,
        );
    }
    let option = format!("--{directive_name}");
    words.iter().any(|word| starts_with_option(word, &option))
}

/// Returns true if `word` starts with the whole option name: `--maxmemory-policy` does not match `--maxmemory`.
fn starts_with_option(word: &Value, option: &str) -> bool {
    let word = word.as_str().unwrap_or_default().trim_start().to_lowercase();
    let rest = word.strip_prefix(option);
    rest.is_some_and(|rest| !rest.starts_with(|letter: char| letter == '-' || letter.is_alphanumeric()))
}

/// Removes a directive from `args`. Also removes `args` if the list is then empty, or contains only the `image_command`
/// that Plimsoll wrote.
pub(crate) fn remove_directive(
    object: &mut Value,
    container: &Pointer,
    directive: Directive,
    image_command: Option<&Value>,
) {
    let args = container.key("args");
    let Some(words) = object.pointer_mut(args.as_str()).and_then(Value::as_array_mut) else { return };
    let Some(range) = find_directive_range(words, directive) else { return };
    words.drain(range);
    if words.is_empty() || image_command.and_then(Value::as_array) == Some(&*words) {
        edit::remove(object, &args);
    }
}

/// Changes the value of an existing directive.
pub(crate) fn set_directive_value(object: &mut Value, container: &Pointer, directive: Directive, new_value: &str) {
    let words = object.pointer_mut(container.key("args").as_str()).and_then(Value::as_array_mut);
    if let Some(words) = words
        && let Some(range) = find_directive_range(words, directive)
    {
        words.splice(
            range,
            format_directive_as_command_line_arguments(directive.name, new_value).into_iter().map(Value::from),
        );
    }
}

fn read_args<'a>(object: &'a Value, container: &Pointer) -> Option<&'a [Value]> {
    Some(container.key("args").find(object)?.as_array()?.as_slice())
}

fn find_directive_range(words: &[Value], directive: Directive) -> Option<Range<usize>> {
    let directive_words = format_directive_as_command_line_arguments(directive.name, directive.value);
    let start = words.windows(directive_words.len()).rposition(|window| window == directive_words.as_slice())?;
    Some(start..start + directive_words.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_does_not_match_a_longer_option_name() {
        let at = Pointer::new("/c");
        let object = json!({"c": {"args": ["--maxmemory-policy", "allkeys-lru"]}});
        assert!(!has_option_named(&object, &at, "maxmemory"));
        assert!(has_option_named(&object, &at, "maxmemory-policy"));
        let object = json!({"c": {"args": ["--MaxMemory 1gb"]}});
        assert!(has_option_named(&object, &at, "maxmemory"));
    }
}
