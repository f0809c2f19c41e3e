//! Prints errors and notes about input files to standard error.

use std::collections::BTreeSet;
use std::io::Write as _;

use crate::cli::output::stderr;
use crate::cli::progress;
use crate::kubernetes::to_printable_line;
use crate::policy::Ruleset;
use crate::yaml::Diagnostic;

/// The most diagnostics printed from one list. A folder of templates can produce many that are alike.
const MAX_PRINTED: usize = 20;

/// Prints at most `MAX_PRINTED` diagnostics to standard error, and counts the rest.
pub(crate) fn print_diagnostics(diagnostics: &[Diagnostic]) {
    progress::hide_bar_while(|| write_diagnostics(diagnostics, MAX_PRINTED));
}

/// Prints a message without a file location to standard error.
pub(crate) fn print_note(message: String) {
    print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
}

/// Prints all diagnostics to standard error, without a limit.
pub(crate) fn print_all_diagnostics(diagnostics: &[Diagnostic]) {
    progress::hide_bar_while(|| write_diagnostics(diagnostics, usize::MAX));
}

fn write_diagnostics(diagnostics: &[Diagnostic], max_printed: usize) {
    let mut stderr = stderr();
    for diagnostic in diagnostics.iter().take(max_printed) {
        let _ = writeln!(stderr, "plimsoll: {}", to_printable_line(&diagnostic.to_string()));
    }
    if diagnostics.len() > max_printed {
        let _ = writeln!(stderr, "plimsoll: and {} more like these", diagnostics.len() - max_printed);
    }
}

/// Prints one warning for each pin that acts as another ruleset.
pub(crate) fn warn_of_unknown_rulesets(pins: impl IntoIterator<Item = Ruleset>) {
    for warning in BTreeSet::from_iter(pins).into_iter().filter_map(Ruleset::format_warning_if_unknown) {
        print_note(warning);
    }
}
