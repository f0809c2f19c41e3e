//! Edits values in the text of a YAML or JSON document, and preserves every other byte.
//!
//! The byte ranges come from the same parser that reads manifests, so the editor and the reader agree on them. This
//! module does not verify an edit: the caller parses the result again.

mod editor;
mod error;
mod layout;
mod lines;
mod mask;
mod node;
mod string;

pub(crate) use self::editor::{ObjectEdit, edit_document, edit_document_including_anchored_values};
pub(crate) use self::error::EditError;
pub(crate) use self::layout::format_as_block_yaml;
pub(crate) use self::mask::redact_document;
