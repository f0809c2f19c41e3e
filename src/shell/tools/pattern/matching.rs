//! Matches a shell pattern against a partly unknown text.

use super::items::{Item, Pattern};
use crate::shell::text::{Shape, Text};
use crate::shell::tools::symbols::{Symbol, symbols_of};

/// The maximum cost of one match: the number of pattern items times the number of characters.
const MAX_STEPS: usize = 1 << 18;

/// The work charged to the budget for comparing one pattern item with one character, under both `Must` and `May`.
const WORK_OF_ITEM: usize = 8;

/// The kind of match to look for if the text or the pattern has unknown pieces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Certainty {
    /// The pattern must match for every value of the unknown pieces.
    Must,
    /// The pattern must match for at least one value of the unknown pieces.
    May,
}

impl Pattern {
    /// Returns true if the pattern matches all of `text`; `None` if that depends on an unknown piece.
    pub(crate) fn matches(&self, text: &Text) -> Option<bool> {
        let symbols = symbols_of(text);
        if !self.can_read(&symbols) {
            return None;
        }
        if self.accepts(&symbols, Certainty::Must) {
            return Some(true);
        }
        if self.accepts(&symbols, Certainty::May) { None } else { Some(false) }
    }

    /// Returns the work to charge to the budget for matching `text`, in units of one scanned byte.
    pub(crate) fn work_on(&self, text: &Text) -> usize {
        WORK_OF_ITEM * (self.items.len() + 1) * (text.size() + 1)
    }

    /// Returns true if matching `symbols` stays within `MAX_STEPS` and does not depend on the locale, which decides
    /// what `?` and `[…]` match outside ASCII.
    pub(super) fn can_read(&self, symbols: &[Symbol]) -> bool {
        let matches_single_characters = self.items.iter().any(|item| matches!(item, Item::One | Item::Class(_)));
        let is_ascii = symbols.iter().all(|symbol| match symbol {
            Symbol::Char(letter) => letter.is_ascii(),
            Symbol::Run(_) => true,
        });
        (is_ascii || !matches_single_characters) && self.items.len().saturating_mul(symbols.len()) <= MAX_STEPS
    }

    fn accepts(&self, symbols: &[Symbol], certainty: Certainty) -> bool {
        let mut states = States::new(&self.items, certainty);
        for symbol in symbols {
            states.step(symbol);
        }
        states.is_accepted()
    }
}

/// The state of a running pattern match: `matched[n]` is true if the first `n` items match the text read so far.
pub(super) struct States<'p> {
    items: &'p [Item],
    certainty: Certainty,
    matched: Vec<bool>,
}

impl<'p> States<'p> {
    pub(super) fn new(items: &'p [Item], certainty: Certainty) -> Self {
        let mut matched = vec![false; items.len() + 1];
        if let Some(first) = matched.first_mut() {
            *first = true;
        }
        let mut states = Self { items, certainty, matched };
        states.skip_empty();
        states
    }

    /// Returns true if the whole pattern matches the text read so far.
    pub(super) fn is_accepted(&self) -> bool {
        self.matched.last().copied().unwrap_or_default()
    }

    pub(super) fn step(&mut self, symbol: &Symbol) {
        match (symbol, self.certainty) {
            (Symbol::Char(letter), _) => self.take(|item| item.takes(*letter)),
            (Symbol::Run(unknown), Certainty::May) => self.may_take_run(unknown.shape),
            (Symbol::Run(unknown), Certainty::Must) => {
                if unknown.shape == Shape::Word {
                    self.take(|item| *item == Item::One);
                }
                self.take(|_| false);
            }
        }
    }

    /// Returns true if the pattern can no longer match, whatever text follows.
    pub(super) fn is_over(&self) -> bool {
        !self.matched.contains(&true)
    }

