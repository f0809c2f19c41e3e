//! The assumptions that fill in facts that can't be proved. They are always reported, and never lead to a denial.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;

use super::unknown_fact::UnknownFact;

/// A statement that is true for nearly every Redis workload but that no manifest proves, such as "a password is one
/// word".
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ModelAssumption {
    PasswordIsOneWord,
    AddressIsOneWord,
    UndeclaredVariableIsUnset,
    NewestVersion,
    UnnamedDirectiveIsUnset,
    FirstStart,
    RestoreKeepsConfig,
    SymlinkIsCopy,
}

impl ModelAssumption {
    /// Returns the clause that follows "assuming that" in a message.
    pub(crate) fn clause_for_messages(self) -> &'static str {
        match self {
            Self::PasswordIsOneWord => "a password is one word",
            Self::AddressIsOneWord => "an address is one word",
            Self::UndeclaredVariableIsUnset => "undeclared variables are unset",
            Self::NewestVersion => "options are read as in the newest version",
            Self::UnnamedDirectiveIsUnset => "no script sets a directive without naming it",
            Self::FirstStart => "the volume holds no older configuration",
            Self::RestoreKeepsConfig => "a restore changes no configuration",
            Self::SymlinkIsCopy => "a link reads like a copy of its file",
        }
    }
}

/// Joins the distinct assumptions into the text `assuming that … and …`.
pub(crate) fn format_assuming_that_phrase<'a>(assumptions: impl IntoIterator<Item = &'a ModelAssumption>) -> String {
    let distinct: BTreeSet<&ModelAssumption> = assumptions.into_iter().collect();
    let descriptions: Vec<&str> = distinct.into_iter().map(|assumption| assumption.clause_for_messages()).collect();
    format!("assuming that {}", descriptions.join(" and "))
}

/// A fact of the model that is known only if assumptions are made.
#[derive(Debug, Clone)]
pub(crate) struct AssumedFact {
    /// The fact's name and missing input, as the model reports them when no assumptions are made.
    pub(crate) unknown: UnknownFact,
    pub(crate) assumptions: Vec<ModelAssumption>,
}

/// Records the assumptions used while one model is read. The default tracker allows none. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct AssumptionTracker(Option<Rc<TrackerState>>);

#[derive(Debug, Default)]
struct TrackerState {
    used: RefCell<BTreeSet<ModelAssumption>>,
    allows_link: bool,
    has_met_link: Cell<bool>,
}

impl AssumptionTracker {
    /// Returns a tracker that allows every assumption, except that a symbolic link reads like a copy of its target.
    pub(crate) fn allowing_all_but_symlink_assumption() -> Self {
        Self(Some(Rc::default()))
    }

    /// Returns a tracker that allows every assumption, including that a symbolic link reads like a copy of its target.
    pub(crate) fn allowing_all_assumptions() -> Self {
        Self(Some(Rc::new(TrackerState { allows_link: true, ..TrackerState::default() })))
    }

    /// Records that a script creates a symbolic link. Returns true if the link may be treated as a copy of its target.
    pub(crate) fn record_symlink_and_try_to_assume_it_is_copy(&self) -> bool {
        let Some(record) = &self.0 else { return false };
        record.has_met_link.set(true);
        record.allows_link && self.try_record_assumption_if_allowed(ModelAssumption::SymlinkIsCopy)
    }

    pub(crate) fn has_encountered_symlink(&self) -> bool {
        self.0.as_ref().is_some_and(|record| record.has_met_link.get())
    }

    /// Records the use of an assumption. Returns false, and records nothing, if assumptions are not allowed.
    pub(crate) fn try_record_assumption_if_allowed(&self, assumption: ModelAssumption) -> bool {
        let Some(record) = &self.0 else { return false };
        record.used.borrow_mut().insert(assumption);
        true
    }

    pub(crate) fn allows_assumptions(&self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn list_used_assumptions(&self) -> Vec<ModelAssumption> {
        self.0.as_ref().map_or_else(Vec::new, |record| record.used.borrow().iter().copied().collect())
    }
}

/// Returns true if the name of an environment variable or of its Secret key suggests a credential, as `REDIS_PASSWORD`
/// does, and neither name suggests configuration, as `EXTRA_FLAGS` does.
pub(crate) fn looks_like_credential_variable(variable_name: &str, secret_key: &str) -> bool {
    (name_suggests_credential(variable_name) || name_suggests_credential(secret_key))
        && !name_suggests_config_or_flags(variable_name)
        && !name_suggests_config_or_flags(secret_key)
}

/// Returns true if the name of a variable, key or file suggests a password or another credential.
pub(crate) fn name_suggests_credential(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let last =
        name.rsplit(|letter: char| !letter.is_ascii_alphabetic()).find(|word| !word.is_empty()).unwrap_or_default();
    let ends = ["pass", "pw", "pwd", "auth", "secret", "token", "key", "user", "username"];
    !name_suggests_config_or_flags(&name) && (name.contains("passw") || ends.iter().any(|end| last.ends_with(end)))
}

fn name_suggests_config_or_flags(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let mut words = name.split(|letter: char| !letter.is_ascii_alphabetic());
    words.any(|word| word.starts_with("conf") || matches!(word, "args" | "flags" | "opts" | "options" | "extra"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_credential_names_from_configuration_names() {
        for name in ["REDIS_PASSWORD", "default-password", "REQUIREPASS", "AUTH", "redis-key", "SECRET_2", "REDIS_PWD"]
        {
            assert!(name_suggests_credential(name), "{name}");
        }
        for name in ["EXTRA", "AUTH_ARGS", "PASSWORD_FLAGS", "password.conf", "k", "KEYS_LIMIT", ""] {
            assert!(!name_suggests_credential(name), "{name}");
        }
    }
}
