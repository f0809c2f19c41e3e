//! Reading saved reports.

use std::path::Path;

use crate::cli::failure::Failure;
use crate::manifests::read_file;
use crate::report::SavedReport;

/// The report that a file holds.
pub(crate) fn read_report(file: &Path) -> Result<SavedReport, Failure> {
    let text = read_file(file).map_err(|error| Failure::Usage(format!("{}: {error}", file.display())))?;
    SavedReport::read(&text).map_err(|error| Failure::Usage(format!("{} {error}", file.display())))
}
