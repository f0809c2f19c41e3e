//! Computes the set of positions at which a match of a regular expression may end. All possible matches are followed at
//! once, so the time is bounded.

use super::node::{Node, Set, Span};
use crate::shell::text::Shape;
use crate::shell::tools::symbols::Symbol;

/// The number of times that one search may visit each position of the text, on average.
const MAX_ROUNDS: usize = 32;

/// A set of positions in a text, as one flag for each position, including the end of the text.
pub(super) type Positions = Vec<bool>;

/// The direction in which a text is scanned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Forward,
    Backward,
}

/// The assumption that a search makes about the unknown pieces of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Runs {
    /// Unknown text matches whatever it could match, so a failed search proves that there is no match.
    Anything,
    /// Unknown text matches only a repetition such as `.*`, so a successful search proves that there is a match.
    Impassable,
}

/// Matches a regular expression against partly unknown text by tracking the set of reachable positions.
pub(super) struct Reach<'s> {
    symbols: &'s [Symbol],
    direction: Direction,
    runs: Runs,
    /// The number of position visits that remain before the search gives up.
    budget: usize,
}

impl<'s> Reach<'s> {
    pub(super) fn new(symbols: &'s [Symbol], direction: Direction, runs: Runs) -> Self {
        Self { symbols, direction, unknown_text_mode: runs, budget: (symbols.len() + 16).saturating_mul(MAX_ROUNDS) }
    }

    /// Returns the positions at which a match that begins at `start_position` may end; `None` if the budget runs out.
    pub(super) fn ends_of(&mut self, node: &Node, start_position: usize) -> Option<Positions> {
        let starts = (0..=self.symbols.len()).map(|position| position == start_position).collect();
        self.follow(node, starts)
    }

    /// Returns the positions at which any match may end; `None` if the budget runs out.
    pub(super) fn ends_anywhere(&mut self, node: &Node) -> Option<Positions> {
        self.follow(node, vec![true; self.symbols.len() + 1])
    }

    pub(super) fn follow(&mut self, node: &Node, mut starts: Positions) -> Option<Positions> {
        self.budget = self.budget.checked_sub(starts.len())?;
        self.skip_runs(&mut starts);
        Some(match node {
            Node::Set(set) => self.after_set(set, &starts),
            Node::Group(_, node) => self.follow(node, starts)?,
            Node::Concat(nodes) => self.after_row(nodes, starts)?,
            Node::Alternate(nodes) => {
                let mut ends = vec![false; starts.len()];
                for node in nodes {
                    add(&mut ends, &self.follow(node, starts.clone())?);
                }
                ends
            }
            Node::Repeat { node, least, max_count: most } => self.after_repeat(node, *least, *most, starts)?,
            Node::Start => self.only(starts, 0),
            Node::End => self.only(starts, self.symbols.len()),
        })
    }

    fn after_row(&mut self, nodes: &[Node], mut positions: Positions) -> Option<Positions> {
        for index in 0..nodes.len() {
            let index = if self.direction == Direction::Forward { index } else { nodes.len() - 1 - index };
            positions = self.follow(nodes.get(index)?, positions)?;
        }
        Some(positions)
    }

    fn after_repeat(
        &mut self,
        node: &Node,
        min_count: usize,
        max_count: Option<usize>,
        starts: Positions,
    ) -> Option<Positions> {
        if let (Node::Set(set), None) = (node, max_count) {
            return self.after_repeated_set(set, min_count, starts);
        }
        let mut positions = starts;
        for _ in 0..min_count {
            positions = self.follow(node, positions)?;
        }
        let mut ends = positions.clone();
        let optional_count = max_count.map_or(usize::MAX, |max_count| max_count - min_count);
        for _ in 0..optional_count {
            positions = self.follow(node, positions)?;
            if !add(&mut ends, &positions) {
                break;
            }
        }
        Some(ends)
    }

    /// Advances `positions` over a character set with an unbounded repetition, such as `[a-z]*`, in a single pass.
    fn after_repeated_set(&mut self, set: &Set, min_count: usize, mut positions: Positions) -> Option<Positions> {
        let passes_filled = self.runs == Runs::Impassable && min_count == 1;
        let starts = positions.clone();
        for _ in 0..min_count {
            positions = self.follow(&Node::Set(set.clone()), positions)?;
        }
        for (from, symbol, to) in self.sweep() {
            let is_word = matches!(symbol, Symbol::Run(unknown) if unknown.shape == Shape::Word);
            let is_begun = positions.get(from).copied().unwrap_or_default()
                || (passes_filled && is_word && starts.get(from).copied().unwrap_or_default());
            let passes = match symbol {
                Symbol::Char(character) => set.holds(*character),
                Symbol::Run(unknown) => self.runs == Runs::Anything || holds_all(set, unknown.shape),
            };
            if let Some(to) = positions.get_mut(to) {
                *to |= is_begun && passes;
            }
        }
        Some(positions)
    }

