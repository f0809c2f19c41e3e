//! Regular expressions of `sed`, `grep`, `expr`, `awk` and `[[ =~ ]]`.
//!
//! The `regex` crate does the searching. POSIX chooses the longest of the leftmost matches, but the crate chooses the
//! first that it tries. The two agree if only single characters are repeated
//! ([`RegexNode::is_greedy_match_always_longest`]). For other expressions, [`reach`] computes the end of the match, and
//! a capture group is known only if it has one possible position.
//! For non-ASCII text, a match is known only if matching by bytes (the C locale) and by characters give the same
//! result.

mod node;
mod parse;
mod reach;

use std::sync::OnceLock;

use crate::shell::text::PartialText;
use crate::shell::tools::symbols::{Symbol, split_into_symbols};
pub(crate) use node::MatchRange;
use node::RegexNode;
use reach::{PositionSetMatcher, ScanDirection, UnknownTextMode};

/// The size limit of a compiled regular expression, in bytes.
const SIZE_LIMIT: usize = 1 << 16;

/// The POSIX syntax of a regular expression: basic or extended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RegexSyntax {
    /// Basic syntax, with `\(` and `\{`, and with the extensions `\+`, `\?` and `\|` of GNU and musl.
    Basic,
    Extended,
}

/// A compiled regular expression that means the same in every implementation of `sed`, `grep` and similar tools.
#[derive(Debug, Clone)]
pub(crate) struct Regex {
    node: RegexNode,
    groups: usize,
    is_greedy_match_longest: bool,
    depends_on_locale: bool,
    by_bytes: regex::bytes::Regex,
    /// True if the expression has a `.` or a negated set, which may match differently by characters than by bytes.
    has_wildcard: bool,
    /// The expression compiled to match whole characters instead of bytes. It is built for the first non-ASCII text,
    /// and is `None` if it exceeds the size limit.
    by_characters: OnceLock<Option<regex::bytes::Regex>>,
}

/// The byte ranges of a match and of its capture groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RegexMatch {
    pub(crate) span: MatchRange,
    /// The range of each capture group, starting with group 1; `None` if the range is uncertain. A group that did not
    /// participate in the match has an empty range.
    pub(crate) groups: Vec<Option<MatchRange>>,
}

/// The result of searching a text for a regular expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RegexSearchResult {
    Match(RegexMatch),
    NoMatch,
    Unknown,
}

impl Regex {
    /// Compiles an expression; `None` if it is unsupported, or if implementations may interpret it differently.
    pub(crate) fn new(expression: &str, syntax: RegexSyntax) -> Option<Self> {
        Self::parse_and_compile(expression, syntax, false)
    }

    /// Compiles an expression like [`Self::new`], but ignores the case of ASCII letters.
    pub(crate) fn new_ignoring_case(expression: &str, syntax: RegexSyntax) -> Option<Self> {
        Self::parse_and_compile(expression, syntax, true)
    }

    /// Returns the cost of the search that found `matched`, in bytes scanned. If the longest match had to be computed
    /// separately, the cost is the length of the whole text.
    pub(crate) fn estimate_bytes_scanned_to_find_match(
        &self,
        text: &str,
        start_offset: usize,
        matched: &RegexMatch,
    ) -> usize {
        if self.is_greedy_match_longest { matched.span.1.saturating_sub(start_offset) + 1 } else { text.len() + 1 }
    }

    /// Returns true if the expression contains the anchor `^`.
    pub(crate) fn has_start_anchor(&self) -> bool {
        self.node.has_start_anchor()
    }

    /// Returns the number of capture groups.
    pub(crate) fn group_count(&self) -> usize {
        self.groups
    }

