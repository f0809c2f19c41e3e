//! Simulates `expr`.

use crate::shell::text::Text;
use crate::shell::tools::filtered::Filtered;
use crate::shell::tools::regex::{Found, Regex, Syntax};

/// The maximum nesting depth of parentheses.
const MAX_DEPTH: usize = 20;

pub(super) fn run(arguments: &[Text]) -> Option<Filtered> {
    let mut words = Vec::new();
    for word in arguments {
        words.push(word.known()?);
    }
    let mut reader = Reader { rest: &words, depth: 0 };
    let value = reader.any()?;
    if !reader.rest.is_empty() {
        return None;
    }
    let status = is_nothing(&value).map(|is_false| !is_false);
    Some(Filtered { output: format!("{value}\n").into(), status })
}

struct Reader<'w> {
    rest: &'w [&'w str],
    depth: usize,
}

impl Reader<'_> {
    /// Evaluates `a | b`.
    fn any(&mut self) -> Option<String> {
        let mut value = self.all()?;
        while self.take("|") {
            let other = self.all()?;
            if is_nothing(&value)? {
                // If both operands are empty or zero, GNU `expr` prints `0`, and busybox does not.
                if is_nothing(&other)? && other != "0" {
                    return None;
                }
                value = other;
            }
        }
        Some(value)
    }

    /// Evaluates `a & b`.
    fn all(&mut self) -> Option<String> {
        let mut value = self.comparison()?;
        while self.take("&") {
            let other = self.comparison()?;
            if is_nothing(&value)? || is_nothing(&other)? {
                "0".clone_into(&mut value);
            }
        }
        Some(value)
    }

    fn comparison(&mut self) -> Option<String> {
        let mut lhs = self.sum()?;
        while let Some(operator) = self.take_one_of(&["<=", ">=", "!=", "==", "=", "<", ">"]) {
            let rhs = self.sum()?;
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

    fn sum(&mut self) -> Option<String> {
        let mut lhs = self.product()?;
        while let Some(operator) = self.take_one_of(&["+", "-"]) {
            let (first, second) = (parse_number(&lhs)?, parse_number(&self.product()?)?);
            let value = if operator == "+" { first.checked_add(second) } else { first.checked_sub(second) };
            lhs = value?.to_string();
        }
        Some(lhs)
    }

    fn product(&mut self) -> Option<String> {
        let mut lhs = self.matched()?;
        while let Some(operator) = self.take_one_of(&["*", "/", "%"]) {
            let (first, second) = (parse_number(&lhs)?, parse_number(&self.matched()?)?);
            let value = match operator {
                "*" => first.checked_mul(second),
                "/" => first.checked_div(second),
                _ => first.checked_rem(second),
            };
            lhs = value?.to_string();
        }
        Some(lhs)
    }

    /// Evaluates `string : regex`.
    fn matched(&mut self) -> Option<String> {
        let mut lhs = self.primary()?;
        while self.take(":") {
            lhs = match_start(&lhs, &self.primary()?)?;
        }
        Some(lhs)
    }

    fn primary(&mut self) -> Option<String> {
        let (word, rest) = self.rest.split_first()?;
        match *word {
            "(" => {
                if self.depth >= MAX_DEPTH {
                    return None;
                }
                self.rest = rest;
                self.depth += 1;
                let value = self.any()?;
                self.depth -= 1;
                self.take(")").then_some(value)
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

    fn take(&mut self, operator: &str) -> bool {
        self.take_one_of(&[operator]).is_some()
    }

    fn take_one_of<'o>(&mut self, operators: &[&'o str]) -> Option<&'o str> {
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
fn is_nothing(value: &str) -> Option<bool> {
    let digits = value.strip_prefix('-').unwrap_or(value);
    match value {
        "" | "0" => Some(true),
        _ if digits.bytes().all(|digit| digit == b'0') => None,
        _ => Some(false),
    }
}

/// Matches `expression` at the start of `string`, as the `:` of `expr` does. Returns the first group, or the length of
/// the match if there is no group.
fn match_start(string: &str, expression: &str) -> Option<String> {
    if expression.starts_with(['^', '*']) || !string.is_ascii() {
        return None;
    }
    // The outer group anchors every alternative of the expression at the start.
    let regex = Regex::new(&format!("^\\({expression}\\)"), Syntax::Basic)?;
    let has_group = regex.groups() > 1;
    match regex.find_at(string, 0) {
        Found::Unknown => None,
        Found::Nowhere => Some(if has_group { String::new() } else { "0".to_owned() }),
        Found::At(regex_match) if has_group => {
            let (start, end) = (*regex_match.groups.get(1)?)?;
            string.get(start..end).map(str::to_owned)
        }
        Found::At(regex_match) => Some((regex_match.span.1 - regex_match.span.0).to_string()),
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
