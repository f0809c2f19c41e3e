//! The parameter expansions that remove or replace a match: `${x#p}`, `${x##p}`, `${x%p}`, `${x%%p}` and `${x/p/with}`.

use super::items::{Pattern, PatternItem};
use super::matching::{MatchState, MustOrMayMatch};
use crate::needs::Needs;
use crate::shell::syntax::ReplaceScope;
use crate::shell::text::{PartialText, TextPiece, TextShape};
use crate::shell::tools::symbols::{Symbol, join_symbols, split_into_symbols};
use crate::shell::tools::unseen::{
    MAX_OUTPUT, find_first_missing_input, make_unknown_text, replace_with_unknown_if_too_large,
    shape_covering_every_substring,
};

/// The limit on the work of one `${x//pattern/with}`, counted as glob pattern items times characters read.
const MAX_STEPS: usize = 1 << 17;

/// The end of a text from which a match is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RemovalSide {
    /// The prefix is removed, as in `${x#p}`.
    Prefix,
    /// The suffix is removed, as in `${x%p}`.
    Suffix,
}

/// The choice between removing the shortest match and removing the longest match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShortestOrLongest {
    /// The shortest match is removed, as in `${x#p}` and `${x%p}`.
    Shortest,
    /// The longest match is removed, as in `${x##p}` and `${x%%p}`.
    Longest,
}

/// The result of matching a pattern against the start of a text: the length of the match in symbols, no match, or
/// unknown.
enum PrefixMatch {
    Length(usize),
    NoMatch,
    Unknown,
}

impl Pattern {
    /// Returns `text` without the prefix or suffix that this pattern matches.
    pub(crate) fn remove_prefix_or_suffix(
        &self,
        text: &PartialText,
        side: RemovalSide,
        length: ShortestOrLongest,
    ) -> PartialText {
        let mut symbols = split_into_symbols(text);
        let mut items = self.items.clone();
        if side == RemovalSide::Suffix {
            symbols.reverse();
            items.reverse();
        }
        let cut = if self.is_match_within_step_limit_and_locale_free(&symbols) {
            match_prefix(&items, &symbols, length)
        } else {
            PrefixMatch::Unknown
        };
        match cut {
            PrefixMatch::NoMatch => text.clone(),
            PrefixMatch::Unknown => make_unknown_text(
                shape_covering_every_substring(text),
                &find_first_missing_input([text], &Needs::answer("what a pattern matches")),
            ),
            PrefixMatch::Length(count) => match side {
                RemovalSide::Prefix => join_symbols(symbols.iter().skip(count)),
                RemovalSide::Suffix => join_symbols(symbols.iter().skip(count).rev()),
            },
        }
    }

    /// Returns `text` with the matches of this pattern replaced, like `${x/p/with}` in bash. `replacement` is already
    /// expanded.
    pub(crate) fn replace_matches(
        &self,
        text: &PartialText,
        scope: ReplaceScope,
        replacement: &PartialText,
    ) -> PartialText {
        let needs = find_first_missing_input([text, replacement], &Needs::answer("what a pattern matches"));
        let replaced = match (text.as_known_str(), self.to_literal_string()) {
            // Since bash 5.2, an `&` in the replacement stands for the matched text.
            _ if replacement.may_contain('&') || replacement.may_contain('\\') => None,
            (_, Some(literal)) if literal.is_empty() => None,
            // Give up if the result could exceed `MAX_OUTPUT`: each of hundreds of known pieces may get replacements.
            (None, _)
                if scope == ReplaceScope::All
                    && text.size_in_bytes().saturating_mul(replacement.size_in_bytes()) > MAX_OUTPUT =>
            {
                None
            }
            (Some(_), Some(literal)) => Some(replace_literal_in_known_pieces(&literal, text, scope, replacement)),
            (Some(known), _) => self.replace_in_known_text_if_certain(known, scope, replacement),
            (_, Some(literal)) if self.is_literal_that_cannot_overlap_unknown_text(text, scope) => {
                Some(replace_literal_in_known_pieces(&literal, text, scope, replacement))
            }
            _ => None,
        };
        let inserted = if replacement.overall_shape().may_contain_line_break() {
            TextShape::Any
        } else {
            shape_covering_every_substring(replacement)
        };
        let shape = shape_covering_every_substring(text).max(inserted);
        replaced.map_or_else(
            || make_unknown_text(shape, &needs),
            |replaced| replace_with_unknown_if_too_large(replaced, &needs),
        )
    }

    /// Returns true if this glob pattern has no wildcard and none of its matches can overlap an unknown piece of
    /// `text`. For that, no unknown piece may contain a character of the pattern, and no possibly empty unknown piece
    /// may lie inside or at the start of a match.
    fn is_literal_that_cannot_overlap_unknown_text(&self, text: &PartialText, scope: ReplaceScope) -> bool {
        text.pieces().iter().all(|piece| match piece {
            TextPiece::Unknown(unknown) => self.is_literal_that_cannot_overlap_shape(unknown.shape, scope),
            TextPiece::Known(_) => true,
        })
    }

