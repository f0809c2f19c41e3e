//! Loads a set of policies from a shipped profile, from files, or from the objects of a cluster.

use serde_json::Value;

use super::api::exception as exception_api;
use super::api::load;
use super::api::schema::EXCEPTION;
use super::defaults::Defaults;
use super::exception::Exception;
use super::model::Policy;
use super::ruleset_source::RulesetSource;
use super::set::Policies;
use crate::kubernetes::ObjectRef;
use crate::rules::Ruleset;
use crate::yaml::{Diagnostic, Diagnostics};

/// A policy or exception that can't be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refused {
    /// The object.
    pub object: ObjectRef,
    /// What is wrong with it: at least one.
    pub diagnostics: Vec<Diagnostic>,
}

impl Policies {
    /// A shipped profile: `baseline`, `production`, `cache`, `resilient` or `bounded`.
    ///
    /// # Errors
    /// When there is no profile of that name; the text lists them.
    pub fn profile(name: &str) -> Result<Self, Diagnostics> {
        Self::pinned_profile(name, None)
    }

    /// Loads a shipped profile, pinned to a ruleset if one is given.
    pub(crate) fn pinned_profile(name: &str, ruleset: Option<Ruleset>) -> Result<Self, Diagnostics> {
        Ok(Self::over(load::profile(name, ruleset)?))
    }

    /// Policies and exceptions from files: each is a name to quote and its text (YAML, several documents allowed). Where
    /// no policy matches, `baseline` holds.
    ///
    /// # Errors
    /// With every error, each with file and line; also where two policies have the same priority.
    pub fn parse(files: &[(String, String)]) -> Result<Self, Diagnostics> {
        Self::parse_over(&Defaults::default(), files)
    }

    /// Reads the same files for an installation with these settings.
    pub(crate) fn parse_over(defaults: &Defaults, files: &[(String, String)]) -> Result<Self, Diagnostics> {
        let loaded = super::api::files::read_policies(defaults, files)?;
        Self::of_files(defaults, loaded.policies, loaded.exceptions)
    }

    pub(crate) fn of_files(
        defaults: &Defaults,
        policies: Vec<Policy>,
        exceptions: Vec<Exception>,
    ) -> Result<Self, Diagnostics> {
        let mut profile = Self::of_defaults(defaults)?;
        if defaults.ruleset.is_none() {
            profile.fallback_source = RulesetSource::Unmatched;
        }
        Ok(profile.with(policies, exceptions))
    }

    /// Loads the profile of an installation.
    pub(crate) fn of_defaults(defaults: &Defaults) -> Result<Self, Diagnostics> {
        Ok(Self::pinned_profile(&defaults.profile, defaults.ruleset)?.with_defaults(defaults))
    }

    /// These policies' fallback and caps with other policies and exceptions: objects of a cluster. What can't be used
    /// is left out and reported. Of two policies with the same priority the older is used.
    #[must_use]
    pub fn of_objects<'a>(&self, objects: impl IntoIterator<Item = &'a Value>) -> (Self, Vec<Refused>) {
        let mut objects: Vec<&Value> = objects.into_iter().collect();
        objects.sort_by_cached_key(|object| (read_creation(object), ObjectRef::of(object)));
        let (mut policies, mut exceptions, mut refused) = (Vec::new(), Vec::new(), Vec::new());
        let defaults = self.defaults();
        for object in objects {
            let name = ObjectRef::of(object);
            let diagnostics = if name.kind == EXCEPTION {
                exception_api::exception(object).map(|exception| exceptions.push(exception)).err()
            } else {
                let usable = load::policy(&defaults.complete(object)).and_then(|policy| {
                    match load::clash(policies.iter(), &policy) {
                        Some(diagnostic) => Err(vec![diagnostic]),
                        None => Ok(policy),
                    }
                });
                usable.map(|policy| policies.push(policy)).err()
            };
            refused.extend(diagnostics.map(|diagnostics| Refused { object: name, diagnostics }));
        }
        (self.clone().with(policies, exceptions), refused)
    }
}

/// When a cluster created an object, as it writes times: their order is that of the texts.
fn read_creation(object: &Value) -> Option<String> {
    object.pointer("/metadata/creationTimestamp").and_then(Value::as_str).map(str::to_owned)
}
