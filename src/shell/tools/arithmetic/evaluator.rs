//! Parses and evaluates a shell arithmetic expression in one pass.

use super::token::{ArithmeticToken, parse_integer_constant, tokenize_expression};
use super::variables::{ArithmeticVariableValue, ArithmeticVariables, MAX_EXPRESSION_BYTES};
use crate::shell::dialect::Dialect;

/// The maximum nesting depth of parentheses, `? :` and variables whose values are expressions.
const MAX_DEPTH: usize = 40;

/// The maximum number of tokens in one evaluation, including those of variables whose values are expressions.
const MAX_STEPS: usize = 1 << 14;

/// The value of an expression; `None` if it is unknown.
type MaybeKnownNumber = Option<i64>;

/// The certainty with which assignments in the current subexpression run, given that `&&`, `||` or `? :` may skip it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AssignmentReachability {
    Applied,
    MaybeApplied,
    Skipped,
}

pub(super) struct ArithmeticEvaluator<'v> {
    variables: &'v mut dyn ArithmeticVariables,
    dialect: Dialect,
    depth: usize,
    steps: usize,
}

impl<'v> ArithmeticEvaluator<'v> {
    pub(super) fn new(variables: &'v mut dyn ArithmeticVariables, dialect: Dialect) -> Self {
        Self { variables, dialect, depth: 0, steps: 0 }
    }

    /// Returns the value of `expression`: `Some(None)` if it is an unknown number, and `None` if the expression is
    /// invalid or the shells disagree on it.
    pub(super) fn evaluate(&mut self, expression: &str) -> Option<MaybeKnownNumber> {
        self.evaluate_possibly_skipped_expression(expression, AssignmentReachability::Applied)
    }

    fn evaluate_possibly_skipped_expression(
        &mut self,
        expression: &str,
        reachability: AssignmentReachability,
    ) -> Option<MaybeKnownNumber> {
        let tokens = tokenize_expression(expression, self.dialect)?;
        self.steps += tokens.len() + 1;
        if self.steps > MAX_STEPS {
            return None;
        }
        if self.dialect == Dialect::Posix && assigns_variable_that_it_uses_elsewhere(&tokens) {
            return None;
        }
        if tokens.is_empty() {
            return (self.dialect == Dialect::Bash).then_some(Some(0));
        }
        let mut reader = ArithmeticParser { evaluator: self, rest: &tokens, effect: reachability };
        let value = reader.evaluate_comma_list()?;
        reader.rest.is_empty().then_some(value)
    }

    /// Returns the numeric value of the variable `name`: `Some(None)` if it is unknown, and `None` if the value is
    /// invalid or the shells disagree on it.
    fn read_variable_as_number(
        &mut self,
        name: &str,
        reachability: AssignmentReachability,
    ) -> Option<MaybeKnownNumber> {
        if reachability == AssignmentReachability::Skipped {
            return Some(None);
        }
        let text = match self.variables.get(name) {
            ArithmeticVariableValue::Unset => return Some(Some(0)),
            ArithmeticVariableValue::Unknown => return Some(None),
            ArithmeticVariableValue::Set(text) => text,
        };
        let Some(known) = text.as_known_str() else { return Some(None) };
        let (is_negative, digits) = known.strip_prefix('-').map_or((false, known), |digits| (true, digits));
        if known.is_empty() {
            return Some(Some(0));
        }
        if digits.starts_with(|letter: char| letter.is_ascii_digit())
            && let Some(number) = parse_integer_constant(digits)
        {
            return Some(Some(if is_negative { -number } else { number }));
        }
        if self.dialect == Dialect::Posix || known.len() > MAX_EXPRESSION_BYTES {
            return None;
        }
        self.with_depth_limit(|evaluator| evaluator.evaluate_possibly_skipped_expression(known, reachability))
    }

    fn with_depth_limit<T>(&mut self, evaluate: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        if self.depth >= MAX_DEPTH {
            return None;
        }
        self.depth += 1;
        let value = evaluate(self);
        self.depth -= 1;
        value
    }