    fn is_literal_that_cannot_overlap_shape(&self, shape: TextShape, scope: ReplaceScope) -> bool {
        let is_outside = self
            .items
            .iter()
            .all(|item| matches!(item, PatternItem::Char(character) if !shape.may_contain(*character)));
        let is_allowed_there = matches!(scope, ReplaceScope::First | ReplaceScope::All) && self.items.len() == 1;
        is_outside && (shape == TextShape::Word || is_allowed_there)
    }

    fn replace_in_known_text_if_certain(
        &self,
        text: &str,
        scope: ReplaceScope,
        replacement: &PartialText,
    ) -> Option<PartialText> {
        let symbols = split_into_symbols(&text.into());
        if !self.is_fully_known() || !self.is_match_within_step_limit_and_locale_free(&symbols) {
            return None;
        }
        match scope {
            ReplaceScope::Start | ReplaceScope::End => {
                let end = if scope == ReplaceScope::Start { RemovalSide::Prefix } else { RemovalSide::Suffix };
                let unmatched = self.remove_prefix_or_suffix(&text.into(), end, ShortestOrLongest::Longest);
                if unmatched.as_known_str()?.len() == text.len() {
                    // The pattern may have matched the empty string, and shells disagree about the result in that case.
                    return (self.matches(&PartialText::default()) == Some(false)).then(|| text.into());
                }
                let (first, second) =
                    if scope == ReplaceScope::Start { (replacement, &unmatched) } else { (&unmatched, replacement) };
                let mut replaced = first.clone();
                replaced.push_text(second);
                Some(replaced)
            }
            ReplaceScope::First | ReplaceScope::All => {
                self.replace_first_or_all_matches_if_certain(&symbols, scope, replacement)
            }
        }
    }

    fn replace_first_or_all_matches_if_certain(
        &self,
        symbols: &[Symbol],
        scope: ReplaceScope,
        replacement: &PartialText,
    ) -> Option<PartialText> {
        if self.matches(&PartialText::default()) != Some(false) {
            return None;
        }
        let (mut steps, mut size) = (0, 0);
        let mut replaced = PartialText::default();
        let mut rest = symbols;
        while let Some((first, after)) = rest.split_first() {
            let (cut, symbols_read) =
                match_prefix_and_count_symbols_read(&self.items, rest, ShortestOrLongest::Longest);
            steps += (symbols_read + 1) * self.items.len();
            if steps > MAX_STEPS {
                return None;
            }
            match cut {
                PrefixMatch::Unknown => return None,
                PrefixMatch::NoMatch => {
                    replaced.push_text(&join_symbols([first]));
                    rest = after;
                }
                PrefixMatch::Length(count) => {
                    size += replacement.size_in_bytes();
                    if size > MAX_OUTPUT {
                        return None;
                    }
                    replaced.push_text(replacement);
                    rest = rest.get(count..)?;
                    if scope == ReplaceScope::First {
                        break;
                    }
                }
            }
        }
        replaced.push_text(&join_symbols(rest));
        Some(replaced)
    }
}

/// Replaces `literal` in the known pieces of `text`. The caller ensures that no unknown piece of `text` can contain a
/// character of `literal`.
fn replace_literal_in_known_pieces(
    literal: &str,
    text: &PartialText,
    scope: ReplaceScope,
    replacement: &PartialText,
) -> PartialText {
    let mut replaced = PartialText::default();
    let mut is_done = false;
    for (index, piece) in text.pieces().iter().enumerate() {
        let TextPiece::Known(known) = piece else {
            replaced.push_piece(piece);
            continue;
        };
        let mut rest = known.as_str();
        while let Some((before, after)) = split_around_literal(rest, literal, scope) {
            let is_outermost = match scope {
                ReplaceScope::Start => index == 0,
                ReplaceScope::End => index + 1 == text.pieces().len(),
                ReplaceScope::First | ReplaceScope::All => true,
            };
            if is_done || !is_outermost {
                break;
            }
            is_done = scope != ReplaceScope::All;
            replaced.push_str(before);
            replaced.push_text(replacement);
            rest = after;
        }
        replaced.push_str(rest);
    }
    replaced
}

fn split_around_literal<'t>(text: &'t str, literal: &str, scope: ReplaceScope) -> Option<(&'t str, &'t str)> {
    match scope {
        ReplaceScope::First | ReplaceScope::All => text.split_once(literal),
        ReplaceScope::Start => text.strip_prefix(literal).map(|rest| ("", rest)),
        ReplaceScope::End => text.strip_suffix(literal).map(|rest| (rest, "")),
    }
}

/// Matches a pattern against the start of `symbols`, and returns the length of the match.
fn match_prefix(items: &[PatternItem], symbols: &[Symbol], length: ShortestOrLongest) -> PrefixMatch {
    match_prefix_and_count_symbols_read(items, symbols, length).0
}

