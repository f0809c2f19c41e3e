//! Checks that the simulated commands accept any text and finish quickly on long texts, to catch panics and quadratic
//! work.

use crate::needs::Needs;
use std::cell::Cell;

use proptest::prelude::*;

use super::test::RealFiles;
use super::{PartialTextWithRealValue, arbitrary_unknown_piece, check_samples_and_assert_enough_results_known};
use crate::shell::dialect::Dialect;
use crate::shell::syntax::ReplaceScope;
use crate::shell::text::{PartialText, TextShape, UnknownPiece};
use crate::shell::tools::arithmetic::evaluate_arithmetic;
use crate::shell::tools::arithmetic::tests::Set;
use crate::shell::tools::condition::{DoubleBracketWord, evaluate_double_bracket_condition};
use crate::shell::tools::echo::simulate_echo;
use crate::shell::tools::filters::{find_input_file_indices, run_filter, simulate_envsubst};
use crate::shell::tools::pattern::{ExpandedWordPart, Pattern, RemovalSide, ShortestOrLongest};
use crate::shell::tools::printf::evaluate_printf;
use crate::shell::tools::sed::SedCall;
use crate::shell::tools::split::split_into_fields;
use crate::shell::tools::test::evaluate_test;

const FILTERS: [&str; 14] =
    ["grep", "egrep", "fgrep", "tr", "cut", "head", "tail", "basename", "dirname", "seq", "expr", "wc", "awk", "none"];

/// Runs every simulated command and expansion with these arguments and this input.
fn run_every_simulated_tool(words: &[PartialText], input: &PartialText) {
    let mut variables = Set::default();
    for dialect in [Dialect::Posix, Dialect::Bash] {
        simulate_echo(words, dialect);
        evaluate_printf(words, dialect);
        evaluate_test("[", words, dialect, &RealFiles);
        evaluate_test("test", words, dialect, &RealFiles);
        evaluate_arithmetic(input, &mut variables, dialect);
        let fragments: Vec<ExpandedWordPart> =
            words.iter().map(|word| ExpandedWordPart::from_unquoted_expansion(word.clone())).collect();
        let pattern = Pattern::new(&fragments, dialect);
        pattern.matches(input);
        for end in [RemovalSide::Prefix, RemovalSide::Suffix] {
            pattern.remove_prefix_or_suffix(input, end, ShortestOrLongest::Shortest);
            pattern.remove_prefix_or_suffix(input, end, ShortestOrLongest::Longest);
        }
        pattern.replace_matches(input, ReplaceScope::All, &"x".into());
        pattern.replace_matches(input, ReplaceScope::End, &"x".into());
        split_into_fields(&fragments, " \t\n");
        split_into_fields(&[ExpandedWordPart::from_unquoted_expansion(input.clone())], ",é ");
    }
    let condition: Vec<DoubleBracketWord> = words
        .iter()
        .map(|word| DoubleBracketWord {
            fragments: vec![ExpandedWordPart::from_unquoted_literal(word.clone())],
            is_bare: true,
        })
        .collect();
    evaluate_double_bracket_condition(&condition, &RealFiles, &mut variables);
    if let Some(program) = SedCall::parse_arguments(words).and_then(|call| call.program) {
        program.apply_to_text(input);
    }
    for name in FILTERS {
        find_input_file_indices(name, words);
        run_filter(name, words, input);
    }
    simulate_envsubst(words, input, &|_| Some("x".into()));
}

#[test]
fn no_text_causes_a_panic() {
    let piece = || prop_oneof![3 => ".{0,6}".prop_map(|text: String| PartialTextWithRealValue::from_known(&text)), 1 => arbitrary_unknown_piece()];
    let text = move || {
        prop::collection::vec(piece(), 0..4).prop_map(|pieces| {
            let mut sample = PartialTextWithRealValue::default();
            for piece in &pieces {
                sample.push(piece);
            }
            sample.text
        })
    };
    check_samples_and_assert_enough_results_known(
        (prop::collection::vec(text(), 0..5), text()),
        0,
        |(words, input)| {
            run_every_simulated_tool(&words, &input);
            None
        },
    );
}

/// Returns four long texts: one long line, many lines, and two with many unknown pieces.
fn make_long_stress_test_inputs() -> [PartialText; 4] {
    let many = 1 << 13;
    let mut unknown = PartialText::default();
    let mut stretches = PartialText::default();
    for _ in 0..many / 8 {
        unknown.push_str("a b ");
        unknown.push_text(&UnknownPiece::new(TextShape::Line, Needs::Budget).into());
        unknown.push_str("\n");
        stretches.push_str("ab");
        stretches.push_text(&UnknownPiece::new(TextShape::Any, Needs::Budget).into());
    }
    ["a".repeat(many).into(), "a b\n".repeat(many / 4).into(), unknown, stretches]
}

#[test]
fn long_texts_finish_quickly() {
    let calls: [&[&str]; 12] = [
        &["*a*a*a*b"],
        &["s/a*b/x/g"],
        &["s/\\(a*\\)*b\\|a*c/x/g"],
        &["-E", "s/(a|aa)*$/[\\1]/"],
        &["-e", "/a/,/b/d", "-e", "$p"],
        &["-c", "a*b"],
        &["-oE", "(a|aa)+"],
        &["-d", "a"],
        &["-d ", "-f2"],
        &["%s%s", "a"],
        &["/a.*a.*b/ {print $1, $2}"],
        &["-n", "1000"],
    ];
    let ended = Cell::new(0);
    for input in make_long_stress_test_inputs() {
        for words in calls {
            let words: Vec<PartialText> = words.iter().map(|word| PartialText::from(*word)).collect();
            run_every_simulated_tool(&words, &input);
            ended.set(ended.get() + 1);
        }
        run_every_simulated_tool(std::slice::from_ref(&input), &"a".into());
    }
    assert_eq!(ended.get(), 48);
}