    fn assign_variable(&mut self, name: &str, value: MaybeKnownNumber, reachability: AssignmentReachability) {
        match reachability {
            AssignmentReachability::Applied => self.variables.set(name, value),
            AssignmentReachability::MaybeApplied => self.variables.set(name, None),
            AssignmentReachability::Skipped => {}
        }
    }
}

/// Returns true if the expression both assigns a variable and uses it elsewhere, except for a single assignment at the
/// start. The result then depends on the evaluation order, in which busybox differs from the other shells.
fn assigns_variable_that_it_uses_elsewhere(tokens: &[ArithmeticToken]) -> bool {
    let mut names = (1..tokens.len()).filter_map(|index| find_variable_assigned_at(tokens, index)).peekable();
    if names.peek().is_none() {
        return false;
    }
    names.chain(find_variable_assigned_at(tokens, 0)).any(|name| count_variable_uses(tokens, name) > 1)
}

/// Returns the name of the variable if an assignment begins at `tokens[index]`.
fn find_variable_assigned_at<'a>(tokens: &[ArithmeticToken<'a>], index: usize) -> Option<&'a str> {
    match tokens.get(index..index + 2) {
        Some([ArithmeticToken::Name(name), ArithmeticToken::Operator(operator)]) => {
            is_assignment_operator(operator).then_some(*name)
        }
        _ => None,
    }
}

fn count_variable_uses(tokens: &[ArithmeticToken], name: &str) -> usize {
    tokens.iter().filter(|token| **token == ArithmeticToken::Name(name)).count()
}

fn is_assignment_operator(operator: &str) -> bool {
    operator.ends_with('=') && !matches!(operator, "==" | "<=" | ">=" | "!=")
}

/// A recursive-descent parser that evaluates the remaining tokens of an expression.
struct ArithmeticParser<'r, 't, 'v> {
    evaluator: &'r mut ArithmeticEvaluator<'v>,
    rest: &'t [ArithmeticToken<'t>],
    effect: AssignmentReachability,
}

