//! The parameter expansions that remove or replace a match: `${x#p}`, `${x##p}`, `${x%p}`, `${x%%p}` and `${x/p/with}`.

use super::items::{Item, Pattern};
use super::matching::{Certainty, States};
use crate::needs::Needs;
use crate::shell::syntax::ReplacePlace;
use crate::shell::text::{Piece, Shape, Text};
use crate::shell::tools::symbols::{Symbol, symbols_of, text_of};
use crate::shell::tools::unseen::{MAX_OUTPUT, bounded, needs_of, shape_of_part, unseen};

/// The limit on the work of replacing all matches, counted as pattern items times characters read.
const MAX_STEPS: usize = 1 << 17;

/// The end of a text from which a match is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// The prefix is removed, as in `${x#p}`.
    Start,
    /// The suffix is removed, as in `${x%p}`.
    Finish,
}

/// The choice between removing the shortest match and removing the longest match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    /// The shortest match is removed, as in `${x#p}` and `${x%p}`.
    Shortest,
    /// The longest match is removed, as in `${x##p}` and `${x%%p}`.
    Longest,
}

/// The result of matching a pattern against the start of a text: the length of the match in symbols, no match, or
/// unknown.
enum Cut {
    At(usize),
    Nowhere,
    Unknown,
}

impl Pattern {
    /// Returns `text` without the prefix or suffix that this pattern matches.
    pub(crate) fn remove(&self, text: &Text, end: End, length: Length) -> Text {
        let mut symbols = symbols_of(text);
        let mut items = self.items.clone();
        if end == End::Finish {
            symbols.reverse();
            items.reverse();
        }
        let cut = if self.can_read(&symbols) { find_cut(&items, &symbols, length) } else { Cut::Unknown };
        match cut {
            Cut::Nowhere => text.clone(),
            Cut::Unknown => unseen(shape_of_part(text), &needs_of([text], &Needs::answer("what a pattern matches"))),
            Cut::At(count) => match end {
                End::Start => text_of(symbols.iter().skip(count)),
                End::Finish => text_of(symbols.iter().skip(count).rev()),
            },
        }
    }

    /// Returns `text` with the matches of this pattern replaced, like `${x/p/with}` in bash. `replacement` is already
    /// expanded.
    pub(crate) fn replace(&self, text: &Text, place: ReplacePlace, replacement: &Text) -> Text {
        let needs = needs_of([text, replacement], &Needs::answer("what a pattern matches"));
        let replaced = match (text.known(), self.literal()) {
            // Since bash 5.2, an `&` in the replacement stands for the matched text.
            _ if replacement.may_hold('&') || replacement.may_hold('\\') => None,
            (_, Some(literal)) if literal.is_empty() => None,
            // Bound the total size of the result: the text may have hundreds of known pieces.
            (None, _) if place == ReplacePlace::All && text.size().saturating_mul(replacement.size()) > MAX_OUTPUT => {
                None
            }
            (Some(_), Some(literal)) => Some(replace_in_pieces(&literal, text, place, replacement)),
            (Some(known), _) => self.replace_in(known, place, replacement),
            (_, Some(literal)) if self.is_apart_from(text, place) => {
                Some(replace_in_pieces(&literal, text, place, replacement))
            }
            _ => None,
        };
        let inserted = if replacement.shape().may_break() { Shape::Any } else { shape_of_part(replacement) };
        let shape = shape_of_part(text).max(inserted);
        replaced.map_or_else(|| unseen(shape, &needs), |replaced| bounded(replaced, &needs))
    }

    /// Returns true if the pattern is a literal that can only match inside the known pieces of `text`. No unknown piece
    /// may contain a character of the pattern, and no possibly empty unknown piece may lie inside or at the start of a
    /// match.
    fn is_apart_from(&self, text: &Text, place: ReplacePlace) -> bool {
        text.pieces().iter().all(|piece| match piece {
            Piece::Unknown(unknown) => self.is_apart_from_shape(unknown.shape, place),
            Piece::Known(_) => true,
        })
    }

    fn is_apart_from_shape(&self, shape: Shape, place: ReplacePlace) -> bool {
        let is_outside =
            self.items.iter().all(|item| matches!(item, Item::Char(character) if !shape.may_hold(*character)));
        let is_allowed_there = matches!(place, ReplacePlace::First | ReplacePlace::All) && self.items.len() == 1;
        is_outside && (shape == Shape::Word || is_allowed_there)
    }

    fn replace_in(&self, text: &str, place: ReplacePlace, replacement: &Text) -> Option<Text> {
        let symbols = symbols_of(&text.into());
        if !self.is_known() || !self.can_read(&symbols) {
            return None;
        }
        match place {
            ReplacePlace::Start | ReplacePlace::End => {
                let end = if place == ReplacePlace::Start { End::Start } else { End::Finish };
                let unmatched = self.remove(&text.into(), end, Length::Longest);
                if unmatched.known()?.len() == text.len() {
                    // The pattern may have matched the empty string, and shells disagree about the result in that case.
                    return (self.matches(&Text::default()) == Some(false)).then(|| text.into());
                }
                let (first, second) =
                    if place == ReplacePlace::Start { (replacement, &unmatched) } else { (&unmatched, replacement) };
                let mut replaced = first.clone();
                replaced.push(second);
                Some(replaced)
            }
            ReplacePlace::First | ReplacePlace::All => self.replace_inside(&symbols, place, replacement),
        }
    }

