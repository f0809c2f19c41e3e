//! Pure functions that simulate the commands and expansions of a shell. A result is known only if dash, busybox, and
//! bash with coreutils all agree on it; any other result is unknown.

pub(crate) mod arithmetic;
pub(crate) mod condition;
pub(crate) mod echo;
mod escape;
pub(crate) mod filtered;
pub(crate) mod filters;
mod lines;
pub(crate) mod pattern;
pub(crate) mod printf;
pub(crate) mod read_fields;
mod regex;
pub(crate) mod sed;
pub(crate) mod split;
pub(crate) mod symbols;
pub(crate) mod test;
mod truth;
pub(crate) mod unseen;

#[cfg(test)]
mod oracle;
