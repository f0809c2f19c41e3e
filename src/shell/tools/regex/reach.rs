//! Computes the set of positions at which a match of a regular expression may end. All possible matches are followed at
//! once, so the time is bounded.

use super::node::{CharSet, MatchRange, RegexNode};
use crate::shell::text::TextShape;
use crate::shell::tools::symbols::Symbol;

/// The work limit of one regular expression search: the average number of visits to each position of the text.
const MAX_ROUNDS: usize = 32;

/// A set of positions in a text, as one flag for each position, including the end of the text.
pub(super) type PositionSet = Vec<bool>;

/// The direction in which a text is scanned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScanDirection {
    Forward,
    Backward,
}

/// The assumption that a search makes about the unknown pieces of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnknownTextMode {
    /// Unknown text matches whatever it could match, so a failed search proves that there is no match.
    MatchesAnything,
    /// Unknown text matches only a repetition such as `.*`, so a successful search proves that there is a match.
    MatchesOnlyIfCertain,
}

/// Matches a regular expression against partly unknown text by tracking the set of reachable positions.
pub(super) struct PositionSetMatcher<'s> {
    symbols: &'s [Symbol],
    direction: ScanDirection,
    unknown_text_mode: UnknownTextMode,
    /// The number of visits to text positions that remain before the regular expression search gives up.
    budget: usize,
}

impl<'s> PositionSetMatcher<'s> {
    pub(super) fn new(symbols: &'s [Symbol], direction: ScanDirection, unknown_text_mode: UnknownTextMode) -> Self {
        Self { symbols, direction, unknown_text_mode, budget: (symbols.len() + 16).saturating_mul(MAX_ROUNDS) }
    }

    /// Returns the positions at which a match that begins at `start_position` may end; `None` if the budget runs out.
    pub(super) fn find_match_ends_from(&mut self, node: &RegexNode, start_position: usize) -> Option<PositionSet> {
        let starts = (0..=self.symbols.len()).map(|position| position == start_position).collect();
        self.advance_over_node(node, starts)
    }

    /// Returns the positions at which any match may end; `None` if the budget runs out.
    pub(super) fn find_match_ends_from_any_start(&mut self, node: &RegexNode) -> Option<PositionSet> {
        self.advance_over_node(node, vec![true; self.symbols.len() + 1])
    }

    pub(super) fn advance_over_node(&mut self, node: &RegexNode, mut starts: PositionSet) -> Option<PositionSet> {
        self.budget = self.budget.checked_sub(starts.len())?;
        self.add_positions_reached_by_skipping_unknown_text(&mut starts);
        Some(match node {
            RegexNode::Set(set) => self.advance_over_char_set(set, &starts),
            RegexNode::Group(_, node) => self.advance_over_node(node, starts)?,
            RegexNode::Concat(nodes) => self.advance_over_sequence(nodes, starts)?,
            RegexNode::Alternate(nodes) => {
                let mut ends = vec![false; starts.len()];
                for node in nodes {
                    add_positions_and_report_change(&mut ends, &self.advance_over_node(node, starts.clone())?);
                }
                ends
            }
            RegexNode::Repeat { node, min_count: least, max_count: most } => {
                self.advance_over_repetition(node, *least, *most, starts)?
            }
            RegexNode::StartAnchor => self.keep_only_anchor_position(starts, 0),
            RegexNode::EndAnchor => self.keep_only_anchor_position(starts, self.symbols.len()),
        })
    }

    fn advance_over_sequence(&mut self, nodes: &[RegexNode], mut positions: PositionSet) -> Option<PositionSet> {
        for index in 0..nodes.len() {
            let index = if self.direction == ScanDirection::Forward { index } else { nodes.len() - 1 - index };
            positions = self.advance_over_node(nodes.get(index)?, positions)?;
        }
        Some(positions)
    }

    fn advance_over_repetition(
        &mut self,
        node: &RegexNode,
        min_count: usize,
        max_count: Option<usize>,
        starts: PositionSet,
    ) -> Option<PositionSet> {
        if let (RegexNode::Set(set), None) = (node, max_count) {
            return self.advance_over_unbounded_char_set_repetition(set, min_count, starts);
        }
        let mut positions = starts;
        for _ in 0..min_count {
            positions = self.advance_over_node(node, positions)?;
        }
        let mut ends = positions.clone();
        let optional_count = max_count.map_or(usize::MAX, |max_count| max_count - min_count);
        for _ in 0..optional_count {
            positions = self.advance_over_node(node, positions)?;
            if !add_positions_and_report_change(&mut ends, &positions) {
                break;
            }
        }
        Some(ends)
    }

    /// Advances `positions` over a character set with an unbounded repetition, such as `[a-z]*`, in a single pass.
    fn advance_over_unbounded_char_set_repetition(
        &mut self,
        set: &CharSet,
        min_count: usize,
        mut positions: PositionSet,
    ) -> Option<PositionSet> {
        let passes_filled = self.unknown_text_mode == UnknownTextMode::MatchesOnlyIfCertain && min_count == 1;
        let starts = positions.clone();
        for _ in 0..min_count {
            positions = self.advance_over_node(&RegexNode::Set(set.clone()), positions)?;
        }
        for (from, symbol, to) in self.iter_symbols_with_positions_before_and_after() {
            let is_word = matches!(symbol, Symbol::UnknownText(unknown) if unknown.shape == TextShape::Word);
            let is_begun = positions.get(from).copied().unwrap_or_default()
                || (passes_filled && is_word && starts.get(from).copied().unwrap_or_default());
            let passes = match symbol {
                Symbol::Char(character) => set.contains(*character),
                Symbol::UnknownText(unknown) => {
                    self.unknown_text_mode == UnknownTextMode::MatchesAnything
                        || matches_every_char_of_shape(set, unknown.shape)
                }
            };
            if let Some(to) = positions.get_mut(to) {
                *to |= is_begun && passes;
            }
        }
        Some(positions)
    }

