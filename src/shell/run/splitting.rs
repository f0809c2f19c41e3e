//! Field splitting: turns the expanded fragments of a word into the arguments of a command.

use std::sync::Arc;

use super::field::ExpandedField;
use super::shared::MAP_ENTRY_BYTES;
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};
use crate::shell::tools::pattern;
use crate::shell::tools::split::split_into_fields;

/// The missing input that is reported when the result of splitting at `IFS` is unknown.
const UNKNOWN_IFS_SPLITTING: Needs = Needs::answer("how the start script splits words at IFS");

/// A piece of a word after expansion and before field splitting.
#[derive(Debug, Clone)]
pub(super) enum WordFragment {
    /// Literal or quoted text, which field splitting leaves intact.
    Unsplit {
        text: PartialText,
        /// True if the text is quoted. Quoted text is not a glob pattern, and forms a word even when empty.
        is_quoted: bool,
    },
    /// The result of an unquoted expansion, which is split at `IFS`.
    Splittable(PartialText),
    /// The boundary between two words, such as between the elements of `"$@"`.
    WordBoundary,
    /// Words that are either all present or all absent, such as the array elements that one branch of a script adds.
    Optional(Arc<[PartialText]>),
    /// Any number of unknown words. The `UnknownPiece` gives the characters that each word can contain.
    UnknownWords(UnknownPiece),
}

impl WordFragment {
    /// Returns true if the fragment may contain whitespace at which field splitting does not split.
    pub(super) fn may_keep_whitespace_after_field_splitting(&self) -> bool {
        match self {
            Self::Unsplit { text, is_quoted } => *is_quoted && text.overall_shape() > TextShape::Field,
            Self::Splittable(_) | Self::WordBoundary => false,
            Self::Optional(_) | Self::UnknownWords(_) => true,
        }
    }
}

/// Estimates the bytes of memory that the words occupy after `fragments` are split at `ifs`.
pub(super) fn estimate_bytes_after_splitting(fragments: &[WordFragment], ifs: Option<&str>) -> usize {
    let ifs = ifs.unwrap_or_default();
    let mut weight = MAP_ENTRY_BYTES * fragments.len();
    for fragment in fragments {
        let WordFragment::Splittable(text) = fragment else { continue };
        weight += text.size_in_bytes();
        for piece in text.pieces() {
            if let TextPiece::Known(known) = piece {
                weight += MAP_ENTRY_BYTES * known.bytes().filter(|byte| ifs.as_bytes().contains(byte)).count();
            }
        }
    }
    weight
}

/// Splits fragments into fields, each with a flag that is true if the field may be a glob pattern. `ifs` is `None` if
/// `$IFS` is unknown.
pub(super) fn split_into_fields_with_glob_flags(
    fragments: &[WordFragment],
    ifs: Option<&str>,
) -> Vec<(ExpandedField, bool)> {
    if let Some(fields) = ifs.and_then(|ifs| split_with_glob_flags_at_non_whitespace_ifs(fragments, ifs)) {
        return fields;
    }
    if let ([WordFragment::Splittable(text)], Some(" \t\n")) = (fragments, ifs)
        && let [TextPiece::Unknown(unknown)] = text.pieces()
        && unknown.shape == TextShape::Field
        && !matches!(unknown.needs, Needs::Branch(_))
    {
        // An unknown value without blanks is one word, or no word if it is empty. A value that a branch of the script
        // sets does not get here, because it may be a glob pattern.
        let word = PartialText::from(UnknownPiece::new(TextShape::Token, unknown.needs.clone()));
        return vec![(ExpandedField::Optional(Arc::new([word])), false)];
    }
    let mut splitter = FieldSplitter::default();
    for fragment in fragments {
        splitter.add_fragment(fragment, ifs);
    }
    splitter.into_fields_with_glob_flags()
}

/// Splits fragments into fields, each with a flag that is true if the field may be a glob pattern. Returns `None` if
/// `ifs` is only whitespace, shells disagree or a value is unknown.
fn split_with_glob_flags_at_non_whitespace_ifs(
    fragments: &[WordFragment],
    ifs: &str,
) -> Option<Vec<(ExpandedField, bool)>> {
    if ifs.chars().all(|letter| letter.is_ascii_whitespace()) {
        return None;
    }
    let mut parts = Vec::new();
    for fragment in fragments {
        parts.push(match fragment {
            WordFragment::Unsplit { text, is_quoted: true } => {
                pattern::ExpandedWordPart::from_quoted_text(text.clone())
            }
            WordFragment::Unsplit { text, is_quoted: false } => {
                pattern::ExpandedWordPart::from_unquoted_literal(text.clone())
            }
            WordFragment::Splittable(text) => pattern::ExpandedWordPart::from_unquoted_expansion(text.clone()),
            WordFragment::WordBoundary | WordFragment::Optional(_) | WordFragment::UnknownWords(_) => return None,
        });
    }
    let fields = split_into_fields(&parts, ifs)?;
    Some(fields.into_iter().map(|field| (ExpandedField::Single(field.text), field.may_be_glob)).collect())
}