    fn parse_and_compile(expression: &str, syntax: RegexSyntax, ignores_case: bool) -> Option<Self> {
        let (mut node, groups) = parse::parse_tree_and_group_count(expression, syntax)?;
        if ignores_case {
            node.make_case_insensitive();
        }
        let by_bytes = compile_with_size_limit(&format!("(?-u){}", node.to_regex_crate_syntax()))?;
        let (is_simple, hangs_on_locale) = (node.is_greedy_match_always_longest(), node.depends_on_locale());
        let has_wildcard = node.has_dot_or_negated_set();
        let by_characters = OnceLock::new();
        Some(Self {
            node,
            groups,
            is_greedy_match_longest: is_simple,
            depends_on_locale: hangs_on_locale,
            by_bytes,
            has_wildcard,
            by_characters,
        })
    }

    /// Returns `Some(true)` if the expression matches anywhere in `text`; `None` if that depends on unknown text or on
    /// the locale.
    pub(crate) fn is_match(&self, text: &PartialText) -> Option<bool> {
        if let Some(known) = text.as_known_str() {
            if self.depends_on_locale && !known.is_ascii() {
                return None;
            }
            let by_bytes = self.by_bytes.is_match(known.as_bytes());
            if !self.may_differ_between_bytes_and_chars(known) {
                return Some(by_bytes);
            }
            let by_characters = self.get_or_compile_unicode_regex()?.is_match(known.as_bytes());
            return (by_characters == by_bytes).then_some(by_bytes);
        }
        let symbols = split_into_symbols(text);
        if self.may_match_differently_by_locale(&symbols) {
            return None;
        }
        if self.has_match_anywhere(&symbols, UnknownTextMode::MatchesOnlyIfCertain)? {
            return Some(true);
        }
        if self.has_match_anywhere(&symbols, UnknownTextMode::MatchesAnything)? { None } else { Some(false) }
    }

    /// Returns true if the expression may match any line of `text`. Anchors are ignored, because unknown pieces of the
    /// text may contain line breaks.
    pub(crate) fn may_match_ignoring_anchors(&self, text: &PartialText) -> bool {
        let node = self.node.without_anchors();
        let symbols = split_into_symbols(text);
        if self.may_match_differently_by_locale(&symbols) {
            return true;
        }
        PositionSetMatcher::new(&symbols, ScanDirection::Forward, UnknownTextMode::MatchesAnything)
            .find_match_ends_from_any_start(&node)
            .is_none_or(|ends| ends.iter().any(|end| *end))
    }

    /// Returns the number of characters of `text` that certainly precede every match; 0 if that is unknown.
    pub(crate) fn count_chars_before_earliest_match(&self, text: &PartialText) -> usize {
        let symbols = split_into_symbols(text);
        if self.may_match_differently_by_locale(&symbols) {
            return 0;
        }
        let starts = PositionSetMatcher::new(&symbols, ScanDirection::Backward, UnknownTextMode::MatchesAnything)
            .find_match_ends_from_any_start(&self.node);
        starts.and_then(|starts| starts.iter().position(|is_start| *is_start)).unwrap_or(0)
    }

    /// Finds the first match that begins at or after the byte `start_offset`.
    pub(crate) fn find_first_match_from(&self, text: &str, start_offset: usize) -> RegexSearchResult {
        if self.depends_on_locale && !text.is_ascii() {
            return RegexSearchResult::Unknown;
        }
        let ranges = self.find_match_and_group_ranges(&self.by_bytes, text, start_offset);
        if self.may_differ_between_bytes_and_chars(text) {
            let Some(regex) = self.get_or_compile_unicode_regex() else { return RegexSearchResult::Unknown };
            if self.find_match_and_group_ranges(regex, text, start_offset) != ranges {
                return RegexSearchResult::Unknown;
            }
        }
        let Some(ranges) = ranges else { return RegexSearchResult::NoMatch };
        let Some(Some(span)) = ranges.first().copied() else { return RegexSearchResult::Unknown };
        if self.is_greedy_match_longest {
            let groups = ranges.iter().skip(1).map(|group| Some(group.unwrap_or((span.0, span.0)))).collect();
            return RegexSearchResult::Match(RegexMatch { span, groups });
        }
        self.find_longest_match_at(text, span.0).map_or(RegexSearchResult::Unknown, RegexSearchResult::Match)
    }

