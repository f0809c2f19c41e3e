//! The opening section of `check --before`, which describes the effect of the change on each workload.

use std::io;

use crate::kubernetes::to_printable_line;
use crate::report::changes::Comparison;
use crate::report::page::{BOLD, Page, wrap_with_indent};

impl Page<'_> {
    pub(super) fn write_change_summary(&mut self, comparison: &Comparison) -> io::Result<()> {
        writeln!(self.out, "{BOLD}{}{BOLD:#}", to_printable_line(&comparison.format_heading()))?;
        for line in comparison.format_change_lines() {
            let mut line = to_printable_line(&line);
            if let Some(width) = self.width {
                line = wrap_with_indent(&line, width, "    ");
            }
            writeln!(self.out, "  {}", line.trim_start())?;
        }
        writeln!(self.out)
    }
}
