//! The content of a file as scripts leave it: texts one behind the other, of which some may not be there.

use std::sync::Arc;

use crate::needs::Needs;
use crate::shell::text::{Piece, Shape, Text, Unknown};

/// The content of a file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Content {
    /// The file of an object that it begins with, unchanged: its path in the container.
    pub(crate) origin: Option<Arc<str>>,
    /// How many bytes of the first part are the origin's.
    pub(crate) origin_bytes: usize,
    parts: Vec<Part>,
}

/// A part of a file.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Part {
    pub(crate) text: Text,
    /// Whether it is there whatever a script decided.
    pub(crate) is_certain: bool,
}

impl Content {
    /// The text of an object's file, which is at `path`.
    pub(crate) fn of_object(path: &str, text: Text) -> Self {
        let origin_bytes = text.size();
        Self { origin: Some(path.into()), origin_bytes, ..Self::from(text) }
    }

    /// Its parts, in order.
    pub(crate) fn parts(&self) -> &[Part] {
        &self.parts
    }

    /// The text, where all of its parts are certain.
    pub(crate) fn text(&self) -> Option<Text> {
        let mut whole = Text::default();
        for part in &self.parts {
            if !part.is_certain {
                return None;
            }
            whole.push(&part.text);
        }
        Some(whole)
    }

    /// The text; unknown where some part of it may not be there.
    pub(crate) fn text_or_unknown(&self, path: &str) -> Text {
        self.text().unwrap_or_else(|| Text::any(Needs::branch("writes {}").with(path)))
    }

    /// What it costs to keep.
    pub(crate) fn size(&self) -> usize {
        self.parts.iter().map(|part| part.text.size()).sum()
    }

    /// What appending costs beside what is appended.
    pub(crate) fn copied_by_append(&self) -> usize {
        self.parts.last().map_or(0, |last| last.text.copied_by_change())
    }

    /// Appends a text.
    pub(crate) fn append(&mut self, text: &Text) {
        if text.is_empty() {
            return;
        }
        match self.parts.last_mut() {
            Some(last) if last.is_certain => last.text.push(text),
            // It goes on with a line that may not be there.
            Some(_) if !text.known_start().starts_with('\n') => {
                *self = Self::from(Text::any(Needs::branch("writes a line")));
            }
            _ => self.parts.push(Part { text: text.clone(), is_certain: true }),
        }
    }

    /// Every part changed by a function that looks at single lines only. Parts behind the first begin with the line break
    /// of the line before them.
    pub(crate) fn map_lines(&self, change: impl Fn(&Text) -> Text) -> Self {
        let mut changed = Self::default();
        for (at, part) in self.parts.iter().enumerate() {
            let mut text = Text::default();
            match part.text.without_first_newline().filter(|_| at > 0) {
                Some(rest) => {
                    text.push_str("\n");
                    text.push(&change(&rest));
                }
                None => text = change(&part.text),
            }
            changed.parts.push(Part { text, is_certain: part.is_certain });
        }
        changed
    }

    /// Returns the file with each unknown value taken for a part of one line, if `is_one_line` says so of that line's beginning.
    pub(crate) fn with_whole_lines(&self, is_one_line: impl Fn(&str) -> bool) -> Self {
        let mut whole = self.clone();
        for part in &mut whole.parts {
            let (mut text, mut start) = (Text::default(), "");
            for piece in part.text.pieces() {
                match piece {
                    Piece::Known(known) => {
                        if text.is_empty() || known.contains('\n') {
                            start = known.rsplit('\n').next().unwrap_or_default();
                        }
                        text.push_str(known);
                    }
                    Piece::Unknown(unknown)
                        if unknown.shape == Shape::Any && start.trim_start().contains(' ') && is_one_line(start) =>
                    {
                        text.push(&Unknown::new(Shape::Line, unknown.needs.clone()).into());
                    }
                    Piece::Unknown(_) => text.push_piece(piece),
                }
            }
            part.text = text;
        }
        whole
    }

    /// A file that is one of two: lines that both begin and end with stay, those between may be there or not. Nothing
    /// where they do not differ by whole lines. Empty lines may come in between, which say nothing.
    pub(crate) fn join(&self, other: &Self) -> Option<Self> {
        if self == other {
            return Some(self.clone());
        }
        let mut joined = Self::default();
        if self.origin == other.origin && self.origin_bytes == other.origin_bytes {
            joined.origin.clone_from(&self.origin);
            joined.origin_bytes = self.origin_bytes;
        }
        let (mut one, mut two) = (lines_of(&self.parts)?, lines_of(&other.parts)?);
        if one == two {
            return None;
        }
        if one.first().zip(two.first()).and_then(join_lines).is_none() {
            // The first line of one may be a later one of the other, where a line break precedes it.
            begin_with_break(&mut one);
            begin_with_break(&mut two);
        }
        // Last lines that are alike belong together, so that what is appended later goes on with a certain line.
        let has_same_end = one.last().zip(two.last()).and_then(join_lines).is_some();
        let most = (one.len().min(two.len()).saturating_sub(usize::from(has_same_end))).max(1);
        let start: Vec<(Text, bool)> = one.iter().zip(&two).take(most).map_while(join_lines).collect();
        one.drain(..start.len());
        two.drain(..start.len());
        let end: Vec<(Text, bool)> = one.iter().rev().zip(two.iter().rev()).map_while(join_lines).collect();
        one.truncate(one.len() - end.len());
        two.truncate(two.len() - end.len());
        for (line, is_certain) in start {
            joined.push_line(line, is_certain);
        }
        for (line, _) in one.into_iter().chain(two) {
            joined.push_line(line, false);
        }
        for (line, is_certain) in end.into_iter().rev() {
            joined.push_line(line, is_certain);
        }
        Some(joined)
    }

