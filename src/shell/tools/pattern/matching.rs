//! Matches a shell pattern against a partly unknown text.

use super::items::{Pattern, PatternItem};
use crate::shell::text::{PartialText, TextShape};
use crate::shell::tools::symbols::{Symbol, split_into_symbols};

/// The maximum cost of matching a glob pattern, as the number of pattern items times the number of characters. A
/// costlier match has an unknown result.
const MAX_STEPS: usize = 1 << 18;

/// The work charged to the budget for comparing one pattern item with one character. It covers both passes of a match:
/// for a certain match and for a possible one.
const WORK_PER_ITEM_AND_CHAR: usize = 8;

/// The kind of match to look for if the text or the pattern has unknown pieces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MustOrMayMatch {
    /// The pattern must match for every value of the unknown pieces.
    Must,
    /// The pattern must match for at least one value of the unknown pieces.
    May,
}

impl Pattern {
    /// Returns true if the pattern matches all of `text`; `None` if that depends on an unknown piece.
    pub(crate) fn matches(&self, text: &PartialText) -> Option<bool> {
        let symbols = split_into_symbols(text);
        if !self.is_match_within_step_limit_and_locale_free(&symbols) {
            return None;
        }
        if self.matches_for_all_or_some_unknown_values(&symbols, MustOrMayMatch::Must) {
            return Some(true);
        }
        if self.matches_for_all_or_some_unknown_values(&symbols, MustOrMayMatch::May) { None } else { Some(false) }
    }

    /// Returns the work to charge to the budget for matching `text`, in units of one scanned byte.
    pub(crate) fn estimate_match_work(&self, text: &PartialText) -> usize {
        WORK_PER_ITEM_AND_CHAR * (self.items.len() + 1) * (text.size_in_bytes() + 1)
    }

    /// Returns true if matching `symbols` stays within `MAX_STEPS` and does not depend on the locale, which decides
    /// what `?` and `[…]` match outside ASCII.
    pub(super) fn is_match_within_step_limit_and_locale_free(&self, symbols: &[Symbol]) -> bool {
        let matches_single_characters =
            self.items.iter().any(|item| matches!(item, PatternItem::AnyChar | PatternItem::Class(_)));
        let is_ascii = symbols.iter().all(|symbol| match symbol {
            Symbol::Char(letter) => letter.is_ascii(),
            Symbol::UnknownText(_) => true,
        });
        (is_ascii || !matches_single_characters) && self.items.len().saturating_mul(symbols.len()) <= MAX_STEPS
    }

    fn matches_for_all_or_some_unknown_values(&self, symbols: &[Symbol], certainty: MustOrMayMatch) -> bool {
        let mut states = MatchState::new(&self.items, certainty);
        for symbol in symbols {
            states.advance_by_symbol(symbol);
        }
        states.is_full_match()
    }
}

/// The state of a running pattern match: `matched[n]` is true if the first `n` items match the text read so far.
pub(super) struct MatchState<'p> {
    items: &'p [PatternItem],
    certainty: MustOrMayMatch,
    matched: Vec<bool>,
}

impl<'p> MatchState<'p> {
    pub(super) fn new(items: &'p [PatternItem], certainty: MustOrMayMatch) -> Self {
        let mut matched = vec![false; items.len() + 1];
        if let Some(first) = matched.first_mut() {
            *first = true;
        }
        let mut states = Self { items, certainty, matched };
        states.skip_items_matching_empty();
        states
    }

    /// Returns true if the whole pattern matches the text read so far.
    pub(super) fn is_full_match(&self) -> bool {
        self.matched.last().copied().unwrap_or_default()
    }

    pub(super) fn advance_by_symbol(&mut self, symbol: &Symbol) {
        match (symbol, self.certainty) {
            (Symbol::Char(letter), _) => self.advance_by_char(|item| item.matches_char(*letter)),
            (Symbol::UnknownText(unknown), MustOrMayMatch::May) => self.advance_by_unknown_chars(unknown.shape),
            (Symbol::UnknownText(unknown), MustOrMayMatch::Must) => {
                if unknown.shape == TextShape::Word {
                    self.advance_by_char(|item| *item == PatternItem::AnyChar);
                }
                self.advance_by_char(|_| false);
            }
        }
    }

    /// Returns true if the pattern can no longer match, whatever text follows.
    pub(super) fn can_no_longer_match(&self) -> bool {
        !self.matched.contains(&true)
    }

    /// Advances the match by one character. `item_matches` returns true for the items that match the character; `*`
    /// matches any.
    fn advance_by_char(&mut self, item_matches: impl Fn(&PatternItem) -> bool) {
        // True if the items before the previous one matched the text before the current character.
        let mut was_previous_matched = false;
        let items = std::iter::once(None).chain(self.items.iter().map(Some));
        for ((state, next_item), previous_item) in
            self.matched.iter_mut().zip(self.items.iter().map(Some).chain([None])).zip(items)
        {
            let moves = was_previous_matched
                && previous_item.is_some_and(|previous_item| {
                    !matches!(previous_item, PatternItem::AnyString | PatternItem::Unknown(_))
                        && item_matches(previous_item)
                });
            was_previous_matched = *state;
            *state = moves
                || (*state
                    && next_item
                        .is_some_and(|item| item_matches_char_and_can_match_more(item, self.certainty, &item_matches)));
        }
        self.skip_items_matching_empty();
    }

