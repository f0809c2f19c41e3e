//! Tests that did not run: reported at once, and written to the file that `make test` prints and counts at its end.

use std::fs::File;
use std::io::Write as _;

/// Set by the Makefile: the file to which each test that leaves something out adds a line.
const FILE: &str = "PLIMSOLL_LEFT_OUT";

/// Reports that a test cannot run on this machine.
pub(crate) fn left_out(test: &str, why: &str) {
    report(&format!("LEFT OUT: {test}: {why}\n"));
}

/// Returns true under `make test-all`, where a test with a short and a long form takes the long one.
pub(crate) fn is_test_all() -> bool {
    std::env::var_os("PLIMSOLL_TEST_ALL").is_some_and(|value| !value.is_empty() && value != "0")
}

/// Yields all variants of a test under `make test-all`, else only the first.
pub(crate) fn first_or_all<T>(variants: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    variants.into_iter().take(if is_test_all() { usize::MAX } else { 1 })
}

/// Returns true, and reports it, if a long test is to return at once. It runs under `make test-all`, and when a filter
/// chose it: `cargo test --test it node::lives`.
pub(crate) fn only_in_test_all(test: &str) -> bool {
    if is_test_all() || has_filter() {
        return false;
    }
    report(&format!("ONLY IN TEST-ALL: {test}\n"));
    true
}

/// Returns true if the command line of the test harness has a filter.
fn has_filter() -> bool {
    const WITH_VALUE: [&str; 6] = ["--skip", "--test-threads", "--color", "--format", "--logfile", "-Z"];
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        if WITH_VALUE.contains(&argument.as_str()) {
            arguments.next();
        } else if !argument.starts_with('-') {
            return true;
        }
    }
    false
}

/// Writes past the test harness, which hides the output of tests that pass.
fn report(line: &str) {
    std::io::stderr().write_all(format!("\n{line}").as_bytes()).unwrap();
    if let Some(path) = std::env::var_os(FILE) {
        // One write of a file opened for appending: tests that run at the same time do not mix their lines.
        let mut file = File::options().create(true).append(true).open(path).unwrap();
        file.write_all(line.as_bytes()).unwrap();
    }
}
