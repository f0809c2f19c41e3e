//! Reads a YAML file into a caller's type, with the same schema validation and diagnostics as for policies.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use super::crd;
use super::object::{remove_null_fields, validate_and_deserialize_valid_fields};
use crate::yaml::{Diagnostic, Diagnostics, ObjectWithSource, Path, parse_objects};

/// A value read from a YAML file, with the parsed document that gives diagnostics their lines and columns.
#[derive(Debug)]
pub(crate) struct Typed<T> {
    /// The deserialized value.
    pub(crate) value: T,
    document: ObjectWithSource,
}

impl<T: DeserializeOwned + JsonSchema> Typed<T> {
    /// Parses and validates `text`, which must be a single YAML document. Diagnostics quote `file_name`.
    ///
    /// # Errors
    /// Returns a diagnostic, with its source location, for every syntax or schema error.
    pub(crate) fn read(file_name: &str, text: &str) -> Result<Self, Diagnostics> {
        let mut documents = parse_objects(file_name, text);
        if !documents.errors.is_empty() {
            return Err(Diagnostics(documents.errors));
        }
        let document = match (documents.objects.pop(), documents.objects.len()) {
            (Some(document), 0) => document,
            (None, _) => return Err(Diagnostic::of_file(file_name, "is empty").into()),
            (Some(_), more) => {
                let message = format!("holds {} documents where one is expected", more + 1);
                return Err(Diagnostic::of_file(file_name, message).into());
            }
        };
        let mut value = document.value.clone();
        remove_null_fields(&mut value);
        let mut errors = document.tag_diagnostics.clone();
        match validate_and_deserialize_valid_fields(
            &value,
            &crd::generate_simplified_json_schema::<T>(),
            &Path::default(),
            &mut errors,
        ) {
            Some(value) if errors.is_empty() => Ok(Self { value, document }),
            _ => Err(Diagnostics(document.add_spans_and_sort_diagnostics(errors))),
        }
    }
}

impl<T> Typed<T> {
    /// Returns `errors` sorted, each with the name of this YAML file and the line and column of its field.
    #[must_use]
    pub(crate) fn with_spans(&self, errors: Vec<Diagnostic>) -> Vec<Diagnostic> {
        self.document.add_spans_and_sort_diagnostics(errors)
    }
}
