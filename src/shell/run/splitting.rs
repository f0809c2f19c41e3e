//! Field splitting: turns the expanded fragments of a word into the arguments of a command.

use std::sync::Arc;

use super::field::Field;
use super::shared::ENTRY;
use crate::needs::Needs;
use crate::shell::text::{Piece, Shape, Text, Unknown};
use crate::shell::tools::pattern;
use crate::shell::tools::split::split;

/// The missing input that is reported when the result of splitting at `IFS` is unknown.
const AT_IFS: Needs = Needs::answer("how the start script splits words at IFS");

/// A piece of a word after expansion and before field splitting.
#[derive(Debug, Clone)]
pub(super) enum Fragment {
    /// Literal or quoted text, which field splitting leaves intact.
    Kept {
        text: Text,
        /// True if the text is quoted. Quoted text is not a glob pattern, and forms a word even when empty.
        is_quoted: bool,
    },
    /// The result of an unquoted expansion, which is split at `IFS`.
    Split(Text),
    /// The boundary between two words, such as between the elements of `"$@"`.
    Break,
    /// Words that are either all present or all absent.
    Maybe(Arc<[Text]>),
    /// Any number of words, each of which the `Unknown` describes.
    Any(Unknown),
}

impl Fragment {
    /// Returns true if the fragment may contain whitespace at which field splitting does not split.
    pub(super) fn may_keep_blanks(&self) -> bool {
        match self {
            Self::Kept { text, is_quoted } => *is_quoted && text.shape() > Shape::Field,
            Self::Split(_) | Self::Break => false,
            Self::Maybe(_) | Self::Any(_) => true,
        }
    }
}

/// Estimates the bytes of memory that the words occupy after `fragments` are split at `ifs`.
pub(super) fn weight_of_fields(fragments: &[Fragment], ifs: Option<&str>) -> usize {
    let ifs = ifs.unwrap_or_default();
    let mut weight = ENTRY * fragments.len();
    for fragment in fragments {
        let Fragment::Split(text) = fragment else { continue };
        weight += text.size();
        for piece in text.pieces() {
            if let Piece::Known(known) = piece {
                weight += ENTRY * known.bytes().filter(|byte| ifs.as_bytes().contains(byte)).count();
            }
        }
    }
    weight
}

/// Splits fragments into fields, each with a flag that is true if the field may be a glob pattern. `ifs` is `None` if
/// `$IFS` is unknown.
pub(super) fn split_fields(fragments: &[Fragment], ifs: Option<&str>) -> Vec<(Field, bool)> {
    if let Some(fields) = ifs.and_then(|ifs| split_at_delimiters(fragments, ifs)) {
        return fields;
    }
    if let ([Fragment::Split(text)], Some(" \t\n")) = (fragments, ifs)
        && let [Piece::Unknown(unknown)] = text.pieces()
        && unknown.shape == Shape::Field
        && !matches!(unknown.needs, Needs::Branch(_))
    {
        // The value is one word, or none if empty. A value set by a branch is excluded, as it may be a glob pattern.
        let word = Text::from(Unknown::new(Shape::Token, unknown.needs.clone()));
        return vec![(Field::Maybe(Arc::new([word])), false)];
    }
    let mut splitter = Splitter::default();
    for fragment in fragments {
        splitter.add(fragment, ifs);
    }
    splitter.finish()
}

/// Splits fragments into fields when `IFS` has characters other than whitespace; `None` if shells disagree or a value
/// is unknown.
fn split_at_delimiters(fragments: &[Fragment], ifs: &str) -> Option<Vec<(Field, bool)>> {
    if ifs.chars().all(|letter| letter.is_ascii_whitespace()) {
        return None;
    }
    let mut parts = Vec::new();
    for fragment in fragments {
        parts.push(match fragment {
            Fragment::Kept { text, is_quoted: true } => pattern::Fragment::quoted(text.clone()),
            Fragment::Kept { text, is_quoted: false } => pattern::Fragment::bare(text.clone()),
            Fragment::Split(text) => pattern::Fragment::expanded(text.clone()),
            Fragment::Break | Fragment::Maybe(_) | Fragment::Any(_) => return None,
        });
    }
    let fields = split(&parts, ifs)?;
    Some(fields.into_iter().map(|field| (Field::One(field.text), field.may_be_pattern)).collect())
}

