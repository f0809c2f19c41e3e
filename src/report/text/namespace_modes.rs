//! Lists the namespaces of an audit, grouped by mode and by whether `enforce` would deny any of their workloads.

use std::collections::BTreeMap;
use std::io;

use crate::impact::NamespaceMode;
use crate::kubernetes::to_printable_line;
use crate::policy::Mode;
use crate::report::page::{BOLD, Page, format_count_with_noun};

/// The maximum number of namespaces that one line lists by name.
const MAX_LISTED_NAMESPACES: usize = 30;

impl Page<'_> {
    pub(super) fn write_namespace_modes(&mut self, namespaces: &[NamespaceMode]) -> io::Result<()> {
        if namespaces.is_empty() {
            return Ok(());
        }
        let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for namespace in namespaces {
            let name = namespace.namespace.as_str();
            let entry = match namespace.denied.len() {
                0 => name.to_owned(),
                count => format!("{name} ({})", format_count_with_noun(count, "workload")),
            };
            groups.entry(describe_mode_and_denials(namespace)).or_default().push(entry);
        }
        writeln!(self.out, "{BOLD}Namespaces{BOLD:#}")?;
        for (state, mut names) in groups {
            if names.len() > MAX_LISTED_NAMESPACES {
                let more = names.split_off(MAX_LISTED_NAMESPACES).len();
                names.push(format!("and {more} more, which `-o json` lists"));
            }
            self.write_wrapped(&to_printable_line(&format!("{state}: {}", names.join(", "))), 2)?;
        }
        writeln!(self.out)
    }
}

fn describe_mode_and_denials(namespace: &NamespaceMode) -> String {
    let is_clean = namespace.denied.is_empty();
    let outlook = if is_clean { "could be enforced without a denial" } else { "would meet denials if enforced" };
    match namespace.mode {
        Some(Mode::Enforce) if is_clean => "mode enforce".to_owned(),
        Some(Mode::Enforce) => "mode enforce, with denials".to_owned(),
        Some(mode) => format!("mode {}, {outlook}", mode.name()),
        None => outlook.to_owned(),
    }
}
