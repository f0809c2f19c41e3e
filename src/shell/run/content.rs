//! The content of a file that scripts write: a sequence of text segments, some of which exist on only one branch.

use std::sync::Arc;

use crate::needs::Needs;
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};

/// The partly known text of a file in a container, with the mounted file that the text came from, if any.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct FileContent {
    /// The container path of the mounted file, such as a ConfigMap key, whose unchanged text begins this content;
    /// `None` if there is no such file.
    pub(crate) origin: Option<Arc<str>>,
    /// The number of bytes at the start of the first segment that come from the mounted file `origin`.
    pub(crate) origin_bytes: usize,
    parts: Vec<FileSegment>,
}

/// A run of a file's text that exists either on all execution paths of the script or on only some.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct FileSegment {
    pub(crate) text: PartialText,
    /// True if the segment exists on every execution path of the script.
    pub(crate) is_certain: bool,
}

/// One line of a file. Every line but the first starts with the line break that precedes it.
#[derive(PartialEq, Eq)]
struct FileLine {
    text: PartialText,
    /// True if the line exists on every execution path of the script.
    is_certain: bool,
}

impl FileContent {
    /// Creates the content of a file that is mounted at `path` from an object such as a ConfigMap.
    pub(crate) fn from_mounted_file(path: &str, text: PartialText) -> Self {
        let origin_bytes = text.size_in_bytes();
        Self { origin: Some(path.into()), origin_bytes, ..Self::from(text) }
    }

    /// Returns the segments of the file, in order.
    pub(crate) fn segments(&self) -> &[FileSegment] {
        &self.parts
    }

    /// Returns the file's text; `None` if a segment exists on only some execution paths.
    pub(crate) fn text_if_present_on_all_branches(&self) -> Option<PartialText> {
        let mut whole = PartialText::default();
        for part in &self.parts {
            if !part.is_certain {
                return None;
            }
            whole.push_text(&part.text);
        }
        Some(whole)
    }

    /// Returns the file's text, or an unknown text if a segment exists on only some execution paths.
    pub(crate) fn text_or_unknown_if_branch_dependent(&self, path: &str) -> PartialText {
        self.text_if_present_on_all_branches()
            .unwrap_or_else(|| PartialText::fully_unknown(Needs::branch("writes {}").with(path)))
    }

    /// Returns the bytes of memory that the file's text occupies.
    pub(crate) fn size_in_bytes(&self) -> usize {
        self.parts.iter().map(|part| part.text.size_in_bytes()).sum()
    }

    /// Returns the bytes that an append must copy first because a clone shares the last segment; 0 if no clone does.
    pub(crate) fn bytes_copied_on_append(&self) -> usize {
        self.parts.last().map_or(0, |last| last.text.bytes_to_copy_before_modifying())
    }

    /// Appends `text` to the file. The whole content becomes unknown if `text` continues a line that exists on only
    /// some execution paths.
    pub(crate) fn append(&mut self, text: &PartialText) {
        if text.is_empty() {
            return;
        }
        match self.parts.last_mut() {
            Some(last) if last.is_certain => last.text.push_text(text),
            // The new text continues a line that may not exist, so the whole content becomes unknown.
            Some(_) if !text.known_prefix().starts_with('\n') => {
                *self = Self::from(PartialText::fully_unknown(Needs::branch("writes a line")));
            }
            _ => self.parts.push(FileSegment { text: text.clone(), is_certain: true }),
        }
    }

    /// Returns the content with `edit_lines`, which must treat each line independently, applied to every segment. The
    /// line break that starts a later segment ends the previous line, so `edit_lines` does not receive that line break.
    pub(crate) fn map_segments_with_line_wise_edit(&self, edit_lines: impl Fn(&PartialText) -> PartialText) -> Self {
        let mut changed = Self::default();
        for (index, part) in self.parts.iter().enumerate() {
            let mut text = PartialText::default();
            let after_line_break = if index > 0 { part.text.strip_leading_newline() } else { None };
            match after_line_break {
                Some(rest) => {
                    text.push_str("\n");
                    text.push_text(&edit_lines(&rest));
                }
                None => text = edit_lines(&part.text),
            }
            changed.parts.push(FileSegment { text, is_certain: part.is_certain });
        }
        changed
    }

