//! The tokens of an arithmetic expression.

use crate::shell::dialect::Dialect;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ArithmeticToken<'e> {
    Number(i64),
    Name(&'e str),
    Operator(&'static str),
}

/// The operators, longest first, so that `<<=` is matched before `<<` and `<`.
const OPERATORS: [&str; 37] = [
    "<<=", ">>=", "&&", "||", "<<", ">>", "<=", ">=", "==", "!=", "+=", "-=", "*=", "/=", "%=", "&=", "|=", "^=", "++",
    "--", "**", "+", "-", "*", "/", "%", "<", ">", "=", "!", "~", "&", "|", "^", "?", ":", "(",
];
const MORE_OPERATORS: [&str; 2] = [")", ","];

/// Splits `expression` into tokens; `None` if it contains an invalid character or number.
pub(super) fn tokenize_expression(expression: &str, dialect: Dialect) -> Option<Vec<ArithmeticToken<'_>>> {
    let mut tokens = Vec::new();
    let mut rest = expression.trim_start_matches([' ', '\t', '\n']);
    while let Some(letter) = rest.chars().next() {
        let end = rest.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').unwrap_or(rest.len());
        let token = if letter.is_ascii_digit() {
            let (token, after) = split_off_number_token(rest, end, dialect)?;
            rest = after;
            token
        } else if end > 0 {
            let (name, after) = rest.split_at(end);
            rest = after;
            ArithmeticToken::Name(name)
        } else {
            let operator = OPERATORS.iter().chain(&MORE_OPERATORS).find(|operator| rest.starts_with(**operator))?;
            rest = rest.strip_prefix(operator)?;
            ArithmeticToken::Operator(operator)
        };
        tokens.push(token);
        rest = rest.trim_start_matches([' ', '\t', '\n']);
    }
    Some(tokens)
}

fn split_off_number_token(text: &str, word_end: usize, dialect: Dialect) -> Option<(ArithmeticToken<'_>, &str)> {
    let (word, after) = text.split_at(word_end);
    if let Some(digits) = after.strip_prefix('#') {
        let end = digits.find(|letter: char| !letter.is_ascii_alphanumeric()).unwrap_or(digits.len());
        let (digits, after) = digits.split_at(end);
        let base = word.parse().ok().filter(|base| (2..=36).contains(base) && !word.starts_with('0'))?;
        if dialect != Dialect::Bash || after.starts_with(['@', '_', '#']) {
            return None;
        }
        let number = i64::from_str_radix(digits, base).ok()?;
        return Some((ArithmeticToken::Number(number), after));
    }
    Some((ArithmeticToken::Number(parse_integer_constant(word)?), after))
}

/// Parses an integer constant as all shells do: decimal, octal after `0`, or hexadecimal after `0x`; `None` if it is
/// invalid or overflows.
pub(super) fn parse_integer_constant(word: &str) -> Option<i64> {
    let (digits, base) = match word.as_bytes() {
        [b'0', b'x' | b'X', ..] => (word.get(2..)?, 16),
        [b'0', _, ..] => (word.get(1..)?, 8),
        _ => (word, 10),
    };
    if !digits.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return None;
    }
    i64::from_str_radix(digits, base).ok()
}
