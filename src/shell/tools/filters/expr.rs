//! Simulates `expr`.

use crate::shell::text::PartialText;
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::regex::{Regex, RegexSearchResult, RegexSyntax};

/// The maximum nesting depth of parentheses.
const MAX_DEPTH: usize = 20;

pub(super) fn simulate_expr(arguments: &[PartialText]) -> Option<CommandOutput> {
    let mut words = Vec::new();
    for word in arguments {
        words.push(word.as_known_str()?);
    }
    let mut reader = ExprParser { rest: &words, depth: 0 };
    let value = reader.evaluate_or()?;
    if !reader.rest.is_empty() {
        return None;
    }
    let status = is_empty_or_zero(&value).map(|is_false| !is_false);
    Some(CommandOutput { output: format!("{value}\n").into(), status })
}

struct ExprParser<'w> {
    rest: &'w [&'w str],
    depth: usize,
}

impl ExprParser<'_> {
    /// Evaluates `a | b` of `expr`, which gives `a` unless it is empty or zero; `None` if the result is unknown.
    fn evaluate_or(&mut self) -> Option<String> {
        let mut value = self.evaluate_and()?;
        while self.try_consume_operator("|") {
            let other = self.evaluate_and()?;
            if is_empty_or_zero(&value)? {
                // If both operands are empty or zero, GNU `expr` prints `0`, and busybox does not.
                if is_empty_or_zero(&other)? && other != "0" {
                    return None;
                }
                value = other;
            }
        }
        Some(value)
    }

    /// Evaluates `a & b` of `expr`, which gives `a` if neither operand is empty or zero; `None` if the result is
    /// unknown.
    fn evaluate_and(&mut self) -> Option<String> {
        let mut value = self.evaluate_comparison()?;
        while self.try_consume_operator("&") {
            let other = self.evaluate_comparison()?;
            if is_empty_or_zero(&value)? || is_empty_or_zero(&other)? {
                "0".clone_into(&mut value);
            }
        }
        Some(value)
    }

    fn evaluate_comparison(&mut self) -> Option<String> {
        let mut lhs = self.evaluate_sum()?;
        while let Some(operator) = self.consume_any_operator(&["<=", ">=", "!=", "==", "=", "<", ">"]) {
            let rhs = self.evaluate_sum()?;
            let order = match (parse_number(&lhs), parse_number(&rhs)) {
                (Some(lhs), Some(rhs)) => lhs.cmp(&rhs),
                // The order of two different strings depends on the locale, so only equality is evaluated.
                _ if lhs == rhs || matches!(operator, "=" | "==" | "!=") => lhs.cmp(&rhs),
                _ => return None,
            };
            let is_true = match operator {
                "<" => order.is_lt(),
                "<=" => order.is_le(),
                ">" => order.is_gt(),
                ">=" => order.is_ge(),
                "!=" => order.is_ne(),
                _ => order.is_eq(),
            };
            lhs = u8::from(is_true).to_string();
        }
        Some(lhs)
    }

    fn evaluate_sum(&mut self) -> Option<String> {
        let mut lhs = self.evaluate_product()?;
        while let Some(operator) = self.consume_any_operator(&["+", "-"]) {
            let (first, second) = (parse_number(&lhs)?, parse_number(&self.evaluate_product()?)?);
            let value = if operator == "+" { first.checked_add(second) } else { first.checked_sub(second) };
            lhs = value?.to_string();
        }
        Some(lhs)
    }

    fn evaluate_product(&mut self) -> Option<String> {
        let mut lhs = self.evaluate_regex_match()?;
        while let Some(operator) = self.consume_any_operator(&["*", "/", "%"]) {
            let (first, second) = (parse_number(&lhs)?, parse_number(&self.evaluate_regex_match()?)?);
            let value = match operator {
                "*" => first.checked_mul(second),
                "/" => first.checked_div(second),
                _ => first.checked_rem(second),
            };
            lhs = value?.to_string();
        }
        Some(lhs)
    }

    /// Evaluates the regex match `string : regex` of `expr`; `None` if the result is unknown.
    fn evaluate_regex_match(&mut self) -> Option<String> {
        let mut lhs = self.evaluate_primary_expression()?;
        while self.try_consume_operator(":") {
            lhs = capture_first_group_or_measure_prefix_match(&lhs, &self.evaluate_primary_expression()?)?;
        }
        Some(lhs)
    }

    fn evaluate_primary_expression(&mut self) -> Option<String> {
        let (word, rest) = self.rest.split_first()?;
        match *word {
            "(" => {
                if self.depth >= MAX_DEPTH {
                    return None;
                }
                self.rest = rest;
                self.depth += 1;
                let value = self.evaluate_or()?;
                self.depth -= 1;
                self.try_consume_operator(")").then_some(value)
            }
            // The result is unknown for the functions of GNU and busybox `expr`, and for operands that look like
            // operators.
            "match" | "substr" | "index" | "length" | "+" | "quote" | "--" | ")" | "|" | "&" | "<" | "<=" | "="
            | "==" | "!=" | ">=" | ">" | "-" | "*" | "/" | "%" | ":" => None,
            word => {
                self.rest = rest;
                Some(word.to_owned())
            }
        }
    }

    fn try_consume_operator(&mut self, operator: &str) -> bool {
        self.consume_any_operator(&[operator]).is_some()
    }

    fn consume_any_operator<'o>(&mut self, operators: &[&'o str]) -> Option<&'o str> {
        let (word, rest) = self.rest.split_first()?;
        let operator = operators.iter().find(|operator| *operator == word)?;
        self.rest = rest;
        Some(operator)
    }
}