/// An accumulator that combines the fragments of an expanded word into fields.
#[derive(Default)]
struct FieldSplitter {
    fields: Vec<(ExpandedField, bool)>,
    current: Option<PartialText>,
    /// True if the current word contains an unquoted glob pattern.
    has_pattern: bool,
    /// True if the last field is a run of unknown words and no separator has followed, so that the next text continues
    /// those words and starts no new word.
    is_in_unknown_words: bool,
}

impl FieldSplitter {
    fn add_fragment(&mut self, fragment: &WordFragment, ifs: Option<&str>) {
        match fragment {
            WordFragment::Unsplit { text, is_quoted } => {
                if !is_quoted && text.as_known_str().is_some_and(is_glob_pattern) {
                    self.has_pattern = true;
                }
                if *is_quoted || !text.is_empty() {
                    self.append_to_current_word(text);
                }
            }
            WordFragment::WordBoundary => {
                self.finish_current_word();
                self.is_in_unknown_words = false;
            }
            WordFragment::UnknownWords(unknown) => self.add_any_number_of_unknown_words(unknown.clone()),
            WordFragment::Optional(words) => self.add_words_that_may_all_be_absent(words),
            WordFragment::Splittable(text) => match ifs {
                Some(ifs) => self.add_text_split_at_ifs(text, ifs),
                None if text.is_empty() => {}
                None => self.add_any_number_of_unknown_words(UnknownPiece::new(TextShape::Any, UNKNOWN_IFS_SPLITTING)),
            },
        }
    }

    fn append_to_current_word(&mut self, text: &PartialText) {
        if !self.is_in_unknown_words {
            self.current.get_or_insert_with(PartialText::default).push_text(text);
        }
    }

    fn add_any_number_of_unknown_words(&mut self, unknown: UnknownPiece) {
        self.current = None;
        self.has_pattern = false;
        self.is_in_unknown_words = true;
        self.fields.push((ExpandedField::UnknownWords(unknown), false));
    }

    fn add_words_that_may_all_be_absent(&mut self, words: &Arc<[PartialText]>) {
        if self.current.as_ref().is_some_and(|text| !text.is_empty()) || self.is_in_unknown_words {
            return self.add_any_number_of_unknown_words(UnknownPiece::new(
                TextShape::Any,
                Needs::thing("the elements of an array"),
            ));
        }
        self.current = None;
        self.fields.push((ExpandedField::Optional(Arc::clone(words)), false));
    }

    fn finish_current_word(&mut self) {
        if let Some(text) = self.current.take() {
            self.fields.push((ExpandedField::Single(text), self.has_pattern));
        }
        self.has_pattern = false;
    }

    fn add_text_split_at_ifs(&mut self, text: &PartialText, ifs: &str) {
        let is_default = ifs == " \t\n";
        for piece in text.pieces() {
            match piece {
                TextPiece::Known(known) if is_default => self.add_text_split_at_whitespace(known),
                TextPiece::Known(known) if ifs.is_empty() || !known.contains(|letter| ifs.contains(letter)) => {
                    self.has_pattern |= is_glob_pattern(known);
                    self.append_to_current_word(&PartialText::from(known.as_str()));
                }
                TextPiece::Unknown(unknown)
                    if unknown.shape == TextShape::Word && !ifs.contains(may_occur_in_host_name_number_or_address) =>
                {
                    self.append_to_current_word(&unknown.clone().into());
                }
                TextPiece::Unknown(unknown) if unknown.shape == TextShape::Token && is_default => {
                    self.append_to_current_word(&unknown.clone().into());
                }
                // A word has already begun, so the number of words is the same even if this unknown piece is empty.
                TextPiece::Unknown(unknown)
                    if unknown.shape == TextShape::Field && is_default && self.current.is_some() =>
                {
                    self.append_to_current_word(&unknown.clone().into());
                }
                // The default `IFS` splits at whitespace, so none of the resulting words contains whitespace.
                TextPiece::Unknown(unknown) if is_default => {
                    self.add_any_number_of_unknown_words(UnknownPiece::new(TextShape::Field, unknown.needs.clone()));
                }
                TextPiece::Unknown(unknown) => {
                    self.add_any_number_of_unknown_words(UnknownPiece::new(TextShape::Any, unknown.needs.clone()));
                }
                TextPiece::Known(_) => {
                    self.add_any_number_of_unknown_words(UnknownPiece::new(TextShape::Any, UNKNOWN_IFS_SPLITTING));
                }
            }
        }
    }

    fn add_text_split_at_whitespace(&mut self, text: &str) {
        for (index, part) in text.split([' ', '\t', '\n']).enumerate() {
            if index > 0 {
                self.finish_current_word();
                self.is_in_unknown_words = false;
            }
            if !part.is_empty() {
                self.has_pattern |= is_glob_pattern(part);
                self.append_to_current_word(&PartialText::from(part));
            }
        }
    }

    fn into_fields_with_glob_flags(mut self) -> Vec<(ExpandedField, bool)> {
        self.finish_current_word();
        self.fields
    }
}

fn may_occur_in_host_name_number_or_address(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._:/-".contains(character)
}

/// Returns true if unquoted text is a glob pattern.
fn is_glob_pattern(text: &str) -> bool {
    text.contains(['*', '?']) || text.find('[').is_some_and(|at| text.get(at..).is_some_and(|rest| rest.contains(']')))
}
