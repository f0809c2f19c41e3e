//! Parses POSIX regular expressions.

use super::Syntax;
use super::node::{MAX_REPEATS, Node, Set};
use crate::shell::tools::pattern::named_ranges;

/// The maximum length of an expression, in bytes.
const MAX_LENGTH: usize = 1 << 12;
/// The maximum nesting depth of groups.
const MAX_DEPTH: usize = 20;

/// Parses an expression, and returns its syntax tree and the number of its capture groups; `None` if it is unsupported.
pub(super) fn parse(expression: &str, syntax: Syntax) -> Option<(Node, usize)> {
    if expression.is_empty() || expression.len() > MAX_LENGTH || expression.contains('\0') {
        return None;
    }
    let mut parser = Parser { rest: expression, syntax, groups: 0, depth: 0 };
    let node = parser.alternatives()?;
    parser.rest.is_empty().then_some((node, parser.groups))
}

struct Parser<'e> {
    rest: &'e str,
    syntax: Syntax,
    groups: usize,
    depth: usize,
}

/// The minimum and maximum number of repetitions of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Times {
    least: usize,
    most: Option<usize>,
}

impl Times {
    const ONCE: Self = Self { least: 1, most: Some(1) };
}

impl Parser<'_> {
    fn alternatives(&mut self) -> Option<Node> {
        let mut nodes = vec![self.row(0)?];
        while self.take_operator("|") {
            nodes.push(self.row(nodes.len())?);
        }
        if nodes.len() == 1 {
            return nodes.pop();
        }
        // POSIX leaves the meaning of an empty alternative undefined.
        let has_empty = nodes.iter().any(|node| matches!(node, Node::Concat(nodes) if nodes.is_empty()));
        (!has_empty).then_some(Node::Alternate(nodes))
    }

    /// Parses one alternative, up to the next `|` or `)`. `alternative_index` is the number of alternatives before it.
    fn row(&mut self, alternative_index: usize) -> Option<Node> {
        let mut nodes = Vec::new();
        while !self.is_at_end_of_row() {
            let is_expression_start =
                self.depth == 0 && alternative_index == 0 && nodes.iter().all(|node| *node == Node::Start);
            let node = self.part(nodes.is_empty(), is_expression_start)?;
            nodes.push(self.repeated(node)?);
        }
        Some(Node::Concat(nodes))
    }

    fn is_at_end_of_row(&self) -> bool {
        self.rest.is_empty()
            || self.is_at("|")
            || (self.is_at(")") && (self.depth > 0 || self.syntax == Syntax::Extended))
    }

    /// Returns the spelling of one of the operators `( ) | { } + ?` in the current syntax. Basic syntax adds a
    /// backslash.
    fn operator(&self, operator: &str) -> String {
        if self.syntax == Syntax::Basic { format!("\\{operator}") } else { operator.to_owned() }
    }

    fn is_at(&self, operator: &str) -> bool {
        self.rest.starts_with(&self.operator(operator))
    }

    fn take_operator(&mut self, operator: &str) -> bool {
        let spelling = self.operator(operator);
        self.take(&spelling)
    }

    fn take(&mut self, prefix: &str) -> bool {
        match self.rest.strip_prefix(prefix) {
            Some(rest) => {
                self.rest = rest;
                true
            }
            None => false,
        }
    }

    fn next(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.rest = self.rest.get(character.len_utf8()..)?;
        Some(character)
    }

    /// Parses one character, set, anchor or group. `is_expression_start` is true if at most `^` precedes it in the
    /// expression.
    fn part(&mut self, is_alternative_start: bool, is_expression_start: bool) -> Option<Node> {
        if self.take_operator("(") {
            return self.group();
        }
        let character = self.next()?;
        let is_basic = self.syntax == Syntax::Basic;
        Some(match character {
            '[' => Node::Set(self.bracket()?),
            '.' => Node::Set(Set::all()),
            '\\' => Node::Set(self.escaped()?),
            '^' if is_alternative_start || !is_basic => Node::Start,
            '$' if !is_basic || self.is_at_end_of_row() => Node::End,
            '*' if is_basic && is_expression_start => Node::Set(Set::one('*')),
            '*' => return None,
            '+' | '?' | '{' if !is_basic => return None,
            character => Node::Set(Set::one(character)),
        })
    }

    fn group(&mut self) -> Option<Node> {
        if self.depth >= MAX_DEPTH {
            return None;
        }
        self.groups += 1;
        let number = self.groups;
        self.depth += 1;
        let node = self.alternatives()?;
        self.depth -= 1;
        let is_filled = !matches!(&node, Node::Concat(nodes) if nodes.is_empty());
        (self.take_operator(")") && is_filled).then(|| Node::Group(number, Box::new(node)))
    }

    /// Parses the character after a backslash, and returns the set of characters that the escape matches.
    fn escaped(&mut self) -> Option<Set> {
        let word = || vec![('a', 'z'), ('A', 'Z'), ('0', '9'), ('_', '_')];
        let space = || vec![('\t', '\r'), (' ', ' ')];
        let (is_negated, ranges) = match self.next()? {
            'w' => (false, word()),
            'W' => (true, word()),
            's' => (false, space()),
            'S' => (true, space()),
            character @ ('\\' | '.' | '*' | '[' | ']' | '^' | '$' | '/' | '-' | '#' | '@' | '%' | ',' | ':' | '"'
            | '&' | '=' | '!' | '~' | ';') => (false, vec![(character, character)]),
            character @ ('(' | ')' | '{' | '}' | '|' | '+' | '?') if self.syntax == Syntax::Extended => {
                (false, vec![(character, character)])
            }
            _ => return None,
        };
        // The members of the classes `\w` and `\s` depend on the locale.
        let hangs_on_locale = ranges.len() > 1;
        Some(Set { is_negated, ranges, hangs_on_locale })
    }

    fn repeated(&mut self, node: Node) -> Option<Node> {
        let repetition = self.times()?;
        if repetition == Times::ONCE {
            return Some(node);
        }
        let may_repeat = match &node {
            Node::Start | Node::End => false,
            // When matching by bytes, only the last byte of a non-ASCII character would be repeated.
            Node::Set(set) => set.ranges.iter().all(|(first, last)| first.is_ascii() && last.is_ascii()),
            Node::Group(_, inner) => !holds_anchor(inner),
            _ => true,
        };
        // POSIX leaves the meaning of two consecutive repetition operators undefined.
        if !may_repeat || self.times()? != Times::ONCE {
            return None;
        }
        Some(Node::Repeat { node: Box::new(node), least: repetition.least, most: repetition.most })
    }

    /// Parses `*`, `+`, `?` or `{…}`. Returns exactly one repetition if there is no such operator.
    fn times(&mut self) -> Option<Times> {
        if self.take("*") {
            return Some(Times { least: 0, most: None });
        }
        if self.take_operator("+") {
            return Some(Times { least: 1, most: None });
        }
        if self.take_operator("?") {
            return Some(Times { least: 0, most: Some(1) });
        }
        if !self.take_operator("{") {
            return Some(Times::ONCE);
        }
        let end = self.operator("}");
        let (inside, after) = self.rest.split_once(&end)?;
        self.rest = after;
        let (least, most) = match inside.split_once(',') {
            None => (parse_repeats(inside)?, Some(parse_repeats(inside)?)),
            Some((least, "")) => (parse_repeats(least)?, None),
            Some((least, most)) => (parse_repeats(least)?, Some(parse_repeats(most)?)),
        };
        most.is_none_or(|most| most >= least && most > 0).then_some(Times { least, max_count: most })
    }

    /// Parses a bracket expression whose opening `[` has already been consumed.
    fn bracket(&mut self) -> Option<Set> {
        let mut set = Set { is_negated: self.take("^"), ranges: Vec::new(), hangs_on_locale: false };
        loop {
            if !set.ranges.is_empty() && self.take("]") {
                return Some(set);
            }
            if self.take("[:") {
                let (name, after) = self.rest.split_once(":]")?;
                set.ranges.extend_from_slice(named_ranges(name)?);
                set.hangs_on_locale |= !matches!(name, "digit" | "xdigit");
                self.rest = after;
                continue;
            }
            let first = self.member()?;
            let last = if !self.rest.starts_with("-]") && self.take("-") { self.member()? } else { first };
            if first > last || (first != last && first == '-') {
                return None;
            }
            set.ranges.push((first, last));
        }
    }

    fn member(&mut self) -> Option<char> {
        if self.rest.starts_with("[.") || self.rest.starts_with("[=") || self.rest.starts_with("[:") {
            return None;
        }
        self.next().filter(char::is_ascii)
    }
}

fn parse_repeats(digits: &str) -> Option<usize> {
    let number = digits.parse().ok()?;
    (digits.bytes().all(|byte| byte.is_ascii_digit()) && number <= MAX_REPEATS).then_some(number)
}

fn holds_anchor(node: &Node) -> bool {
    match node {
        Node::Start | Node::End => true,
        Node::Set(_) => false,
        Node::Group(_, node) | Node::Repeat { node, .. } => holds_anchor(node),
        Node::Concat(nodes) | Node::Alternate(nodes) => nodes.iter().any(holds_anchor),
    }
}
