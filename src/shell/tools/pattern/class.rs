//! Parses bracket expressions in shell patterns, such as `[a-z]`.

use crate::shell::dialect::Dialect;
use crate::shell::text::Shape;

/// A character of a shell pattern before parsing, or a run of unknown characters.
#[derive(Debug, Clone, Copy)]
pub(super) enum Letter {
    /// An unquoted character, which may be special, such as `*`.
    Bare(char),
    /// A quoted character, which matches only itself.
    Quoted(char),
    Unseen(Shape),
}

/// A bracket expression, such as `[a-z]` or `[!0-9]`: a set of characters or its complement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Class {
    is_negated: bool,
    /// The first and last character of each range.
    ranges: Vec<(char, char)>,
}

impl Class {
    /// Returns true if the bracket expression matches `letter`.
    pub(super) fn holds(&self, letter: char) -> bool {
        self.ranges.iter().any(|(first, last)| (*first..=*last).contains(&letter)) != self.is_negated
    }
}

/// Ranges of characters, each given by its first and last character.
type Ranges = &'static [(char, char)];

/// Returns the ASCII ranges of a POSIX character class, such as `alpha`, in the C locale.
pub(crate) fn named_ranges(class_name: &str) -> Option<Ranges> {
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
pub(super) fn read(letters: &[Letter], dialect: Dialect) -> Option<(Class, &[Letter])> {
    let (is_negated, mut letters) = match letters {
        [Letter::Bare('!'), rest @ ..] => (true, rest),
        [Letter::Bare('^'), rest @ ..] if dialect == Dialect::Bash => (true, rest),
        [Letter::Bare('^'), ..] => return None,
        _ => (false, letters),
    };
    let mut ranges = Vec::new();
    loop {
        match letters {
            [Letter::Bare(']'), rest @ ..] if !ranges.is_empty() => return Some((Class { is_negated, ranges }, rest)),
            [Letter::Bare('['), Letter::Bare(':'), rest @ ..] => {
                let (named, after) = read_name(rest)?;
                ranges.extend_from_slice(named);
                letters = after;
            }
            _ => {
                let (range, after) = read_range(letters, ranges.is_empty())?;
                ranges.push(range);
                letters = after;
            }
        }
    }
}

/// Parses the rest of a character class after `[:`, such as `alpha:]`.
fn read_name(mut letters: &[Letter]) -> Option<(Ranges, &[Letter])> {
    let mut name = String::new();
    while let [Letter::Bare(letter @ 'a'..='z'), rest @ ..] = letters {
        name.push(*letter);
        letters = rest;
    }
    let [Letter::Bare(':'), Letter::Bare(']'), rest @ ..] = letters else { return None };
    Some((named_ranges(&name)?, rest))
}

/// Parses a single character or a range, such as `a-z`, in a bracket expression.
fn read_range(letters: &[Letter], is_first: bool) -> Option<((char, char), &[Letter])> {
    let (first, rest) = letters.split_first()?;
    let first = read_member(*first, is_first)?;
    match rest {
        [Letter::Bare('-'), Letter::Bare(']'), ..] => Some(((first, first), rest)),
        [Letter::Bare('-'), last, after @ ..] => {
            let last = read_member(*last, false)?;
            (first <= last && first != '-').then_some(((first, last), after))
        }
        _ => Some(((first, first), rest)),
    }
}

/// Returns `letter` as a member of a bracket expression; `None` if it is unknown, is not ASCII, or may be special in
/// this position.
fn read_member(letter: Letter, is_first: bool) -> Option<char> {
    let (Letter::Bare(letter) | Letter::Quoted(letter)) = letter else { return None };
    let is_plain = match letter {
        ']' => false,
        '-' => true,
        '\\' | '[' | '!' | '^' => !is_first && letter != '\\' && letter != '[',
        _ => letter.is_ascii(),
    };
    is_plain.then_some(letter)
}
