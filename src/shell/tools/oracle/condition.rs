use proptest::prelude::*;

use super::test::RealFiles;
use super::{
    PartialTextWithRealValue, arbitrary_sample, check_samples_and_assert_enough_results_known, run_in_real_shells,
};
use crate::shell::dialect::Dialect;
use crate::shell::tools::arithmetic::ArithmeticVariables;
use crate::shell::tools::arithmetic::tests::Set;
use crate::shell::tools::condition::{DoubleBracketWord, evaluate_double_bracket_condition};
use crate::shell::tools::pattern::ExpandedWordPart;
use crate::shell::tools::truth::ConditionResult;

/// A part of a word in `[[ … ]]`: a literal, or an unquoted or quoted expansion of a script argument.
#[derive(Debug, Clone)]
enum Part {
    Bare(&'static str),
    Expanded(PartialTextWithRealValue),
    Quoted(PartialTextWithRealValue),
}

type Word = Vec<Part>;

fn arbitrary_operand() -> impl Strategy<Value = Word> {
    let value =
        || arbitrary_sample(&["a", "b", "-", "*", "?", "[ab]", "5", "redis-0", ".", "^", "$", "+", "(a|b)", "x"], 3);
    let part = prop_oneof![
        3 => prop::sample::select(&["a", "b", "*", "?", "[a-c]", "redis", "5", "x", "a.c", "ab"][..]).prop_map(Part::Bare),
        2 => value().prop_map(Part::Expanded),
        2 => value().prop_map(Part::Quoted),
    ];
    prop::collection::vec(part, 1..3)
}

fn arbitrary_comparison() -> impl Strategy<Value = Vec<Word>> {
    let literal_from = |operators: &'static [&'static str]| {
        prop::sample::select(operators).prop_map(|literal| vec![Part::Bare(literal)])
    };
    prop_oneof![
        4 => (arbitrary_operand(), literal_from(&["==", "!=", "=", "=~"]), arbitrary_operand()).prop_map(|(lhs, operator, rhs)| vec![lhs, operator, rhs]),
        1 => (literal_from(&["-n", "-z", "-f", "-d"]), arbitrary_operand()).prop_map(|(operator, word)| vec![operator, word]),
        1 => (literal_from(&["5", "FIVE", "6", "FIVE+1"]), literal_from(&["-eq", "-ne", "-lt", "-gt"]), literal_from(&["5", "FIVE", "7"]))
            .prop_map(|(lhs, operator, rhs)| vec![lhs, operator, rhs]),
        1 => literal_from(&["FIVE", "SIX"]).prop_map(|name| vec![vec![Part::Bare("-v")], name]),
    ]
}

fn arbitrary_condition() -> impl Strategy<Value = Vec<Word>> {
    let connector = prop::sample::select(&["&&", "||"][..]);
    let more = prop::collection::vec((connector, any::<bool>(), arbitrary_comparison()), 0..3);
    (any::<bool>(), arbitrary_comparison(), more).prop_map(|(is_negated, first, more)| {
        let mut words = first;
        if is_negated {
            words.insert(0, vec![Part::Bare("!")]);
        }
        for (connector, is_grouped, comparison) in more {
            words.push(vec![Part::Bare(connector)]);
            if is_grouped {
                words.push(vec![Part::Bare("(")]);
            }
            words.extend(comparison);
            if is_grouped {
                words.push(vec![Part::Bare(")")]);
            }
        }
        words
    })
}

#[test]
fn conditions_agree_with_bash() {
    check_samples_and_assert_enough_results_known(arbitrary_condition(), 60, |words| {
        let mut script = "FIVE=5; [[".to_owned();
        let mut arguments = Vec::new();
        let mut condition_words = Vec::new();
        let mut is_known = true;
        for word in &words {
            script.push(' ');
            let mut fragments = Vec::new();
            for part in word {
                match part {
                    Part::Bare(bare) => {
                        script.push_str(bare);
                        fragments.push(ExpandedWordPart::from_unquoted_literal(*bare));
                    }
                    Part::Expanded(sample) | Part::Quoted(sample) => {
                        arguments.push(sample.real.clone());
                        is_known &= sample.is_known();
                        let expansion = format!("${{{}}}", arguments.len());
                        let is_quoted = matches!(part, Part::Quoted(_));
                        let quote = if is_quoted { "\"" } else { "" };
                        script.extend([quote, &expansion, quote]);
                        let text = sample.text.clone();
                        fragments.push(if is_quoted {
                            ExpandedWordPart::from_quoted_text(text)
                        } else {
                            ExpandedWordPart::from_unquoted_expansion(text)
                        });
                    }
                }
            }
            let is_bare = word.iter().all(|part| matches!(part, Part::Bare(_)));
            condition_words.push(DoubleBracketWord { fragments, is_bare });
        }
        script.push_str(" ]]");
        let mut variables = Set::default();
        variables.set("FIVE", Some(5));
        let truth = evaluate_double_bracket_condition(&condition_words, &RealFiles, &mut variables);
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        for real in run_in_real_shells(Dialect::Bash, &script, &arguments) {
            if let Some(is_true) = truth.is_success() {
                assert_eq!(Some(is_true), real.status.map(|code| code == 0), "{script} {arguments:?} gives {truth:?}");
            }
        }
        is_known.then_some(truth != ConditionResult::Unknown)
    });
}
