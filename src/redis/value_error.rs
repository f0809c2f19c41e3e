//! The error for an invalid value of a directive.

use std::borrow::Cow;

/// The error for an invalid value of a directive. It describes the expected value and never quotes the actual value,
/// which may be a password.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ValueError(Cow<'static, str>);

impl ValueError {
    pub(super) fn new(expected_value_message: impl Into<Cow<'static, str>>) -> Self {
        Self(expected_value_message.into())
    }
}
