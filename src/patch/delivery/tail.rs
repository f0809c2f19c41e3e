//! Reads and edits the directives at the end of a text: the last words of an environment variable, or the last lines of
//! a file. The tail of a text is the trailing run of directives whose names the caller passes in. The text before the
//! tail belongs to the user.

use super::directive::{DEFAULT_SAVE_POINTS, Directive};
use crate::redis::split_directive_name_and_value;

/// The most bytes that are searched backwards for the start of a directive. Owned directives are short, and the text
/// may have a million bytes.
const MAX_SEARCHED_BYTES: usize = 1024;

/// The syntax in which a sequence of directives is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DirectiveSyntax {
    /// Command-line options, such as `--maxmemory 768mb --maxmemory-policy allkeys-lru`.
    Options,
    /// One line for each directive, as in redis.conf.
    Lines,
}

/// A text that is split into the user's text and the directives at its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tail<'t> {
    form: DirectiveSyntax,
    /// The user's text, which precedes the directives.
    pub(crate) users_text: &'t str,
    /// The trailing directives in the order of the text. No name occurs twice.
    pub(crate) directives: Vec<Directive<'t>>,
}

impl<'t> Tail<'t> {
    /// Splits off the directives at the end of `text` that have the name of a directive in `known_directives`.
    pub(crate) fn split_off_trailing_directives(
        form: DirectiveSyntax,
        text: &'t str,
        known_directives: &[Directive],
    ) -> Self {
        let mut tail = Self { form, users_text: text, directives: Vec::new() };
        while let Some((before, last)) = form.split_last_directive(tail.users_text) {
            let is_known = known_directives.iter().any(|known| known.name == last.name);
            if !is_known || tail.find_directive_index(last.name).is_some() {
                break;
            }
            tail.directives.insert(0, last);
            tail.users_text = before;
        }
        tail
    }

    /// Returns true if the trailing directives include this directive with this value.
    pub(crate) fn contains_directive(&self, directive: Directive) -> bool {
        self.directives.contains(&directive)
    }

    /// Returns the index of the trailing directive named `name`; `None` if there is no such directive.
    pub(crate) fn find_directive_index(&self, name: &str) -> Option<usize> {
        self.directives.iter().position(|directive| directive.name == name)
    }

    /// Removes the trailing directive named `name`.
    pub(crate) fn remove_directive(&mut self, name: &str) {
        self.directives.retain(|directive| directive.name != name);
    }

    /// Replaces the trailing directive that has the same name as `directive`.
    pub(crate) fn replace_directive(&mut self, directive: Directive<'t>) {
        for other in self.directives.iter_mut().filter(|other| other.name == directive.name) {
            *other = directive;
        }
    }

    /// Inserts or replaces a directive in alphabetical order, so that the text does not depend on the order of the
    /// fixes.
    pub(crate) fn insert_sorted(&mut self, directive: Directive<'t>) {
        self.remove_directive(directive.name);
        let index = self.directives.iter().position(|other| other.name > directive.name);
        self.directives.insert(index.unwrap_or(self.directives.len()), directive);
    }

    /// Returns the whole text: the user's text, followed by the directives.
    pub(crate) fn format_whole_text(&self) -> String {
        let mut text = self.users_text.to_owned();
        for directive in &self.directives {
            if self.form == DirectiveSyntax::Options && !text.is_empty() {
                text.push(' ');
            }
            text.push_str(&self.form.format_directive(*directive));
        }
        text
    }
}

impl DirectiveSyntax {
    /// Formats a directive as a command-line option, or as a line of redis.conf.
    pub(crate) fn format_directive(self, directive: Directive) -> String {
        match self {
            Self::Options => format!("--{} {}", directive.name, directive.value),
            Self::Lines => format!("{} {}\n", directive.name, directive.value),
        }
    }

    /// Splits `text` into the preceding text and the last directive; `None` if `text` does not end with a directive.
    fn split_last_directive(self, text: &str) -> Option<(&str, Directive<'_>)> {
        if self == Self::Options
            && let Some(before) = text.strip_suffix(&self.format_directive(DEFAULT_SAVE_POINTS))
        {
            return Some((before.trim_end(), DEFAULT_SAVE_POINTS));
        }
        let mut starts = (0..text.len()).rev().take(MAX_SEARCHED_BYTES);
        let start = starts.find(|start| self.directive_starts_at(text.as_bytes(), *start))?;
        let (before, last) = text.split_at_checked(start)?;
        let (before, last) = match self {
            Self::Options => (before.trim_end(), last.strip_prefix("--")?),
            Self::Lines => (before, last.strip_suffix('\n')?),
        };
        let (name, value) = split_directive_name_and_value(last)?;
        Some((before, Directive { name, value }))
    }

    /// Returns true if an option or a line starts at the byte offset `start` of `text`.
    fn directive_starts_at(self, text: &[u8], start: usize) -> bool {
        let (before, rest) = text.split_at(start);
        match self {
            Self::Options => rest.starts_with(b"--") && matches!(before, [] | [.., b' ']),
            Self::Lines => matches!(before, [] | [.., b'\n']),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWNED: [Directive; 2] =
        [Directive { name: "maxmemory", value: "768mb" }, Directive { name: "maxmemory-policy", value: "allkeys-lru" }];

    #[test]
    fn splits_off_only_trailing_owned_directives() {
        let words = Tail::split_off_trailing_directives(
            DirectiveSyntax::Options,
            "--io-threads 2 --maxmemory 768mb --maxmemory-policy allkeys-lru",
            &OWNED,
        );
        assert_eq!((words.users_text, words.directives.as_slice()), ("--io-threads 2", &OWNED[..]));
        let lines = Tail::split_off_trailing_directives(
            DirectiveSyntax::Lines,
            "hz 10\nmaxmemory 1gb\nmaxmemory 768mb\n",
            &OWNED,
        );
        assert_eq!((lines.users_text, lines.directives.as_slice()), ("hz 10\nmaxmemory 1gb\n", &OWNED[..1]));
        for foreign in ["", "\n", "maxmemory 768mb", "maxmemory 768mb\nhz 10\n", "maxmemory 768mb\n\n"] {
            assert!(
                Tail::split_off_trailing_directives(DirectiveSyntax::Lines, foreign, &OWNED).directives.is_empty(),
                "{foreign:?}"
            );
        }
        for foreign in ["", "x--maxmemory 768mb", "--maxmemory 768mb --hz 10", "--maxmemory"] {
            assert!(
                Tail::split_off_trailing_directives(DirectiveSyntax::Options, foreign, &OWNED).directives.is_empty(),
                "{foreign:?}"
            );
        }
    }

    #[test]
    fn rewrites_removes_and_inserts_a_single_directive() {
        for (form, text) in [
            (DirectiveSyntax::Options, "--hz 10 --maxmemory 1mb --maxmemory-policy x"),
            (DirectiveSyntax::Lines, "hz 10\nmaxmemory 1mb\nmaxmemory-policy x\n"),
        ] {
            let mut tail = Tail::split_off_trailing_directives(form, text, &OWNED);
            assert_eq!(tail.format_whole_text(), text);
            tail.replace_directive(Directive { name: "maxmemory", value: "2mb" });
            assert_eq!(tail.format_whole_text(), text.replace("1mb", "2mb"));
            tail.remove_directive("maxmemory");
            assert!(!tail.format_whole_text().contains("maxmemory "), "{}", tail.format_whole_text());
            tail.insert_sorted(Directive { name: "maxmemory", value: "1mb" });
            assert_eq!(tail.format_whole_text(), text);
        }
    }
}