    /// Advances the match by one character. `item_matches` returns true for the items that match the character; `*`
    /// matches any.
    fn take(&mut self, item_matches: impl Fn(&Item) -> bool) {
        // This is true if the previous state was matched before the current character.
        let mut was_previous_matched = false;
        let items = std::iter::once(None).chain(self.items.iter().map(Some));
        for ((state, next_item), previous_item) in
            self.matched.iter_mut().zip(self.items.iter().map(Some).chain([None])).zip(items)
        {
            let moves = was_previous_matched
                && previous_item.is_some_and(|previous_item| {
                    !matches!(previous_item, Item::Many | Item::Unseen(_)) && item_matches(previous_item)
                });
            was_previous_matched = *state;
            *state = moves || (*state && next_item.is_some_and(|item| stays_at(item, self.certainty, &item_matches)));
        }
        self.skip_empty();
    }

    /// Advances the match by any number of unknown characters of `shape`. Even a `Word` is treated as possibly empty,
    /// which only allows more matches.
    fn may_take_run(&mut self, shape: Shape) {
        let mut is_matched = false;
        for (state, item) in self.matched.iter_mut().zip(self.items.iter().map(Some).chain([None])) {
            *state |= is_matched;
            is_matched = *state && item.is_some_and(|item| item.may_take(shape));
        }
    }

    /// Advances the match past the items that can match the empty string, such as `*`.
    fn skip_empty(&mut self) {
        let mut is_matched = false;
        for (state, item) in self.matched.iter_mut().zip(self.items.iter().map(Some).chain([None])) {
            *state |= is_matched;
            is_matched = *state
                && match item {
                    Some(Item::Many) => true,
                    Some(Item::Unseen(_)) => self.certainty == Certainty::May,
                    _ => false,
                };
        }
    }
}

/// Returns true if `item` matches the current character and can match more characters after it, as `*` does.
fn stays_at(item: &Item, certainty: Certainty, item_matches: impl Fn(&Item) -> bool) -> bool {
    match item {
        Item::Many => true,
        Item::Unseen(_) => certainty == Certainty::May && item_matches(item),
        _ => false,
    }
}

impl Item {
    /// Returns true if the pattern item matches `letter`.
    fn takes(&self, letter: char) -> bool {
        match self {
            Self::Char(literal) => *literal == letter,
            Self::One | Self::Many => true,
            Self::Class(class) => class.holds(letter),
            Self::Unseen(shape) => shape.may_hold(letter),
        }
    }

    /// Returns true if the pattern item may match some character of a text of `shape`.
    fn may_take(&self, shape: Shape) -> bool {
        match self {
            Self::Char(literal) => shape.may_hold(*literal),
            Self::Class(class) => {
                shape != Shape::Word || (' '..='~').any(|letter| shape.may_hold(letter) && class.holds(letter))
            }
            Self::One | Self::Many | Self::Unseen(_) => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::dialect::Dialect;
    use crate::shell::text::Unknown;
    use crate::shell::tools::pattern::Fragment;

    #[track_caller]
    fn matches(pattern: &str, text: &str, expected: Option<bool>) {
        let pattern = Pattern::new(&[Fragment::bare(pattern)], Dialect::Bash);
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
        let pattern = Pattern::new(&[Fragment::quoted("*"), Fragment::bare("?")], Dialect::Posix);
        assert_eq!(pattern.matches(&"*a".into()), Some(true));
        assert_eq!(pattern.matches(&"aa".into()), Some(false));
    }

    #[test]
    fn matches_texts_with_unknown_pieces() {
        let mut text = Text::from("redis-");
        text.push(&Unknown::new(Shape::Word, Needs::Budget).into());
        let matches = |pattern: &str| Pattern::new(&[Fragment::bare(pattern)], Dialect::Posix).matches(&text);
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
        let unknown = |shape| Text::from(Unknown::new(shape, Needs::Budget));
        let word = Pattern::new(&[Fragment::bare("a"), Fragment::expanded(unknown(Shape::Word))], Dialect::Posix);
        assert_eq!(word.matches(&"b".into()), Some(false));
        assert_eq!(word.matches(&"ab".into()), None);
        let any = Pattern::new(&[Fragment::bare("a"), Fragment::expanded(unknown(Shape::Any))], Dialect::Posix);
        assert_eq!(any.matches(&"b".into()), None);
    }
}
