//! The shell interpreter, which runs a container's scripts on strings that may be partly unknown.
//!
//! The entry point is [`ContainerCommand::interpret`]. The interpreter reads files and variables through a
//! [`ContainerAtStartup`], and does not depend on Kubernetes types.

mod dialect;
mod invocation;
mod join;
mod outline;
mod parse;
mod probe;
mod run;
mod syntax;
#[cfg(test)]
mod testing;
mod text;
mod tools;

pub(crate) use self::dialect::Dialect;
pub(crate) use self::invocation::{CommandEffects, ContainerCommand, RunMode};
pub(crate) use self::outline::{ControlOperator, ScriptCommand, list_script_commands};
pub(crate) use self::parse::find_byte_ranges_of_matching_commands;
pub(crate) use self::probe::{ClientFailure, ProbeVariable, ProbedContainer};
pub(crate) use self::run::clients::{
    REDIS_CLI_OPTIONS_WITH_VALUE as CLIENT_OPTIONS_WITH_VALUE, sets_one_directive_that_no_rule_reads,
};
pub(crate) use self::run::content::FileContent;
pub(crate) use self::run::files::ContainerFiles;
pub(crate) use self::run::names::{base_name, is_server_or_sentinel_program_name, mentions_server_program};
pub(crate) use self::run::paths::normalise_path;
pub(crate) use self::run::searching::ANY_FILE;
pub(crate) use self::run::shared::CopyOnWrite;
pub(crate) use self::run::start::{AfterServerStart, SEVERAL_SERVERS, ScriptOutcome, ServerStart};
pub(crate) use self::run::world::{ContainerAtStartup, ImageCommandBehaviour, PathEntry};
pub(crate) use self::run::wrappers::is_program_that_wraps_another_command;
pub(crate) use self::syntax::ShellWord;
pub(crate) use self::text::{PartialText, TextPiece, TextShape, UnknownPiece};
pub(crate) use self::tools::pattern::{ExpandedWordPart, Pattern};
