//! Reads the baseline of `check`: a saved report whose findings are accepted.

use std::path::Path;

use super::args::links::refuse_links_out;
use super::failure::Failure;
use super::report::read_report;
use crate::report::Baseline;

pub(super) fn read_baseline(file: &Path) -> Result<Baseline, Failure> {
    refuse_links_out([&file.to_owned()])?;
    if !file.exists() {
        let help = "create it with `plimsoll check PATH --no-baseline -o json=FILE`";
        return Err(Failure::Usage(format!("{}: the baseline does not exist; {help}", file.display())));
    }
    Ok(Baseline::new(read_report(file)?))
}
