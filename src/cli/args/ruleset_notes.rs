//! Notes on standard error about the ruleset of a run. They change no exit code.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};

use super::diagnostics::print_note;
use crate::rules::Ruleset;

/// Warns once of each ruleset that this version does not have.
pub(crate) fn warn_of_unknown(named: impl IntoIterator<Item = Ruleset>) {
    for warning in BTreeSet::from_iter(named).into_iter().filter_map(Ruleset::warn_if_unknown) {
        print_note(warning);
    }
}

/// Tells a person at a terminal that a newer ruleset exists. Scripts and pipes get nothing.
pub(crate) fn note_newer_ruleset(named: Option<Ruleset>) {
    let newest = Ruleset::CURRENT;
    if named >= Some(newest) || !io::stdout().is_terminal() || !io::stderr().is_terminal() {
        return;
    }
    let own = named.map_or("no ruleset".to_owned(), |ruleset| format!("ruleset {ruleset}"));
    print_note(format!("this run names {own}; the newest is {newest} (`--ruleset latest`)"));
}
