//! Redacts passwords from JSON and from quoted lines of manifests and redis.conf. A value that may or may not be a
//! password is hidden. `words.rs` lists the names and options that indicate a password, and `uses.rs` follows
//! variables to such places.

mod lists;
mod object;
mod probe;
mod references;
mod renames;
mod secret_names;
mod source_line;
mod uses;
mod words;

use serde::Serialize;
use serde_json::Value;

pub(crate) use self::probe::probe_argument_may_hold_password;
pub(crate) use self::secret_names::is_template_line_without_literal_secret;
pub(crate) use self::source_line::{ELLIPSIS, find_offset_of_trailing_yaml_key, find_password_free_prefix};
pub(crate) use self::uses::Passwords;
pub(crate) use self::words::{HIDDEN, is_secret_directive};

/// JSON in which everything that looks like a password is replaced. The structure is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub(crate) struct Redacted(Value);

impl Redacted {
    /// Redacts a Kubernetes object, or any part of an object.
    #[must_use]
    pub(crate) fn object(object: &Value) -> Self {
        Self::with(&Passwords::default(), object)
    }

    /// Redacts an object, and also hides `known`, the passwords that other objects or the model have shown.
    #[must_use]
    pub(crate) fn with(known: &Passwords, object: &Value) -> Self {
        let mut shown = object::redact_secrets_in_json(object);
        secret_names::unredact_secret_names_paths_and_variables(object, &mut shown);
        hide_by_use(known, object, &mut shown);
        Self(shown)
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

/// Returns true if a copy of `value` may give a password away. An output that must be applied as it is leaves such a
/// value out, because a redacted copy would do harm.
pub(crate) fn may_hold_password(known: &Passwords, value: &Value) -> bool {
    if !value.is_array() {
        return Redacted::with(known, value).0 != *value;
    }
    let mut shown = value.clone();
    hide_by_use(known, value, &mut shown);
    shown != *value || !lists::contains_no_literal_password(value)
}

fn hide_by_use(known: &Passwords, object: &Value, shown: &mut Value) {
    let mut own = Passwords::default();
    own.add_objects([object]);
    own.hide_in(shown);
    known.hide_in(shown);
}
