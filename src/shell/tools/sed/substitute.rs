//! The `s` (substitute) command of `sed`.

use crate::needs::Needs;
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};
use crate::shell::tools::regex::{Regex, RegexMatch, RegexSearchResult};
use crate::shell::tools::unseen::MAX_OUTPUT;

/// The work limit of one `s` command of `sed`: the bytes that it scans may total about this many times the line's
/// length.
const MAX_ROUNDS: usize = 8;

/// A parsed `s/regex/replacement/flags` command.
#[derive(Debug, Clone)]
pub(super) struct Substitution {
    pub(super) regex: Regex,
    pub(super) replacement: Vec<ReplacementPart>,
    /// True if the flag `g` is set, which replaces all matches.
    pub(super) is_global: bool,
    /// The number of the match to replace, counted from 1.
    pub(super) match_number: usize,
    /// True if the flag `p` is set, which prints the line after a replacement.
    pub(super) prints_line: bool,
    pub(super) literal_word: Option<LiteralWordRegex>,
}

/// A regular expression that is one literal word, such as a placeholder or a directive name, optionally between two
/// `.*`.
#[derive(Debug, Clone)]
pub(super) struct LiteralWordRegex {
    word: String,
    matches_whole_line: bool,
}

impl LiteralWordRegex {
    pub(super) fn parse_if_long_literal_word(expression: &str) -> Option<Self> {
        const MIN_LENGTH: usize = 7;
        let inner = expression.trim_start_matches('^').trim_end_matches('$').strip_prefix(".*");
        let inner = inner.and_then(|inner| inner.strip_suffix(".*"));
        let word = inner.unwrap_or(expression);
        let is_plain = word.bytes().all(|byte| byte.is_ascii_alphabetic() || b"-_".contains(&byte));
        (is_plain && word.len() >= MIN_LENGTH)
            .then(|| Self { word: word.to_owned(), matches_whole_line: inner.is_some() })
    }

    fn occurs_in_known_text(&self, line: &PartialText) -> bool {
        line.pieces().iter().any(|piece| matches!(piece, TextPiece::Known(known) if known.contains(&self.word)))
    }
}

/// A part of the replacement in an `s` command.
#[derive(Debug, Clone)]
pub(super) enum ReplacementPart {
    Known(String),
    /// The whole match, written `&`.
    WholeMatch,
    /// A capture group, written `\1` to `\9`.
    Group(usize),
    Unknown(UnknownPiece),
}

/// The result of applying an `s` command to a line.
pub(super) enum SubstitutionResult {
    Unchanged,
    Changed(PartialText),
    /// The substitution may or may not have changed the line. The text is the line's certain prefix, followed by an
    /// unknown piece.
    Unknown(PartialText),
}

/// The text of a line after a substitution, with a flag that is true if any match was replaced.
struct ReplacedLine {
    text: PartialText,
    is_changed: bool,
}

impl Substitution {
    pub(super) fn may_match_text(&self, text: &PartialText) -> bool {
        self.regex.may_match_ignoring_anchors(text)
    }

    /// Applies the substitution to one line. `needs` is the missing input to report if the result is unknown.
    pub(super) fn apply_to_line(&self, line: &PartialText, needs: &Needs) -> SubstitutionResult {
        let Some(known) = line.as_known_str() else {
            // A partly unknown line with a space is taken for a directive. Assume that its unknown value, such as an
            // address or a password, does not contain the literal word that `sed` searches for.
            match self.literal_word.as_ref().filter(|_| line.known_prefix().trim_start().contains(' ')) {
                Some(word) if !word.occurs_in_known_text(line) => return SubstitutionResult::Unchanged,
                Some(word) if word.matches_whole_line && self.replacement.is_empty() => {
                    return SubstitutionResult::Changed(PartialText::default());
                }
                _ => {}
            }
            return match self.regex.is_match(line) {
                Some(false) => SubstitutionResult::Unchanged,
                _ => self.make_unknown_result_keeping_certain_prefix(line, needs),
            };
        };
        match self.replace_in_known_line(known) {
            None => self.make_unknown_result_keeping_certain_prefix(line, needs),
            Some(replaced) if replaced.is_changed => SubstitutionResult::Changed(replaced.text),
            Some(_) => SubstitutionResult::Unchanged,
        }
    }

