//! Property tests that compare the parser with real shells on random scripts.

use super::super::{ParsedScript, parse};
use super::generate::{ScriptLanguage, arbitrary_damaged_script, arbitrary_script, arbitrary_token_sequence};
use super::print::format_script;
use super::shells::{BASH, list_installed_shells, run_for_stdout_and_success, shell_accepts_syntax};
use crate::shell::dialect::Dialect;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

/// Checks that the shells accept a script that parses, and reject a script with a certain syntax error.
pub(super) fn check_parser_agrees_with_shells(text: &str) -> Result<(), TestCaseError> {
    let bash = parse(text, Dialect::Bash);
    match &bash.syntax_error {
        None => prop_assert!(shell_accepts_syntax(BASH, text), "whole, but bash refuses:\n{text}"),
        Some(broken) if broken.is_certain => {
            prop_assert!(!shell_accepts_syntax(BASH, text), "{broken}, but bash takes:\n{text}");
        }
        Some(_) => {}
    }
    let posix = parse(text, Dialect::Posix);
    for shell in list_installed_shells() {
        match &posix {
            ParsedScript { syntax_error: None, first_bash_only_line: None, .. } => {
                prop_assert!(shell_accepts_syntax(shell, text), "whole, but {shell:?} refuses:\n{text}");
            }
            ParsedScript { syntax_error: Some(broken), .. } if broken.is_certain => {
                prop_assert!(!shell_accepts_syntax(shell, text), "{broken}, but {shell:?} takes:\n{text}");
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks that bash gives the same output for a script and for the text that is printed from its syntax tree.
pub(super) fn check_printed_script_is_equivalent(text: &str) -> Result<(), TestCaseError> {
    let parsed = parse(text, Dialect::Bash);
    if parsed.syntax_error.is_some() {
        return Ok(());
    }
    let printed = format_script(&parsed.list);
    let again = parse(&printed, Dialect::Bash);
    if again.syntax_error.as_ref().is_some_and(|broken| broken.message.contains("in an array inside `$(…)`")) {
        return Ok(()); // The original used backquotes, in which bash accepts this.
    }
    prop_assert_eq!(&again.syntax_error, &None, "script:\n{}\nprinted:\n{}", text, printed);
    let twice = format_script(&again.list);
    prop_assert_eq!(&printed, &twice, "script:\n{}", text);
    prop_assert_eq!(
        run_for_stdout_and_success(BASH, text),
        run_for_stdout_and_success(BASH, &printed),
        "script:\n{}\nprinted:\n{}",
        text,
        printed
    );
    Ok(())
}

/// Returns the number of scripts for each property. Set `PROPTEST_CASES` to test more.
fn proptest_case_count() -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(24)
}

/// Returns a fixed seed, so that a test fails only because of a code change. Set `PROPTEST_RNG_SEED` to test other
/// scripts.
fn proptest_seed() -> RngSeed {
    std::env::var("PROPTEST_RNG_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(RngSeed::Fixed(3))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: proptest_case_count(), max_shrink_iters: 300, failure_persistence: None, rng_seed: proptest_seed(), ..ProptestConfig::default() })]

    #[test]
    fn scripts_agree_with_shells(text in arbitrary_script(ScriptLanguage::Bash)) {
        check_parser_agrees_with_shells(&text)?;
    }

    #[test]
    fn posix_scripts_agree_with_shells(text in arbitrary_script(ScriptLanguage::Posix)) {
        check_parser_agrees_with_shells(&text)?;
    }

    #[test]
    fn damaged_scripts_agree_with_shells(text in arbitrary_damaged_script(ScriptLanguage::Bash)) {
        check_parser_agrees_with_shells(&text)?;
    }

    #[test]
    fn damaged_posix_scripts_agree_with_shells(text in arbitrary_damaged_script(ScriptLanguage::Posix)) {
        check_parser_agrees_with_shells(&text)?;
    }

    #[test]
    fn random_tokens_agree_with_shells(text in arbitrary_token_sequence()) {
        check_parser_agrees_with_shells(&text)?;
    }

    #[test]
    fn printed_scripts_behave_like_the_originals(text in arbitrary_script(ScriptLanguage::Bash)) {
        check_printed_script_is_equivalent(&text)?;
    }

    #[test]
    fn printed_posix_scripts_behave_like_the_originals(text in arbitrary_script(ScriptLanguage::Posix)) {
        check_printed_script_is_equivalent(&text)?;
    }

    #[test]
    fn portable_scripts_give_the_same_output_in_all_shells(text in arbitrary_script(ScriptLanguage::Posix)) {
        let parsed = parse(&text, Dialect::Posix);
        if parsed.syntax_error.is_none() && parsed.first_bash_only_line.is_none() {
            let expected = run_for_stdout_and_success(BASH, &text);
            for shell in list_installed_shells() {
                prop_assert_eq!(&run_for_stdout_and_success(shell, &text), &expected, "{:?}:\n{}", shell, text);
            }
        }
    }
}
