//! Loads policies and exceptions from files. All errors in all files are reported in one pass, each with its place.

use serde_json::Value;

use super::exception::{exception, twice};
use super::load::{clash, policy};
use super::object::wrong_kind;
use super::schema::{EXCEPTION, POLICY};
use crate::kubernetes::ObjectRef;
use crate::policy::defaults::Defaults;
use crate::policy::exception::Exception;
use crate::policy::model::Policy;
use crate::yaml::{Diagnostic, Diagnostics, Document, Path, hint, read_documents};

/// The policies and exceptions that were read from files.
#[derive(Debug, Default)]
pub(crate) struct Loaded {
    pub(crate) policies: Vec<Policy>,
    /// The YAML document of each policy, in the order of `policies`.
    pub(crate) policy_places: Vec<Document>,
    pub(crate) exceptions: Vec<Exception>,
    /// The YAML document of each exception, in the order of `exceptions`.
    pub(crate) places: Vec<Document>,
    /// Notes about values in the files that have no effect.
    pub(crate) notes: Vec<Diagnostic>,
}

/// Reads all policies and exceptions from `files`, each of which is a file name for messages and the file's text.
pub(crate) fn read_policies(defaults: &Defaults, files: &[(String, String)]) -> Result<Loaded, Diagnostics> {
    let (mut loaded, mut errors) = (Loaded::default(), Vec::new());
    for (file, text) in files {
        let documents = read_documents(file, text);
        if documents.objects.is_empty() && documents.errors.is_empty() {
            errors.push(Diagnostic::of_file(file, format!("holds no {POLICY}")));
        }
        loaded.notes.extend(documents.notes);
        let mut file_errors = documents.errors;
        for document in documents.objects {
            file_errors.extend(loaded.add(defaults, document));
        }
        file_errors.sort_by_key(|error| error.span.map(|span| span.start.line));
        errors.extend(file_errors);
    }
    if errors.is_empty() { Ok(loaded) } else { Err(Diagnostics(errors)) }
}

impl Loaded {
    /// Adds the policy or exception in a YAML document, and returns the document's errors.
    fn add(&mut self, defaults: &Defaults, document: Document) -> Vec<Diagnostic> {
        let mut errors = document.misread.clone();
        let misread: Vec<Path> = errors.iter().map(|error| error.path.clone()).collect();
        // Errors that only follow from a value which YAML misread are not reported separately.
        let object_errors = self.read(defaults, &document.value).into_iter();
        errors.extend(object_errors.filter(|error| !misread.contains(&error.path.in_text().0)));
        let errors = document.with_spans(errors);
        if self.exceptions.len() > self.places.len() {
            self.places.push(document);
        } else if self.policies.len() > self.policy_places.len() {
            self.policy_places.push(document);
        }
        errors
    }

    fn read(&mut self, defaults: &Defaults, object: &Value) -> Vec<Diagnostic> {
        if let Some(error) = wrong_kind(object) {
            return vec![error];
        }
        let mut errors = unknown_fields(object);
        if ObjectRef::of(object).kind == EXCEPTION {
            match exception(object) {
                Ok(exception) => match twice(self.exceptions.iter(), &exception) {
                    Some(error) => errors.push(error),
                    None => self.exceptions.push(exception),
                },
                Err(parse_errors) => errors.extend(parse_errors),
            }
            return errors;
        }
        match policy(&defaults.complete(object)) {
            Ok(policy) => match clash(self.policies.iter(), &policy) {
                Some(error) => errors.push(error),
                None => self.policies.push(policy),
            },
            Err(parse_errors) => errors.extend(parse_errors),
        }
        errors
    }
}

fn unknown_fields(object: &Value) -> Vec<Diagnostic> {
    const KNOWN: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];
    let mut errors = Vec::new();
    for (key, _) in object.as_object().into_iter().flatten() {
        if !KNOWN.contains(&key.as_str()) {
            let message = format!("there is no field `{key}`{}", hint(key, &KNOWN));
            errors.push(Diagnostic::new(Path::root(key), message));
        }
    }
    errors
}
