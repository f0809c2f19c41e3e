//! Checks that the simulated commands accept any text and finish quickly on long texts, to catch panics and quadratic
//! work.

use crate::needs::Needs;
use std::cell::Cell;

use proptest::prelude::*;

use super::test::RealFiles;
use super::{Sample, draw, unseen};
use crate::shell::dialect::Dialect;
use crate::shell::syntax::ReplacePlace;
use crate::shell::text::{Shape, Text, Unknown};
use crate::shell::tools::arithmetic::evaluate;
use crate::shell::tools::arithmetic::tests::Set;
use crate::shell::tools::condition::{ConditionWord, evaluate_condition};
use crate::shell::tools::echo::echo;
use crate::shell::tools::filters::{envsubst, operands, run};
use crate::shell::tools::pattern::{End, Fragment, Length, Pattern};
use crate::shell::tools::printf::printf;
use crate::shell::tools::sed::SedCall;
use crate::shell::tools::split::split;
use crate::shell::tools::test::evaluate_test;

const FILTERS: [&str; 14] =
    ["grep", "egrep", "fgrep", "tr", "cut", "head", "tail", "basename", "dirname", "seq", "expr", "wc", "awk", "none"];

/// Runs every simulated command and expansion with these arguments and this input.
fn run_every_tool(words: &[Text], input: &Text) {
    let mut variables = Set::default();
    for dialect in [Dialect::Posix, Dialect::Bash] {
        echo(words, dialect);
        printf(words, dialect);
        evaluate_test("[", words, dialect, &RealFiles);
        evaluate_test("test", words, dialect, &RealFiles);
        evaluate(input, &mut variables, dialect);
        let fragments: Vec<Fragment> = words.iter().map(|word| Fragment::expanded(word.clone())).collect();
        let pattern = Pattern::new(&fragments, dialect);
        pattern.matches(input);
        for end in [End::Start, End::Finish] {
            pattern.remove(input, end, Length::Shortest);
            pattern.remove(input, end, Length::Longest);
        }
        pattern.replace(input, ReplacePlace::All, &"x".into());
        pattern.replace(input, ReplacePlace::End, &"x".into());
        split(&fragments, " \t\n");
        split(&[Fragment::expanded(input.clone())], ",é ");
    }
    let condition: Vec<ConditionWord> = words
        .iter()
        .map(|word| ConditionWord { fragments: vec![Fragment::bare(word.clone())], is_bare: true })
        .collect();
    evaluate_condition(&condition, &RealFiles, &mut variables);
    if let Some(program) = SedCall::read(words).and_then(|call| call.program) {
        program.apply_text(input);
    }
    for name in FILTERS {
        operands(name, words);
        run(name, words, input);
    }
    envsubst(words, input, &|_| Some("x".into()));
}

#[test]
fn no_text_causes_a_panic() {
    let piece = || prop_oneof![3 => ".{0,6}".prop_map(|text: String| Sample::known(&text)), 1 => unseen()];
    let text = move || {
        prop::collection::vec(piece(), 0..4).prop_map(|pieces| {
            let mut sample = Sample::default();
            for piece in &pieces {
                sample.push(piece);
            }
            sample.text
        })
    };
    draw((prop::collection::vec(text(), 0..5), text()), 0, |(words, input)| {
        run_every_tool(&words, &input);
        None
    });
}

/// Returns four long texts: one long line, many lines, and two with many unknown pieces.
fn long_texts() -> [Text; 4] {
    let many = 1 << 13;
    let mut unknown = Text::default();
    let mut stretches = Text::default();
    for _ in 0..many / 8 {
        unknown.push_str("a b ");
        unknown.push(&Unknown::new(Shape::Line, Needs::Budget).into());
        unknown.push_str("\n");
        stretches.push_str("ab");
        stretches.push(&Unknown::new(Shape::Any, Needs::Budget).into());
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
    for input in long_texts() {
        for words in calls {
            let words: Vec<Text> = words.iter().map(|word| Text::from(*word)).collect();
            run_every_tool(&words, &input);
            ended.set(ended.get() + 1);
        }
        run_every_tool(std::slice::from_ref(&input), &"a".into());
    }
    assert_eq!(ended.get(), 48);
}
