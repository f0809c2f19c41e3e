//! Changes to the text of a document that leave every other byte alone.
//!
//! The spans come from the parser that reads manifests, so both agree on what is written where. An edit is not verified
//! here: the caller parses the result again.

mod editor;
mod error;
mod layout;
mod lines;
mod mask;
mod node;
mod string;

pub(crate) use self::editor::{Change, edit_document, edit_with_aliases};
pub(crate) use self::error::EditError;
pub(crate) use self::layout::print_block;
pub(crate) use self::mask::mask_document;
