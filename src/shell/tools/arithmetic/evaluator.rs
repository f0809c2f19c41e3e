//! Parses and evaluates a shell arithmetic expression in one pass.

use super::token::{Token, plain_number, read_tokens};
use super::variables::{MAX_LENGTH, Value, Variables};
use crate::shell::dialect::Dialect;

/// The maximum nesting depth of parentheses, `? :` and variables whose values are expressions.
const MAX_DEPTH: usize = 40;

/// The maximum number of tokens in one evaluation, including those of variables whose values are expressions.
const MAX_STEPS: usize = 1 << 14;

/// The value of an expression; `None` if it is unknown.
type Number = Option<i64>;

/// The effect of assignments in the current subexpression, which `&&`, `||` or `? :` may skip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Effect {
    Takes,
    MayTake,
    Skipped,
}

pub(super) struct Evaluator<'v> {
    variables: &'v mut dyn Variables,
    dialect: Dialect,
    depth: usize,
    steps: usize,
}

impl<'v> Evaluator<'v> {
    pub(super) fn new(variables: &'v mut dyn Variables, dialect: Dialect) -> Self {
        Self { variables, dialect, depth: 0, steps: 0 }
    }

    /// Returns the value of `expression`; `None` if the expression is invalid or the shells disagree on it.
    pub(super) fn evaluate(&mut self, expression: &str) -> Option<Number> {
        self.evaluate_with(expression, Effect::Takes)
    }

    fn evaluate_with(&mut self, expression: &str, effect: Effect) -> Option<Number> {
        let tokens = read_tokens(expression, self.dialect)?;
        self.steps += tokens.len() + 1;
        if self.steps > MAX_STEPS {
            return None;
        }
        if self.dialect == Dialect::Posix && hangs_on_order(&tokens) {
            return None;
        }
        if tokens.is_empty() {
            return (self.dialect == Dialect::Bash).then_some(Some(0));
        }
        let mut reader = Reader { evaluator: self, rest: &tokens, effect };
        let value = reader.list()?;
        reader.rest.is_empty().then_some(value)
    }

    /// Returns the numeric value of the variable `name`; `None` if the value is invalid or the shells disagree on it.
    fn variable(&mut self, name: &str, effect: Effect) -> Option<Number> {
        if effect == Effect::Skipped {
            return Some(None);
        }
        let text = match self.variables.get(name) {
            Value::Unset => return Some(Some(0)),
            Value::Unknown => return Some(None),
            Value::Set(text) => text,
        };
        let Some(known) = text.known() else { return Some(None) };
        let (is_negative, digits) = known.strip_prefix('-').map_or((false, known), |digits| (true, digits));
        if known.is_empty() {
            return Some(Some(0));
        }
        if digits.starts_with(|letter: char| letter.is_ascii_digit())
            && let Some(number) = plain_number(digits)
        {
            return Some(Some(if is_negative { -number } else { number }));
        }
        if self.dialect == Dialect::Posix || known.len() > MAX_LENGTH {
            return None;
        }
        self.deeper(|evaluator| evaluator.evaluate_with(known, effect))
    }

    fn deeper<T>(&mut self, evaluate: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        if self.depth >= MAX_DEPTH {
            return None;
        }
        self.depth += 1;
        let value = evaluate(self);
        self.depth -= 1;
        value
    }

    fn assign(&mut self, name: &str, value: Number, effect: Effect) {
        match effect {
            Effect::Takes => self.variables.set(name, value),
            Effect::MayTake => self.variables.set(name, None),
            Effect::Skipped => {}
        }
    }
}

/// Returns true if the expression both assigns a variable and uses it elsewhere, except for a single assignment at the
/// start. The result then depends on the evaluation order, in which busybox differs from the other shells.
fn hangs_on_order(tokens: &[Token]) -> bool {
    let mut names = (1..tokens.len()).filter_map(|index| assigned_at(tokens, index)).peekable();
    if names.peek().is_none() {
        return false;
    }
    names.chain(assigned_at(tokens, 0)).any(|name| count_uses(tokens, name) > 1)
}

