//! Why a server does not take the value of a directive.

use std::borrow::Cow;

/// Why a server does not take the value of a directive. It says what is expected, never what was found: that may be a
/// password.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ValueError(Cow<'static, str>);

impl ValueError {
    pub(super) fn new(expected: impl Into<Cow<'static, str>>) -> Self {
        Self(expected.into())
    }
}
