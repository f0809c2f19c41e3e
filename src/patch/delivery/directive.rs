//! The name and value of a Redis directive that Plimsoll writes into an object.

/// A directive's name and value, both in the syntax of redis.conf.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Directive<'a> {
    pub(crate) name: &'a str,
    pub(crate) value: &'a str,
}
