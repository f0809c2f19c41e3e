//! The reasons for which a text is not edited.

/// A change that can't be written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EditError {
    /// The value, or a collection around it, also appears elsewhere.
    #[error("`{key}` is shared through a YAML anchor")]
    Shared {
        /// The key of the shared value.
        key: String,
        /// The offset of that key in the text.
        byte: usize,
    },
    /// The text has a form that the editor does not handle.
    #[error("the layout of this document can't be edited")]
    Layout,
}
