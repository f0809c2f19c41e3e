//! Checks a policy or an exception against the policies in force, for admission feedback and for the object's status.

use serde_json::Value;

use super::api::exception as exception_api;
use super::api::load;
use super::api::schema::{EXCEPTION, POLICY};
use super::defaults::warning_if_policy_names_unknown_ruleset;
use super::set::Policies;
use super::shadowing::build_warning_if_custom_rules_are_shadowed;
use crate::kubernetes::ObjectRef;
use crate::yaml::Diagnostic;

/// The reason why an exception is not in force.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InactiveError {
    /// The exception is invalid.
    #[error("it has errors")]
    Invalid,
    /// No policy lists the exception's namespace.
    #[error("no policy lists namespace {0} under spec.exceptions.namespaces")]
    NotHonoured(String),
    /// The exception has expired.
    #[error("it has expired")]
    Expired,
}

/// The errors and warnings from validating a `RedisPolicy` or `RedisPolicyException` that is being applied.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reviewed {
    /// The validation errors that make the policy or exception unusable; empty if it is valid.
    pub diagnostics: Vec<Diagnostic>,
    /// The warnings for the author of the policy or exception, such as that an exception has already expired.
    pub warnings: Vec<String>,
}

impl Policies {
    /// Validates a `RedisPolicy` or `RedisPolicyException` that is being applied, against the policies in force.
    #[must_use]
    pub fn review(&self, object: &Value) -> Reviewed {
        match ObjectRef::of(object).kind.as_str() {
            POLICY => {
                let defaults = self.installation_defaults();
                let mut shadowing_warnings = Vec::new();
                let diagnostics: Vec<Diagnostic> =
                    match load::validate_and_parse_policy(&defaults.fill_unset_policy_fields_from_defaults(object)) {
                        Ok(policy) => {
                            let others = self.ranked.iter().filter(|other| other.name != policy.name);
                            for other in others.clone() {
                                shadowing_warnings.extend(
                                    build_warning_if_custom_rules_are_shadowed(&policy, other)
                                        .or(build_warning_if_custom_rules_are_shadowed(other, &policy)),
                                );
                            }
                            load::find_name_or_priority_conflict(others, &policy).into_iter().collect()
                        }
                        Err(diagnostics) => diagnostics,
                    };
                let mut warnings = if diagnostics.is_empty() {
                    defaults.list_warnings_if_policy_is_less_strict(object)
                } else {
                    Vec::new()
                };
                warnings.extend(warning_if_policy_names_unknown_ruleset(object));
                warnings.extend(shadowing_warnings);
                Reviewed { diagnostics, warnings: warnings.iter().map(ToString::to_string).collect() }
            }
            EXCEPTION => match exception_api::validate_and_parse_exception(object) {
                Ok(exception) => {
                    let warnings = self.list_why_exception_is_ineffective_or_ends_early(&exception).into_iter();
                    Reviewed { diagnostics: Vec::new(), warnings: warnings.map(|warning| warning.message).collect() }
                }
                Err(diagnostics) => Reviewed { diagnostics, warnings: Vec::new() },
            },
            _ => Reviewed::default(),
        }
    }

    /// Returns `Ok` if this `RedisPolicyException` is valid, has not expired, and is in a namespace from which some
    /// policy accepts exceptions.
    ///
    /// # Errors
    /// Returns the reason why the exception is inactive, for its status.
    pub(crate) fn is_active(&self, exception_object: &Value) -> Result<(), InactiveError> {
        let Ok(exception) = exception_api::validate_and_parse_exception(exception_object) else {
            return Err(InactiveError::Invalid);
        };
        let namespace = &exception.namespace;
        let days = self.honoured_days(namespace);
        let Some(days) = days else { return Err(InactiveError::NotHonoured(namespace.clone())) };
        match self.now {
            Some(now) if now < exception.effective_expiry(days, now) => Ok(()),
            _ => Err(InactiveError::Expired),
        }
    }
}
