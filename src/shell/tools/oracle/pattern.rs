use proptest::prelude::*;

use super::{
    PartialTextWithRealValue, arbitrary_sample, assert_prediction_allows_real_output,
    check_samples_and_assert_enough_results_known, run_in_real_shells,
};
use crate::shell::dialect::Dialect;
use crate::shell::syntax::ReplaceScope;
use crate::shell::tools::pattern::{ExpandedWordPart, Pattern, RemovalSide, ShortestOrLongest};

const DIALECTS: [Dialect; 2] = [Dialect::Posix, Dialect::Bash];

const PATTERNS: &[&str] = &[
    "*",
    "?",
    "a",
    "b",
    "-",
    "/",
    ".",
    "[ab]",
    "[!a]",
    "[^a]",
    "[a-c]",
    "[[:digit:]]",
    "[![:alpha:]_]",
    "[",
    "]",
    "[]a]",
    "[a-]",
    "[!]",
    "\\",
    "+(a)",
    "é",
    "1",
    "**",
    "[b-a]",
    "(",
    "|",
    "\n",
    " ",
];
const COMMON: &[&str] = &["*", "?", "a", "b", "-", "/", "[ab]", "[!a]", "[0-9]", "[[:alpha:]]", "."];
const SUBJECTS: &[&str] = &["a", "b", "c", "-", "/", ".", "1", "ab", "]", "[", "*", "^", "é", "\n", " ", "\\", "!"];
const COMMON_SUBJECTS: &[&str] = &["a", "b", "c", "-", "/", ".", "1", "ab"];

/// The three parts of a test pattern: an unquoted expansion, a quoted expansion, and another unquoted expansion.
type PatternParts = (PartialTextWithRealValue, PartialTextWithRealValue, PartialTextWithRealValue);

fn arbitrary_pattern_parts(pieces: &'static [&'static str]) -> impl Strategy<Value = PatternParts> {
    (arbitrary_sample(pieces, 3), arbitrary_sample(pieces, 1), arbitrary_sample(pieces, 2))
}

fn build_pattern(parts: &PatternParts, dialect: Dialect) -> Pattern {
    let (prefix, quoted, suffix) = parts;
    let fragments = [
        ExpandedWordPart::from_unquoted_expansion(prefix.text.clone()),
        ExpandedWordPart::from_quoted_text(quoted.text.clone()),
        ExpandedWordPart::from_unquoted_expansion(suffix.text.clone()),
    ];
    Pattern::new(&fragments, dialect)
}

fn are_subject_and_pattern_fully_known(subject: &PartialTextWithRealValue, parts: &PatternParts) -> bool {
    subject.is_known() && parts.0.is_known() && parts.1.is_known() && parts.2.is_known()
}

fn assert_shells_match_alike_and_report_if_known(
    subject: &PartialTextWithRealValue,
    parts: &PatternParts,
    dialect: Dialect,
) -> Option<bool> {
    let matches = build_pattern(parts, dialect).matches(&subject.text);
    let script = "case $1 in $2\"$3\"$4) exit 0;; esac; exit 1";
    let arguments = [subject.real.as_str(), &parts.0.real, &parts.1.real, &parts.2.real];
    for real in run_in_real_shells(dialect, script, &arguments) {
        if let Some(matches) = matches {
            assert_eq!(Some(i32::from(!matches)), real.status, "{subject:?} {parts:?}");
        }
    }
    are_subject_and_pattern_fully_known(subject, parts).then_some(matches.is_some())
}

#[test]
fn matching_agrees_with_the_shells() {
    for dialect in DIALECTS {
        check_samples_and_assert_enough_results_known(
            (arbitrary_sample(SUBJECTS, 5), arbitrary_pattern_parts(PATTERNS)),
            30,
            |(subject, parts)| assert_shells_match_alike_and_report_if_known(&subject, &parts, dialect),
        );
        let common = (arbitrary_sample(COMMON_SUBJECTS, 5), arbitrary_pattern_parts(COMMON));
        check_samples_and_assert_enough_results_known(common, 100, |(subject, parts)| {
            assert_shells_match_alike_and_report_if_known(&subject, &parts, dialect)
        });
    }
}

fn assert_shells_trim_alike_and_report_if_known(
    subject: &PartialTextWithRealValue,
    parts: &PatternParts,
    dialect: Dialect,
) -> Option<bool> {
    let mut all_known = true;
    let operations = [
        ("#", RemovalSide::Prefix, ShortestOrLongest::Shortest),
        ("##", RemovalSide::Prefix, ShortestOrLongest::Longest),
        ("%", RemovalSide::Suffix, ShortestOrLongest::Shortest),
        ("%%", RemovalSide::Suffix, ShortestOrLongest::Longest),
    ];
    let arguments = [subject.real.as_str(), &parts.0.real, &parts.1.real, &parts.2.real];
    for (operator, end, length) in operations {
        let output = build_pattern(parts, dialect).remove_prefix_or_suffix(&subject.text, end, length);
        let script = format!("printf %s \"${{1{operator}$2\"$3\"$4}}\"");
        for real in run_in_real_shells(dialect, &script, &arguments) {
            assert_prediction_allows_real_output(&output, &real, &(operator, subject, parts));
        }
        all_known &= output.as_known_str().is_some();
    }
    are_subject_and_pattern_fully_known(subject, parts).then_some(all_known)
}

#[test]
fn removal_agrees_with_the_shells() {
    for dialect in DIALECTS {
        check_samples_and_assert_enough_results_known(
            (arbitrary_sample(SUBJECTS, 5), arbitrary_pattern_parts(PATTERNS)),
            20,
            |(subject, parts)| assert_shells_trim_alike_and_report_if_known(&subject, &parts, dialect),
        );
        let common = (arbitrary_sample(COMMON_SUBJECTS, 5), arbitrary_pattern_parts(COMMON));
        check_samples_and_assert_enough_results_known(common, 100, |(subject, parts)| {
            assert_shells_trim_alike_and_report_if_known(&subject, &parts, dialect)
        });
    }
}

#[test]
fn replacement_agrees_with_bash() {
    let places =
        [("/", ReplaceScope::First), ("//", ReplaceScope::All), ("/#", ReplaceScope::Start), ("/%", ReplaceScope::End)];
    let samples = (
        arbitrary_sample(COMMON_SUBJECTS, 5),
        arbitrary_pattern_parts(COMMON),
        arbitrary_sample(&["x", "", "&", "\\", "-"], 2),
    );
    check_samples_and_assert_enough_results_known(samples, 35, |(subject, parts, with)| {
        let mut all_known = true;
        let arguments = [subject.real.as_str(), &parts.0.real, &parts.1.real, &parts.2.real, &with.real];
        for (operator, place) in places {
            let output = build_pattern(&parts, Dialect::Bash).replace_matches(&subject.text, place, &with.text);
            for with in ["$5", "\"$5\""] {
                let script = format!("v=$1; printf %s \"${{v{operator}$2\"$3\"$4/{with}}}\"");
                for real in run_in_real_shells(Dialect::Bash, &script, &arguments) {
                    assert_prediction_allows_real_output(&output, &real, &(operator, &subject, &parts, with));
                }
            }
            all_known &= output.as_known_str().is_some();
        }
        (are_subject_and_pattern_fully_known(&subject, &parts) && with.is_known()).then_some(all_known)
    });
}
