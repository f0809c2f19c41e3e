//! Compares the parser with real shells on small valid and invalid scripts.

use super::super::parse;
use super::properties::{check_parser_agrees_with_shells, check_printed_script_is_equivalent};
use super::shells::{BASH, shell_accepts_syntax};
use crate::shell::dialect::Dialect;

fn split_scripts(text: &str) -> impl Iterator<Item = &str> {
    text.split("%%\n")
}

#[test]
fn parser_accepts_exactly_the_scripts_that_bash_accepts() {
    let mut count = 0;
    for script in split_scripts(include_str!("scripts.txt")) {
        let broken = parse(script, Dialect::Bash).syntax_error;
        assert_eq!(broken.is_none(), shell_accepts_syntax(BASH, script), "{broken:?}:\n{script}");
        assert!(broken.is_none_or(|broken| broken.is_certain), "{script}");
        count += 1;
    }
    assert!(count > 200, "{count}");
}

#[test]
fn parser_agrees_with_all_shells() {
    for script in split_scripts(include_str!("scripts.txt")).chain(split_scripts(include_str!("unread.txt"))) {
        check_parser_agrees_with_shells(script).unwrap();
    }
}

#[test]
fn printed_scripts_behave_like_the_originals() {
    for script in split_scripts(include_str!("scripts.txt")) {
        check_printed_script_is_equivalent(script).unwrap_or_else(|error| panic!("{error}"));
    }
}

/// A script with unsupported syntax is never reported as certainly invalid, in either dialect.
#[test]
fn unsupported_syntax_is_not_a_certain_error() {
    for script in split_scripts(include_str!("unread.txt")) {
        let bash = parse(script, Dialect::Bash);
        assert!(bash.syntax_error.is_some_and(|broken| !broken.is_certain), "{script}");
        let posix = parse(script, Dialect::Posix);
        let is_unknown = posix.first_bash_only_line.is_some()
            || posix.syntax_error.as_ref().is_some_and(|broken| !broken.is_certain);
        assert!(is_unknown, "{script}");
    }
}
