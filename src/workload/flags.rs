//! Decides whether a server takes directives from an environment variable that its entrypoint appends to the command
//! line.

use super::flavours::variable::FlagsVariable;
use super::flavours::{
    entrypoint_passes_options_to_server, find_extra_flags_env_variable, role_started_by_image_script,
};
use super::start::Startup;
use crate::kubernetes::{array_at, text_at};

/// Returns true if a script starts the server, and no environment variable such as `REDIS_EXTRA_FLAGS` can pass
/// directives to it.
pub(crate) fn is_started_by_script_without_flags_variable(start: &Startup) -> bool {
    start.process.is_scripted && find_flags_variable_for_delivery(start).is_none()
}

/// Returns the environment variable, such as `REDIS_EXTRA_FLAGS`, to which directives should be added; `None` if the
/// image has none. Also `None` if the container passes arguments to the server, unless the variable overrides those
/// arguments and may already be set.
pub(crate) fn find_flags_variable_for_delivery(start: &Startup) -> Option<FlagsVariable> {
    let variable = find_extra_flags_env_variable(start.container, &start.process)?;
    let last = start.process.argv.last();
    let has_args = last.is_some_and(|last| last != "/run.sh" && role_started_by_image_script(last).is_none());
    let wins = variable.follows_manifest_args && start.environment.may_declare_variable(variable.name);
    (!has_args || wins).then_some(variable)
}

/// Returns true if `valueFrom` or `envFrom` may set the variable. An entry in `env` would hide that value.
pub(crate) fn is_variable_from_elsewhere(start: &Startup, name: &str) -> bool {
    match array_at(start.container, "/env").iter().rfind(|entry| text_at(entry, "/name") == name) {
        Some(entry) => entry.get("valueFrom").is_some_and(|from| !from.is_null()),
        None => start.environment.may_declare_variable(name),
    }
}

/// Returns the name of a flags variable that Plimsoll must not write, if the server also takes options from `args`,
/// before those of the variable. That is `VALKEY_EXTRA_FLAGS` of the official image.
pub(crate) fn find_later_flags_from_elsewhere(start: &Startup) -> Option<&'static str> {
    let variable = find_flags_variable_for_delivery(start).filter(|variable| variable.follows_manifest_args)?;
    let takes_args = entrypoint_passes_options_to_server(text_at(start.container, "/image"));
    (takes_args && is_variable_from_elsewhere(start, variable.name)).then_some(variable.name)
}
