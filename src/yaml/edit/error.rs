//! The errors of the YAML editor.

/// The reason why a change can't be written into a YAML document.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EditError {
    /// The value, or a collection that contains it, also appears elsewhere through an anchor.
    #[error("`{key}` is shared through a YAML anchor")]
    SharedByAnchor {
        /// The key of the shared value.
        key: String,
        /// The byte offset of the shared value's key in the text.
        byte: usize,
    },
    /// The text has a form that the editor does not handle.
    #[error("the layout of this document can't be edited")]
    UnsupportedLayout,
}
