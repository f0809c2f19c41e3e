//! The result of validating policy files.

/// The errors and warnings that were found in policy files.
#[derive(Debug)]
pub(crate) struct PolicyCheck {
    /// The number of files that were read.
    pub(crate) files: usize,
    /// The errors that prevent the files from loading, each with its location.
    pub(crate) errors: Vec<String>,
    /// The problems that make an exception ineffective, each with its location.
    pub(crate) warnings: Vec<String>,
}
