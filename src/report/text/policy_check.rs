//! The text output of `policy check`: the errors and warnings in policy files.

use std::io;

use crate::report::format::ToText;
use crate::report::page::{Page, format_count_with_noun};
use crate::report::policy_check::PolicyCheck;

impl ToText for PolicyCheck {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        for line in self.errors.iter().chain(&self.warnings) {
            writeln!(page.out, "{line}")?;
        }
        if !self.errors.is_empty() {
            return writeln!(page.out, "{}", format_count_with_noun(self.errors.len(), "error"));
        }
        let files = format_count_with_noun(self.files, "file");
        match self.warnings.len() {
            0 => writeln!(page.out, "{files} ok"),
            warnings => writeln!(page.out, "{files} ok, {}", format_count_with_noun(warnings, "warning")),
        }
    }
}
