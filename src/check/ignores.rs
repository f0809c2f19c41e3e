//! Finds the `[[ignore]]` entries of plimsoll.toml that reach further under a newer ruleset.

use std::fs;

use crate::engine::ignore_item_matches_rule;
use crate::policy::Ignored;
use crate::report::RunReport;
use crate::rules::ruleset::{Ruleset, ignores_by_file_of_finding};
use crate::yaml::Diagnostic;

/// Names the findings that still count under an older ruleset, although an entry lists their file.
pub(crate) fn find_missed_ignores(report: &RunReport, entries: &[Ignored]) -> Vec<Diagnostic> {
    let ruleset = Ruleset::first_with(ignores_by_file_of_finding);
    let mut notes = Vec::new();
    for reported in &report.workloads {
        for located in reported.findings.iter().filter(|located| located.counts()) {
            let (Some(heading), Some(spot)) = (&reported.spot, &located.spot) else { continue };
            let rule = &located.finding().rule;
            let mut of_rule = entries.iter().filter(|entry| ignore_item_matches_rule(&entry.rule, rule));
            if !of_rule.any(|entry| fs::canonicalize(&*spot.file).is_ok_and(|file| entry.lists(&file))) {
                continue;
            }
            let message = format!(
                "[[ignore]] does not silence {rule} in {}; add {} to its paths, or name ruleset {ruleset}",
                spot.file, heading.file
            );
            let note = Diagnostic::of_file("plimsoll.toml", message);
            if !notes.contains(&note) {
                notes.push(note);
            }
        }
    }
    notes
}
