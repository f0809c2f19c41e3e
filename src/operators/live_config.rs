//! Simulates the directives that an operator sends to running servers with `CONFIG SET`, in order, until one is
//! refused.

use serde_json::Value;

use super::component::CONTAINER;
use super::draft::ComponentDraft;
use crate::kubernetes::{Pointer, scalar_to_string};
use crate::redis::{
    ConfigSetReply, HIDDEN, Server, directive_name, is_secret_directive,
    list_replica_and_pubsub_limit_names_and_values, predict_config_set,
};

/// The maximum number of lines that are read from one list of directives. No real resource has that many.
pub(super) const MAX_LINES: usize = 512;

/// One directive that the operator sends with `CONFIG SET`.
pub(super) struct ConfigSetLine {
    pub(super) name: String,
    pub(super) value: String,
    /// The JSON pointer to the list item in the resource that contains this directive.
    pub(super) field: String,
}

/// The first line that `CONFIG SET` refuses, after which the operator sends no more lines.
pub(super) struct RefusedConfigSet {
    pub(super) field: String,
    pub(super) reason: &'static str,
}

/// Applies `lines` to the component's server as `CONFIG SET` would, and stops at the first line that the server
/// refuses. Returns that line; `None` if none is refused. A line is skipped if its acceptance depends on the server
/// version.
pub(super) fn apply_config_set_lines_and_return_first_refused(
    draft: &mut ComponentDraft,
    lines: &[ConfigSetLine],
) -> Option<RefusedConfigSet> {
    let server =
        Server::of_image(&draft.value_at(&format!("{CONTAINER}/image")).map(scalar_to_string).unwrap_or_default());
    let takes_options = is_command_the_server_binary(draft);
    for line in lines {
        let words = match predict_config_set(&server, &line.name, &line.value) {
            ConfigSetReply::Accepted(words) => words,
            ConfigSetReply::Unsure => continue,
            ConfigSetReply::Refused(reason) => return Some(RefusedConfigSet { field: line.field.clone(), reason }),
        };
        let name = line.name.to_ascii_lowercase();
        if !takes_options {
            let name = directive_name(&name).to_owned();
            let value = if is_secret_directive(&name) { HIDDEN.to_owned() } else { words.join(" ") };
            for (name, value) in list_replica_and_pubsub_limit_names_and_values(&name, &words) {
                draft.facts.directives_set_at_runtime.push((name.to_owned(), value, Pointer::new(&line.field)));
            }
            draft.facts.directives_set_at_runtime.push((name, value, Pointer::new(&line.field)));
            continue;
        }
        let args = format!("{CONTAINER}/args");
        draft.push_item_derived_from_field(&args, format!("--{name}"), &line.field);
        for word in words {
            // Escape `$(`, since the kubelet would expand `$(NAME)` in an argument.
            draft.push_item_derived_from_field(&args, word.replace("$(", "$$("), &line.field);
        }
    }
    None
}

/// Returns true if the container's command is the server binary itself, so that `args` reach the server.
pub(super) fn is_command_the_server_binary(draft: &ComponentDraft) -> bool {
    let program = draft.value_at(&format!("{CONTAINER}/command/0")).and_then(Value::as_str);
    program.is_some_and(|program| program.ends_with("-server"))
}
