//! The syntax tree of a regular expression.

use std::fmt::Write;

/// The start and the exclusive end of a range of bytes.
pub(crate) type Span = (usize, usize);

/// The largest repetition count that is supported in `{n,m}`.
pub(super) const MAX_REPEATS: usize = 64;

/// A node in the syntax tree of a regular expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Node {
    /// Matches one character of a set.
    Set(Set),
    /// A capture group, with its number and its contents.
    Group(usize, Box<Node>),
    Concat(Vec<Node>),
    Alternate(Vec<Node>),
    Repeat {
        node: Box<Node>,
        least: usize,
        most: Option<usize>,
    },
    /// The anchor `^`.
    Start,
    /// The anchor `$`.
    End,
}

/// A set of characters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Set {
    pub(super) is_negated: bool,
    /// The first and the last character of each range in the set.
    pub(super) ranges: Vec<(char, char)>,
    /// True if the locale decides which non-ASCII characters are in the set, as with a named class or when case is
    /// ignored.
    pub(super) hangs_on_locale: bool,
}

impl Set {
    /// Creates a set that contains only `character`.
    pub(super) fn one(character: char) -> Self {
        Self { is_negated: false, ranges: vec![(character, character)], hangs_on_locale: false }
    }

    /// Creates the set of all characters.
    pub(super) fn all() -> Self {
        Self { is_negated: true, ranges: Vec::new(), hangs_on_locale: false }
    }

    pub(super) fn holds(&self, character: char) -> bool {
        self.ranges.iter().any(|(first, last)| (*first..=*last).contains(&character)) != self.is_negated
    }

    fn ignore_case(&mut self) {
        let mut other_cases = Vec::new();
        for (first, last) in &self.ranges {
            for character in ('a'..='z').chain('A'..='Z').filter(|character| (*first..=*last).contains(character)) {
                let other = if character.is_ascii_lowercase() {
                    character.to_ascii_uppercase()
                } else {
                    character.to_ascii_lowercase()
                };
                other_cases.push((other, other));
            }
        }
        self.ranges.extend(other_cases);
        self.hangs_on_locale = true;
    }

    fn to_pattern(&self, output: &mut String) {
        match self.ranges.as_slice() {
            [] => output.push_str("(?s:.)"),
            [(first, last)] if first == last && !first.is_ascii() => output.push(*first),
            // The `regex` crate compiles a literal several times faster than a character class.
            [(first, last)] if first == last && first.is_alphanumeric() && !self.is_negated => output.push(*first),
            ranges => {
                output.push_str(if self.is_negated { "[^" } else { "[" });
                for (first, last) in ranges {
                    let (first, last) = (u32::from(*first), u32::from(*last));
                    // Writing to a string never fails.
                    let _ = write!(output, "\\x{{{first:x}}}-\\x{{{last:x}}}");
                }
                output.push(']');
            }
        }
    }
}

impl Node {
    /// Calls `visit` on this node and then on each of its descendants.
    fn walk(&self, visit: &mut impl FnMut(&Self)) {
        visit(self);
        match self {
            Self::Group(_, node) | Self::Repeat { node, .. } => node.walk(visit),
            Self::Concat(nodes) | Self::Alternate(nodes) => nodes.iter().for_each(|node| node.walk(visit)),
            Self::Set(_) | Self::Start | Self::End => {}
        }
    }

    /// Returns true if the expression has a `.` or a negated set, which may match one byte of a multi-byte character.
    pub(super) fn has_wildcard(&self) -> bool {
        let mut has_wildcard = false;
        self.walk(&mut |node| has_wildcard |= matches!(node, Self::Set(set) if set.is_negated));
        has_wildcard
    }

    pub(super) fn holds_start(&self) -> bool {
        let mut holds_start = false;
        self.walk(&mut |node| holds_start |= *node == Self::Start);
        holds_start
    }

    /// Returns true if the locale decides which non-ASCII characters the expression matches.
    pub(super) fn hangs_on_locale(&self) -> bool {
        let mut depends_on_locale = false;
        self.walk(&mut |node| depends_on_locale |= matches!(node, Self::Set(set) if set.hangs_on_locale));
        depends_on_locale
    }

    pub(super) fn ignore_case(&mut self) {
        match self {
            Self::Set(set) => set.ignore_case(),
            Self::Group(_, node) | Self::Repeat { node, .. } => node.ignore_case(),
            Self::Concat(nodes) | Self::Alternate(nodes) => nodes.iter_mut().for_each(Self::ignore_case),
            Self::Start | Self::End => {}
        }
    }

    /// Returns a copy of the expression without the anchors `^` and `$`.
    pub(super) fn without_anchors(&self) -> Self {
        match self {
            Self::Group(number, node) => Self::Group(*number, Box::new(node.without_anchors())),
            Self::Repeat { node, least, max_count: most } => {
                Self::Repeat { node: Box::new(node.without_anchors()), least: *least, most: *most }
            }
            Self::Concat(nodes) => Self::Concat(nodes.iter().map(Self::without_anchors).collect()),
            Self::Alternate(nodes) => Self::Alternate(nodes.iter().map(Self::without_anchors).collect()),
            Self::Start | Self::End => Self::Concat(Vec::new()),
            Self::Set(set) => Self::Set(set.clone()),
        }
    }

    /// Returns true if greedy matching from left to right is certain to find the longest match, which POSIX requires.
    ///
    /// This is the case for a sequence of single characters, each of which may be repeated. Suppose that a longer match
    /// assigned a character to a later node. Then either both matches reach a common node and continue identically, or
    /// the greedy match can be extended.
    pub(super) fn is_simple(&self) -> bool {
        match self {
            Self::Set(_) | Self::Start | Self::End => true,
            Self::Group(_, node) => node.is_simple(),
            Self::Concat(nodes) => nodes.iter().all(Self::is_simple),
            Self::Repeat { node, .. } => matches!(**node, Self::Set(_)),
            Self::Alternate(_) => false,
        }
    }

    /// Formats the expression in the syntax of the `regex` crate.
    pub(super) fn to_pattern(&self) -> String {
        let mut pattern = String::new();
        self.push_pattern(&mut pattern);
        pattern
    }

    fn push_pattern(&self, output: &mut String) {
        match self {
            Self::Set(set) => set.to_pattern(output),
            Self::Group(_, node) => {
                output.push('(');
                node.push_pattern(output);
                output.push(')');
            }
            Self::Concat(nodes) => nodes.iter().for_each(|node| node.push_pattern(output)),
            Self::Alternate(nodes) => {
                output.push_str("(?:");
                for (index, node) in nodes.iter().enumerate() {
                    output.push_str(if index == 0 { "" } else { "|" });
                    node.push_pattern(output);
                }
                output.push(')');
            }
            Self::Repeat { node, least, max_count: most } => {
                output.push_str("(?:");
                node.push_pattern(output);
                let most = most.map(|most| most.to_string()).unwrap_or_default();
                let _ = write!(output, "){{{least},{most}}}");
            }
            Self::Start => output.push_str("\\A"),
            Self::End => output.push_str("\\z"),
        }
    }
}