    /// Returns a copy of the content in which unknown values are assumed to contain no line break.
    /// `assumes_no_break_after` receives the known start of a value's line, and returns true if the assumption applies
    /// there.
    pub(crate) fn assuming_no_line_break_in_unknown_values(
        &self,
        assumes_no_break_after: impl Fn(&str) -> bool,
    ) -> Self {
        let mut whole = self.clone();
        for part in &mut whole.parts {
            let (mut text, mut start) = (PartialText::default(), "");
            for piece in part.text.pieces() {
                match piece {
                    TextPiece::Known(known) => {
                        if text.is_empty() || known.contains('\n') {
                            start = known.rsplit('\n').next().unwrap_or_default();
                        }
                        text.push_str(known);
                    }
                    TextPiece::Unknown(unknown)
                        if unknown.shape == TextShape::Any
                            && start.trim_start().contains(' ')
                            && assumes_no_break_after(start) =>
                    {
                        text.push_text(&UnknownPiece::new(TextShape::Line, unknown.needs.clone()).into());
                    }
                    TextPiece::Unknown(_) => text.push_piece(piece),
                }
            }
            part.text = text;
        }
        whole
    }

    /// Ends the last line if that ends in an unknown value, and `other_branch` ends in a line break. For all that is known, a
    /// value could make `echo` drop its line break, but not one that is assumed to be a word.
    pub(crate) fn end_last_line_like(&mut self, other_branch: &Self) {
        let is_open =
            matches!(self.last_piece(), Some(TextPiece::Unknown(unknown)) if unknown.shape == TextShape::Line);
        if is_open && matches!(other_branch.last_piece(), Some(TextPiece::Known(known)) if known.ends_with('\n')) {
            self.append(&PartialText::from("\n"));
        }
    }

    fn last_piece(&self) -> Option<&TextPiece> {
        self.parts.last()?.text.pieces().last()
    }

    /// Joins the contents that a file has on two branches. Common lines at the start and end stay, and the lines
    /// between them become uncertain. The result may have extra empty lines, which are harmless. Returns `None` unless
    /// the contents differ by whole lines.
    pub(crate) fn join_branches_by_line(&self, other_branch: &Self) -> Option<Self> {
        if self == other_branch {
            return Some(self.clone());
        }
        let mut joined = Self::default();
        if self.origin == other_branch.origin && self.origin_bytes == other_branch.origin_bytes {
            joined.origin.clone_from(&self.origin);
            joined.origin_bytes = self.origin_bytes;
        }
        let (mut own_lines, mut other_lines) = (split_into_lines(&self.parts)?, split_into_lines(&other_branch.parts)?);
        if own_lines == other_lines {
            return None;
        }
        if own_lines.first().zip(other_lines.first()).and_then(merge_lines_if_only_unknown_values_differ).is_none() {
            // One file's first line may match a later line of the other file, which starts with a line break.
            prepend_empty_line(&mut own_lines);
            prepend_empty_line(&mut other_lines);
        }
        // A last line that both files share is left out of the common prefix and goes to the common suffix, so that a
        // later append continues a line that exists on both branches.
        let has_same_end =
            own_lines.last().zip(other_lines.last()).and_then(merge_lines_if_only_unknown_values_differ).is_some();
        let max_prefix_len = (own_lines.len().min(other_lines.len()).saturating_sub(usize::from(has_same_end))).max(1);
        let start: Vec<FileLine> = own_lines
            .iter()
            .zip(&other_lines)
            .take(max_prefix_len)
            .map_while(merge_lines_if_only_unknown_values_differ)
            .collect();
        own_lines.drain(..start.len());
        other_lines.drain(..start.len());
        let end: Vec<FileLine> = own_lines
            .iter()
            .rev()
            .zip(other_lines.iter().rev())
            .map_while(merge_lines_if_only_unknown_values_differ)
            .collect();
        own_lines.truncate(own_lines.len() - end.len());
        other_lines.truncate(other_lines.len() - end.len());
        for line in start {
            joined.push_line(line.text, line.is_certain);
        }
        for line in own_lines.into_iter().chain(other_lines) {
            joined.push_line(line.text, false);
        }
        for line in end.into_iter().rev() {
            joined.push_line(line.text, line.is_certain);
        }
        Some(joined)
    }

    fn push_line(&mut self, mut line: PartialText, is_certain: bool) {
        if !self.parts.is_empty() && !line.known_prefix().starts_with('\n') {
            // A file's first line has no leading line break, and needs one when it follows lines of the other file.
            let rest = std::mem::replace(&mut line, PartialText::from("\n"));
            line.push_text(&rest);
        }
        match self.parts.last_mut() {
            Some(last) if last.is_certain == is_certain => last.text.push_text(&line),
            _ => self.parts.push(FileSegment { text: line, is_certain }),
        }
    }
}

