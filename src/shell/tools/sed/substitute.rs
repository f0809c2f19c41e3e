//! `s` of `sed`.

use crate::needs::Needs;
use crate::shell::text::{Piece, Shape, Text, Unknown};
use crate::shell::tools::regex::{Found, Match, Regex};
use crate::shell::tools::unseen::MAX_OUTPUT;

/// How often one substitution may look at a line, on an average.
const MAX_ROUNDS: usize = 8;

/// `s/regex/replacement/flags`
#[derive(Debug, Clone)]
pub(super) struct Substitution {
    pub(super) regex: Regex,
    pub(super) replacement: Vec<Part>,
    /// `g`
    pub(super) is_global: bool,
    /// Which match is replaced, from 1.
    pub(super) which: usize,
    /// `p`
    pub(super) prints: bool,
    pub(super) word: Option<PlainWord>,
}

/// An expression that is one word, such as a placeholder or a directive, or `.*` around one.
#[derive(Debug, Clone)]
pub(super) struct PlainWord {
    word: String,
    takes_line: bool,
}

impl PlainWord {
    pub(super) fn of(expression: &str) -> Option<Self> {
        const MIN_LENGTH: usize = 7;
        let inner = expression.trim_start_matches('^').trim_end_matches('$').strip_prefix(".*");
        let inner = inner.and_then(|inner| inner.strip_suffix(".*"));
        let word = inner.unwrap_or(expression);
        let is_plain = word.bytes().all(|byte| byte.is_ascii_alphabetic() || b"-_".contains(&byte));
        (is_plain && word.len() >= MIN_LENGTH).then(|| Self { word: word.to_owned(), takes_line: inner.is_some() })
    }

    fn is_in(&self, line: &Text) -> bool {
        line.pieces().iter().any(|piece| matches!(piece, Piece::Known(known) if known.contains(&self.word)))
    }
}

/// A part of a replacement.
#[derive(Debug, Clone)]
pub(super) enum Part {
    Known(String),
    /// `&`
    Whole,
    /// `\1` to `\9`
    Group(usize),
    Unknown(Unknown),
}

/// What a substitution makes of a line.
pub(super) enum Substituted {
    Unchanged,
    Changed(Text),
    /// It may be changed or not.
    Unknown(Text),
}

/// A line, and whether anything in it was replaced.
struct Replaced {
    text: Text,
    is_changed: bool,
}

impl Substitution {
    pub(super) fn may_touch(&self, text: &Text) -> bool {
        self.regex.may_match_within(text)
    }

    /// What becomes of a line.
    pub(super) fn apply(&self, line: &Text, needs: &Needs) -> Substituted {
        let Some(known) = line.known() else {
            // The unknown value of a directive, an address or a password, is taken not to spell the word.
            match self.word.as_ref().filter(|_| line.known_start().trim_start().contains(' ')) {
                Some(word) if !word.is_in(line) => return Substituted::Unchanged,
                Some(word) if word.takes_line && self.replacement.is_empty() => {
                    return Substituted::Changed(Text::default());
                }
                _ => {}
            }
            return match self.regex.is_match(line) {
                Some(false) => Substituted::Unchanged,
                _ => self.unseen(line, needs),
            };
        };
        match self.replace(known) {
            None => self.unseen(line, needs),
            Some(replaced) if replaced.is_changed => Substituted::Changed(replaced.text),
            Some(_) => Substituted::Unchanged,
        }
    }

    fn unseen(&self, line: &Text, needs: &Needs) -> Substituted {
        let breaks = self.replacement.iter().any(may_break_line) || line.may_hold('\n');
        let shape = if breaks { Shape::Any } else { line.shape().max(Shape::Line) };
        let needs = line.unknown().map_or(needs, |unknown| &unknown.needs);
        let mut text = Text::default();
        if line.known().is_none() {
            let start = self.regex.untouched_start(line);
            text.push_str(&line.known_start().chars().take(start).collect::<String>());
        }
        text.push(&Unknown::new(shape, needs.clone()).into());
        Substituted::Unknown(text)
    }

    /// The line with its matches replaced.
    fn replace(&self, line: &str) -> Option<Replaced> {
        let mut output = Text::default();
        let (mut from, mut copied, mut count, mut steps) = (0, 0, 0, 0_usize);
        let mut is_changed = false;
        let mut last_end = None;
        let mut room = MAX_OUTPUT;
        while from <= line.len() {
            let found = match self.regex.find_at(line, from) {
                Found::Nowhere => break,
                Found::Unknown => return None,
                Found::At(found) => found,
            };
            let (start, end) = found.span;
            steps += self.regex.cost(line, from, &found);
            if steps > MAX_ROUNDS * (line.len() + 64) {
                return None;
            }
            let is_empty = start == end;
            // An empty match right behind another is none.
            if !(is_empty && last_end == Some(start)) {
                count += 1;
                if count >= self.which {
                    output.push_str(line.get(copied..start)?);
                    room = room.checked_sub(self.measure_replacement(end - start))?;
                    self.push_replacement(&mut output, line, &found)?;
                    copied = end;
                    is_changed = true;
                    if !self.is_global {
                        break;
                    }
                }
            }
            last_end = Some(end);
            from = if is_empty { end + line.get(end..)?.chars().next().map_or(1, char::len_utf8) } else { end };
        }
        output.push_str(line.get(copied..)?);
        Some(Replaced { text: output, is_changed })
    }

    /// The most bytes that replace a match of this length, and one for each part.
    fn measure_replacement(&self, matched: usize) -> usize {
        let sizes = self.replacement.iter().map(|part| match part {
            Part::Known(known) => known.len(),
            Part::Unknown(_) => size_of::<Piece>(),
            Part::Whole | Part::Group(_) => matched,
        });
        self.replacement.len() + sizes.sum::<usize>()
    }

    fn push_replacement(&self, output: &mut Text, line: &str, found: &Match) -> Option<()> {
        for part in &self.replacement {
            match part {
                Part::Known(known) => output.push_str(known),
                Part::Unknown(unknown) => output.push_piece(&Piece::Unknown(unknown.clone())),
                Part::Whole => output.push_str(line.get(found.span.0..found.span.1)?),
                Part::Group(number) => {
                    let (start, end) = (*found.groups.get(number.checked_sub(1)?)?)?;
                    output.push_str(line.get(start..end)?);
                }
            }
        }
        Some(())
    }
}

fn may_break_line(part: &Part) -> bool {
    match part {
        Part::Known(known) => known.contains(['\n', '\\']),
        Part::Unknown(unknown) => unknown.shape.may_break(),
        Part::Whole | Part::Group(_) => false,
    }
}
