//! Loads a set of policies from a shipped profile, from files, or from the objects of a cluster.

use serde_json::Value;

use super::api::exception as exception_api;
use super::api::load;
use super::api::schema::EXCEPTION;
use super::defaults::InstallationDefaults;
use super::exception::Exception;
use super::installed::InstalledWebhookSettings;
use super::model::Policy;
use super::set::Policies;
use crate::kubernetes::ObjectRef;
use crate::yaml::{Diagnostic, Diagnostics};

/// A policy or exception from the cluster that is skipped as invalid, with its errors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refused {
    /// The invalid policy or exception.
    pub(crate) object: ObjectRef,
    /// The validation errors of the policy or exception; never empty.
    pub(crate) diagnostics: Vec<Diagnostic>,
}

impl Policies {
    /// Loads a shipped profile: `baseline`, `production`, `cache`, `resilient` or `bounded`.
    ///
    /// # Errors
    /// Fails if no profile has that name. The message lists the valid names.
    pub fn profile(name: &str) -> Result<Self, Diagnostics> {
        Ok(Self::from_fallback_profile(load::load_profile(name)?))
    }

    /// Parses policies and exceptions from `files`, which are pairs of a file name and YAML text with any number of
    /// documents. `bounded` applies to workloads that no policy matches.
    ///
    /// One of the files may be the webhook's Deployment as JSON. Its settings, such as the profile, then apply as they
    /// do in its cluster.
    ///
    /// # Errors
    /// Returns every error with its file and line. Two policies with the same priority are an error too.
    pub fn parse(files: &[(String, String)]) -> Result<Self, Diagnostics> {
        let mut defaults = InstallationDefaults::default();
        let mut policy_files = Vec::new();
        for (name, text) in files {
            let object: Value = serde_json::from_str(text).unwrap_or_default();
            match InstalledWebhookSettings::read_from_deployment(&object) {
                Some(webhook) => defaults = webhook.defaults,
                None => policy_files.push((name.clone(), text.clone())),
            }
        }
        Self::parse_files_with_defaults(&defaults, &policy_files)
    }

    /// Parses policy files like [`Self::parse`], with `defaults` as the settings, such as the profile, for workloads
    /// that no policy matches.
    pub(crate) fn parse_files_with_defaults(
        defaults: &InstallationDefaults,
        file_names_and_texts: &[(String, String)],
    ) -> Result<Self, Diagnostics> {
        let loaded = super::api::files::parse_policies_and_exceptions_from_file_texts(defaults, file_names_and_texts)?;
        Self::from_policies_and_exceptions_in_files(defaults, loaded.policies, loaded.exceptions)
    }

    pub(crate) fn from_policies_and_exceptions_in_files(
        defaults: &InstallationDefaults,
        policies: Vec<Policy>,
        exceptions: Vec<Exception>,
    ) -> Result<Self, Diagnostics> {
        Ok(Self::from_installation_defaults(defaults)?.with_policies_and_exceptions(policies, exceptions))
    }

    /// Loads the profile that `defaults` names, such as `baseline`, without any policies or exceptions.
    pub(crate) fn from_installation_defaults(defaults: &InstallationDefaults) -> Result<Self, Diagnostics> {
        Ok(Self::profile(&defaults.profile)?.with_installation_defaults(defaults))
    }

    /// Returns a copy of this set with its policies and exceptions replaced by a cluster's `objects`. Invalid objects
    /// are skipped and returned as [`Refused`]. Of two policies with the same priority, the older is used.
    #[must_use]
    pub(crate) fn of_objects<'a>(&self, objects: impl IntoIterator<Item = &'a Value>) -> (Self, Vec<Refused>) {
        let mut objects: Vec<&Value> = objects.into_iter().collect();
        objects.sort_by_cached_key(|object| (read_creation_timestamp(object), ObjectRef::of(object)));
        let (mut policies, mut exceptions, mut refused) = (Vec::new(), Vec::new(), Vec::new());
        let defaults = self.installation_defaults();
        for object in objects {
            let name = ObjectRef::of(object);
            let diagnostics = if name.kind == EXCEPTION {
                exception_api::validate_and_parse_exception(object).map(|exception| exceptions.push(exception)).err()
            } else {
                let usable = load::validate_and_parse_policy(&defaults.fill_unset_policy_fields_from_defaults(object))
                    .and_then(|policy| match load::find_name_or_priority_conflict(policies.iter(), &policy) {
                        Some(diagnostic) => Err(vec![diagnostic]),
                        None => Ok(policy),
                    });
                usable.map(|policy| policies.push(policy)).err()
            };
            refused.extend(diagnostics.map(|diagnostics| Refused { object: name, diagnostics }));
        }
        (self.clone().with_policies_and_exceptions(policies, exceptions), refused)
    }
}

/// Returns an object's `creationTimestamp` as a string. The API server's format sorts chronologically.
fn read_creation_timestamp(object: &Value) -> Option<String> {
    object.pointer("/metadata/creationTimestamp").and_then(Value::as_str).map(str::to_owned)
}
