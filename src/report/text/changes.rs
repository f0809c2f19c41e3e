//! The opening section of `check --before`, which describes the effect of the change on each workload.

use std::io;

use crate::kubernetes::to_printable_line;
use crate::report::changes::Comparison;
use crate::report::page::{BOLD, Page, fill};

impl Page<'_> {
    pub(super) fn changes(&mut self, comparison: &Comparison) -> io::Result<()> {
        writeln!(self.out, "{BOLD}{}{BOLD:#}", to_printable_line(&comparison.title()))?;
        for line in comparison.lines() {
            let mut line = to_printable_line(&line);
            if let Some(width) = self.width {
                line = fill(&line, width, "    ");
            }
            writeln!(self.out, "  {}", line.trim_start())?;
        }
        writeln!(self.out)
    }
}
