//! Describes the variable that CEL expressions read: its name, its fields and their types.

use serde_json::Value;

/// The description of the variable that CEL expressions read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CelSchema {
    /// The name of the only variable, such as `workload`.
    pub(crate) variable: &'static str,
    /// The top-level fields of the variable.
    pub(crate) fields: &'static [SchemaField],
    /// The path of one nullable field of the schema, which error messages show as an example inside `has(…)`.
    pub(crate) example: &'static str,
    /// Builds the suggestion at the end of an error message, from an unknown name and the list of valid names.
    pub(crate) hint: fn(&str, &[&str]) -> String,
    /// Returns the sample models on which every expression is test-run when it is compiled.
    pub(crate) samples: fn() -> Vec<SampleModel>,
}

/// A model on which every expression is test-run, to catch type errors that the type checker has missed.
#[derive(Debug, Clone)]
pub(crate) struct SampleModel {
    /// The sample's description for error messages, such as `in which nothing is set`. It follows the CEL variable's
    /// name.
    pub(crate) name: &'static str,
    pub(crate) model: Value,
    /// The names of the facts that are unknown in this sample.
    pub(crate) unseen: Vec<&'static str>,
}

/// The description of one field of the model that CEL expressions can read.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct SchemaField {
    pub(crate) name: &'static str,
    pub(crate) kind: FieldType,
    /// True if the field is null when it is unset.
    pub(crate) nullable: bool,
    /// The name of the model's fact that this field comes from. The field is unknown whenever that fact is. `None`
    /// means that the fact has the field's own name.
    pub(crate) fact: Option<&'static str>,
    /// The string that stands for "unknown" as this field's value in the model's JSON; `None` if no string does.
    pub(crate) unknown_marker: Option<&'static str>,
    /// True if the field may contain a password, so that message expressions may not read it.
    pub(crate) secret: bool,
    /// The strings that an enum-like field can have; empty if any value is allowed.
    pub(crate) allowed_values: &'static [&'static str],
    /// An example of a CEL expression that reads this field.
    pub(crate) example: &'static str,
}

/// The type of a field in the model.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum FieldType {
    Bool,
    /// An integer. Values above `i64::MAX` are clamped.
    Int,
    /// A string of at most this many bytes. A longer string counts as unknown.
    Text(u64),
    /// A short keyword of lowercase letters and hyphens. Any other value counts as unset, since it could be arbitrary
    /// text.
    Keyword,
    /// An integer or a string, such as a probe's port.
    IntOrString,
    /// A list with this element type and at most this many elements. A longer list counts as unknown.
    List(&'static FieldType, u64),
    Object(&'static [SchemaField]),
    /// A map whose values are strings of at most this many bytes. A missing key is null, and a non-string value is
    /// unknown.
    Map(u64),
}

/// The length of the longest object name that Kubernetes allows.
pub(crate) const MAX_NAME_BYTES: u64 = 253;
/// The length of the longest value of a keyword field, in bytes.
pub(crate) const MAX_KEYWORD_BYTES: u64 = 32;

/// Declares a field that is never null.
pub(crate) const fn non_null_field(name: &'static str, kind: FieldType, example: &'static str) -> SchemaField {
    SchemaField {
        name,
        kind,
        nullable: false,
        fact: None,
        unknown_marker: None,
        secret: false,
        allowed_values: &[],
        example,
    }
}

/// Declares a field that is null when it is unset.
pub(crate) const fn nullable_field(name: &'static str, kind: FieldType, example: &'static str) -> SchemaField {
    SchemaField { nullable: true, ..non_null_field(name, kind, example) }
}

/// Restricts a string field to these values.
pub(crate) const fn with_allowed_values(allowed_values: &'static [&'static str], field: SchemaField) -> SchemaField {
    SchemaField { allowed_values, ..field }
}

/// Makes `field` unknown whenever the fact of this name is unknown.
pub(crate) const fn unknown_if_fact_is_unknown(fact_name: &'static str, field: SchemaField) -> SchemaField {
    SchemaField { fact: Some(fact_name), ..field }
}

/// Makes `field` unknown whenever its JSON value is the string `marker`.
pub(crate) const fn unknown_if_value_equals(marker: &'static str, field: SchemaField) -> SchemaField {
    SchemaField { unknown_marker: Some(marker), ..field }
}

impl CelSchema {
    /// Returns the name and maximum length of the first field that is a list of objects. Loops over such a list make an
    /// expression expensive.
    pub(crate) fn name_and_max_length_of_first_list_of_objects(&self) -> Option<(&'static str, u64)> {
        self.fields.iter().find_map(|field| match field.kind {
            FieldType::List(FieldType::Object(_), max_length) => Some((field.name, max_length)),
            _ => None,
        })
    }
}

impl SchemaField {
    /// Returns the name of the model's fact that this field comes from, which by default is the field's own name. The
    /// field is unknown whenever that fact is.
    pub(crate) fn underlying_fact_name(&self) -> &'static str {
        self.fact.unwrap_or(self.name)
    }
}

impl FieldType {
    /// Returns the type's name as the documentation writes it.
    #[cfg(test)]
    pub(crate) fn documented_name(self) -> &'static str {
        match self {
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Text(_) | Self::Keyword => "string",
            Self::IntOrString => "int or string",
            Self::List(_, _) => "list",
            Self::Object(_) => "object",
            Self::Map(_) => "map",
        }
    }
}
