//! Parses POSIX regular expressions.

use super::RegexSyntax;
use super::node::{CharSet, MAX_REPEATS, RegexNode};
use crate::shell::tools::pattern::posix_class_ranges;

/// The maximum length in bytes of a regular expression that is parsed.
const MAX_LENGTH: usize = 1 << 12;
/// The maximum nesting depth of parenthesized groups in a regular expression.
const MAX_DEPTH: usize = 20;

/// Parses an expression, and returns its syntax tree and the number of its capture groups; `None` if it is unsupported.
pub(super) fn parse_tree_and_group_count(expression: &str, syntax: RegexSyntax) -> Option<(RegexNode, usize)> {
    if expression.is_empty() || expression.len() > MAX_LENGTH || expression.contains('\0') {
        return None;
    }
    let mut parser = RegexParser { rest: expression, syntax, group_count: 0, depth: 0 };
    let node = parser.parse_alternatives()?;
    parser.rest.is_empty().then_some((node, parser.group_count))
}

struct RegexParser<'e> {
    rest: &'e str,
    syntax: RegexSyntax,
    group_count: usize,
    depth: usize,
}

/// The minimum and maximum number of repetitions of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Repetition {
    min_count: usize,
    max_count: Option<usize>,
}

impl Repetition {
    const ONCE: Self = Self { min_count: 1, max_count: Some(1) };
}

