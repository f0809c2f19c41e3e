//! Prints notes about a run's ruleset to standard error. The notes don't affect the exit code.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};

use super::diagnostics::print_note;
use crate::report::RunSettings;
use crate::rules::Ruleset;

/// Prints one warning for each ruleset that this version of Plimsoll does not know.
pub(crate) fn warn_of_unknown_rulesets(rulesets: impl IntoIterator<Item = Ruleset>) {
    for warning in BTreeSet::from_iter(rulesets).into_iter().filter_map(Ruleset::format_warning_if_unknown) {
        print_note(warning);
    }
}

/// Prints a note if a newer ruleset exists, but only at a terminal, so that scripts and pipes don't get it.
pub(crate) fn print_note_if_newer_ruleset_exists(settings: Option<&RunSettings>) {
    // A run on the defaults has already pointed to `init`.
    let Some(settings) = settings.filter(|settings| settings.advise_better_defaults().is_none()) else { return };
    let used_ruleset = settings.newest_ruleset();
    let newest = Ruleset::CURRENT;
    if used_ruleset >= Some(newest) || !io::stdout().is_terminal() || !io::stderr().is_terminal() {
        return;
    }
    let current = used_ruleset.map_or("no ruleset".to_owned(), |ruleset| format!("ruleset {ruleset}"));
    print_note(format!("this run names {current}; the newest is {newest} (`--ruleset latest`)"));
}
