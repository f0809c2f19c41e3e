//! The name and value of a Redis directive that Plimsoll writes into an object.

use crate::redis::DEFAULT_SAVE_OPTIONS;
use crate::rules::SAVE;

/// A directive's name and value, both in the syntax of redis.conf.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Directive<'a> {
    pub(crate) name: &'a str,
    pub(crate) value: &'a str,
}

/// The default save points, which go with the first argument of a Redis that may be older than 6.2.
pub(crate) const DEFAULT_SAVE_POINTS: Directive = Directive { name: SAVE, value: DEFAULT_SAVE_OPTIONS };