    /// Finds the longest match that begins at `start_offset`; `None` if the text is not ASCII or the search takes too
    /// long.
    fn find_longest_match_at(&self, text: &str, start_offset: usize) -> Option<RegexMatch> {
        if !text.is_ascii() {
            return None;
        }
        let symbols: Vec<Symbol> = text.chars().map(Symbol::Char).collect();
        let ends = PositionSetMatcher::new(&symbols, ScanDirection::Forward, UnknownTextMode::MatchesOnlyIfCertain)
            .find_match_ends_from(&self.node, start_offset)?;
        let end = ends.iter().rposition(|end| *end)?;
        let mut groups = vec![None; self.groups];
        for (number, group) in
            reach::find_unambiguous_top_level_group_ranges(&self.node, &symbols, (start_offset, end))?
        {
            if let Some(slot) = number.checked_sub(1).and_then(|index| groups.get_mut(index)) {
                *slot = Some(group);
            }
        }
        Some(RegexMatch { span: (start_offset, end), groups })
    }

    /// Returns the byte ranges of the first match and then of its capture groups; `None` if there is no match. A group
    /// that did not take part in the match is `None`. An expression without groups uses a faster search.
    fn find_match_and_group_ranges(
        &self,
        regex: &regex::bytes::Regex,
        text: &str,
        start_offset: usize,
    ) -> Option<Vec<Option<MatchRange>>> {
        if self.groups == 0 {
            return regex
                .find_at(text.as_bytes(), start_offset)
                .map(|matched| vec![Some((matched.start(), matched.end()))]);
        }
        regex.captures_at(text.as_bytes(), start_offset).map(|captures| list_capture_ranges(&captures))
    }

    /// Returns true if matching `text` by characters may give a different result than matching it by bytes.
    fn may_differ_between_bytes_and_chars(&self, text: &str) -> bool {
        self.has_wildcard && !text.is_ascii()
    }

    /// Returns the expression compiled to match whole characters; `None` if it exceeds the size limit.
    fn get_or_compile_unicode_regex(&self) -> Option<&regex::bytes::Regex> {
        self.by_characters.get_or_init(|| compile_with_size_limit(&self.node.to_regex_crate_syntax())).as_ref()
    }

    /// Returns true if the result of matching `symbols` may depend on the locale.
    fn may_match_differently_by_locale(&self, symbols: &[Symbol]) -> bool {
        (self.depends_on_locale || self.has_wildcard) && !symbols.iter().all(is_ascii_or_unknown)
    }

    fn has_match_anywhere(&self, symbols: &[Symbol], unknown_mode: UnknownTextMode) -> Option<bool> {
        let ends = PositionSetMatcher::new(symbols, ScanDirection::Forward, unknown_mode)
            .find_match_ends_from_any_start(&self.node)?;
        Some(ends.iter().any(|end| *end))
    }
}

fn is_ascii_or_unknown(symbol: &Symbol) -> bool {
    symbol.known_char().is_none_or(|character| character.is_ascii())
}

fn compile_with_size_limit(pattern: &str) -> Option<regex::bytes::Regex> {
    regex::bytes::RegexBuilder::new(pattern).size_limit(SIZE_LIMIT).build().ok()
}