/// An accumulator that combines the fragments of an expanded word into fields.
#[derive(Default)]
struct Splitter {
    fields: Vec<(Field, bool)>,
    current: Option<Text>,
    /// True if the current word contains an unquoted glob pattern.
    has_pattern: bool,
    /// True if the next text belongs to the preceding unknown words, and so starts no new word.
    is_open: bool,
}

impl Splitter {
    fn add(&mut self, fragment: &Fragment, ifs: Option<&str>) {
        match fragment {
            Fragment::Kept { text, is_quoted } => {
                if !is_quoted && text.known().is_some_and(is_pattern) {
                    self.has_pattern = true;
                }
                if *is_quoted || !text.is_empty() {
                    self.push(text);
                }
            }
            Fragment::Break => {
                self.flush();
                self.is_open = false;
            }
            Fragment::Any(unknown) => self.add_any(unknown.clone()),
            Fragment::Maybe(words) => self.add_maybe(words),
            Fragment::Split(text) => match ifs {
                Some(ifs) => self.split(text, ifs),
                None if text.is_empty() => {}
                None => self.add_any(Unknown::new(Shape::Any, AT_IFS)),
            },
        }
    }

    fn push(&mut self, text: &Text) {
        if !self.is_open {
            self.current.get_or_insert_with(Text::default).push(text);
        }
    }

    fn add_any(&mut self, unknown: Unknown) {
        self.current = None;
        self.has_pattern = false;
        self.is_open = true;
        self.fields.push((Field::Any(unknown), false));
    }

    fn add_maybe(&mut self, words: &Arc<[Text]>) {
        if self.current.as_ref().is_some_and(|text| !text.is_empty()) || self.is_open {
            return self.add_any(Unknown::new(Shape::Any, Needs::thing("the elements of an array")));
        }
        self.current = None;
        self.fields.push((Field::Maybe(Arc::clone(words)), false));
    }

    fn flush(&mut self) {
        if let Some(text) = self.current.take() {
            self.fields.push((Field::One(text), self.has_pattern));
        }
        self.has_pattern = false;
    }

    fn split(&mut self, text: &Text, ifs: &str) {
        let is_default = ifs == " \t\n";
        for piece in text.pieces() {
            match piece {
                Piece::Known(known) if is_default => self.split_known(known),
                Piece::Known(known) if ifs.is_empty() || !known.contains(|letter| ifs.contains(letter)) => {
                    self.has_pattern |= is_pattern(known);
                    self.push(&Text::from(known.as_str()));
                }
                Piece::Unknown(unknown) if unknown.shape == Shape::Word && !ifs.contains(word_letter) => {
                    self.push(&unknown.clone().into());
                }
                Piece::Unknown(unknown) if unknown.shape == Shape::Token && is_default => {
                    self.push(&unknown.clone().into());
                }
                // A word has already begun, so the number of words is the same even if this unknown piece is empty.
                Piece::Unknown(unknown) if unknown.shape == Shape::Field && is_default && self.current.is_some() => {
                    self.push(&unknown.clone().into());
                }
                // The default `IFS` splits at whitespace, so none of the resulting words contains whitespace.
                Piece::Unknown(unknown) if is_default => {
                    self.add_any(Unknown::new(Shape::Field, unknown.needs.clone()));
                }
                Piece::Unknown(unknown) => self.add_any(Unknown::new(Shape::Any, unknown.needs.clone())),
                Piece::Known(_) => self.add_any(Unknown::new(Shape::Any, AT_IFS)),
            }
        }
    }

    fn split_known(&mut self, text: &str) {
        for (index, part) in text.split([' ', '\t', '\n']).enumerate() {
            if index > 0 {
                self.flush();
                self.is_open = false;
            }
            if !part.is_empty() {
                self.has_pattern |= is_pattern(part);
                self.push(&Text::from(part));
            }
        }
    }

    fn finish(mut self) -> Vec<(Field, bool)> {
        self.flush();
        self.fields
    }
}

fn word_letter(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._:/-".contains(character)
}

/// Returns true if unquoted text is a glob pattern.
fn is_pattern(text: &str) -> bool {
    text.contains(['*', '?']) || text.find('[').is_some_and(|at| text.get(at..).is_some_and(|rest| rest.contains(']')))
}
