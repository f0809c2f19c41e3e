//! Reads the baseline of `check`: a saved report whose findings are accepted.

use std::path::Path;

use super::args::links::reject_symlinks_leaving_repository;
use super::failure::CliError;
use super::report::read_saved_report;
use crate::report::Baseline;

pub(super) fn read_baseline(file: &Path) -> Result<Baseline, CliError> {
    reject_symlinks_leaving_repository([&file.to_owned()])?;
    if !file.exists() {
        let help = "create it with `plimsoll check PATH --no-baseline -o json=FILE`";
        return Err(CliError::Usage(format!("{}: the baseline does not exist; {help}", file.display())));
    }
    Ok(Baseline::new(read_saved_report(file)?))
}
