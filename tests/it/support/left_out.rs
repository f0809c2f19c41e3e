//! Tests that can't run on this machine. The unit tests use this file too.
//!
//! Such a test fails, unless its reason is in `tests/may-be-left-out.txt` or the caller collects what is left out, as
//! `make test` does. `tests/left-out.sh` shows that collection.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::sync::Mutex;

/// Names the file to which each test that leaves something out adds a line.
const FILE: &str = "PLIMSOLL_LEFT_OUT";

const ALLOWED: &str = include_str!("../../may-be-left-out.txt");

/// Fails a test that can't run, or reports it if that is allowed. `why` says what is missing.
#[track_caller]
pub(crate) fn left_out(test: &str, why: &str) {
    static REPORTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let file = std::env::var_os(FILE).filter(|path| !path.is_empty());
    assert!(
        file.is_some() || ALLOWED.lines().any(|allowed| allowed == why),
        "{test} can't run: {why}\n`make programs` installs what the tests need. `make test` leaves out what this machine \
         can't run, and lists it; so does {FILE}=FILE."
    );
    // The runner names a test's thread after it.
    let thread = std::thread::current();
    let line = format!("LEFT OUT: {}: {why}\n", thread.name().filter(|name| name.contains("::")).unwrap_or(test));
    if !REPORTED.lock().unwrap().insert(line.clone()) {
        return;
    }
    match file {
        // One write of a file opened for appending: tests that run at the same time do not mix their lines.
        Some(path) => File::options().create(true).append(true).open(path).unwrap().write_all(line.as_bytes()).unwrap(),
        // Not `eprintln!`: the runner hides that for a test that does not fail.
        None => std::io::stderr().write_all(format!("\n{line}").as_bytes()).unwrap(),
    }
}

/// Returns true under `make test-all`, where a test with a short and a long form takes the long one.
pub(crate) fn is_test_all() -> bool {
    require_suite_line("long");
    std::env::var_os("PLIMSOLL_TEST_ALL").is_some_and(|value| !value.is_empty() && value != "0")
}

/// Yields all variants of a test under `make test-all`, else only the first.
pub(crate) fn first_or_all<T>(variants: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    variants.into_iter().take(if is_test_all() { usize::MAX } else { 1 })
}

/// Fails the running test unless a line of this kind in tests/suites.txt names it, since `make test-all` would miss it.
pub(crate) fn require_suite_line(kind: &str) {
    let thread = std::thread::current();
    let Some(test) = thread.name().filter(|name| name.contains("::")) else { return };
    let target = if env!("CARGO_CRATE_NAME") == "it" { "it" } else { "lib" };
    let name = format!("{target}::{test}");
    let table = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/suites.txt")).unwrap();
    let mut prefixes = table.lines().filter_map(|line| line.strip_prefix(kind)).flat_map(str::split_whitespace);
    assert!(prefixes.any(|prefix| name.starts_with(prefix)), "add {name} to a `{kind}` line of tests/suites.txt");
}