impl ArithmeticParser<'_, '_, '_> {
    /// Evaluates comma-separated expressions, and returns the value of the last; `None` on an error, or for a comma
    /// outside bash.
    fn evaluate_comma_list(&mut self) -> Option<MaybeKnownNumber> {
        let mut value = self.evaluate_assignment()?;
        while self.try_consume_operator(",") {
            if self.evaluator.dialect == Dialect::Posix {
                return None;
            }
            value = self.evaluate_assignment()?;
        }
        Some(value)
    }

    fn evaluate_assignment(&mut self) -> Option<MaybeKnownNumber> {
        if let [ArithmeticToken::Name(name), ArithmeticToken::Operator(operator), rest @ ..] = self.rest
            && is_assignment_operator(operator)
            && let Some(arithmetic) = operator.strip_suffix('=')
        {
            self.rest = rest;
            let before = if arithmetic.is_empty() {
                None
            } else {
                Some(self.evaluator.read_variable_as_number(name, self.effect)?)
            };
            let value = self.with_depth_limit(Self::evaluate_assignment)?;
            let value = match before {
                None => value,
                Some(before) => self.apply_binary_operator(arithmetic, before, value)?,
            };
            self.evaluator.assign_variable(name, value, self.effect);
            return Some(value);
        }
        self.evaluate_ternary()
    }

    /// Evaluates `condition ? if_true : if_false`, or an expression without `?`; `None` on an error.
    fn evaluate_ternary(&mut self) -> Option<MaybeKnownNumber> {
        let condition = self.evaluate_binary_operators(0)?;
        if !self.try_consume_operator("?") {
            return Some(condition);
        }
        let is_true = condition.map(|condition| condition != 0);
        let if_true = self.evaluate_operand_that_may_be_short_circuited(is_true, |reader| {
            reader.with_depth_limit(Self::evaluate_comma_list)
        })?;
        if !self.try_consume_operator(":") {
            return None;
        }
        let if_false = self
            .evaluate_operand_that_may_be_short_circuited(is_true.map(|is_true| !is_true), |reader| {
                reader.with_depth_limit(Self::evaluate_ternary)
            })?;
        Some(match is_true {
            Some(true) => if_true,
            Some(false) => if_false,
            None if if_true == if_false => if_true,
            None => None,
        })
    }

    /// Evaluates the binary operators at index `precedence` of `OPERATORS_BY_PRECEDENCE` and all that bind tighter;
    /// `None` on an error.
    fn evaluate_binary_operators(&mut self, precedence: usize) -> Option<MaybeKnownNumber> {
        let Some(operators) = OPERATORS_BY_PRECEDENCE.get(precedence) else { return self.evaluate_power() };
        let mut lhs = self.evaluate_binary_operators(precedence + 1)?;
        while let Some(operator) = operators.iter().find(|operator| self.try_consume_operator(operator)) {
            let skips = match *operator {
                "&&" => lhs.map(|lhs| lhs == 0),
                "||" => lhs.map(|lhs| lhs != 0),
                _ => Some(false),
            };
            let rhs = self.evaluate_operand_that_may_be_short_circuited(skips.map(|skips| !skips), |reader| {
                reader.evaluate_binary_operators(precedence + 1)
            })?;
            lhs = match (*operator, skips) {
                ("&&", Some(true)) => Some(0),
                ("||", Some(true)) => Some(1),
                ("&&" | "||", Some(false)) => rhs.map(|rhs| i64::from(rhs != 0)),
                ("&&" | "||", None) => None,
                (operator, _) => self.apply_binary_operator(operator, lhs, rhs)?,
            };
        }
        Some(lhs)
    }

    /// Evaluates bash's `**`, which is right-associative, or an operand without it; `None` on an error, or for `**`
    /// outside bash.
    fn evaluate_power(&mut self) -> Option<MaybeKnownNumber> {
        let base = self.evaluate_unary_operators()?;
        if !self.try_consume_operator("**") {
            return Some(base);
        }
        if self.evaluator.dialect == Dialect::Posix {
            return None;
        }
        let exponent = self.with_depth_limit(Self::evaluate_power)?;
        self.apply_binary_operator("**", base, exponent)
    }

    fn evaluate_unary_operators(&mut self) -> Option<MaybeKnownNumber> {
        if self.try_consume_operator("++") {
            return self.evaluate_prefix_increment(1);
        }
        if self.try_consume_operator("--") {
            return self.evaluate_prefix_increment(-1);
        }
        let Some(operator) = ["!", "~", "-", "+"].into_iter().find(|operator| self.try_consume_operator(operator))
        else {
            return self.evaluate_primary_expression();
        };
        let value = self.with_depth_limit(Self::evaluate_unary_operators)?;
        Some(match operator {
            "!" => value.map(|value| i64::from(value == 0)),
            "~" => value.map(|value| !value),
            "-" => value.and_then(i64::checked_neg),
            _ => value,
        })
    }

    /// Evaluates bash's `++NAME` or `--NAME`, after the operator was consumed; `None` on an error or outside bash.
    fn evaluate_prefix_increment(&mut self, delta: i64) -> Option<MaybeKnownNumber> {
        let [ArithmeticToken::Name(name), rest @ ..] = self.rest else { return None };
        self.rest = rest;
        self.increment_variable(name, delta)
    }

    fn increment_variable(&mut self, name: &str, delta: i64) -> Option<MaybeKnownNumber> {
        if self.evaluator.dialect == Dialect::Posix {
            return None;
        }
        let value =
            self.evaluator.read_variable_as_number(name, self.effect)?.and_then(|value| value.checked_add(delta));
        self.evaluator.assign_variable(name, value, self.effect);
        Some(value)
    }

    fn evaluate_primary_expression(&mut self) -> Option<MaybeKnownNumber> {
        let (token, rest) = self.rest.split_first()?;
        self.rest = rest;
        match token {
            ArithmeticToken::Number(number) => Some(Some(*number)),
            ArithmeticToken::Name(name) => {
                let before = self.evaluator.read_variable_as_number(name, self.effect)?;
                if self.try_consume_operator("++") {
                    self.increment_variable(name, 1)?;
                } else if self.try_consume_operator("--") {
                    self.increment_variable(name, -1)?;
                }
                Some(before)
            }
            ArithmeticToken::Operator("(") => {
                let value = self.with_depth_limit(Self::evaluate_comma_list)?;
                self.try_consume_operator(")").then_some(value)
            }
            ArithmeticToken::Operator(_) => None,
        }
    }

    fn try_consume_operator(&mut self, operator: &str) -> bool {
        match self.rest {
            [ArithmeticToken::Operator(next), rest @ ..] if *next == operator => {
                self.rest = rest;
                true
            }
            _ => false,
        }
    }

    fn with_depth_limit(
        &mut self,
        evaluate: impl FnOnce(&mut Self) -> Option<MaybeKnownNumber>,
    ) -> Option<MaybeKnownNumber> {
        if self.evaluator.depth >= MAX_DEPTH {
            return None;
        }
        self.evaluator.depth += 1;
        let value = evaluate(self);
        self.evaluator.depth -= 1;
        value
    }

    /// Evaluates a subexpression that `&&`, `||` or `? :` may skip. `is_reached` is `None` if it is unknown whether the
    /// shell skips it.
    fn evaluate_operand_that_may_be_short_circuited(
        &mut self,
        is_reached: Option<bool>,
        evaluate: impl FnOnce(&mut Self) -> Option<MaybeKnownNumber>,
    ) -> Option<MaybeKnownNumber> {
        let before = self.effect;
        self.effect = match (before, is_reached) {
            // busybox performs assignments even in a skipped operand.
            (AssignmentReachability::Skipped, _) | (_, Some(false)) if self.evaluator.dialect == Dialect::Posix => {
                AssignmentReachability::MaybeApplied
            }
            (AssignmentReachability::Skipped, _) | (_, Some(false)) => AssignmentReachability::Skipped,
            (_, None) => AssignmentReachability::MaybeApplied,
            (before, Some(true)) => before,
        };
        let value = evaluate(self);
        self.effect = before;
        value
    }

    /// Applies a binary operator; `None` on an error, such as a division by zero. An error in an operand that may be
    /// skipped gives an unknown number instead.
    fn apply_binary_operator(
        &self,
        operator: &str,
        lhs: MaybeKnownNumber,
        rhs: MaybeKnownNumber,
    ) -> Option<MaybeKnownNumber> {
        let (Some(lhs), Some(rhs)) = (lhs, rhs) else { return Some(None) };
        let value = checked_binary_operation(operator, lhs, rhs);
        // An error ends the evaluation; in busybox it does so even in a skipped operand.
        let error_is_fatal = self.effect == AssignmentReachability::Applied || self.evaluator.dialect == Dialect::Posix;
        if value.is_none() && error_is_fatal { None } else { Some(value) }
    }
}

