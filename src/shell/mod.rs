//! The shell interpreter, which runs a container's scripts on strings that may be partly unknown.
//!
//! The entry point is [`Invocation::interpret`]. The interpreter reads files and variables through a [`World`], and
//! does not depend on Kubernetes types.

mod dialect;
mod invocation;
mod join;
mod outline;
mod parse;
mod run;
mod syntax;
#[cfg(test)]
mod testing;
mod text;
mod tools;

pub(crate) use self::dialect::Dialect;
pub(crate) use self::invocation::{Effects, Invocation, RunMode};
pub(crate) use self::outline::{Link, Stmt, outline};
pub(crate) use self::parse::find_commands;
pub(crate) use self::run::clients::{WITH_VALUE as CLIENT_OPTIONS_WITH_VALUE, is_unrelated};
pub(crate) use self::run::content::Content;
pub(crate) use self::run::files::Files;
pub(crate) use self::run::names::{base_name, is_server, mentions_server};
pub(crate) use self::run::paths::normalise;
pub(crate) use self::run::searching::ANY_FILE;
pub(crate) use self::run::shared::Shared;
pub(crate) use self::run::start::{After, Outcome, SEVERAL_SERVERS, Start};
pub(crate) use self::run::world::{AtPath, Known, World};
pub(crate) use self::run::wrappers::is_wrapper;
pub(crate) use self::syntax::Word;
pub(crate) use self::text::{Piece, Shape, Text, Unknown};
pub(crate) use self::tools::pattern::{Fragment, Pattern};
