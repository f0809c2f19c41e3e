//! Loads policies and exceptions from files. All errors in all files are reported in one pass, each with its place.

use std::collections::BTreeMap;

use serde_json::Value;

use super::exception::{find_duplicate_exception_error, validate_and_parse_exception};
use super::load::{find_name_or_priority_conflict, validate_and_parse_policy};
use super::object::error_unless_kind_is_policy_or_exception;
use super::schema::{EXCEPTION, POLICY};
use crate::kubernetes::ObjectRef;
use crate::policy::defaults::InstallationDefaults;
use crate::policy::exception::Exception;
use crate::policy::model::Policy;
use crate::yaml::{Diagnostic, Diagnostics, ObjectWithSource, Path, format_did_you_mean_or_choices, parse_objects};

/// The policies and exceptions that were read from files.
#[derive(Debug, Default)]
pub(crate) struct LoadedPolicyFiles {
    pub(crate) policies: Vec<Policy>,
    /// The YAML document of each policy, in the order of `policies`.
    pub(crate) policy_documents: Vec<ObjectWithSource>,
    pub(crate) exceptions: Vec<Exception>,
    /// The YAML document of each exception, in the order of `exceptions`.
    pub(crate) exception_documents: Vec<ObjectWithSource>,
    /// The position of each exception in `exceptions`.
    exception_positions: BTreeMap<ObjectRef, usize>,
    /// Warnings about values in the policy files that have no effect.
    pub(crate) notes: Vec<Diagnostic>,
}

/// Reads all policies and exceptions from files, each given as its name (for messages) and its text.
pub(crate) fn parse_policies_and_exceptions_from_file_texts(
    defaults: &InstallationDefaults,
    file_names_and_texts: &[(String, String)],
) -> Result<LoadedPolicyFiles, Diagnostics> {
    let (mut loaded, mut errors) = (LoadedPolicyFiles::default(), Vec::new());
    for (file, text) in file_names_and_texts {
        let documents = parse_objects(file, text);
        if documents.objects.is_empty() && documents.errors.is_empty() {
            errors.push(Diagnostic::of_file(file, format!("holds no {POLICY}")));
        }
        loaded.notes.extend(documents.notes);
        let mut file_errors = documents.errors;
        for document in documents.objects {
            file_errors.extend(loaded.add_document_and_return_errors(defaults, document));
        }
        file_errors.sort_by_key(|error| error.span.map(|span| span.start.line));
        errors.extend(file_errors);
    }
    if errors.is_empty() { Ok(loaded) } else { Err(Diagnostics(errors)) }
}

impl LoadedPolicyFiles {
    /// Adds the policy or exception in a YAML document, and returns the document's errors.
    fn add_document_and_return_errors(
        &mut self,
        defaults: &InstallationDefaults,
        document: ObjectWithSource,
    ) -> Vec<Diagnostic> {
        let mut errors = document.tag_diagnostics.clone();
        let misread: Vec<Path> = errors.iter().map(|error| error.path.clone()).collect();
        // If a value already has an error about its YAML tag (a `!…` prefix), other errors at the same path are mere
        // consequences and are dropped.
        let object_errors = self.add_policy_or_exception_and_return_errors(defaults, &document.value).into_iter();
        errors.extend(object_errors.filter(|error| !misread.contains(&error.path.split_character_offset().0)));
        let errors = document.add_spans_and_sort_diagnostics(errors);
        if self.exceptions.len() > self.exception_documents.len() {
            self.exception_documents.push(document);
        } else if self.policies.len() > self.policy_documents.len() {
            self.policy_documents.push(document);
        }
        errors
    }

    fn add_policy_or_exception_and_return_errors(
        &mut self,
        defaults: &InstallationDefaults,
        object: &Value,
    ) -> Vec<Diagnostic> {
        if let Some(error) = error_unless_kind_is_policy_or_exception(object) {
            return vec![error];
        }
        let mut errors = list_errors_for_unknown_top_level_fields(object);
        if ObjectRef::of(object).kind == EXCEPTION {
            match validate_and_parse_exception(object) {
                Ok(exception) => {
                    let first =
                        *self.exception_positions.entry(exception.to_object_ref()).or_insert(self.exceptions.len());
                    match find_duplicate_exception_error(self.exceptions.get(first).into_iter(), &exception) {
                        Some(error) => errors.push(error),
                        None => self.exceptions.push(exception),
                    }
                }
                Err(parse_errors) => errors.extend(parse_errors),
            }
            return errors;
        }
        match validate_and_parse_policy(&defaults.fill_unset_policy_fields_from_defaults(object)) {
            Ok(policy) => match find_name_or_priority_conflict(self.policies.iter(), &policy) {
                Some(error) => errors.push(error),
                None => self.policies.push(policy),
            },
            Err(parse_errors) => errors.extend(parse_errors),
        }
        errors
    }
}

fn list_errors_for_unknown_top_level_fields(object: &Value) -> Vec<Diagnostic> {
    const KNOWN: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];
    let mut errors = Vec::new();
    for (key, _) in object.as_object().into_iter().flatten() {
        if !KNOWN.contains(&key.as_str()) {
            let message = format!("there is no field `{key}`{}", format_did_you_mean_or_choices(key, &KNOWN));
            errors.push(Diagnostic::new(Path::root(key), message));
        }
    }
    errors
}
