use proptest::prelude::*;

use super::{arbitrary_known_text, check_samples_and_assert_enough_results_known, run_in_real_shells};
use crate::shell::dialect::Dialect;
use crate::shell::text::PartialText;
use crate::shell::tools::arithmetic::tests::Set;
use crate::shell::tools::arithmetic::{ArithmeticVariableValue, ArithmeticVariables, evaluate_arithmetic};

const VALUES: &[&str] =
    &["", "0", "5", "-3", "010", "0x1F", "08", "b", "a+1", " 7 ", "x", "9223372036854775807", "1 2", "--4"];

const TOKENS: &[&str] = &[
    "1",
    "2",
    "0",
    "07",
    "08",
    "0x1f",
    "9223372036854775807",
    "9223372036854775808",
    "2#101",
    "a",
    "b",
    "c",
    "+",
    "-",
    "*",
    "/",
    "%",
    "**",
    "<<",
    ">>",
    "<",
    "<=",
    "==",
    "!=",
    "=",
    "+=",
    "-=",
    "*=",
    "/=",
    "<<=",
    "&",
    "|",
    "^",
    "&&",
    "||",
    "!",
    "~",
    "?",
    ":",
    "(",
    ")",
    "++",
    "--",
    ",",
    " ",
    "  ",
];

/// Generates an arithmetic expression that is valid in all shells.
fn arbitrary_expression_valid_in_all_shells() -> impl Strategy<Value = String> {
    let leaf = prop::sample::select(&["0", "1", "2", "7", "010", "0x1F", "63", "a", "b", "c", "1000000"][..])
        .prop_map(str::to_owned);
    leaf.prop_recursive(4, 24, 3, |inner| {
        let binary = prop::sample::select(
            &["+", "-", "*", "/", "%", "<<", ">>", "<", "<=", ">", ">=", "==", "!=", "&", "|", "^", "&&", "||"][..],
        );
        let unary = prop::sample::select(&["-", "+", "!", "~", "- -"][..]);
        let assignment = prop::sample::select(&["=", "+=", "-=", "*=", "/=", "%=", "<<=", ">>=", "&=", "|=", "^="][..]);
        let name = prop::sample::select(&["a", "b", "c"][..]);
        prop_oneof![
            4 => (inner.clone(), binary, inner.clone()).prop_map(|(first, operator, second)| format!("{first} {operator} {second}")),
            2 => inner.clone().prop_map(|inner| format!("({inner})")),
            1 => (unary, inner.clone()).prop_map(|(operator, inner)| format!("{operator} {inner}")),
            1 => (name, assignment, inner.clone()).prop_map(|(name, operator, inner)| format!("({name} {operator} {inner})")),
            1 => (inner.clone(), inner.clone(), inner).prop_map(|(first, second, third)| format!("({first} ? {second} : {third})")),
        ]
    })
}

/// Generates an arithmetic expression that also uses bash's extensions.
fn arbitrary_expression_with_bash_extensions() -> impl Strategy<Value = String> {
    let part = prop::sample::select(&["a++", "--b", "2 ** 3", "(1, 2)", "2#11", "a", "-b ** 2", "c-- + 1"][..]);
    (arbitrary_expression_valid_in_all_shells(), part).prop_map(|(first, second)| format!("{first} + {second}"))
}

fn assert_shells_agree_and_report_if_known(expression: &str, values: &[String], dialect: Dialect) -> Option<bool> {
    let mut variables = Set::default();
    for (name, value) in ["a", "b"].into_iter().zip(values) {
        variables.0.insert(name.to_owned(), value.as_str().into());
    }
    let value = evaluate_arithmetic(&expression.into(), &mut variables, dialect);
    // An unmatched `)` would close the script's `$((` too early, so the sample is skipped.
    let mut depth = 0_i32;
    if !expression.chars().all(|letter| {
        depth += i32::from(letter == '(') - i32::from(letter == ')');
        depth >= 0
    }) {
        return None;
    }
    let script = format!("a=$1 b=$2; x=$(( {expression} )) && echo \"$x|$a|$b|${{c-}}\"");
    for real in run_in_real_shells(dialect, &script, &[&values[0], &values[1]]) {
        let output = real.output.unwrap_or_default();
        let Some(parts) = output.strip_suffix('\n') else {
            assert!(value.is_none(), "{expression} {values:?} gives {value:?} but fails");
            continue;
        };
        let parts: Vec<&str> = parts.split('|').collect();
        if let Some(value) = value {
            assert_eq!(value.to_string(), parts[0], "{expression} {values:?}");
        }
        for (name, real) in ["a", "b", "c"].into_iter().zip(&parts[1..]) {
            let text = match variables.get(name) {
                ArithmeticVariableValue::Set(text) => text,
                ArithmeticVariableValue::Unset => PartialText::default(),
                ArithmeticVariableValue::Unknown => continue,
            };
            assert!(text.may_equal(real), "{expression} {values:?} leaves {name} as {text:?}, but it is {real}");
        }
    }
    Some(value.is_some())
}

fn arbitrary_values_for_two_variables(candidates: &'static [&'static str]) -> impl Strategy<Value = Vec<String>> {
    prop::collection::vec(arbitrary_known_text(candidates, 1), 2)
}

#[test]
fn expressions_agree_with_the_shells() {
    check_samples_and_assert_enough_results_known(
        (arbitrary_expression_valid_in_all_shells(), arbitrary_values_for_two_variables(&["0", "5", "-3", "12"])),
        70,
        |(expression, values)| assert_shells_agree_and_report_if_known(&expression, &values, Dialect::Posix),
    );
    check_samples_and_assert_enough_results_known(
        (arbitrary_expression_valid_in_all_shells(), arbitrary_values_for_two_variables(VALUES)),
        25,
        |(expression, values)| assert_shells_agree_and_report_if_known(&expression, &values, Dialect::Posix),
    );
}

#[test]
fn bash_expressions_agree_with_bash() {
    check_samples_and_assert_enough_results_known(
        (arbitrary_expression_with_bash_extensions(), arbitrary_values_for_two_variables(&["0", "5", "-3", "12"])),
        60,
        |(expression, values)| assert_shells_agree_and_report_if_known(&expression, &values, Dialect::Bash),
    );
    check_samples_and_assert_enough_results_known(
        (arbitrary_expression_with_bash_extensions(), arbitrary_values_for_two_variables(VALUES)),
        20,
        |(expression, values)| assert_shells_agree_and_report_if_known(&expression, &values, Dialect::Bash),
    );
}

#[test]
fn random_token_sequences_agree_with_the_shells() {
    for dialect in [Dialect::Posix, Dialect::Bash] {
        check_samples_and_assert_enough_results_known(
            (arbitrary_known_text(TOKENS, 5), arbitrary_values_for_two_variables(VALUES)),
            0,
            |(expression, values)| assert_shells_agree_and_report_if_known(&expression, &values, dialect),
        );
    }
}
