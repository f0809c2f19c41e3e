//! How owned directives are stored in an object: words in `args`, options in an inline script, words of an
//! environment variable, lines of the overlay, or lines of a ConfigMap. Any set can be added; each can be recognised,
//! removed, restored from the stored object, and rewritten.

mod args;
pub(crate) mod config_map;
pub(crate) mod delivered;
pub(crate) mod directive;
mod env;
mod list;
pub(crate) mod overlay;
pub(crate) mod path;
pub(crate) mod put;
mod script;
pub(crate) mod tail;
#[cfg(test)]
mod tests;
