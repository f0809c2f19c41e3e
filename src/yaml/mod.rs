//! Reads the YAML and JSON of policies, test cases and manifests.
//!
//! `split_documents` splits a file into documents, `parse_document` parses a document into objects, and `find_spans`
//! locates fields in the source text. A [`Diagnostic`] describes an error and its location. Spans are computed on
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

pub use self::diagnostic::{Diagnostic, Diagnostics, Warning};
pub(crate) use self::document::{Document, read_documents};
pub(crate) use self::edit::{Change, EditError, edit_document, edit_with_aliases, mask_document, print_block};
pub(crate) use self::encoding::{DecodeError, decode, encode, find_replaced_bytes};
pub(crate) use self::hint::{find_invisible, find_misspelt, find_near, hint, hint_within};
pub(crate) use self::list::{ItemRange, ListScanner, ScannedList};
pub(crate) use self::locate::{Inside, Wanted, find_spans};
pub(crate) use self::parse::read_part;
#[cfg(test)]
pub(crate) use self::part::SLICED;
pub(crate) use self::part::{Part, find_helm_namespace, says_nothing, split_parts};
pub use self::path::Path;
pub(crate) use self::path::Segment;
pub(crate) use self::skim::skim_object;
pub use self::span::{Location, Position, Span};
