//! Prints whether the API server accepted each fix in a server-side dry run.

use std::io;

use crate::kubernetes::to_printable_line;
use crate::report::Repair;
use crate::report::page::{BOLD, Page};
use crate::rules::Applicability;

impl Page<'_> {
    /// Writes the result of each fix's server-side dry run, in the given order. An empty list writes no section.
    pub(super) fn write_fix_dry_run_results(&mut self, repairs: &[Repair]) -> io::Result<()> {
        if repairs.is_empty() {
            return Ok(());
        }
        writeln!(self.out, "{BOLD}Fixes, checked by a server-side dry run, the safest first{BOLD:#}")?;
        for repair in repairs {
            let trust = if repair.applicability == Applicability::Safe { "safe" } else { "unsafe" };
            let effect = if repair.restarts { "restarts its Pods" } else { "restarts nothing" };
            let answer = match &repair.refused {
                None => format!("accepted; {trust}, {effect}"),
                Some(reason) => format!("refused: {}", to_printable_line(reason)),
            };
            writeln!(self.out, "  {}  {}", to_printable_line(&repair.workload.to_string()), repair.rule)?;
            self.write_wrapped(&repair.fix, 4)?;
            self.write_wrapped(&answer, 4)?;
        }
        writeln!(self.out)
    }
}
