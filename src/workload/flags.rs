//! Which servers take directives from a variable, which their entrypoint appends to the command line.

use super::flavours::variable::FlagsVariable;
use super::flavours::{flags_variable, role_of_script};
use super::start::Startup;

/// Whether directives reach the server through what its start script reads.
pub(crate) fn is_scripted(start: &Startup) -> bool {
    start.process.scripted && find_variable(start).is_none()
}

/// The variable that takes directives: that of the entrypoint, unless there are `args` that come behind it, or that nobody
/// has used it beside.
pub(crate) fn find_variable(start: &Startup) -> Option<FlagsVariable> {
    let variable = flags_variable(start.container, &start.process)?;
    let last = start.process.argv.last();
    let has_args = last.is_some_and(|last| last != "/run.sh" && role_of_script(last).is_none());
    let wins = variable.is_last && start.environment.may_hold(variable.name);
    (!has_args || wins).then_some(variable)
}