    fn replace_inside(&self, symbols: &[Symbol], place: ReplacePlace, replacement: &Text) -> Option<Text> {
        if self.matches(&Text::default()) != Some(false) {
            return None;
        }
        let (mut steps, mut size) = (0, 0);
        let mut replaced = Text::default();
        let mut rest = symbols;
        while let Some((first, after)) = rest.split_first() {
            let (cut, symbols_read) = cut_counted(&self.items, rest, Length::Longest);
            steps += (symbols_read + 1) * self.items.len();
            if steps > MAX_STEPS {
                return None;
            }
            match cut {
                Cut::Unknown => return None,
                Cut::Nowhere => {
                    replaced.push(&text_of([first]));
                    rest = after;
                }
                Cut::At(count) => {
                    size += replacement.size();
                    if size > MAX_OUTPUT {
                        return None;
                    }
                    replaced.push(replacement);
                    rest = rest.get(count..)?;
                    if place == ReplacePlace::First {
                        break;
                    }
                }
            }
        }
        replaced.push(&text_of(rest));
        Some(replaced)
    }
}

/// Replaces `literal` in the known pieces of `text`. The caller ensures that no unknown piece can contain its
/// characters.
fn replace_in_pieces(literal: &str, text: &Text, place: ReplacePlace, replacement: &Text) -> Text {
    let mut replaced = Text::default();
    let mut is_done = false;
    for (index, piece) in text.pieces().iter().enumerate() {
        let Piece::Known(known) = piece else {
            replaced.push_piece(piece);
            continue;
        };
        let mut rest = known.as_str();
        while let Some((before, after)) = split_at_match(rest, literal, place) {
            let is_outermost = match place {
                ReplacePlace::Start => index == 0,
                ReplacePlace::End => index + 1 == text.pieces().len(),
                ReplacePlace::First | ReplacePlace::All => true,
            };
            if is_done || !is_outermost {
                break;
            }
            is_done = place != ReplacePlace::All;
            replaced.push_str(before);
            replaced.push(replacement);
            rest = after;
        }
        replaced.push_str(rest);
    }
    replaced
}

fn split_at_match<'t>(text: &'t str, literal: &str, place: ReplacePlace) -> Option<(&'t str, &'t str)> {
    match place {
        ReplacePlace::First | ReplacePlace::All => text.split_once(literal),
        ReplacePlace::Start => text.strip_prefix(literal).map(|rest| ("", rest)),
        ReplacePlace::End => text.strip_suffix(literal).map(|rest| (rest, "")),
    }
}

/// Matches a pattern against the start of `symbols`, and returns the length of the match.
fn find_cut(items: &[Item], symbols: &[Symbol], length: Length) -> Cut {
    cut_counted(items, symbols, length).0
}

/// Matches a pattern against the start of `symbols`. Returns the length of the match and the number of symbols read.
fn cut_counted(items: &[Item], symbols: &[Symbol], length: Length) -> (Cut, usize) {
    let mut must = States::new(items, Certainty::Must);
    let mut may = States::new(items, Certainty::May);
    let mut prefix_match = if may.is_accepted() { decide_cut(&must, 0) } else { Cut::Nowhere };
    for (index, symbol) in symbols.iter().enumerate() {
        if may.is_over() || (length == Length::Shortest && !matches!(prefix_match, Cut::Nowhere)) {
            return (prefix_match, index);
        }
        must.step(symbol);
        may.step(symbol);
        if !may.is_accepted() {
            continue;
        }
        // The shortest match may end in the middle of the unknown text, so its length is unknown.
        let is_inside = length == Length::Shortest && matches!(symbol, Symbol::Run(_));
        prefix_match = if is_inside { Cut::Unknown } else { decide_cut(&must, index + 1) };
    }
    (prefix_match, symbols.len())
}

/// Returns a match of length `symbol_count` if the pattern certainly matches here, and otherwise an unknown result.
fn decide_cut(certain_states: &States, symbol_count: usize) -> Cut {
    if certain_states.is_accepted() { Cut::At(symbol_count) } else { Cut::Unknown }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::dialect::Dialect;
    use crate::shell::text::Unknown;
    use crate::shell::tools::pattern::Fragment;

    fn pattern(pattern: &str) -> Pattern {
        Pattern::new(&[Fragment::bare(pattern)], Dialect::Bash)
    }

    #[track_caller]
    fn assert_removes(text: &str, operation: &str, expected: &str) {
        let operator = operation.chars().next().unwrap();
        let glob = operation.trim_start_matches(operator);
        let length = if operation.len() - glob.len() == 2 { Length::Longest } else { Length::Shortest };
        let end = if operator == '#' { End::Start } else { End::Finish };
        assert_eq!(pattern(glob).remove(&text.into(), end, length), expected.into(), "{text} {operation}");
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
            let mut text = Text::from(start);
            text.push(&Unknown::new(Shape::Word, Needs::Budget).into());
            text
        };
        assert_eq!(pattern("redis-").remove(&word("redis-"), End::Start, Length::Shortest), word(""));
        assert_eq!(pattern(":*").remove(&word("host:"), End::Finish, Length::Longest), "host".into());
        assert!(pattern("*-").remove(&word("redis-"), End::Start, Length::Longest).known().is_none());
        assert_eq!(pattern("sentinel-").remove(&word("redis-"), End::Start, Length::Shortest), word("redis-"));
    }

    #[test]
    fn replaces_matches() {
        let replace = |text: &str, glob: &str, place| pattern(glob).replace(&text.into(), place, &"+".into());
        assert_eq!(replace("a b c", " ", ReplacePlace::All), "a+b+c".into());
        assert_eq!(replace("a b c", " ", ReplacePlace::First), "a+b c".into());
        assert_eq!(replace("a b c", "[bc]", ReplacePlace::All), "a + +".into());
        assert_eq!(replace("a b c", "a*", ReplacePlace::Start), "+".into());
        assert_eq!(replace("a b c", "c", ReplacePlace::End), "a b +".into());
        assert_eq!(replace("aaa", "b", ReplacePlace::All), "aaa".into());
    }
}
