//! Reads the YAML and JSON of policies, test cases and manifests.
//!
//! `split_documents` splits a file into documents, `parse_document` parses a document into objects, and `find_spans`
//! locates fields in the source text. A `Diagnostic` describes an error and its location. Spans are computed on
//! demand, and never stored.

mod build;
mod diagnostic;
mod document;
mod edit;
mod encoding;
mod events;
mod hint;
mod list;
mod locate;
mod misread;
mod parse;
mod part;
mod path;
mod scalar;
mod skim;
mod span;
mod syntax_error;
mod text;
mod tree;

pub(crate) use self::diagnostic::{Diagnostic, Diagnostics, Warning};
pub(crate) use self::document::{ObjectWithSource, parse_objects};
pub(crate) use self::edit::{
    EditError, ObjectEdit, edit_document, edit_document_including_anchored_values, format_as_block_yaml,
    redact_document,
};
pub(crate) use self::encoding::{DecodedFile, InvalidBytes, decode_file};
pub(crate) use self::hint::{
    describe_invisible_character, find_intended_name_if_misspelt, find_similar_name, format_did_you_mean_or_choices,
    format_did_you_mean_or_limited_choices,
};
pub(crate) use self::list::{ItemRange, KubernetesListScanner, ScannedList};
pub(crate) use self::locate::{ScalarPart, SpanQuery, find_spans};
pub(crate) use self::parse::parse_document;
#[cfg(test)]
pub(crate) use self::part::SLICED;
pub(crate) use self::part::{
    DocumentRange, find_namespace_in_helm_release_header, has_only_blanks_comments_and_markers, split_documents,
};
pub(crate) use self::path::Path;
pub(crate) use self::path::Segment;
pub(crate) use self::skim::try_parse_only_identity_and_container_fields;
pub(crate) use self::span::{Location, Position, Span};
pub(crate) use self::tree::DUPLICATE_KEY_MESSAGE;