impl From<PartialText> for FileContent {
    fn from(text: PartialText) -> Self {
        let mut content = Self::default();
        content.append(&text);
        content
    }
}

/// Inserts an empty line before the first line.
fn prepend_empty_line(lines: &mut Vec<FileLine>) {
    if let Some(first) = lines.first_mut() {
        let text = std::mem::replace(&mut first.text, PartialText::from("\n"));
        first.text.push_text(&text);
        lines.insert(0, FileLine { text: PartialText::default(), is_certain: true });
    }
}

/// Joins two lines that differ only in their unknown values; `None` if they differ in known text or in certainty.
fn merge_lines_if_only_unknown_values_differ((first, second): (&FileLine, &FileLine)) -> Option<FileLine> {
    if first.is_certain != second.is_certain {
        return None;
    }
    let text = first
        .text
        .merge_if_known_pieces_match(&second.text)
        .or_else(|| first.text.merge_if_only_unknown_middle_differs(&second.text))?;
    Some(FileLine { text, is_certain: first.is_certain })
}

/// Splits segments into lines; `None` if an unknown piece may contain line breaks. An empty file counts as one empty
/// line, so that other lines can follow it.
fn split_into_lines(segments: &[FileSegment]) -> Option<Vec<FileLine>> {
    if segments.is_empty() {
        return Some(vec![
            FileLine { text: PartialText::default(), is_certain: true },
            FileLine { text: PartialText::from("\n"), is_certain: true },
        ]);
    }
    let mut lines = Vec::new();
    for segment in segments {
        // A later segment starts with a line break, so the empty text before that break is not a line.
        let skipped = usize::from(!lines.is_empty() && segment.text.known_prefix().starts_with('\n'));
        for text in segment.text.split_before_line_breaks()?.into_iter().skip(skipped) {
            lines.push(FileLine { text, is_certain: segment.is_certain });
        }
    }
    Some(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> FileContent {
        FileContent::from(PartialText::from(text))
    }

    #[test]
    fn joins_lines_that_differ_only_in_unknown_values() {
        let line = |shape, end: &str| {
            let mut line = PartialText::from("monitor m ");
            line.push_text(&UnknownPiece::new(shape, Needs::Budget).into());
            line.push_str(end);
            FileContent::from(line)
        };
        let joined =
            line(TextShape::Word, " 6379 2\n").join_branches_by_line(&line(TextShape::Line, " 6379 2\n")).unwrap();
        assert_eq!(joined, line(TextShape::Line, " 6379 2\n"));
        let joined =
            line(TextShape::Word, " 6379 2\n").join_branches_by_line(&line(TextShape::Word, " 6379 3\n")).unwrap();
        assert_eq!(joined.text_if_present_on_all_branches(), None);
    }

    #[test]
    fn a_line_may_precede_all_of_another_file() {
        let joined = file("a\n").join_branches_by_line(&file("b\na\n")).unwrap();
        let parts: Vec<(&str, bool)> =
            joined.segments().iter().map(|part| (part.text.as_known_str().unwrap(), part.is_certain)).collect();
        assert_eq!(parts, [("", true), ("\nb", false), ("\na\n", true)]);
    }

    #[test]
    fn a_branch_that_begins_with_an_empty_line_leaves_the_end_certain() {
        let mut joined = file("a\n\nb\n").join_branches_by_line(&file("a\n")).unwrap();
        joined.append(&PartialText::from("z\n"));
        let parts: Vec<(&str, bool)> =
            joined.segments().iter().map(|part| (part.text.as_known_str().unwrap(), part.is_certain)).collect();
        assert_eq!(parts, [("a", true), ("\n\nb", false), ("\nz\n", true)]);
    }

    #[test]
    fn lines_added_by_one_branch_are_uncertain() {
        let joined = file("a\nb\nz\n").join_branches_by_line(&file("a\nz\n")).unwrap();
        let parts: Vec<(&str, bool)> =
            joined.segments().iter().map(|part| (part.text.as_known_str().unwrap(), part.is_certain)).collect();
        assert_eq!(parts, [("a", true), ("\nb", false), ("\nz\n", true)]);
        assert_eq!(joined.text_if_present_on_all_branches(), None);
        let joined = file("a").join_branches_by_line(&file("a\nb\n")).unwrap();
        assert_eq!(joined.segments().len(), 2);
    }
}