    /// Advances the match by any number of unknown characters of `shape`. Even a shape that is never empty is treated
    /// as possibly empty, which only allows more matches.
    fn advance_by_unknown_chars(&mut self, shape: TextShape) {
        let mut is_matched = false;
        for (state, item) in self.matched.iter_mut().zip(self.items.iter().map(Some).chain([None])) {
            *state |= is_matched;
            is_matched = *state && item.is_some_and(|item| item.may_match_char_of_shape(shape));
        }
    }

    /// Advances the match past the items that can match the empty string, such as `*`.
    fn skip_items_matching_empty(&mut self) {
        let mut is_matched = false;
        for (state, item) in self.matched.iter_mut().zip(self.items.iter().map(Some).chain([None])) {
            *state |= is_matched;
            is_matched = *state
                && match item {
                    Some(PatternItem::AnyString) => true,
                    Some(PatternItem::Unknown(_)) => self.certainty == MustOrMayMatch::May,
                    _ => false,
                };
        }
    }
}

/// Returns true if `item` matches the current character and can match more characters after it, as `*` does.
fn item_matches_char_and_can_match_more(
    item: &PatternItem,
    certainty: MustOrMayMatch,
    item_matches: impl Fn(&PatternItem) -> bool,
) -> bool {
    match item {
        PatternItem::AnyString => true,
        PatternItem::Unknown(_) => certainty == MustOrMayMatch::May && item_matches(item),
        _ => false,
    }
}

impl PatternItem {
    /// Returns true if the pattern item matches `letter`.
    fn matches_char(&self, letter: char) -> bool {
        match self {
            Self::Char(literal) => *literal == letter,
            Self::AnyChar | Self::AnyString => true,
            Self::Class(class) => class.contains(letter),
            Self::Unknown(shape) => shape.may_contain(letter),
        }
    }

    /// Returns true if the pattern item may match some character of a text of `shape`.
    fn may_match_char_of_shape(&self, shape: TextShape) -> bool {
        match self {
            Self::Char(literal) => shape.may_contain(*literal),
            Self::Class(class) => {
                shape != TextShape::Word
                    || (' '..='~').any(|letter| shape.may_contain(letter) && class.contains(letter))
            }
            Self::AnyChar | Self::AnyString | Self::Unknown(_) => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::dialect::Dialect;
    use crate::shell::text::UnknownPiece;
    use crate::shell::tools::pattern::ExpandedWordPart;

    #[track_caller]
    fn matches(pattern: &str, text: &str, expected: Option<bool>) {
        let pattern = Pattern::new(&[ExpandedWordPart::from_unquoted_literal(pattern)], Dialect::Bash);
        assert_eq!(pattern.matches(&text.into()), expected, "{pattern:?} {text:?}");
    }

    #[test]
    fn matches_as_the_shell_does() {
        matches("", "", Some(true));
        matches("*", "", Some(true));
        matches("a*c", "abbc", Some(true));
        matches("a*c", "abbd", Some(false));
        matches("?", "", Some(false));
        matches("[a-c]x", "bx", Some(true));
        matches("[!a-c]x", "bx", Some(false));
        matches("[^a-c]x", "dx", Some(true));
        matches("[[:digit:]]*", "6379", Some(true));
        matches("[a-]", "-", Some(true));
        matches("[a", "[a", None);
        matches("?(a)", "a", None);
        matches("?", "é", None);
        matches("é*", "éa", Some(true));
    }

    #[test]
    fn matches_quoted_characters_literally() {
        let pattern = Pattern::new(
            &[ExpandedWordPart::from_quoted_text("*"), ExpandedWordPart::from_unquoted_literal("?")],
            Dialect::Posix,
        );
        assert_eq!(pattern.matches(&"*a".into()), Some(true));
        assert_eq!(pattern.matches(&"aa".into()), Some(false));
    }

    #[test]
    fn matches_texts_with_unknown_pieces() {
        let mut text = PartialText::from("redis-");
        text.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
        let matches = |pattern: &str| {
            Pattern::new(&[ExpandedWordPart::from_unquoted_literal(pattern)], Dialect::Posix).matches(&text)
        };
        assert_eq!(matches("redis-*"), Some(true));
        assert_eq!(matches("redis-?*"), Some(true));
        assert_eq!(matches("redis-??*"), None);
        assert_eq!(matches("redis-0"), None);
        assert_eq!(matches("sentinel*"), Some(false));
        assert_eq!(matches("*,*"), Some(false));
        assert_eq!(matches("*[[:space:]]*"), Some(false));
    }

    #[test]
    fn matches_patterns_with_unknown_pieces() {
        let unknown = |shape| PartialText::from(UnknownPiece::new(shape, Needs::Budget));
        let word = Pattern::new(
            &[
                ExpandedWordPart::from_unquoted_literal("a"),
                ExpandedWordPart::from_unquoted_expansion(unknown(TextShape::Word)),
            ],
            Dialect::Posix,
        );
        assert_eq!(word.matches(&"b".into()), Some(false));
        assert_eq!(word.matches(&"ab".into()), None);
        let any = Pattern::new(
            &[
                ExpandedWordPart::from_unquoted_literal("a"),
                ExpandedWordPart::from_unquoted_expansion(unknown(TextShape::Any)),
            ],
            Dialect::Posix,
        );
        assert_eq!(any.matches(&"b".into()), None);
    }
}
