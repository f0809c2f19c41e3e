//! Interprets backslash escapes as `echo` and `printf` do.

use crate::shell::dialect::Dialect;
use crate::shell::text::TextShape;
use crate::shell::tools::symbols::Symbol;

/// The kind of argument that contains a backslash escape, which decides the escape's meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EscapeContext {
    /// An argument of `echo -e`, in which all shells interpret escapes.
    EchoWithEscapes,
    /// An argument of `echo` without `-e`, in which only dash interprets escapes.
    PlainEcho,
    /// The format string of `printf`.
    PrintfFormat,
    /// An argument that `printf` prints with `%b`.
    PrintfArgument,
}

/// The meaning of a backslash escape.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Escape {
    /// The escape stands for this character.
    Char(char),
    /// The backslash and the characters after it are printed unchanged.
    Literal,
    /// The escape ends the output, as `\c` does.
    Stop,
    /// The shells disagree on the escape, so it prints unknown text of this shape.
    ShellDependent(TextShape),
    /// All output from this escape on is unknown.
    RestUnknown,
}

/// Parses the escape at the start of `after_backslash`. Returns its meaning and the number of symbols that it uses.
pub(crate) fn parse_escape_with_length(
    after_backslash: &[Symbol],
    context: EscapeContext,
    dialect: Dialect,
) -> (Escape, usize) {
    let letter = match after_backslash.first() {
        Some(Symbol::Char(letter)) => *letter,
        Some(Symbol::UnknownText(_)) => return (Escape::RestUnknown, 0),
        None => return (Escape::Literal, 0),
    };
    if context == EscapeContext::PlainEcho {
        return parse_escape_with_length_for_echo_without_e(letter, after_backslash);
    }
    if let Some(plain) = decode_escape_common_to_all_shells(letter) {
        return (Escape::Char(plain), 1);
    }
    match letter {
        'c' if context != EscapeContext::PrintfFormat => (Escape::Stop, 1),
        'c' if dialect == Dialect::Bash => (Escape::Literal, 1),
        'c' => (Escape::RestUnknown, 1),
        '0' if context != EscapeContext::PrintfFormat => parse_numeric_escape_with_length(after_backslash, 1, 3, 8),
        '0'..='7' if context == EscapeContext::EchoWithEscapes && dialect == Dialect::Bash => (Escape::Literal, 1),
        '0'..='7' if context == EscapeContext::EchoWithEscapes => {
            mark_escape_shell_dependent(parse_numeric_escape_with_length(after_backslash, 0, 3, 8))
        }
        '0'..='7' => parse_numeric_escape_with_length(after_backslash, 0, 3, 8),
        'e' if dialect == Dialect::Bash => (Escape::Char('\u{1b}'), 1),
        'x' if dialect == Dialect::Bash => parse_numeric_escape_with_length(after_backslash, 1, 2, 16),
        'x' => mark_escape_shell_dependent(parse_numeric_escape_with_length(after_backslash, 1, 2, 16)),
        'u' => mark_escape_shell_dependent(parse_numeric_escape_with_length(after_backslash, 1, 4, 16)),
        'U' => mark_escape_shell_dependent(parse_numeric_escape_with_length(after_backslash, 1, 8, 16)),
        'e' | 'E' => (Escape::ShellDependent(TextShape::Any), 1),
        '"' | '\'' | '?' if context == EscapeContext::PrintfFormat && dialect == Dialect::Bash => {
            (Escape::Char(letter), 1)
        }
        '"' | '\'' | '?' if context == EscapeContext::PrintfFormat => (Escape::ShellDependent(TextShape::Line), 1),
        // The `%` begins a conversion of `printf`, so it is not part of the escape.
        '%' if context == EscapeContext::PrintfFormat => (Escape::Literal, 0),
        _ => (Escape::Literal, 1),
    }
}

/// Parses an escape for `echo` without `-e`. Only dash interprets it, so the shells disagree on every escape that dash
/// supports.
fn parse_escape_with_length_for_echo_without_e(letter: char, after_backslash: &[Symbol]) -> (Escape, usize) {
    match letter {
        'c' => (Escape::RestUnknown, 1),
        'n' => (Escape::ShellDependent(TextShape::Any), 1),
        '0' => mark_escape_shell_dependent(parse_numeric_escape_with_length(after_backslash, 1, 3, 8)),
        '1'..='7' => mark_escape_shell_dependent(parse_numeric_escape_with_length(after_backslash, 0, 3, 8)),
        'e' | 'E' => (Escape::ShellDependent(TextShape::Line), 1),
        'x' | 'u' | 'U' => mark_escape_shell_dependent(parse_numeric_escape_with_length(after_backslash, 1, 8, 16)),
        _ if decode_escape_common_to_all_shells(letter).is_some() => (Escape::ShellDependent(TextShape::Line), 1),
        _ => (Escape::Literal, 1),
    }
}

/// Returns the character for an escape that means the same in all shells, such as a tab for `\t`; `None` for any other
/// letter.
fn decode_escape_common_to_all_shells(letter: char) -> Option<char> {
    Some(match letter {
        'a' => '\u{7}',
        'b' => '\u{8}',
        'f' => '\u{c}',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\u{b}',
        '\\' => '\\',
        _ => return None,
    })
}

/// Parses an escape with a character code of up to `max_digits` digits, which begins after the first `prefix_length`
/// symbols. Returns its meaning and the number of symbols that it uses.
fn parse_numeric_escape_with_length(
    after_backslash: &[Symbol],
    prefix_length: usize,
    max_digits: usize,
    base: u32,
) -> (Escape, usize) {
    let mut code = 0_u32;
    let mut count = 0;
    for symbol in after_backslash.iter().skip(prefix_length).take(max_digits) {
        let digit = match symbol {
            Symbol::Char(letter) => letter.to_digit(base),
            Symbol::UnknownText(_) => return (Escape::RestUnknown, prefix_length + count),
        };
        let Some(digit) = digit else { break };
        code = code.saturating_mul(base).saturating_add(digit);
        count += 1;
    }
    let is_number = count > 0 || base == 8;
    match char::from_u32(code) {
        // A `PartialText` can't contain NUL, and a byte outside ASCII may not be a valid character.
        _ if is_number && code == 0 => (Escape::RestUnknown, prefix_length + count),
        Some(letter) if is_number && letter.is_ascii() => (Escape::Char(letter), prefix_length + count),
        _ => (Escape::ShellDependent(TextShape::Any), prefix_length + count),
    }
}

fn mark_escape_shell_dependent((escape, symbol_count): (Escape, usize)) -> (Escape, usize) {
    match escape {
        Escape::RestUnknown => (Escape::RestUnknown, symbol_count),
        _ => (Escape::ShellDependent(TextShape::Any), symbol_count),
    }
}