    fn advance_over_char_set(&self, set: &CharSet, starts: &PositionSet) -> PositionSet {
        let mut ends = vec![false; starts.len()];
        for (from, symbol, to) in self.iter_symbols_with_positions_before_and_after() {
            if !starts.get(from).copied().unwrap_or_default() {
                continue;
            }
            let end = match symbol {
                Symbol::Char(character) if set.contains(*character) => to,
                Symbol::UnknownText(unknown)
                    if self.unknown_text_mode == UnknownTextMode::MatchesAnything
                        && may_match_char_of_shape(set, unknown.shape) =>
                {
                    from
                }
                _ => continue,
            };
            if let Some(end) = ends.get_mut(end) {
                *end = true;
            }
        }
        self.add_positions_reached_by_skipping_unknown_text(&mut ends);
        ends
    }

    /// Marks the position after an unknown piece as reached if the position before it is reached, because the piece may
    /// be empty or already consumed.
    fn add_positions_reached_by_skipping_unknown_text(&self, positions: &mut PositionSet) {
        if self.unknown_text_mode == UnknownTextMode::MatchesOnlyIfCertain {
            return;
        }
        for (from, symbol, to) in self.iter_symbols_with_positions_before_and_after() {
            let is_reached = positions.get(from).copied().unwrap_or_default();
            if let (Symbol::UnknownText(_), true, Some(to)) = (symbol, is_reached, positions.get_mut(to)) {
                *to = true;
            }
        }
    }

    /// Iterates in scan order over each symbol, with the positions before and after the symbol.
    fn iter_symbols_with_positions_before_and_after(
        &self,
    ) -> impl Iterator<Item = (usize, &'s Symbol, usize)> + use<'s> {
        let count = self.symbols.len();
        let (symbols, is_forward) = (self.symbols, self.direction == ScanDirection::Forward);
        (0..count).filter_map(move |step| {
            let index = if is_forward { step } else { count - 1 - step };
            let symbol = symbols.get(index)?;
            Some(if is_forward { (index, symbol, index + 1) } else { (index + 1, symbol, index) })
        })
    }

    /// Removes all positions except `anchor_position`, which is the position at which `^` or `$` matches.
    fn keep_only_anchor_position(&self, mut positions: PositionSet, anchor_position: usize) -> PositionSet {
        for (position, is_reached) in positions.iter_mut().enumerate() {
            *is_reached &= position == anchor_position;
        }
        self.add_positions_reached_by_skipping_unknown_text(&mut positions);
        positions
    }
}

/// Adds `additions` to `positions`. Returns true if any position was new.
fn add_positions_and_report_change(positions: &mut PositionSet, additions: &PositionSet) -> bool {
    let mut is_new = false;
    for (position, is_added) in positions.iter_mut().zip(additions) {
        is_new |= *is_added && !*position;
        *position |= is_added;
    }
    is_new
}

/// Returns true if `set` may contain a character of unknown text that has the given shape.
fn may_match_char_of_shape(set: &CharSet, shape: TextShape) -> bool {
    set.is_negated
        || shape == TextShape::Any
        || ('\0'..='\u{7f}').any(|character| set.contains(character) && shape.may_contain(character))
        || set.ranges.iter().any(|(_, last)| !last.is_ascii())
}

/// Returns true if `set` contains every character that unknown text of the given shape can have.
fn matches_every_char_of_shape(set: &CharSet, shape: TextShape) -> bool {
    if shape == TextShape::Word {
        return (' '..='~').all(|character| set.contains(character) || !shape.may_contain(character));
    }
    set.is_negated
        && !set.depends_on_locale
        && set.ranges.iter().all(|(first, last)| (*first..=*last).all(|character| !shape.may_contain(character)))
}

/// Returns the number and range of each top-level capture group that has only one possible position within the match;
/// `None` if the search exceeds its work limit.
pub(super) fn find_unambiguous_top_level_group_ranges(
    node: &RegexNode,
    symbols: &[Symbol],
    match_range: MatchRange,
) -> Option<Vec<(usize, MatchRange)>> {
    let RegexNode::Concat(nodes) = node else { return Some(Vec::new()) };
    let mut boundaries: Vec<PositionSet> = Vec::new();
    let mut forward = PositionSetMatcher::new(symbols, ScanDirection::Forward, UnknownTextMode::MatchesOnlyIfCertain);
    let mut positions: PositionSet = (0..=symbols.len()).map(|position| position == match_range.0).collect();
    for node in nodes {
        boundaries.push(positions.clone());
        positions = forward.advance_over_node(node, positions)?;
    }
    boundaries.push(positions);
    let mut backward = PositionSetMatcher::new(symbols, ScanDirection::Backward, UnknownTextMode::MatchesOnlyIfCertain);
    let mut positions: PositionSet = (0..=symbols.len()).map(|position| position == match_range.1).collect();
    let mut groups = Vec::new();
    let mut end = Some(match_range.1);
    for (node, before) in nodes.iter().zip(&boundaries).rev() {
        positions = backward.advance_over_node(node, positions)?;
        let mut starts = (0..positions.len()).filter(|at| positions[*at] && before.get(*at) == Some(&true));
        let start = starts.next().filter(|_| starts.next().is_none());
        if let (RegexNode::Group(number, _), Some(start), Some(end)) = (node, start, end) {
            groups.push((*number, (start, end)));
        }
        end = start;
    }
    Some(groups)
}
