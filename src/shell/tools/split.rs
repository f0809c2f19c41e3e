//! The shell's field splitting, which splits the result of an unquoted expansion at the characters of `IFS`.

use crate::shell::text::{Piece, Shape, Text, Unknown};
use crate::shell::tools::pattern::Fragment;

/// One field that results from splitting a shell word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Field {
    pub(crate) text: Text,
    /// True if the field may be a glob pattern: an unquoted part may contain `*`, `?`, `[`, or a backslash that comes
    /// from an expansion.
    pub(crate) may_be_pattern: bool,
}

/// Splits a shell word into fields; `None` if the number of fields depends on unknown text or on the shell.
pub(crate) fn split(fragments: &[Fragment], ifs: &str) -> Option<Vec<Field>> {
    let has_delimiter = ifs.contains(|character: char| !character.is_ascii_whitespace());
    let expanded = fragments.iter().filter(|fragment| fragment.is_expanded && !fragment.is_quoted).count();
    // Shells disagree about a non-whitespace delimiter if the word has several unquoted expansions.
    if !ifs.is_ascii() || (has_delimiter && expanded > 1) {
        return None;
    }
    let mut splitter = Splitter { ifs, fields: Vec::new(), current: None, is_behind_blank: false };
    for fragment in fragments {
        if fragment.is_quoted || !fragment.is_expanded {
            splitter.push_whole(fragment);
        } else {
            splitter.push_expanded(&fragment.text)?;
        }
    }
    splitter.end_field()?;
    Some(splitter.fields)
}

struct Splitter<'i> {
    ifs: &'i str,
    fields: Vec<Field>,
    current: Option<Begun>,
    /// True if whitespace has just ended a field. A delimiter that follows then does not create an empty field.
    is_behind_blank: bool,
}

/// The field that the splitter is still building.
#[derive(Default)]
struct Begun {
    text: Text,
    may_be_pattern: bool,
    /// True if a part of the field was quoted, so that the field exists even if it is empty.
    is_quoted: bool,
}

impl Splitter<'_> {
    fn push_whole(&mut self, fragment: &Fragment) {
        if fragment.text.is_empty() && !fragment.is_quoted {
            return;
        }
        self.is_behind_blank = false;
        let current = self.current.get_or_insert_default();
        current.is_quoted |= fragment.is_quoted;
        current.may_be_pattern |=
            !fragment.is_quoted && "*?[".chars().any(|character| fragment.text.may_hold(character));
        current.text.push(&fragment.text);
    }

    fn push_expanded(&mut self, text: &Text) -> Option<()> {
        self.is_behind_blank = false;
        for piece in text.pieces() {
            match piece {
                Piece::Known(known) => self.push_known(known)?,
                Piece::Unknown(unknown) => self.push_unknown(unknown)?,
            }
        }
        Some(())
    }

    fn push_known(&mut self, known: &str) -> Option<()> {
        let mut rest = known;
        while let Some(character) = rest.chars().next() {
            let end = rest.find(|character| self.ifs.contains(character)).unwrap_or(rest.len());
            let (part, after) = rest.split_at(end);
            if part.is_empty() {
                self.push_delimiter(character)?;
                rest = after.strip_prefix(character)?;
                continue;
            }
            self.is_behind_blank = false;
            let current = self.current.get_or_insert_default();
            current.text.push_str(part);
            current.may_be_pattern |= part.contains(['*', '?', '[', '\\']);
            rest = after;
        }
        Some(())
    }

    fn push_delimiter(&mut self, character: char) -> Option<()> {
        let is_blank = character.is_ascii_whitespace();
        if self.current.is_some() {
            self.end_field()?;
            self.is_behind_blank = is_blank;
        } else if !is_blank {
            if !self.is_behind_blank {
                self.fields.push(Field { text: Text::default(), may_be_pattern: false });
            }
            self.is_behind_blank = false;
        }
        Some(())
    }

    fn push_unknown(&mut self, unknown: &Unknown) -> Option<()> {
        if self.ifs.chars().any(|character| unknown.shape.may_hold(character)) {
            return None;
        }
        self.is_behind_blank = false;
        let current = self.current.get_or_insert_default();
        current.may_be_pattern |= unknown.shape > Shape::Token;
        current.text.push_piece(&Piece::Unknown(unknown.clone()));
        Some(())
    }

    /// Finishes the current field; `None` if the field is unquoted and may be empty, in which case the shell would drop
    /// it.
    fn end_field(&mut self) -> Option<()> {
        let Some(Begun { text, may_be_glob: may_be_pattern, is_quoted }) = self.current.take() else { return Some(()) };
        if !is_quoted && !text.is_filled() {
            return None;
        }
        self.fields.push(Field { text, may_be_pattern });
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;

    const BLANKS: &str = " \t\n";

    #[track_caller]
    fn assert_splits(fragments: &[Fragment], ifs: &str, expected: &[&str]) {
        let fields: Vec<Text> = split(fragments, ifs).unwrap().into_iter().map(|field| field.text).collect();
        assert_eq!(fields, expected.iter().map(|field| Text::from(*field)).collect::<Vec<_>>());
    }

    #[test]
    fn splits_at_blanks() {
        assert_splits(&[Fragment::expanded(" a  b\n")], BLANKS, &["a", "b"]);
        assert_splits(&[Fragment::expanded("")], BLANKS, &[]);
        assert_splits(&[Fragment::expanded(""), Fragment::quoted("")], BLANKS, &[""]);
        assert_splits(&[Fragment::bare("x"), Fragment::expanded(" a "), Fragment::bare("y")], BLANKS, &["x", "a", "y"]);
        assert_splits(&[Fragment::quoted("a b"), Fragment::expanded("c d")], BLANKS, &["a bc", "d"]);
        assert_splits(&[Fragment::expanded("a b")], "", &["a b"]);
    }

    #[test]
    fn splits_at_delimiters() {
        assert_splits(&[Fragment::expanded("a,,b,")], ",", &["a", "", "b"]);
        assert_splits(&[Fragment::expanded(",a")], ",", &["", "a"]);
        assert_splits(&[Fragment::expanded(" a , b ")], ", ", &["a", "b"]);
        assert_splits(&[Fragment::expanded("a, ,b")], ", ", &["a", "", "b"]);
    }

    #[test]
    fn keeps_unknown_words_whole() {
        let unknown = |shape| Text::from(Unknown::new(shape, Needs::Budget));
        let fields = split(&[Fragment::expanded(unknown(Shape::Word))], BLANKS).unwrap();
        assert_eq!(fields, [Field { text: unknown(Shape::Word), may_be_pattern: false }]);
        assert_eq!(split(&[Fragment::expanded(unknown(Shape::Word))], ":"), None);
        assert_eq!(split(&[Fragment::expanded(unknown(Shape::Line))], BLANKS), None);
        assert_eq!(split(&[Fragment::expanded(unknown(Shape::Field))], BLANKS), None);
        let option = [Fragment::bare("-p"), Fragment::expanded(unknown(Shape::Field))];
        assert!(split(&option, BLANKS).unwrap()[0].may_be_pattern);
        assert_eq!(split(&[Fragment::quoted(unknown(Shape::Any))], BLANKS).unwrap().len(), 1);
    }
}