    fn make_unknown_result_keeping_certain_prefix(&self, line: &PartialText, needs: &Needs) -> SubstitutionResult {
        let may_have_line_break = self.replacement.iter().any(may_insert_line_break) || line.may_contain('\n');
        let shape = if may_have_line_break { TextShape::Any } else { line.overall_shape().max(TextShape::Line) };
        let needs = line.first_unknown_piece().map_or(needs, |unknown| &unknown.needs);
        let mut text = PartialText::default();
        if line.as_known_str().is_none() {
            let start = self.regex.count_chars_before_earliest_match(line);
            text.push_str(&line.known_prefix().chars().take(start).collect::<String>());
        }
        text.push_text(&UnknownPiece::new(shape, needs.clone()).into());
        SubstitutionResult::Unknown(text)
    }

    /// Replaces the matches in a fully known line; `None` if the result is uncertain or too expensive to compute.
    fn replace_in_known_line(&self, line: &str) -> Option<ReplacedLine> {
        let mut output = PartialText::default();
        let (mut search_start, mut copied, mut count, mut steps) = (0, 0, 0, 0_usize);
        let mut is_changed = false;
        let mut last_end = None;
        let mut capacity = MAX_OUTPUT;
        while search_start <= line.len() {
            let matched = match self.regex.find_first_match_from(line, search_start) {
                RegexSearchResult::NoMatch => break,
                RegexSearchResult::Unknown => return None,
                RegexSearchResult::Match(matched) => matched,
            };
            let (start, end) = matched.span;
            steps += self.regex.estimate_bytes_scanned_to_find_match(line, search_start, &matched);
            if steps > MAX_ROUNDS * (line.len() + 64) {
                return None;
            }
            let is_empty = start == end;
            // An empty match directly after another match does not count as a match.
            if !(is_empty && last_end == Some(start)) {
                count += 1;
                if count >= self.match_number {
                    output.push_str(line.get(copied..start)?);
                    capacity = capacity.checked_sub(self.max_replacement_size(end - start))?;
                    self.append_replacement(&mut output, line, &matched)?;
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
        Some(ReplacedLine { text: output, is_changed })
    }

    /// Returns an upper bound on the size in bytes of one replacement, plus one byte for each part of the replacement.
    fn max_replacement_size(&self, match_length: usize) -> usize {
        let sizes = self.replacement.iter().map(|part| match part {
            ReplacementPart::Known(known) => known.len(),
            ReplacementPart::Unknown(_) => size_of::<TextPiece>(),
            ReplacementPart::WholeMatch | ReplacementPart::Group(_) => match_length,
        });
        self.replacement.len() + sizes.sum::<usize>()
    }

    fn append_replacement(&self, output: &mut PartialText, line: &str, matched: &RegexMatch) -> Option<()> {
        for part in &self.replacement {
            match part {
                ReplacementPart::Known(known) => output.push_str(known),
                ReplacementPart::Unknown(unknown) => output.push_piece(&TextPiece::Unknown(unknown.clone())),
                ReplacementPart::WholeMatch => output.push_str(line.get(matched.span.0..matched.span.1)?),
                ReplacementPart::Group(number) => {
                    let (start, end) = (*matched.groups.get(number.checked_sub(1)?)?)?;
                    output.push_str(line.get(start..end)?);
                }
            }
        }
        Some(())
    }
}

fn may_insert_line_break(part: &ReplacementPart) -> bool {
    match part {
        ReplacementPart::Known(known) => known.contains(['\n', '\\']),
        ReplacementPart::Unknown(unknown) => unknown.shape.may_contain_line_break(),
        ReplacementPart::WholeMatch | ReplacementPart::Group(_) => false,
    }
}
