//! Interprets backslash escapes as `echo` and `printf` do.

use crate::shell::dialect::Dialect;
use crate::shell::text::Shape;
use crate::shell::tools::symbols::Symbol;

/// The kind of argument that contains a backslash escape, which decides the escape's meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// An argument of `echo -e`, in which all shells interpret escapes.
    Echo,
    /// An argument of `echo` without `-e`, in which only dash interprets escapes.
    EchoOfDash,
    /// The format string of `printf`.
    Format,
    /// An argument that `printf` prints with `%b`.
    Argument,
}

/// The meaning of a backslash escape.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Escape {
    /// The escape stands for this character.
    Char(char),
    /// The backslash and the characters after it are printed unchanged.
    Itself,
    /// The escape ends the output, as `\c` does.
    Stop,
    /// The shells disagree on the escape, so it prints unknown text of this shape.
    Unsure(Shape),
    /// All output from this escape on is unknown.
    Lost,
}

/// Parses the escape at the start of `after_backslash`. Returns its meaning and the number of symbols that it uses.
pub(crate) fn read_escape(after_backslash: &[Symbol], context: Place, dialect: Dialect) -> (Escape, usize) {
    let letter = match after_backslash.first() {
        Some(Symbol::Char(letter)) => *letter,
        Some(Symbol::Run(_)) => return (Escape::Lost, 0),
        None => return (Escape::Itself, 0),
    };
    if context == Place::EchoOfDash {
        return read_of_dash(letter, after_backslash);
    }
    if let Some(plain) = plain_escape(letter) {
        return (Escape::Char(plain), 1);
    }
    match letter {
        'c' if context != Place::Format => (Escape::Stop, 1),
        'c' if dialect == Dialect::Bash => (Escape::Itself, 1),
        'c' => (Escape::Lost, 1),
        '0' if context != Place::Format => read_digits(after_backslash, 1, 3, 8),
        '0'..='7' if context == Place::Echo && dialect == Dialect::Bash => (Escape::Itself, 1),
        '0'..='7' if context == Place::Echo => mark_unsure(read_digits(after_backslash, 0, 3, 8)),
        '0'..='7' => read_digits(after_backslash, 0, 3, 8),
        'e' if dialect == Dialect::Bash => (Escape::Char('\u{1b}'), 1),
        'x' if dialect == Dialect::Bash => read_digits(after_backslash, 1, 2, 16),
        'x' => mark_unsure(read_digits(after_backslash, 1, 2, 16)),
        'u' => mark_unsure(read_digits(after_backslash, 1, 4, 16)),
        'U' => mark_unsure(read_digits(after_backslash, 1, 8, 16)),
        'e' | 'E' => (Escape::Unsure(Shape::Any), 1),
        '"' | '\'' | '?' if context == Place::Format && dialect == Dialect::Bash => (Escape::Char(letter), 1),
        '"' | '\'' | '?' if context == Place::Format => (Escape::Unsure(Shape::Line), 1),
        // The `%` begins a conversion of `printf`, so it is not part of the escape.
        '%' if context == Place::Format => (Escape::Itself, 0),
        _ => (Escape::Itself, 1),
    }
}

/// Parses an escape for `echo` without `-e`. Only dash interprets it, so the shells disagree on every escape that dash
/// supports.
fn read_of_dash(letter: char, after_backslash: &[Symbol]) -> (Escape, usize) {
    match letter {
        'c' => (Escape::Lost, 1),
        'n' => (Escape::Unsure(Shape::Any), 1),
        '0' => mark_unsure(read_digits(after_backslash, 1, 3, 8)),
        '1'..='7' => mark_unsure(read_digits(after_backslash, 0, 3, 8)),
        'e' | 'E' => (Escape::Unsure(Shape::Line), 1),
        'x' | 'u' | 'U' => mark_unsure(read_digits(after_backslash, 1, 8, 16)),
        _ if plain_escape(letter).is_some() => (Escape::Unsure(Shape::Line), 1),
        _ => (Escape::Itself, 1),
    }
}

/// Returns the character for an escape that means the same in all shells, such as a tab for `\t`.
fn plain_escape(letter: char) -> Option<char> {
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

/// Parses a character code of up to `max_digits` digits, which begins after the first `prefix_length` symbols.
fn read_digits(after_backslash: &[Symbol], prefix_length: usize, max_digits: usize, base: u32) -> (Escape, usize) {
    let mut code = 0_u32;
    let mut count = 0;
    for symbol in after_backslash.iter().skip(prefix_length).take(max_digits) {
        let digit = match symbol {
            Symbol::Char(letter) => letter.to_digit(base),
            Symbol::Run(_) => return (Escape::Lost, prefix_length + count),
        };
        let Some(digit) = digit else { break };
        code = code.saturating_mul(base).saturating_add(digit);
        count += 1;
    }
    let is_number = count > 0 || base == 8;
    match char::from_u32(code) {
        // A `PartialText` can't contain NUL, and a byte outside ASCII may not be a valid character.
        _ if is_number && code == 0 => (Escape::Lost, prefix_length + count),
        Some(letter) if is_number && letter.is_ascii() => (Escape::Char(letter), prefix_length + count),
        _ => (Escape::Unsure(Shape::Any), prefix_length + count),
    }
}

fn mark_unsure((escape, count): (Escape, usize)) -> (Escape, usize) {
    match escape {
        Escape::Lost => (Escape::Lost, count),
        _ => (Escape::Unsure(Shape::Any), count),
    }
}