    fn after_set(&self, set: &Set, starts: &Positions) -> Positions {
        let mut ends = vec![false; starts.len()];
        for (from, symbol, to) in self.sweep() {
            if !starts.get(from).copied().unwrap_or_default() {
                continue;
            }
            let end = match symbol {
                Symbol::Char(character) if set.holds(*character) => to,
                Symbol::Run(unknown) if self.runs == Runs::Anything && may_hold(set, unknown.shape) => from,
                _ => continue,
            };
            if let Some(end) = ends.get_mut(end) {
                *end = true;
            }
        }
        self.skip_runs(&mut ends);
        ends
    }

    /// Marks the position after an unknown piece as reached if the position before it is reached, because the piece may
    /// be empty or already consumed.
    fn skip_runs(&self, positions: &mut Positions) {
        if self.runs == Runs::Impassable {
            return;
        }
        for (from, symbol, to) in self.sweep() {
            let is_reached = positions.get(from).copied().unwrap_or_default();
            if let (Symbol::Run(_), true, Some(to)) = (symbol, is_reached, positions.get_mut(to)) {
                *to = true;
            }
        }
    }

    /// Iterates in scan order over each symbol, with the positions before and after the symbol.
    fn sweep(&self) -> impl Iterator<Item = (usize, &'s Symbol, usize)> + use<'s> {
        let count = self.symbols.len();
        let (symbols, is_forward) = (self.symbols, self.direction == Direction::Forward);
        (0..count).filter_map(move |step| {
            let index = if is_forward { step } else { count - 1 - step };
            let symbol = symbols.get(index)?;
            Some(if is_forward { (index, symbol, index + 1) } else { (index + 1, symbol, index) })
        })
    }

    /// Removes all positions except `anchor_position`, which is the position at which `^` or `$` matches.
    fn only(&self, mut positions: Positions, anchor_position: usize) -> Positions {
        for (position, is_reached) in positions.iter_mut().enumerate() {
            *is_reached &= position == anchor_position;
        }
        self.skip_runs(&mut positions);
        positions
    }
}

/// Adds `additions` to `positions`. Returns true if any position was new.
fn add(positions: &mut Positions, additions: &Positions) -> bool {
    let mut is_new = false;
    for (position, is_added) in positions.iter_mut().zip(additions) {
        is_new |= *is_added && !*position;
        *position |= is_added;
    }
    is_new
}

/// Returns true if `set` may contain a character of unknown text that has the given shape.
fn may_hold(set: &Set, shape: Shape) -> bool {
    set.is_negated
        || shape == Shape::Any
        || ('\0'..='\u{7f}').any(|character| set.holds(character) && shape.may_hold(character))
        || set.ranges.iter().any(|(_, last)| !last.is_ascii())
}

/// Returns true if `set` contains every character that unknown text of the given shape can have.
fn holds_all(set: &Set, shape: Shape) -> bool {
    if shape == Shape::Word {
        return (' '..='~').all(|character| set.holds(character) || !shape.may_hold(character));
    }
    set.is_negated
        && !set.hangs_on_locale
        && set.ranges.iter().all(|(first, last)| (*first..=*last).all(|character| !shape.may_hold(character)))
}

/// Returns the number and range of each top-level capture group that has only one possible position within the match.
pub(super) fn certain_groups(node: &Node, symbols: &[Symbol], match_range: Span) -> Option<Vec<(usize, Span)>> {
    let Node::Concat(nodes) = node else { return Some(Vec::new()) };
    let mut boundaries: Vec<Positions> = Vec::new();
    let mut forward = Reach::new(symbols, Direction::Forward, Runs::Impassable);
    let mut positions: Positions = (0..=symbols.len()).map(|position| position == match_range.0).collect();
    for node in nodes {
        boundaries.push(positions.clone());
        positions = forward.follow(node, positions)?;
    }
    boundaries.push(positions);
    let mut backward = Reach::new(symbols, Direction::Backward, Runs::Impassable);
    let mut positions: Positions = (0..=symbols.len()).map(|position| position == match_range.1).collect();
    let mut groups = Vec::new();
    let mut end = Some(match_range.1);
    for (node, before) in nodes.iter().zip(&boundaries).rev() {
        positions = backward.follow(node, positions)?;
        let mut starts = (0..positions.len()).filter(|at| positions[*at] && before.get(*at) == Some(&true));
        let start = starts.next().filter(|_| starts.next().is_none());
        if let (Node::Group(number, _), Some(start), Some(end)) = (node, start, end) {
            groups.push((*number, (start, end)));
        }
        end = start;
    }
    Some(groups)
}