/// Returns the name of the variable if an assignment begins at `tokens[index]`.
fn assigned_at<'a>(tokens: &[Token<'a>], index: usize) -> Option<&'a str> {
    match tokens.get(index..index + 2) {
        Some([Token::Name(name), Token::Operator(operator)]) => is_assignment(operator).then_some(*name),
        _ => None,
    }
}

fn count_uses(tokens: &[Token], name: &str) -> usize {
    tokens.iter().filter(|token| **token == Token::Name(name)).count()
}

fn is_assignment(operator: &str) -> bool {
    operator.ends_with('=') && !matches!(operator, "==" | "<=" | ">=" | "!=")
}

/// A recursive-descent parser that evaluates the remaining tokens of an expression.
struct Reader<'r, 't, 'v> {
    evaluator: &'r mut Evaluator<'v>,
    rest: &'t [Token<'t>],
    effect: Effect,
}

impl Reader<'_, '_, '_> {
    /// Evaluates comma-separated expressions, and returns the value of the last.
    fn list(&mut self) -> Option<Number> {
        let mut value = self.assignment()?;
        while self.take(",") {
            if self.evaluator.dialect == Dialect::Posix {
                return None;
            }
            value = self.assignment()?;
        }
        Some(value)
    }

    fn assignment(&mut self) -> Option<Number> {
        if let [Token::Name(name), Token::Operator(operator), rest @ ..] = self.rest
            && is_assignment(operator)
            && let Some(arithmetic) = operator.strip_suffix('=')
        {
            self.rest = rest;
            let before = if arithmetic.is_empty() { None } else { Some(self.evaluator.variable(name, self.effect)?) };
            let value = self.nested(Self::assignment)?;
            let value = match before {
                None => value,
                Some(before) => self.apply(arithmetic, before, value)?,
            };
            self.evaluator.assign(name, value, self.effect);
            return Some(value);
        }
        self.choice()
    }

    /// Evaluates `condition ? if_true : if_false`.
    fn choice(&mut self) -> Option<Number> {
        let condition = self.binary(0)?;
        if !self.take("?") {
            return Some(condition);
        }
        let is_true = condition.map(|condition| condition != 0);
        let if_true = self.with_effect(is_true, |reader| reader.nested(Self::list))?;
        if !self.take(":") {
            return None;
        }
        let if_false = self.with_effect(is_true.map(|is_true| !is_true), |reader| reader.nested(Self::choice))?;
        Some(match is_true {
            Some(true) => if_true,
            Some(false) => if_false,
            None if if_true == if_false => if_true,
            None => None,
        })
    }

    /// Evaluates the binary operators of this precedence level and of all higher levels.
    fn binary(&mut self, precedence: usize) -> Option<Number> {
        let Some(operators) = RANKS.get(precedence) else { return self.power() };
        let mut lhs = self.binary(precedence + 1)?;
        while let Some(operator) = operators.iter().find(|operator| self.take(operator)) {
            let skips = match *operator {
                "&&" => lhs.map(|lhs| lhs == 0),
                "||" => lhs.map(|lhs| lhs != 0),
                _ => Some(false),
            };
            let rhs = self.with_effect(skips.map(|skips| !skips), |reader| reader.binary(precedence + 1))?;
            lhs = match (*operator, skips) {
                ("&&", Some(true)) => Some(0),
                ("||", Some(true)) => Some(1),
                ("&&" | "||", Some(false)) => rhs.map(|rhs| i64::from(rhs != 0)),
                ("&&" | "||", None) => None,
                (operator, _) => self.apply(operator, lhs, rhs)?,
            };
        }
        Some(lhs)
    }

    /// Evaluates bash's `**`, which is right-associative.
    fn power(&mut self) -> Option<Number> {
        let base = self.unary()?;
        if !self.take("**") {
            return Some(base);
        }
        if self.evaluator.dialect == Dialect::Posix {
            return None;
        }
        let exponent = self.nested(Self::power)?;
        self.apply("**", base, exponent)
    }

    fn unary(&mut self) -> Option<Number> {
        if self.take("++") {
            return self.step_before(1);
        }
        if self.take("--") {
            return self.step_before(-1);
        }
        let Some(operator) = ["!", "~", "-", "+"].into_iter().find(|operator| self.take(operator)) else {
            return self.primary();
        };
        let value = self.nested(Self::unary)?;
        Some(match operator {
            "!" => value.map(|value| i64::from(value == 0)),
            "~" => value.map(|value| !value),
            "-" => value.and_then(i64::checked_neg),
            _ => value,
        })
    }

    /// Evaluates bash's `++NAME` or `--NAME`, after the operator was consumed.
    fn step_before(&mut self, delta: i64) -> Option<Number> {
        let [Token::Name(name), rest @ ..] = self.rest else { return None };
        self.rest = rest;
        self.step(name, delta)
    }

    fn step(&mut self, name: &str, delta: i64) -> Option<Number> {
        if self.evaluator.dialect == Dialect::Posix {
            return None;
        }
        let value = self.evaluator.variable(name, self.effect)?.and_then(|value| value.checked_add(delta));
        self.evaluator.assign(name, value, self.effect);
        Some(value)
    }

    fn primary(&mut self) -> Option<Number> {
        let (token, rest) = self.rest.split_first()?;
        self.rest = rest;
        match token {
            Token::Number(number) => Some(Some(*number)),
            Token::Name(name) => {
                let before = self.evaluator.variable(name, self.effect)?;
                if self.take("++") {
                    self.step(name, 1)?;
                } else if self.take("--") {
                    self.step(name, -1)?;
                }
                Some(before)
            }
            Token::Operator("(") => {
                let value = self.nested(Self::list)?;
                self.take(")").then_some(value)
            }
            Token::Operator(_) => None,
        }
    }

    fn take(&mut self, operator: &str) -> bool {
        match self.rest {
            [Token::Operator(next), rest @ ..] if *next == operator => {
                self.rest = rest;
                true
            }
            _ => false,
        }
    }

    fn nested(&mut self, evaluate: impl FnOnce(&mut Self) -> Option<Number>) -> Option<Number> {
        if self.evaluator.depth >= MAX_DEPTH {
            return None;
        }
        self.evaluator.depth += 1;
        let value = evaluate(self);
        self.evaluator.depth -= 1;
        value
    }

    /// Evaluates a subexpression that `&&`, `||` or `? :` may skip. `is_reached` is `None` if that is unknown.
    fn with_effect(
        &mut self,
        is_reached: Option<bool>,
        evaluate: impl FnOnce(&mut Self) -> Option<Number>,
    ) -> Option<Number> {
        let before = self.effect;
        self.effect = match (before, is_reached) {
            // busybox performs assignments even in a skipped operand.
            (Effect::Skipped, _) | (_, Some(false)) if self.evaluator.dialect == Dialect::Posix => Effect::MayTake,
            (Effect::Skipped, _) | (_, Some(false)) => Effect::Skipped,
            (_, None) => Effect::MayTake,
            (before, Some(true)) => before,
        };
        let value = evaluate(self);
        self.effect = before;
        value
    }

    /// Applies a binary operator; `None` on an error, such as a division by zero. An error in an operand that may be
    /// skipped gives an unknown number instead.
    fn apply(&self, operator: &str, lhs: Number, rhs: Number) -> Option<Number> {
        let (Some(lhs), Some(rhs)) = (lhs, rhs) else { return Some(None) };
        let value = calculate(operator, lhs, rhs);
        // An error ends the evaluation; in busybox it does so even in a skipped operand.
        let error_is_fatal = self.effect == Effect::Takes || self.evaluator.dialect == Dialect::Posix;
        if value.is_none() && error_is_fatal { None } else { Some(value) }
    }
}

/// The binary operators, grouped from the lowest precedence to the highest.
const RANKS: [&[&str]; 10] = [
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

fn calculate(operator: &str, lhs: i64, rhs: i64) -> Option<i64> {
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
