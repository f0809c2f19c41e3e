//! Lines that an operator sends to running servers by `CONFIG SET`, in order, until one is refused.

use serde_json::Value;

use super::component::CONTAINER;
use super::draft::Draft;
use crate::kubernetes::{Pointer, plain};
use crate::redis::{HIDDEN, Server, SetAnswer, config_set, directive_name, is_secret_directive, split_buffer_limits};

/// Lines of one list that are read. No real resource has as many.
pub(super) const MAX_LINES: usize = 512;

/// One `CONFIG SET`.
pub(super) struct LiveLine {
    pub(super) name: String,
    pub(super) value: String,
    /// The item of the resource's list.
    pub(super) field: String,
}

/// The line at which the operator stops.
pub(super) struct Refusal {
    pub(super) field: String,
    pub(super) reason: &'static str,
}

/// Applies lines to a server, and returns the first that it refuses. A line whose answer depends on the version is skipped.
pub(super) fn apply(draft: &mut Draft, lines: &[LiveLine]) -> Option<Refusal> {
    let server = Server::of_image(&draft.get(&format!("{CONTAINER}/image")).map(plain).unwrap_or_default());
    let takes_options = takes_options(draft);
    for line in lines {
        let words = match config_set(&server, &line.name, &line.value) {
            SetAnswer::Accepted(words) => words,
            SetAnswer::Unsure => continue,
            SetAnswer::Refused(reason) => return Some(Refusal { field: line.field.clone(), reason }),
        };
        let name = line.name.to_ascii_lowercase();
        if !takes_options {
            let name = directive_name(&name).to_owned();
            let value = if is_secret_directive(&name) { HIDDEN.to_owned() } else { words.join(" ") };
            for (name, value) in split_buffer_limits(&name, &words) {
                draft.facts.set_later.push((name.to_owned(), value, Pointer::new(&line.field)));
            }
            draft.facts.set_later.push((name, value, Pointer::new(&line.field)));
            continue;
        }
        let args = format!("{CONTAINER}/args");
        draft.push_from(&args, format!("--{name}"), &line.field);
        for word in words {
            // The kubelet would expand `$(NAME)` in an argument.
            draft.push_from(&args, word.replace("$(", "$$("), &line.field);
        }
    }
    None
}

/// True if the command is the server itself, so that `args` reach it.
pub(super) fn takes_options(draft: &Draft) -> bool {
    let program = draft.get(&format!("{CONTAINER}/command/0")).and_then(Value::as_str);
    program.is_some_and(|program| program.ends_with("-server"))
}
