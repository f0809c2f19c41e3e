//! Redacts passwords from JSON and from quoted lines of manifests and redis.conf. A value that may or may not be a
//! password is hidden. `words.rs` lists the names and options that indicate a password.

mod lists;
mod object;
mod probe;
mod references;
mod renames;
mod secret_names;
mod source_line;
mod words;

use serde::Serialize;
use serde_json::Value;

pub(crate) use self::lists::contains_no_literal_password;
pub(crate) use self::secret_names::{
    is_template_line_without_literal_secret, unredact_secret_names_paths_and_variables,
};
pub(crate) use self::source_line::{ELLIPSIS, find_offset_of_trailing_yaml_key, find_password_free_prefix};
pub(crate) use self::words::may_hold_secret;
pub(crate) use self::words::{HIDDEN, is_secret_directive};

/// JSON in which everything that looks like a password is replaced. The structure is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub(crate) struct Redacted(Value);

impl Redacted {
    /// Redacts a Kubernetes object, or any part of an object.
    #[must_use]
    pub(crate) fn object(object: &Value) -> Self {
        Self(object::redact_secrets_in_json(object))
    }

    /// Redacts a container's probe. Variables such as `$REDIS_PASSWORD` are kept, because they only refer to a
    /// password.
    #[must_use]
    pub(crate) fn probe(declared: &Value) -> Self {
        Self(probe::redact_probe_passwords_and_header_values(declared))
    }

    /// Returns a reference to the redacted JSON.
    #[must_use]
    pub(crate) fn value(&self) -> &Value {
        &self.0
    }

    /// Returns the redacted JSON.
    #[must_use]
    pub(crate) fn into_value(self) -> Value {
        self.0
    }
}
