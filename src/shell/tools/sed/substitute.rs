//! The `s` (substitute) command of `sed`.

use crate::needs::Needs;
use crate::shell::text::{Piece, Shape, Text, Unknown};
use crate::shell::tools::regex::{Found, Match, Regex};
use crate::shell::tools::unseen::MAX_OUTPUT;

/// The number of times that one substitution may scan a line, on average.
const MAX_ROUNDS: usize = 8;

/// A parsed `s/regex/replacement/flags` command.
#[derive(Debug, Clone)]
pub(super) struct Substitution {
    pub(super) regex: Regex,
    pub(super) replacement: Vec<Part>,
    /// True if the flag `g` is set, which replaces all matches.
    pub(super) is_global: bool,
    /// The number of the match to replace, counted from 1.
    pub(super) which: usize,
    /// True if the flag `p` is set, which prints the line after a replacement.
    pub(super) prints: bool,
    pub(super) word: Option<PlainWord>,
}

/// A regular expression that is one literal word, such as a placeholder or a directive name, optionally between two
/// `.*`.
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

/// A part of the replacement in an `s` command.
#[derive(Debug, Clone)]
pub(super) enum Part {
    Known(String),
    /// The whole match, written `&`.
    Whole,
    /// A capture group, written `\1` to `\9`.
    Group(usize),
    Unknown(Unknown),
}

/// The result of applying an `s` command to a line.
pub(super) enum Substituted {
    Unchanged,
    Changed(Text),
    /// The line may or may not have changed. The text keeps as much of the line as is certain.
    Unknown(Text),
}

/// The text of a line after a substitution, with a flag that is true if any match was replaced.
struct Replaced {
    text: Text,
    is_changed: bool,
}

impl Substitution {
    pub(super) fn may_touch(&self, text: &Text) -> bool {
        self.regex.may_match_within(text)
    }

    /// Applies the substitution to one line. `needs` is the missing input to report if the result is unknown.
    pub(super) fn apply(&self, line: &Text, needs: &Needs) -> Substituted {
        let Some(known) = line.known() else {
            // Assume that the unknown value of a directive, such as an address or a password, does not contain the
            // searched word.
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
        let may_have_line_break = self.replacement.iter().any(may_break_line) || line.may_hold('\n');
        let shape = if may_have_line_break { Shape::Any } else { line.shape().max(Shape::Line) };
        let needs = line.unknown().map_or(needs, |unknown| &unknown.needs);
        let mut text = Text::default();
        if line.known().is_none() {
            let start = self.regex.untouched_start(line);
            text.push_str(&line.known_start().chars().take(start).collect::<String>());
        }
        text.push(&Unknown::new(shape, needs.clone()).into());
        Substituted::Unknown(text)
    }

    /// Replaces the matches in a fully known line; `None` if the result is uncertain or too expensive to compute.
    fn replace(&self, line: &str) -> Option<Replaced> {
        let mut output = Text::default();
        let (mut search_start, mut copied, mut count, mut steps) = (0, 0, 0, 0_usize);
        let mut is_changed = false;
        let mut last_end = None;
        let mut capacity = MAX_OUTPUT;
        while search_start <= line.len() {
            let matched = match self.regex.find_at(line, search_start) {
                Found::Nowhere => break,
                Found::Unknown => return None,
                Found::At(matched) => matched,
            };
            let (start, end) = matched.span;
            steps += self.regex.cost(line, search_start, &matched);
            if steps > MAX_ROUNDS * (line.len() + 64) {
                return None;
            }
            let is_empty = start == end;
            // An empty match directly after another match does not count as a match.
            if !(is_empty && last_end == Some(start)) {
                count += 1;
                if count >= self.which {
                    output.push_str(line.get(copied..start)?);
                    capacity = capacity.checked_sub(self.measure_replacement(end - start))?;
                    self.push_replacement(&mut output, line, &matched)?;
                    copied = end;
                    is_changed = true;
                    if !self.is_global {
                        break;
                    }
                }
            }
            last_end = Some(end);
            search_start = if is_empty { end + line.get(end..)?.chars().next().map_or(1, char::len_utf8) } else { end };
        }
        output.push_str(line.get(copied..)?);
        Some(Replaced { text: output, is_changed })
    }

    /// Returns an upper bound on the size in bytes of one replacement, plus one byte for each part of the replacement.
    fn measure_replacement(&self, match_length: usize) -> usize {
        let sizes = self.replacement.iter().map(|part| match part {
            Part::Known(known) => known.len(),
            Part::Unknown(_) => size_of::<Piece>(),
            Part::Whole | Part::Group(_) => match_length,
        });
        self.replacement.len() + sizes.sum::<usize>()
    }

    fn push_replacement(&self, output: &mut Text, line: &str, matched: &Match) -> Option<()> {
        for part in &self.replacement {
            match part {
                Part::Known(known) => output.push_str(known),
                Part::Unknown(unknown) => output.push_piece(&Piece::Unknown(unknown.clone())),
                Part::Whole => output.push_str(line.get(matched.span.0..matched.span.1)?),
                Part::Group(number) => {
                    let (start, end) = (*matched.groups.get(number.checked_sub(1)?)?)?;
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