/// Matches a pattern against the start of `symbols`. Returns the length of the match and the number of symbols read.
fn match_prefix_and_count_symbols_read(
    items: &[PatternItem],
    symbols: &[Symbol],
    length: ShortestOrLongest,
) -> (PrefixMatch, usize) {
    let mut must = MatchState::new(items, MustOrMayMatch::Must);
    let mut may = MatchState::new(items, MustOrMayMatch::May);
    let mut prefix_match =
        if may.is_full_match() { prefix_match_if_certain_else_unknown(&must, 0) } else { PrefixMatch::NoMatch };
    for (index, symbol) in symbols.iter().enumerate() {
        if may.can_no_longer_match()
            || (length == ShortestOrLongest::Shortest && !matches!(prefix_match, PrefixMatch::NoMatch))
        {
            return (prefix_match, index);
        }
        must.advance_by_symbol(symbol);
        may.advance_by_symbol(symbol);
        if !may.is_full_match() {
            continue;
        }
        // The shortest match may end in the middle of the unknown text, so its length is unknown.
        let is_inside = length == ShortestOrLongest::Shortest && matches!(symbol, Symbol::UnknownText(_));
        prefix_match =
            if is_inside { PrefixMatch::Unknown } else { prefix_match_if_certain_else_unknown(&must, index + 1) };
    }
    (prefix_match, symbols.len())
}

/// Returns a match of the first `symbol_count` symbols if `certain_states`, which tracks only certain matches, has
/// matched the whole pattern. Otherwise returns `PrefixMatch::Unknown`.
fn prefix_match_if_certain_else_unknown(certain_states: &MatchState, symbol_count: usize) -> PrefixMatch {
    if certain_states.is_full_match() { PrefixMatch::Length(symbol_count) } else { PrefixMatch::Unknown }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::dialect::Dialect;
    use crate::shell::text::UnknownPiece;
    use crate::shell::tools::pattern::ExpandedWordPart;

    fn pattern(pattern: &str) -> Pattern {
        Pattern::new(&[ExpandedWordPart::from_unquoted_literal(pattern)], Dialect::Bash)
    }

    #[track_caller]
    fn assert_removes(text: &str, operation: &str, expected: &str) {
        let operator = operation.chars().next().unwrap();
        let glob = operation.trim_start_matches(operator);
        let length =
            if operation.len() - glob.len() == 2 { ShortestOrLongest::Longest } else { ShortestOrLongest::Shortest };
        let end = if operator == '#' { RemovalSide::Prefix } else { RemovalSide::Suffix };
        assert_eq!(
            pattern(glob).remove_prefix_or_suffix(&text.into(), end, length),
            expected.into(),
            "{text} {operation}"
        );
    }

    #[test]
    fn removes_prefixes_and_suffixes() {
        assert_removes("/etc/redis/redis.conf", "##*/", "redis.conf");
        assert_removes("/etc/redis/redis.conf", "#*/", "etc/redis/redis.conf");
        assert_removes("/etc/redis/redis.conf", "%/*", "/etc/redis");
        assert_removes("/etc/redis/redis.conf", "%%/*", "");
        assert_removes("redis-node-0", "##*-", "0");
        assert_removes("redis-node-0", "%-*", "redis-node");
        assert_removes("100mb", "%[a-z]", "100m");
        assert_removes("100mb", "%%[!0-9]*", "100");
        assert_removes("100mb", "%x", "100mb");
    }

    #[test]
    fn removes_beside_unknown_pieces() {
        let word = |start: &str| {
            let mut text = PartialText::from(start);
            text.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
            text
        };
        assert_eq!(
            pattern("redis-").remove_prefix_or_suffix(
                &word("redis-"),
                RemovalSide::Prefix,
                ShortestOrLongest::Shortest
            ),
            word("")
        );
        assert_eq!(
            pattern(":*").remove_prefix_or_suffix(&word("host:"), RemovalSide::Suffix, ShortestOrLongest::Longest),
            "host".into()
        );
        assert!(
            pattern("*-")
                .remove_prefix_or_suffix(&word("redis-"), RemovalSide::Prefix, ShortestOrLongest::Longest)
                .as_known_str()
                .is_none()
        );
        assert_eq!(
            pattern("sentinel-").remove_prefix_or_suffix(
                &word("redis-"),
                RemovalSide::Prefix,
                ShortestOrLongest::Shortest
            ),
            word("redis-")
        );
    }

    #[test]
    fn replaces_matches() {
        let replace = |text: &str, glob: &str, place| pattern(glob).replace_matches(&text.into(), place, &"+".into());
        assert_eq!(replace("a b c", " ", ReplaceScope::All), "a+b+c".into());
        assert_eq!(replace("a b c", " ", ReplaceScope::First), "a+b c".into());
        assert_eq!(replace("a b c", "[bc]", ReplaceScope::All), "a + +".into());
        assert_eq!(replace("a b c", "a*", ReplaceScope::Start), "+".into());
        assert_eq!(replace("a b c", "c", ReplaceScope::End), "a b +".into());
        assert_eq!(replace("aaa", "b", ReplaceScope::All), "aaa".into());
    }
}
