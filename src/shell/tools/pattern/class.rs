//! Parses bracket expressions in shell patterns, such as `[a-z]`.

use crate::shell::dialect::Dialect;
use crate::shell::text::TextShape;

/// A character of a shell pattern before parsing, or a run of unknown characters.
#[derive(Debug, Clone, Copy)]
pub(super) enum PatternChar {
    /// An unquoted character, which may be special, such as `*`.
    Bare(char),
    /// A quoted character, which matches only itself.
    Quoted(char),
    Unknown(TextShape),
}

/// A bracket expression, such as `[a-z]` or `[!0-9]`: a set of characters or its complement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BracketExpression {
    is_negated: bool,
    /// The first and last character of each range.
    ranges: Vec<(char, char)>,
}

impl BracketExpression {
    /// Returns true if the bracket expression matches `letter`.
    pub(super) fn contains(&self, letter: char) -> bool {
        self.ranges.iter().any(|(first, last)| (*first..=*last).contains(&letter)) != self.is_negated
    }
}

/// Ranges of characters, each given by its first and last character.
type InclusiveCharRanges = &'static [(char, char)];

/// Returns the ASCII ranges of a POSIX character class, such as `alpha`, in the C locale; `None` for an invalid name.
pub(crate) fn posix_class_ranges(class_name: &str) -> Option<InclusiveCharRanges> {
    Some(match class_name {
        "alpha" => &[('a', 'z'), ('A', 'Z')],
        "digit" => &[('0', '9')],
        "alnum" => &[('a', 'z'), ('A', 'Z'), ('0', '9')],
        "upper" => &[('A', 'Z')],
        "lower" => &[('a', 'z')],
        "space" => &[('\t', '\r'), (' ', ' ')],
        "blank" => &[('\t', '\t'), (' ', ' ')],
        "punct" => &[('!', '/'), (':', '@'), ('[', '`'), ('{', '~')],
        "print" => &[(' ', '~')],
        "graph" => &[('!', '~')],
        "cntrl" => &[('\0', '\u{1f}'), ('\u{7f}', '\u{7f}')],
        "xdigit" => &[('0', '9'), ('a', 'f'), ('A', 'F')],
        _ => return None,
    })
}

/// Parses a bracket expression from the characters after `[`, and returns it with the characters after `]`; `None` if
/// the shells may disagree on it.
pub(super) fn parse_bracket_expression(
    letters: &[PatternChar],
    dialect: Dialect,
) -> Option<(BracketExpression, &[PatternChar])> {
    let (is_negated, mut letters) = match letters {
        [PatternChar::Bare('!'), rest @ ..] => (true, rest),
        [PatternChar::Bare('^'), rest @ ..] if dialect == Dialect::Bash => (true, rest),
        [PatternChar::Bare('^'), ..] => return None,
        _ => (false, letters),
    };
    let mut ranges = Vec::new();
    loop {
        match letters {
            [PatternChar::Bare(']'), rest @ ..] if !ranges.is_empty() => {
                return Some((BracketExpression { is_negated, ranges }, rest));
            }
            [PatternChar::Bare('['), PatternChar::Bare(':'), rest @ ..] => {
                let (named, after) = parse_posix_class(rest)?;
                ranges.extend_from_slice(named);
                letters = after;
            }
            _ => {
                let (range, after) = parse_char_or_range(letters, ranges.is_empty())?;
                ranges.push(range);
                letters = after;
            }
        }
    }
}

/// Parses the rest of a character class after `[:`, such as `alpha:]`. Returns its ranges and the remaining characters;
/// `None` if it is invalid.
fn parse_posix_class(mut letters: &[PatternChar]) -> Option<(InclusiveCharRanges, &[PatternChar])> {
    let mut name = String::new();
    while let [PatternChar::Bare(letter @ 'a'..='z'), rest @ ..] = letters {
        name.push(*letter);
        letters = rest;
    }
    let [PatternChar::Bare(':'), PatternChar::Bare(']'), rest @ ..] = letters else { return None };
    Some((posix_class_ranges(&name)?, rest))
}

/// Parses a single character or a range, such as `a-z`, in a bracket expression. Returns its first and last character,
/// and the remaining characters; `None` if it is unknown or unsupported.
fn parse_char_or_range(letters: &[PatternChar], is_first: bool) -> Option<((char, char), &[PatternChar])> {
    let (first, rest) = letters.split_first()?;
    let first = as_literal_char_in_bracket_expression(*first, is_first)?;
    match rest {
        [PatternChar::Bare('-'), PatternChar::Bare(']'), ..] => Some(((first, first), rest)),
        [PatternChar::Bare('-'), last, after @ ..] => {
            let last = as_literal_char_in_bracket_expression(*last, false)?;
            (first <= last && first != '-').then_some(((first, last), after))
        }
        _ => Some(((first, first), rest)),
    }
}

/// Returns `letter` as a member of a bracket expression; `None` if it is unknown, is not ASCII, or may be special in
/// this position.
fn as_literal_char_in_bracket_expression(letter: PatternChar, is_first: bool) -> Option<char> {
    let (PatternChar::Bare(letter) | PatternChar::Quoted(letter)) = letter else { return None };
    let is_plain = match letter {
        ']' => false,
        '-' => true,
        '\\' | '[' | '!' | '^' => !is_first && letter != '\\' && letter != '[',
        _ => letter.is_ascii(),
    };
    is_plain.then_some(letter)
}
