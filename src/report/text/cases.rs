//! The text output of `policy test`: the result of each test case.

use std::io;

use crate::report::cases::CaseResults;
use crate::report::format::ToText;
use crate::report::page::{Page, format_count_with_noun};

impl ToText for CaseResults {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        for case in &self.cases {
            let result = if case.wrong.is_empty() { "ok  " } else { "FAIL" };
            writeln!(page.out, "{result}  {}", case.name)?;
            for line in &case.wrong {
                writeln!(page.out, "      {line}")?;
            }
            for note in &case.notes {
                writeln!(page.out, "      note: {note}")?;
            }
        }
        writeln!(page.out, "{}, {} failed", format_count_with_noun(self.cases.len(), "case"), self.failed())
    }
}
