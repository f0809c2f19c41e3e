//! Regular expressions of `sed`, `grep`, `expr`, `awk` and `[[ =~ ]]`.
//!
//! The `regex` crate does the searching. POSIX chooses the longest of the leftmost matches, but the crate chooses the
//! first that it tries. The two agree if only single characters are repeated ([`RegexNode::is_greedy_match_longest`]).
//! For other expressions, [`reach`] computes the end of the match, and a capture group is known only if it has one
//! possible position.
//! For non-ASCII text, a match is known only if matching by bytes (the C locale) and by characters give the same
//! result.

mod node;
mod parse;
mod reach;

use std::sync::OnceLock;

use crate::shell::text::Text;
use crate::shell::tools::symbols::{Symbol, symbols_of};
use node::Node;
pub(crate) use node::Span;
use reach::{Direction, Reach, Runs};

/// The size limit of a compiled regular expression, in bytes.
const SIZE_LIMIT: usize = 1 << 16;

/// The POSIX syntax of a regular expression: basic or extended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    /// Basic syntax, with `\(` and `\{`, and with the extensions `\+`, `\?` and `\|` of GNU and musl.
    Basic,
    Extended,
}

/// A compiled regular expression that means the same in every implementation of `sed`, `grep` and similar tools.
#[derive(Debug, Clone)]
pub(crate) struct Regex {
    node: Node,
    groups: usize,
    is_simple: bool,
    hangs_on_locale: bool,
    by_bytes: regex::bytes::Regex,
    /// True if the expression has a `.` or a negated set, which may match differently by characters than by bytes.
    has_wildcard: bool,
    /// The expression compiled to match whole characters. It is built lazily, for the first non-ASCII text.
    by_characters: OnceLock<Option<regex::bytes::Regex>>,
}

/// The byte ranges of a match and of its capture groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Match {
    pub(crate) span: Span,
    /// The range of each capture group, starting with group 1; `None` if the range is uncertain. A group that did not
    /// participate in the match has an empty range.
    pub(crate) groups: Vec<Option<Span>>,
}

/// The result of searching a text for a regular expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Found {
    At(Match),
    Nowhere,
    Unknown,
}

impl Regex {
    /// Compiles an expression; `None` if it is unsupported, or if implementations may interpret it differently.
    pub(crate) fn new(expression: &str, syntax: Syntax) -> Option<Self> {
        Self::build(expression, syntax, false)
    }

    /// Compiles an expression like [`Self::new`], but ignores the case of ASCII letters.
    pub(crate) fn ignoring_case(expression: &str, syntax: Syntax) -> Option<Self> {
        Self::build(expression, syntax, true)
    }

    /// Returns the cost of the search that found `matched`, in bytes scanned. If the longest match had to be computed
    /// separately, the cost is the length of the whole text.
    pub(crate) fn cost(&self, text: &str, start_offset: usize, matched: &Match) -> usize {
        if self.is_simple { matched.span.1.saturating_sub(start_offset) + 1 } else { text.len() + 1 }
    }

    /// Returns true if the expression contains the anchor `^`.
    pub(crate) fn holds_start(&self) -> bool {
        self.node.holds_start()
    }

    /// Returns the number of capture groups.
    pub(crate) fn groups(&self) -> usize {
        self.groups
    }

    fn build(expression: &str, syntax: Syntax, ignores_case: bool) -> Option<Self> {
        let (mut node, groups) = parse::parse(expression, syntax)?;
        if ignores_case {
            node.ignore_case();
        }
        let by_bytes = compile(&format!("(?-u){}", node.to_pattern()))?;
        let (is_simple, hangs_on_locale) = (node.is_simple(), node.hangs_on_locale());
        let has_wildcard = node.has_wildcard();
        let by_characters = OnceLock::new();
        Some(Self {
            node,
            groups,
            is_simple,
            depends_on_locale: hangs_on_locale,
            by_bytes,
            has_wildcard,
            by_characters,
        })
    }

    /// Returns `Some(true)` if the expression matches anywhere in `text`; `None` if that depends on unknown text or on
    /// the locale.
    pub(crate) fn is_match(&self, text: &Text) -> Option<bool> {
        if let Some(known) = text.known() {
            if self.hangs_on_locale && !known.is_ascii() {
                return None;
            }
            let by_bytes = self.by_bytes.is_match(known.as_bytes());
            if !self.differs_by_characters(known) {
                return Some(by_bytes);
            }
            let by_characters = self.by_characters()?.is_match(known.as_bytes());
            return (by_characters == by_bytes).then_some(by_bytes);
        }
        let symbols = symbols_of(text);
        if self.may_differ_by_locale(&symbols) {
            return None;
        }
        if self.reaches(&symbols, Runs::Impassable)? {
            return Some(true);
        }
        if self.reaches(&symbols, Runs::Anything)? { None } else { Some(false) }
    }

