//! The errors of the YAML editor.

/// The reason why a change can't be written into a YAML document.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EditError {
    /// The value, or a collection that contains it, also appears elsewhere through an anchor.
    #[error("`{key}` is shared through a YAML anchor")]
    SharedByAnchor {
        /// The mapping key of the value that is shared through a YAML anchor, or `-` if the value has no key.
        key: String,
        /// The byte offset of the shared value's key in the text.
        byte: usize,
    },
    /// The YAML text can't be parsed as one document, or has a structure that the editor can't change in place.
    #[error("the layout of this document can't be edited")]
    UnsupportedLayout,
}
