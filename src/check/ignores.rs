//! Finds the `[[ignore]]` entries of plimsoll.toml that would suppress more findings under a newer ruleset.

use std::fs;

use crate::engine::ignore_item_matches_rule;
use crate::policy::IgnoredRule;
use crate::report::RunReport;
use crate::rules::Ruleset;
use crate::yaml::Diagnostic;

/// Returns a note for each finding that an `[[ignore]]` entry fails to suppress under an older ruleset, although the
/// entry lists the finding's file.
pub(crate) fn warn_about_ineffective_ignores(report: &RunReport, entries: &[IgnoredRule]) -> Vec<Diagnostic> {
    let ruleset = Ruleset::CURRENT;
    let mut notes = Vec::new();
    for workload in &report.workloads {
        for finding in workload.findings.iter().filter(|finding| finding.is_unsuppressed()) {
            let (Some(workload_spot), Some(spot)) = (&workload.spot, &finding.spot) else { continue };
            let rule = &finding.finding().rule;
            let mut of_rule = entries.iter().filter(|entry| ignore_item_matches_rule(&entry.rule, rule));
            if !of_rule
                .any(|entry| fs::canonicalize(&*spot.file).is_ok_and(|file| entry.is_file_under_any_listed_path(&file)))
            {
                continue;
            }
            let message = format!(
                "[[ignore]] does not silence {rule} in {}; add {} to its paths, or name ruleset {ruleset}",
                spot.file, workload_spot.file
            );
            let note = Diagnostic::of_file("plimsoll.toml", message);
            if !notes.contains(&note) {
                notes.push(note);
            }
        }
    }
    notes
}
