//! Prints a Kustomize patch that could not be verified by a build, for the user to paste.

use std::io;

use serde_json::{Value, json};

use crate::kubernetes::to_printable_line;
use crate::redis::Redacted;
use crate::report::Page;
use crate::yaml::format_as_block_yaml;

pub(crate) struct UnprovedPatch {
    /// The file to paste the patch into: the kustomization, or the manifest of the Flux or Argo CD object that deploys
    /// it.
    pub(super) file: String,
    pub(super) target: Value,
    pub(super) content: Value,
}

impl UnprovedPatch {
    pub(super) fn write_for_pasting(&self, page: &mut Page<'_>) -> io::Result<()> {
        page.write_wrapped(
            &format!("To paste into the `patches` of {}, though no build has proved it:", self.file),
            0,
        )?;
        let patch = format_as_block_yaml(Redacted::object(&self.content).value(), 2) + "\n";
        for line in format_as_block_yaml(&json!([{"target": self.target, "patch": patch}]), 2).lines() {
            writeln!(page.out, "  {}", to_printable_line(line))?;
        }
        writeln!(page.out)
    }
}