impl RegexParser<'_> {
    fn parse_alternatives(&mut self) -> Option<RegexNode> {
        let mut nodes = vec![self.parse_one_alternative(0)?];
        while self.consume_operator("|") {
            nodes.push(self.parse_one_alternative(nodes.len())?);
        }
        if nodes.len() == 1 {
            return nodes.pop();
        }
        // POSIX leaves the meaning of an empty alternative undefined.
        let has_empty = nodes.iter().any(|node| matches!(node, RegexNode::Concat(nodes) if nodes.is_empty()));
        (!has_empty).then_some(RegexNode::Alternate(nodes))
    }

    /// Parses one alternative, up to the next `|` or `)`. `alternative_index` is the number of alternatives before it.
    fn parse_one_alternative(&mut self, alternative_index: usize) -> Option<RegexNode> {
        let mut nodes = Vec::new();
        while !self.is_at_end_of_alternative() {
            let is_expression_start =
                self.depth == 0 && alternative_index == 0 && nodes.iter().all(|node| *node == RegexNode::StartAnchor);
            let node = self.parse_atom(nodes.is_empty(), is_expression_start)?;
            nodes.push(self.wrap_node_if_repetition_operator_follows(node)?);
        }
        Some(RegexNode::Concat(nodes))
    }

    fn is_at_end_of_alternative(&self) -> bool {
        self.rest.is_empty()
            || self.is_at_operator("|")
            || (self.is_at_operator(")") && (self.depth > 0 || self.syntax == RegexSyntax::Extended))
    }

    /// Returns the spelling of one of the operators `( ) | { } + ?` in the current syntax. Basic syntax adds a
    /// backslash.
    fn escape_operator_if_basic_syntax(&self, operator: &str) -> String {
        if self.syntax == RegexSyntax::Basic { format!("\\{operator}") } else { operator.to_owned() }
    }

    fn is_at_operator(&self, operator: &str) -> bool {
        self.rest.starts_with(&self.escape_operator_if_basic_syntax(operator))
    }

    fn consume_operator(&mut self, operator: &str) -> bool {
        let spelling = self.escape_operator_if_basic_syntax(operator);
        self.consume_prefix(&spelling)
    }

    fn consume_prefix(&mut self, prefix: &str) -> bool {
        match self.rest.strip_prefix(prefix) {
            Some(rest) => {
                self.rest = rest;
                true
            }
            None => false,
        }
    }

    fn next_char(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.rest = self.rest.get(character.len_utf8()..)?;
        Some(character)
    }

    /// Parses one character, set, anchor or group; `None` if it is unsupported. `is_expression_start` is true if at
    /// most `^` precedes it in the regular expression.
    fn parse_atom(&mut self, is_alternative_start: bool, is_expression_start: bool) -> Option<RegexNode> {
        if self.consume_operator("(") {
            return self.parse_group();
        }
        let character = self.next_char()?;
        let is_basic = self.syntax == RegexSyntax::Basic;
        Some(match character {
            '[' => RegexNode::Set(self.parse_bracket_expression()?),
            '.' => RegexNode::Set(CharSet::any_char()),
            '\\' => RegexNode::Set(self.parse_backslash_escape()?),
            '^' if is_alternative_start || !is_basic => RegexNode::StartAnchor,
            '$' if !is_basic || self.is_at_end_of_alternative() => RegexNode::EndAnchor,
            '*' if is_basic && is_expression_start => RegexNode::Set(CharSet::from_char('*')),
            '*' => return None,
            '+' | '?' | '{' if !is_basic => return None,
            character => RegexNode::Set(CharSet::from_char(character)),
        })
    }

    fn parse_group(&mut self) -> Option<RegexNode> {
        if self.depth >= MAX_DEPTH {
            return None;
        }
        self.group_count += 1;
        let number = self.group_count;
        self.depth += 1;
        let node = self.parse_alternatives()?;
        self.depth -= 1;
        let is_filled = !matches!(&node, RegexNode::Concat(nodes) if nodes.is_empty());
        (self.consume_operator(")") && is_filled).then(|| RegexNode::Group(number, Box::new(node)))
    }

    /// Parses the character after a backslash, and returns the set of characters that the escape matches; `None` for an
    /// unsupported escape.
    fn parse_backslash_escape(&mut self) -> Option<CharSet> {
        let word = || vec![('a', 'z'), ('A', 'Z'), ('0', '9'), ('_', '_')];
        let space = || vec![('\t', '\r'), (' ', ' ')];
        let (is_negated, ranges) = match self.next_char()? {
            'w' => (false, word()),
            'W' => (true, word()),
            's' => (false, space()),
            'S' => (true, space()),
            character @ ('\\' | '.' | '*' | '[' | ']' | '^' | '$' | '/' | '-' | '#' | '@' | '%' | ',' | ':' | '"'
            | '&' | '=' | '!' | '~' | ';') => (false, vec![(character, character)]),
            character @ ('(' | ')' | '{' | '}' | '|' | '+' | '?') if self.syntax == RegexSyntax::Extended => {
                (false, vec![(character, character)])
            }
            _ => return None,
        };
        // The members of the classes `\w` and `\s` depend on the locale.
        let hangs_on_locale = ranges.len() > 1;
        Some(CharSet { is_negated, ranges, depends_on_locale: hangs_on_locale })
    }

    fn wrap_node_if_repetition_operator_follows(&mut self, node: RegexNode) -> Option<RegexNode> {
        let repetition = self.parse_repetition_operator_or_once()?;
        if repetition == Repetition::ONCE {
            return Some(node);
        }
        let may_repeat = match &node {
            RegexNode::StartAnchor | RegexNode::EndAnchor => false,
            // When matching by bytes, only the last byte of a non-ASCII character would be repeated.
            RegexNode::Set(set) => set.ranges.iter().all(|(first, last)| first.is_ascii() && last.is_ascii()),
            RegexNode::Group(_, inner) => !contains_anchor(inner),
            _ => true,
        };
        // POSIX leaves the meaning of two consecutive repetition operators undefined.
        if !may_repeat || self.parse_repetition_operator_or_once()? != Repetition::ONCE {
            return None;
        }
        Some(RegexNode::Repeat {
            node: Box::new(node),
            min_count: repetition.min_count,
            max_count: repetition.max_count,
        })
    }

    /// Parses a repetition operator: `*`, `+`, `?` or `{…}`. Returns `Repetition::ONCE` if no such operator follows,
    /// and `None` if its counts are invalid or unsupported.
    fn parse_repetition_operator_or_once(&mut self) -> Option<Repetition> {
        if self.consume_prefix("*") {
            return Some(Repetition { min_count: 0, max_count: None });
        }
        if self.consume_operator("+") {
            return Some(Repetition { min_count: 1, max_count: None });
        }
        if self.consume_operator("?") {
            return Some(Repetition { min_count: 0, max_count: Some(1) });
        }
        if !self.consume_operator("{") {
            return Some(Repetition::ONCE);
        }
        let end = self.escape_operator_if_basic_syntax("}");
        let (inside, after) = self.rest.split_once(&end)?;
        self.rest = after;
        let (least, most) = match inside.split_once(',') {
            None => (parse_repetition_count(inside)?, Some(parse_repetition_count(inside)?)),
            Some((least, "")) => (parse_repetition_count(least)?, None),
            Some((least, most)) => (parse_repetition_count(least)?, Some(parse_repetition_count(most)?)),
        };
        most.is_none_or(|most| most >= least && most > 0).then_some(Repetition { min_count: least, max_count: most })
    }

    /// Parses a bracket expression whose opening `[` has already been consumed; `None` if it is invalid or unsupported.
    fn parse_bracket_expression(&mut self) -> Option<CharSet> {
        let mut set = CharSet { is_negated: self.consume_prefix("^"), ranges: Vec::new(), depends_on_locale: false };
        loop {
            if !set.ranges.is_empty() && self.consume_prefix("]") {
                return Some(set);
            }
            if self.consume_prefix("[:") {
                let (name, after) = self.rest.split_once(":]")?;
                set.ranges.extend_from_slice(posix_class_ranges(name)?);
                set.depends_on_locale |= !matches!(name, "digit" | "xdigit");
                self.rest = after;
                continue;
            }
            let first = self.parse_ascii_char_inside_brackets()?;
            let last = if !self.rest.starts_with("-]") && self.consume_prefix("-") {
                self.parse_ascii_char_inside_brackets()?
            } else {
                first
            };
            if first > last || (first != last && first == '-') {
                return None;
            }
            set.ranges.push((first, last));
        }
    }

    fn parse_ascii_char_inside_brackets(&mut self) -> Option<char> {
        if self.rest.starts_with("[.") || self.rest.starts_with("[=") || self.rest.starts_with("[:") {
            return None;
        }
        self.next_char().filter(char::is_ascii)
    }
}

fn parse_repetition_count(digits: &str) -> Option<usize> {
    let number = digits.parse().ok()?;
    (digits.bytes().all(|byte| byte.is_ascii_digit()) && number <= MAX_REPEATS).then_some(number)
}

fn contains_anchor(node: &RegexNode) -> bool {
    match node {
        RegexNode::StartAnchor | RegexNode::EndAnchor => true,
        RegexNode::Set(_) => false,
        RegexNode::Group(_, node) | RegexNode::Repeat { node, .. } => contains_anchor(node),
        RegexNode::Concat(nodes) | RegexNode::Alternate(nodes) => nodes.iter().any(contains_anchor),
    }
}