    fn push_line(&mut self, mut line: Text, is_certain: bool) {
        if !self.parts.is_empty() && !line.known_start().starts_with('\n') {
            // The first line of one file behind lines of the other.
            let rest = std::mem::replace(&mut line, Text::from("\n"));
            line.push(&rest);
        }
        match self.parts.last_mut() {
            Some(last) if last.is_certain == is_certain => last.text.push(&line),
            _ => self.parts.push(Part { text: line, is_certain }),
        }
    }
}

impl From<Text> for Content {
    fn from(text: Text) -> Self {
        let mut content = Self::default();
        content.append(&text);
        content
    }
}

/// Puts an empty line before all others.
fn begin_with_break(lines: &mut Vec<(Text, bool)>) {
    if let Some((first, _)) = lines.first_mut() {
        let line = std::mem::replace(first, Text::from("\n"));
        first.push(&line);
        lines.insert(0, (Text::default(), true));
    }
}

/// A line of two files that says the same in both, but for what is not known of it.
fn join_lines(((one, is_certain), (two, is_certain_too)): (&(Text, bool), &(Text, bool))) -> Option<(Text, bool)> {
    if is_certain != is_certain_too {
        return None;
    }
    Some((one.join_unknown(two).or_else(|| one.join_values(two))?, *is_certain))
}

/// The lines of a file, each behind the first with the line break before it, and whether it is certain. Nothing where an
/// unknown piece may hold line breaks. What is empty counts as an empty line, so that others can follow it.
fn lines_of(parts: &[Part]) -> Option<Vec<(Text, bool)>> {
    if parts.is_empty() {
        return Some(vec![(Text::default(), true), (Text::from("\n"), true)]);
    }
    let mut lines = Vec::new();
    for part in parts {
        // A part behind the first begins with the line break of its first line.
        let skipped = usize::from(!lines.is_empty() && part.text.known_start().starts_with('\n'));
        for line in part.text.lines()?.into_iter().skip(skipped) {
            lines.push((line, part.is_certain));
        }
    }
    Some(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> Content {
        Content::from(Text::from(text))
    }

    #[test]
    fn lines_that_differ_in_what_is_not_known_are_one() {
        let line = |shape, end: &str| {
            let mut line = Text::from("monitor m ");
            line.push(&Unknown::new(shape, Needs::Budget).into());
            line.push_str(end);
            Content::from(line)
        };
        let joined = line(Shape::Word, " 6379 2\n").join(&line(Shape::Line, " 6379 2\n")).unwrap();
        assert_eq!(joined, line(Shape::Line, " 6379 2\n"));
        let joined = line(Shape::Word, " 6379 2\n").join(&line(Shape::Word, " 6379 3\n")).unwrap();
        assert_eq!(joined.text(), None);
    }

    #[test]
    fn a_line_may_precede_all_of_another_file() {
        let joined = file("a\n").join(&file("b\na\n")).unwrap();
        let parts: Vec<(&str, bool)> =
            joined.parts().iter().map(|part| (part.text.known().unwrap(), part.is_certain)).collect();
        assert_eq!(parts, [("", true), ("\nb", false), ("\na\n", true)]);
    }

    #[test]
    fn a_branch_that_begins_with_an_empty_line_leaves_the_end_certain() {
        let mut joined = file("a\n\nb\n").join(&file("a\n")).unwrap();
        joined.append(&Text::from("z\n"));
        let parts: Vec<(&str, bool)> =
            joined.parts().iter().map(|part| (part.text.known().unwrap(), part.is_certain)).collect();
        assert_eq!(parts, [("a", true), ("\n\nb", false), ("\nz\n", true)]);
    }

    #[test]
    fn what_one_branch_appends_may_be_there() {
        let joined = file("a\nb\nz\n").join(&file("a\nz\n")).unwrap();
        let parts: Vec<(&str, bool)> =
            joined.parts().iter().map(|part| (part.text.known().unwrap(), part.is_certain)).collect();
        assert_eq!(parts, [("a", true), ("\nb", false), ("\nz\n", true)]);
        assert_eq!(joined.text(), None);
        let joined = file("a").join(&file("a\nb\n")).unwrap();
        assert_eq!(joined.parts().len(), 2);
    }
}
