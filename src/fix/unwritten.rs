//! Prints the fixes of a Helm release that were not written, with Helm values for the user to paste.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use anstyle::Style;
use serde_json::Value;

use crate::kubernetes::to_printable_line;
use crate::redis::Redacted;
use crate::report::Page;
use crate::yaml::format_as_block_yaml;

const BOLD: Style = Style::new().bold();

pub(crate) struct UnwrittenReleaseFixes {
    /// The heading that names the Helm release.
    pub(super) title: String,
    /// The file that defines the Helm release.
    pub(super) file: Arc<str>,
    /// The rules whose fixes are not written.
    pub(super) rules: BTreeSet<String>,
    /// Pairs of a rule id and the reason why that rule's fix is not written.
    pub(super) reasons: Vec<(String, String)>,
    /// The Helm values to paste; null if no values would make the fixes.
    pub(super) values: Value,
}

impl UnwrittenReleaseFixes {
    pub(super) fn write_reasons_and_values_to_paste(&self, page: &mut Page<'_>) -> io::Result<()> {
        writeln!(
            page.out,
            "{BOLD}{}{BOLD:#}  not written, for {}",
            to_printable_line(&self.title),
            to_printable_line(&self.file)
        )?;
        let mut by_reason: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (rule, reason) in &self.reasons {
            by_reason.entry(reason).or_default().insert(rule);
        }
        for (reason, rules) in by_reason {
            page.write_wrapped(&Vec::from_iter(rules).join(", "), 2)?;
            page.write_wrapped(reason, 4)?;
        }
        if !self.values.is_null() {
            page.write_wrapped("Paste these values:", 2)?;
            for line in format_as_block_yaml(Redacted::object(&self.values).value(), 2).lines() {
                writeln!(page.out, "    {}", to_printable_line(line))?;
            }
        }
        writeln!(page.out)
    }
}
