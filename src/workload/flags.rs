//! Decides whether a server takes directives from an environment variable that its entrypoint appends to the command
//! line.

use super::flavours::variable::FlagsVariable;
use super::flavours::{flags_variable, role_of_script};
use super::start::Startup;

/// Returns true if directives must reach the server through its start script, because no flags variable applies.
pub(crate) fn is_scripted(start: &Startup) -> bool {
    start.process.scripted && find_variable(start).is_none()
}

/// Returns the entrypoint's flags variable, if directives should be added there. If the container has arguments, the
/// variable is used only if it comes after them and may already be set.
pub(crate) fn find_variable(start: &Startup) -> Option<FlagsVariable> {
    let variable = flags_variable(start.container, &start.process)?;
    let last = start.process.argv.last();
    let has_args = last.is_some_and(|last| last != "/run.sh" && role_of_script(last).is_none());
    let wins = variable.is_last && start.environment.may_hold(variable.name);
    (!has_args || wins).then_some(variable)
}