fn list_capture_ranges(captures: &regex::bytes::Captures) -> Vec<Option<MatchRange>> {
    captures.iter().map(|group| group.map(|group| (group.start(), group.end()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::text::{TextShape, UnknownPiece};

    #[track_caller]
    fn assert_finds(expression: &str, syntax: RegexSyntax, text: &str, expected: Option<MatchRange>) {
        let regex = Regex::new(expression, syntax).unwrap();
        let matched = match regex.find_first_match_from(text, 0) {
            RegexSearchResult::Match(matched) => Some(matched.span),
            RegexSearchResult::NoMatch => None,
            RegexSearchResult::Unknown => panic!("{expression} {text}"),
        };
        assert_eq!(matched, expected, "{expression} {text}");
    }

    #[test]
    fn finds_the_longest_of_the_leftmost_matches() {
        assert_finds("a*", RegexSyntax::Basic, "baa", Some((0, 0)));
        assert_finds("\\(a\\)b", RegexSyntax::Basic, "xab", Some((1, 3)));
        assert_finds("^# *save", RegexSyntax::Basic, "#  save 5", Some((0, 7)));
        assert_finds("a|ab", RegexSyntax::Extended, "ab", Some((0, 2)));
        assert_finds("(ab?)?(bc)?", RegexSyntax::Extended, "abc", Some((0, 3)));
        assert_finds("a*(ab)?", RegexSyntax::Extended, "aab", Some((0, 3)));
        assert_finds("[[:digit:]]{2,3}$", RegexSyntax::Extended, "12345", Some((2, 5)));
        assert_finds("a\\{2\\}", RegexSyntax::Basic, "aaa", Some((0, 2)));
        assert_finds("*a", RegexSyntax::Basic, "*a", Some((0, 2)));
        assert_finds("a^b$c", RegexSyntax::Basic, "a^b$c", Some((0, 5)));
        assert_finds("[^]]", RegexSyntax::Basic, "]x", Some((1, 2)));
        assert_finds("x", RegexSyntax::Basic, "abc", None);
    }

    #[test]
    fn rejects_expressions_that_are_not_portable() {
        for expression in ["\\(a\\)\\1", "\\bword", "a\\d", "[a", "\\(a", "[[.a.]]", "a\\{3,1\\}", "é*"] {
            assert!(Regex::new(expression, RegexSyntax::Basic).is_none(), "{expression}");
        }
        for expression in ["*a", "a||b", "()", "a**", "(a", "a)", "a{x"] {
            assert!(Regex::new(expression, RegexSyntax::Extended).is_none(), "{expression}");
        }
    }

    #[test]
    fn reports_only_groups_with_one_possible_position() {
        let regex = Regex::new("^(# *)?(maxmemory) (.*)$", RegexSyntax::Extended).unwrap();
        let RegexSearchResult::Match(matched) = regex.find_first_match_from("# maxmemory 1gb", 0) else { panic!() };
        assert_eq!(matched.groups[1..], [Some((2, 11)), Some((12, 15))]);
        let regex = Regex::new("(a|ab)(c|bcd)", RegexSyntax::Extended).unwrap();
        let RegexSearchResult::Match(matched) = regex.find_first_match_from("abcd", 0) else { panic!() };
        assert_eq!((matched.span, matched.groups), ((0, 4), vec![Some((0, 1)), Some((1, 4))]));
        let regex = Regex::new("(a|ab)(b?)", RegexSyntax::Extended).unwrap();
        let RegexSearchResult::Match(matched) = regex.find_first_match_from("ab", 0) else { panic!() };
        assert_eq!(matched.groups, [None, None]);
    }

    #[test]
    fn matches_text_with_unknown_pieces_when_the_result_is_certain() {
        let mut text = PartialText::from("requirepass ");
        text.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
        let is_match = |expression| Regex::new(expression, RegexSyntax::Extended).unwrap().is_match(&text);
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
        let regex = Regex::new("^#.*$", RegexSyntax::Basic).unwrap();
        assert_eq!(regex.is_match(&"# für".into()), Some(true));
        let regex = Regex::new("^.$", RegexSyntax::Basic).unwrap();
        assert_eq!(regex.is_match(&"ü".into()), None);
        let regex = Regex::new("[[:alpha:]]", RegexSyntax::Basic).unwrap();
        assert_eq!(regex.is_match(&"ü".into()), None);
        assert_eq!(Regex::new("ü", RegexSyntax::Basic).unwrap().is_match(&"für".into()), Some(true));
    }
}
