//! Shell arithmetic: `$(( … ))`, `(( … ))`, and the operands of `-eq` in `[[ … ]]`.
//!
//! Numbers have 64 bits. The result is unknown for an overflow, a division by zero, and a shift by less than 0 or more
//! than 63 bits. In `sh` it is also unknown for features that some shells lack: `++`, `--`, `**`, the comma operator,
//! and a variable whose value is not a plain number.

mod evaluator;
mod token;
mod variables;

use crate::shell::dialect::Dialect;
use crate::shell::text::{PartialText, TextPiece, TextShape};
use evaluator::ArithmeticEvaluator;
use variables::MAX_EXPRESSION_BYTES;
pub(crate) use variables::{ArithmeticVariableValue, ArithmeticVariables};

/// Evaluates an already expanded `expression`; `None` if the result is unknown or the expression is invalid. If it
/// can't be evaluated, each variable that it may assign is set to an unknown number.
pub(crate) fn evaluate_arithmetic(
    expression: &PartialText,
    variables: &mut dyn ArithmeticVariables,
    dialect: Dialect,
) -> Option<i64> {
    let known = expression.as_known_str().filter(|known| known.len() <= MAX_EXPRESSION_BYTES);
    let value = known.and_then(|known| ArithmeticEvaluator::new(variables, dialect).evaluate(known));
    let Some(value) = value else {
        mark_assigned_variables_unknown(expression, variables);
        return None;
    };
    value
}

/// Sets each variable that `expression` may assign to an unknown number.
pub(super) fn mark_assigned_variables_unknown(expression: &PartialText, variables: &mut dyn ArithmeticVariables) {
    let mut known = String::new();
    for piece in expression.pieces() {
        match piece {
            TextPiece::Known(piece) => known.push_str(piece),
            TextPiece::Unknown(unknown) if unknown.shape == TextShape::Word => known.push('0'),
            TextPiece::Unknown(_) => {
                variables.mark_all_unknown();
                known.push('0');
            }
        }
    }
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    if !known.contains('=') && !known.contains("++") && !known.contains("--") {
        return;
    }
    for name in known.split(|letter| !is_name(letter)) {
        if name.starts_with(|letter: char| is_name(letter) && !letter.is_ascii_digit()) {
            variables.set(name, None);
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use crate::needs::Needs;
    use std::collections::BTreeMap;

    use super::*;
    use crate::shell::text::UnknownPiece;

    /// The variables of a test. Any variable that is not in the map is unset.
    #[derive(Default)]
    pub(in crate::shell::tools) struct Set(pub(in crate::shell::tools) BTreeMap<String, PartialText>);

    impl ArithmeticVariables for Set {
        fn get(&self, name: &str) -> ArithmeticVariableValue {
            self.0.get(name).map_or(ArithmeticVariableValue::Unset, |value| ArithmeticVariableValue::Set(value.clone()))
        }
        fn set(&mut self, name: &str, value: Option<i64>) {
            let text =
                value.map_or_else(|| PartialText::fully_unknown(Needs::Budget), |value| value.to_string().into());
            self.0.insert(name.to_owned(), text);
        }
        fn mark_all_unknown(&mut self) {
            self.0.values_mut().for_each(|value| *value = PartialText::fully_unknown(Needs::Budget));
        }
    }

    fn evaluate_with_sample_variables(expression: &str, dialect: Dialect) -> Option<i64> {
        let mut variables = Set::default();
        variables.0.insert("FIVE".into(), "5".into());
        variables.0.insert("NAME".into(), "FIVE".into());
        variables.0.insert("X".into(), UnknownPiece::new(TextShape::Word, Needs::Budget).into());
        evaluate_arithmetic(&expression.into(), &mut variables, dialect)
    }

    #[track_caller]
    fn assert_value(expression: &str, expected: i64) {
        for dialect in [Dialect::Posix, Dialect::Bash] {
            assert_eq!(evaluate_with_sample_variables(expression, dialect), Some(expected), "{expression}");
        }
    }

    #[track_caller]
    fn assert_value_only_in_bash(expression: &str, expected: Option<i64>) {
        assert_eq!(evaluate_with_sample_variables(expression, Dialect::Posix), None, "{expression}");
        assert_eq!(evaluate_with_sample_variables(expression, Dialect::Bash), expected, "{expression}");
    }

    #[test]
    fn evaluates_operators_by_precedence() {
        assert_value("1 + 2 * 3", 7);
        assert_value("(1 + 2) * 3", 9);
        assert_value("FIVE * 1024 / 100", 51);
        assert_value("010 + 0x1F", 39);
        assert_value("1 ? 2 : 3 ? 4 : 5", 2);
        assert_value("1 < 2 && 2 <= 2 || 0", 1);
        assert_value("- -5", 5);
        assert_value("!0 + ~0", 0);
        assert_value("1 << 4 | 1", 17);
    }

    #[test]
    fn result_is_unknown_if_shells_disagree() {
        assert_value_only_in_bash("2 ** 10", Some(1024));
        assert_value_only_in_bash("1, 2", Some(2));
        assert_value_only_in_bash("NAME + 1", Some(6));
        assert_value_only_in_bash("FIVE++", Some(5));
        assert_value_only_in_bash("++FIVE", Some(6));
        assert_value_only_in_bash("16#ff", Some(255));
        assert_value_only_in_bash("1 / 0", None);
        assert_value_only_in_bash("9223372036854775807 + 1", None);
        assert_value_only_in_bash("X + 1", None);
        assert_value_only_in_bash("1 +", None);
        assert_value_only_in_bash("0 && 1 / 0", Some(0));
        assert_value("1 || X", 1);
    }

    #[test]
    fn assigns_variables() {
        let mut variables = Set::default();
        assert_eq!(evaluate_arithmetic(&"a = (b = 2) + 1".into(), &mut variables, Dialect::Posix), Some(3));
        assert_eq!(variables.get("a"), ArithmeticVariableValue::Set("3".into()));
        assert_eq!(evaluate_arithmetic(&"a += b".into(), &mut variables, Dialect::Posix), Some(5));
        assert_eq!(evaluate_arithmetic(&"0 && (b = 7)".into(), &mut variables, Dialect::Bash), Some(0));
        assert_eq!(variables.get("b"), ArithmeticVariableValue::Set("2".into()));
        variables.set("unknown", None);
        assert_eq!(evaluate_arithmetic(&"unknown && (b = 7)".into(), &mut variables, Dialect::Posix), None);
        assert_eq!(variables.get("b"), ArithmeticVariableValue::Set(PartialText::fully_unknown(Needs::Budget)));
        assert_eq!(evaluate_arithmetic(&"a = 1 +".into(), &mut variables, Dialect::Posix), None);
        assert_eq!(variables.get("a"), ArithmeticVariableValue::Set(PartialText::fully_unknown(Needs::Budget)));
    }
}
