//! What is wrong with files, on standard error.

use std::io::{self, Write as _};

use crate::cli::progress;
use crate::kubernetes::printable;
use crate::yaml::Diagnostic;

/// Whoever checks a folder of templates has read the first few.
const MAX_PRINTED: usize = 20;

/// Says on standard error what is wrong with what was given.
pub(crate) fn print_diagnostics(diagnostics: &[Diagnostic]) {
    progress::suspend(|| write_diagnostics(diagnostics, MAX_PRINTED));
}

/// Prints a message that concerns no place in a file.
pub(crate) fn print_note(message: String) {
    print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
}

/// Prints every one, however many there are.
pub(crate) fn print_all_diagnostics(diagnostics: &[Diagnostic]) {
    progress::suspend(|| write_diagnostics(diagnostics, usize::MAX));
}

fn write_diagnostics(diagnostics: &[Diagnostic], most: usize) {
    let mut stderr = io::stderr().lock();
    for diagnostic in diagnostics.iter().take(most) {
        let _ = writeln!(stderr, "plimsoll: {}", printable(&diagnostic.to_string()));
    }
    if diagnostics.len() > most {
        let _ = writeln!(stderr, "plimsoll: and {} more like these", diagnostics.len() - most);
    }
}
