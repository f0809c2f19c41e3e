//! Reads a saved report from a file.

use std::path::Path;

use crate::cli::failure::CliError;
use crate::manifests::read_file_unless_too_large;
use crate::report::SavedReport;

/// Reads the JSON report that `check` or `audit` saved to `file`.
pub(crate) fn read_saved_report(file: &Path) -> Result<SavedReport, CliError> {
    let text =
        read_file_unless_too_large(file).map_err(|error| CliError::Usage(format!("{}: {error}", file.display())))?;
    SavedReport::read(&text).map_err(|error| CliError::Usage(format!("{} {error}", file.display())))
}
