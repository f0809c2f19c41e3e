//! The syntax tree of a regular expression.

use std::fmt::Write;

/// The start and the exclusive end of a range of bytes.
pub(crate) type MatchRange = (usize, usize);

/// The largest repetition count that is supported in `{n,m}`.
pub(super) const MAX_REPEATS: usize = 64;

/// A node in the syntax tree of a regular expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum RegexNode {
    /// Matches one character of a set.
    Set(CharSet),
    /// A capture group, with its number and its contents.
    Group(usize, Box<RegexNode>),
    Concat(Vec<RegexNode>),
    Alternate(Vec<RegexNode>),
    Repeat {
        node: Box<RegexNode>,
        min_count: usize,
        max_count: Option<usize>,
    },
    /// The anchor `^`.
    StartAnchor,
    /// The anchor `$`.
    EndAnchor,
}

/// A set of characters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CharSet {
    pub(super) is_negated: bool,
    /// The first and the last character of each range in the set.
    pub(super) ranges: Vec<(char, char)>,
    /// True if the locale decides which non-ASCII characters are in the set, as with a named class or when case is
    /// ignored.
    pub(super) depends_on_locale: bool,
}

impl CharSet {
    /// Creates a set that contains only `character`.
    pub(super) fn from_char(character: char) -> Self {
        Self { is_negated: false, ranges: vec![(character, character)], depends_on_locale: false }
    }

    /// Creates the set of all characters.
    pub(super) fn any_char() -> Self {
        Self { is_negated: true, ranges: Vec::new(), depends_on_locale: false }
    }

    pub(super) fn contains(&self, character: char) -> bool {
        self.ranges.iter().any(|(first, last)| (*first..=*last).contains(&character)) != self.is_negated
    }

    fn make_case_insensitive(&mut self) {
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
        self.depends_on_locale = true;
    }

    fn write_regex_crate_syntax(&self, output: &mut String) {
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

impl RegexNode {
    /// Calls `visit` on this node and then on each of its descendants.
    fn visit_self_and_descendants(&self, visit: &mut impl FnMut(&Self)) {
        visit(self);
        match self {
            Self::Group(_, node) | Self::Repeat { node, .. } => node.visit_self_and_descendants(visit),
            Self::Concat(nodes) | Self::Alternate(nodes) => {
                for node in nodes {
                    node.visit_self_and_descendants(visit);
                }
            }
            Self::Set(_) | Self::StartAnchor | Self::EndAnchor => {}
        }
    }

    /// Returns true if the expression has a `.` or a negated set, which may match one byte of a multi-byte character.
    pub(super) fn has_dot_or_negated_set(&self) -> bool {
        let mut has_wildcard = false;
        self.visit_self_and_descendants(&mut |node| has_wildcard |= matches!(node, Self::Set(set) if set.is_negated));
        has_wildcard
    }

    pub(super) fn has_start_anchor(&self) -> bool {
        let mut holds_start = false;
        self.visit_self_and_descendants(&mut |node| holds_start |= *node == Self::StartAnchor);
        holds_start
    }

    /// Returns true if the locale decides which non-ASCII characters the expression matches.
    pub(super) fn depends_on_locale(&self) -> bool {
        let mut depends_on_locale = false;
        self.visit_self_and_descendants(&mut |node| {
            depends_on_locale |= matches!(node, Self::Set(set) if set.depends_on_locale);
        });
        depends_on_locale
    }

    pub(super) fn make_case_insensitive(&mut self) {
        match self {
            Self::Set(set) => set.make_case_insensitive(),
            Self::Group(_, node) | Self::Repeat { node, .. } => node.make_case_insensitive(),
            Self::Concat(nodes) | Self::Alternate(nodes) => nodes.iter_mut().for_each(Self::make_case_insensitive),
            Self::StartAnchor | Self::EndAnchor => {}
        }
    }

    /// Returns a copy of the expression without the anchors `^` and `$`.
    pub(super) fn without_anchors(&self) -> Self {
        match self {
            Self::Group(number, node) => Self::Group(*number, Box::new(node.without_anchors())),
            Self::Repeat { node, min_count: least, max_count: most } => {
                Self::Repeat { node: Box::new(node.without_anchors()), min_count: *least, max_count: *most }
            }
            Self::Concat(nodes) => Self::Concat(nodes.iter().map(Self::without_anchors).collect()),
            Self::Alternate(nodes) => Self::Alternate(nodes.iter().map(Self::without_anchors).collect()),
            Self::StartAnchor | Self::EndAnchor => Self::Concat(Vec::new()),
            Self::Set(set) => Self::Set(set.clone()),
        }
    }

    /// Returns true if greedy matching from left to right is certain to find the longest match, which POSIX requires.
    ///
    /// This is the case for a sequence of single characters, each of which may be repeated. Suppose that a longer match
    /// assigned a character to a later node. Then either both matches reach a common node and continue identically, or
    /// the greedy match can be extended.
    pub(super) fn is_greedy_match_always_longest(&self) -> bool {
        match self {
            Self::Set(_) | Self::StartAnchor | Self::EndAnchor => true,
            Self::Group(_, node) => node.is_greedy_match_always_longest(),
            Self::Concat(nodes) => nodes.iter().all(Self::is_greedy_match_always_longest),
            Self::Repeat { node, .. } => matches!(**node, Self::Set(_)),
            Self::Alternate(_) => false,
        }
    }

    /// Formats the expression in the syntax of the `regex` crate.
    pub(super) fn to_regex_crate_syntax(&self) -> String {
        let mut pattern = String::new();
        self.write_regex_crate_syntax(&mut pattern);
        pattern
    }

    fn write_regex_crate_syntax(&self, output: &mut String) {
        match self {
            Self::Set(set) => set.write_regex_crate_syntax(output),
            Self::Group(_, node) => {
                output.push('(');
                node.write_regex_crate_syntax(output);
                output.push(')');
            }
            Self::Concat(nodes) => nodes.iter().for_each(|node| node.write_regex_crate_syntax(output)),
            Self::Alternate(nodes) => {
                output.push_str("(?:");
                for (index, node) in nodes.iter().enumerate() {
                    output.push_str(if index == 0 { "" } else { "|" });
                    node.write_regex_crate_syntax(output);
                }
                output.push(')');
            }
            Self::Repeat { node, min_count: least, max_count: most } => {
                output.push_str("(?:");
                node.write_regex_crate_syntax(output);
                let most = most.map(|most| most.to_string()).unwrap_or_default();
                let _ = write!(output, "){{{least},{most}}}");
            }
            Self::StartAnchor => output.push_str("\\A"),
            Self::EndAnchor => output.push_str("\\z"),
        }
    }
}