    /// Returns true if the expression may match any line of `text`. Anchors are ignored, because unknown pieces of the
    /// text may contain line breaks.
    pub(crate) fn may_match_within(&self, text: &Text) -> bool {
        let node = self.node.without_anchors();
        let symbols = symbols_of(text);
        if self.may_differ_by_locale(&symbols) {
            return true;
        }
        Reach::new(&symbols, Direction::Forward, Runs::Anything)
            .ends_anywhere(&node)
            .is_none_or(|ends| ends.iter().any(|end| *end))
    }

    /// Returns the number of characters of `text` that certainly precede every match; 0 if that is unknown.
    pub(crate) fn untouched_start(&self, text: &Text) -> usize {
        let symbols = symbols_of(text);
        if self.may_differ_by_locale(&symbols) {
            return 0;
        }
        let starts = Reach::new(&symbols, Direction::Backward, Runs::Anything).ends_anywhere(&self.node);
        starts.and_then(|starts| starts.iter().position(|is_start| *is_start)).unwrap_or(0)
    }

    /// Finds the first match that begins at or after the byte `start_offset`.
    pub(crate) fn find_at(&self, text: &str, start_offset: usize) -> Found {
        if self.hangs_on_locale && !text.is_ascii() {
            return Found::Unknown;
        }
        let ranges = self.spans(&self.by_bytes, text, start_offset);
        if self.differs_by_characters(text) {
            let Some(regex) = self.by_characters() else { return Found::Unknown };
            if self.spans(regex, text, start_offset) != ranges {
                return Found::Unknown;
            }
        }
        let Some(ranges) = ranges else { return Found::Nowhere };
        let Some(Some(span)) = ranges.first().copied() else { return Found::Unknown };
        if self.is_simple {
            let groups = ranges.iter().skip(1).map(|group| Some(group.unwrap_or((span.0, span.0)))).collect();
            return Found::At(Match { span, groups });
        }
        self.longest(text, span.0).map_or(Found::Unknown, Found::At)
    }

    /// Finds the longest match that begins at `start_offset`; `None` if the text is not ASCII or the search takes too
    /// long.
    fn longest(&self, text: &str, start_offset: usize) -> Option<Match> {
        if !text.is_ascii() {
            return None;
        }
        let symbols: Vec<Symbol> = text.chars().map(Symbol::Char).collect();
        let ends = Reach::new(&symbols, Direction::Forward, Runs::Impassable).ends_of(&self.node, start_offset)?;
        let end = ends.iter().rposition(|end| *end)?;
        let mut groups = vec![None; self.groups];
        for (number, group) in reach::certain_groups(&self.node, &symbols, (start_offset, end))? {
            if let Some(slot) = number.checked_sub(1).and_then(|index| groups.get_mut(index)) {
                *slot = Some(group);
            }
        }
        Some(Match { span: (start_offset, end), groups })
    }

    /// Returns the byte ranges of the first match and its capture groups. An expression without groups uses a faster
    /// search.
    fn spans(&self, regex: &regex::bytes::Regex, text: &str, start_offset: usize) -> Option<Vec<Option<Span>>> {
        if self.groups == 0 {
            return regex
                .find_at(text.as_bytes(), start_offset)
                .map(|matched| vec![Some((matched.start(), matched.end()))]);
        }
        regex.captures_at(text.as_bytes(), start_offset).map(|captures| spans_of(&captures))
    }

    /// Returns true if matching `text` by characters may give a different result than matching it by bytes.
    fn differs_by_characters(&self, text: &str) -> bool {
        self.has_wildcard && !text.is_ascii()
    }

    /// Returns the expression compiled to match whole characters; `None` if it exceeds the size limit.
    fn by_characters(&self) -> Option<&regex::bytes::Regex> {
        self.by_characters.get_or_init(|| compile(&self.node.to_pattern())).as_ref()
    }

    /// Returns true if the result of matching `symbols` may depend on the locale.
    fn may_differ_by_locale(&self, symbols: &[Symbol]) -> bool {
        (self.hangs_on_locale || self.has_wildcard) && !symbols.iter().all(is_ascii)
    }

    fn reaches(&self, symbols: &[Symbol], unknown_mode: Runs) -> Option<bool> {
        let ends = Reach::new(symbols, Direction::Forward, unknown_mode).ends_anywhere(&self.node)?;
        Some(ends.iter().any(|end| *end))
    }
}

fn is_ascii(symbol: &Symbol) -> bool {
    symbol.letter().is_none_or(|character| character.is_ascii())
}

fn compile(pattern: &str) -> Option<regex::bytes::Regex> {
    regex::bytes::RegexBuilder::new(pattern).size_limit(SIZE_LIMIT).build().ok()
}

