//! Stores owned Redis directives in an object: as words in `args`, options in an inline script, words of an environment
//! variable, lines of the overlay (a configuration file that Plimsoll mounts), or lines of a ConfigMap. Any set of
//! directives can be added. Each directive can be recognised, removed, restored from the stored object, and rewritten.

mod args;
pub(crate) mod config_map;
pub(crate) mod delivered;
pub(crate) mod directive;
pub(super) mod env;
mod list;
pub(crate) mod overlay;
pub(crate) mod path;
pub(crate) mod put;
mod script;
pub(crate) mod tail;
#[cfg(test)]
mod tests;