fn parse_number(word: &str) -> Option<i64> {
    let digits = word.strip_prefix('-').unwrap_or(word);
    let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    if is_number { word.parse().ok() } else { None }
}

/// Returns true if `value` is empty or `0`; `None` for a value such as `00`, on which the implementations disagree.
fn is_empty_or_zero(value: &str) -> Option<bool> {
    let digits = value.strip_prefix('-').unwrap_or(value);
    match value {
        "" | "0" => Some(true),
        _ if digits.bytes().all(|digit| digit == b'0') => None,
        _ => Some(false),
    }
}

/// Matches the regex `expression` at the start of `string`, as the `:` of `expr` does. Returns the first group, or the
/// length of the match if there is no group; `None` if the result is unknown.
fn capture_first_group_or_measure_prefix_match(string: &str, expression: &str) -> Option<String> {
    if expression.starts_with(['^', '*']) || !string.is_ascii() {
        return None;
    }
    // The outer group anchors every alternative of the expression at the start.
    let regex = Regex::new(&format!("^\\({expression}\\)"), RegexSyntax::Basic)?;
    let has_group = regex.group_count() > 1;
    match regex.find_first_match_from(string, 0) {
        RegexSearchResult::Unknown => None,
        RegexSearchResult::NoMatch => Some(if has_group { String::new() } else { "0".to_owned() }),
        RegexSearchResult::Match(regex_match) if has_group => {
            let (start, end) = (*regex_match.groups.get(1)?)?;
            string.get(start..end).map(str::to_owned)
        }
        RegexSearchResult::Match(regex_match) => Some((regex_match.span.1 - regex_match.span.0).to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;

    #[test]
    fn evaluates_expressions() {
        prints(&["expr", "1", "+", "2", "*", "3"], "", "7\n", Some(true));
        prints(&["expr", "(", "1", "+", "2", ")", "*", "3"], "", "9\n", Some(true));
        prints(&["expr", "7", "%", "4"], "", "3\n", Some(true));
        prints(&["expr", "1", "-", "1"], "", "0\n", Some(false));
        prints(&["expr", "10", ">", "9"], "", "1\n", Some(true));
        prints(&["expr", "a", "=", "b"], "", "0\n", Some(false));
        prints(&["expr", "", "|", "b"], "", "b\n", Some(true));
        prints(&["expr", "0", "&", "b"], "", "0\n", Some(false));
        prints(&["expr", "redis-12", ":", "redis-\\([0-9]*\\)"], "", "12\n", Some(true));
        prints(&["expr", "redis-12", ":", ".*"], "", "8\n", Some(true));
        prints(&["expr", "redis", ":", "x"], "", "0\n", Some(false));
        prints(&["expr", "1", "/", "0"], "", "<Any>", None);
        prints(&["expr", "a", "<", "b"], "", "<Any>", None);
        prints(&["expr", "length", "b"], "", "<Any>", None);
    }
}