fn spans_of(captures: &regex::bytes::Captures) -> Vec<Option<Span>> {
    captures.iter().map(|group| group.map(|group| (group.start(), group.end()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::text::{Shape, Unknown};

    #[track_caller]
    fn assert_finds(expression: &str, syntax: Syntax, text: &str, expected: Option<Span>) {
        let regex = Regex::new(expression, syntax).unwrap();
        let matched = match regex.find_at(text, 0) {
            Found::At(matched) => Some(matched.span),
            Found::Nowhere => None,
            Found::Unknown => panic!("{expression} {text}"),
        };
        assert_eq!(matched, expected, "{expression} {text}");
    }

    #[test]
    fn finds_the_longest_of_the_leftmost_matches() {
        assert_finds("a*", Syntax::Basic, "baa", Some((0, 0)));
        assert_finds("\\(a\\)b", Syntax::Basic, "xab", Some((1, 3)));
        assert_finds("^# *save", Syntax::Basic, "#  save 5", Some((0, 7)));
        assert_finds("a|ab", Syntax::Extended, "ab", Some((0, 2)));
        assert_finds("(ab?)?(bc)?", Syntax::Extended, "abc", Some((0, 3)));
        assert_finds("a*(ab)?", Syntax::Extended, "aab", Some((0, 3)));
        assert_finds("[[:digit:]]{2,3}$", Syntax::Extended, "12345", Some((2, 5)));
        assert_finds("a\\{2\\}", Syntax::Basic, "aaa", Some((0, 2)));
        assert_finds("*a", Syntax::Basic, "*a", Some((0, 2)));
        assert_finds("a^b$c", Syntax::Basic, "a^b$c", Some((0, 5)));
        assert_finds("[^]]", Syntax::Basic, "]x", Some((1, 2)));
        assert_finds("x", Syntax::Basic, "abc", None);
    }

    #[test]
    fn rejects_expressions_that_are_not_portable() {
        for expression in ["\\(a\\)\\1", "\\bword", "a\\d", "[a", "\\(a", "[[.a.]]", "a\\{3,1\\}", "é*"] {
            assert!(Regex::new(expression, Syntax::Basic).is_none(), "{expression}");
        }
        for expression in ["*a", "a||b", "()", "a**", "(a", "a)", "a{x"] {
            assert!(Regex::new(expression, Syntax::Extended).is_none(), "{expression}");
        }
    }

    #[test]
    fn reports_only_groups_with_one_possible_position() {
        let regex = Regex::new("^(# *)?(maxmemory) (.*)$", Syntax::Extended).unwrap();
        let Found::At(matched) = regex.find_at("# maxmemory 1gb", 0) else { panic!() };
        assert_eq!(matched.groups[1..], [Some((2, 11)), Some((12, 15))]);
        let regex = Regex::new("(a|ab)(c|bcd)", Syntax::Extended).unwrap();
        let Found::At(matched) = regex.find_at("abcd", 0) else { panic!() };
        assert_eq!((matched.span, matched.groups), ((0, 4), vec![Some((0, 1)), Some((1, 4))]));
        let regex = Regex::new("(a|ab)(b?)", Syntax::Extended).unwrap();
        let Found::At(matched) = regex.find_at("ab", 0) else { panic!() };
        assert_eq!(matched.groups, [None, None]);
    }

    #[test]
    fn matches_text_with_unknown_pieces_when_the_result_is_certain() {
        let mut text = Text::from("requirepass ");
        text.push(&Unknown::new(Shape::Word, Needs::Budget).into());
        let is_match = |expression| Regex::new(expression, Syntax::Extended).unwrap().is_match(&text);
        assert_eq!(is_match("^maxmemory "), Some(false));
        assert_eq!(is_match("^requirepass "), Some(true));
        assert_eq!(is_match("^requirepass .*$"), Some(true));
        assert_eq!(is_match("^requirepass .+$"), Some(true));
        assert_eq!(is_match("requirepass a"), None);
        assert_eq!(is_match("%[A-Z]+%"), Some(false));
        assert_eq!(is_match("pass$"), None);
    }

    #[test]
    fn matches_non_ascii_text_only_if_the_locale_is_irrelevant() {
        let regex = Regex::new("^#.*$", Syntax::Basic).unwrap();
        assert_eq!(regex.is_match(&"# für".into()), Some(true));
        let regex = Regex::new("^.$", Syntax::Basic).unwrap();
        assert_eq!(regex.is_match(&"ü".into()), None);
        let regex = Regex::new("[[:alpha:]]", Syntax::Basic).unwrap();
        assert_eq!(regex.is_match(&"ü".into()), None);
        assert_eq!(Regex::new("ü", Syntax::Basic).unwrap().is_match(&"für".into()), Some(true));
    }
}