/// The binary operators, grouped from the lowest precedence to the highest.
const OPERATORS_BY_PRECEDENCE: [&[&str]; 10] = [
    &["||"],
    &["&&"],
    &["|"],
    &["^"],
    &["&"],
    &["==", "!="],
    &["<=", ">=", "<", ">"],
    &["<<", ">>"],
    &["+", "-"],
    &["*", "/", "%"],
];

fn checked_binary_operation(operator: &str, lhs: i64, rhs: i64) -> Option<i64> {
    Some(match operator {
        "|" => lhs | rhs,
        "^" => lhs ^ rhs,
        "&" => lhs & rhs,
        "==" => i64::from(lhs == rhs),
        "!=" => i64::from(lhs != rhs),
        "<=" => i64::from(lhs <= rhs),
        ">=" => i64::from(lhs >= rhs),
        "<" => i64::from(lhs < rhs),
        ">" => i64::from(lhs > rhs),
        "<<" => {
            let shift = u32::try_from(rhs).ok().filter(|shift| *shift < 63)?;
            lhs.checked_mul(1_i64.checked_shl(shift)?)?
        }
        ">>" => lhs.checked_shr(u32::try_from(rhs).ok()?)?,
        "+" => lhs.checked_add(rhs)?,
        "-" => lhs.checked_sub(rhs)?,
        "*" => lhs.checked_mul(rhs)?,
        "/" => lhs.checked_div(rhs)?,
        "%" => lhs.checked_rem(rhs)?,
        "**" => lhs.checked_pow(u32::try_from(rhs).ok()?)?,
        _ => return None,
    })
}
