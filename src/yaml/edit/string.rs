//! Edits part of a YAML string in place, in any scalar style. The rest of the string keeps its escapes and line breaks.

use std::ops::Range;

use serde_json::Value;
use serde_saphyr::granit_parser::ScalarStyle;
use similar::{Algorithm, DiffTag, capture_diff_slices};

use super::layout::{can_be_unquoted, has_only_characters_safe_without_quotes};
use super::lines::{
    Splice, find_line_end, line_ending_style_at, line_indentation, line_text_before_offset, text_after, text_before,
};
use super::node::{Scalar, SourceNode};

/// Returns the text replacements that change a scalar's value to `new_value`; `None` if the whole scalar must be
/// rewritten.
pub(super) fn splices_for_partial_string_edit(
    text: &str,
    node: &SourceNode,
    scalar: &Scalar,
    new_value: &str,
) -> Option<Vec<Splice>> {
    let old = &*scalar.text;
    let written =
        SourceMappedScalar { text, node, scalar, characters: map_non_blank_characters_to_source(text, node, scalar)? };
    if scalar.style == ScalarStyle::Plain
        && !(new_value.contains(' ') && old.contains(' ') || can_be_unquoted(new_value))
    {
        return None;
    }
    let (old_lines, new_lines): (Vec<&str>, Vec<&str>) = (old.split('\n').collect(), new_value.split('\n').collect());
    let last = old_lines.iter().rposition(|line| !line.trim_ascii().is_empty())?;
    let added = new_lines.get(last + 1..last + 1 + new_lines.len().checked_sub(old_lines.len())?)?;
    if old_lines.get(last + 1..) != new_lines.get(last + 1 + added.len()..) {
        return None;
    }
    let (mut splices, mut start) = (Vec::new(), 0);
    for (old, new) in old_lines.iter().zip(&new_lines).take(last + 1) {
        if old != new {
            let (range, replacement) = find_changed_range_and_replacement(old, new);
            splices.push((
                written.to_source_offset(start + range.start)?..written.to_source_offset(start + range.end)?,
                written.escape_for_style(replacement)?,
            ));
        }
        start += old.len() + 1;
    }
    if !added.is_empty() {
        splices.push(written.splice_to_append_lines(start - 1, added)?);
    }
    Some(splices)
}

/// Returns the text replacements that insert lines into a literal block (`|`). Returns `None` if the scalar has another
/// style, if `new_value` has no more lines, or if its new lines are only appended at the end.
pub(super) fn splices_to_insert_lines_mid_literal_block(
    text: &str,
    scalar: &Scalar,
    new_value: &str,
) -> Option<Vec<Splice>> {
    let header = scalar.header.as_ref().filter(|_| scalar.style == ScalarStyle::Literal)?;
    let old = &*scalar.text;
    let [old_lines, new_lines] =
        [old, new_value].map(|text| text.trim_end_matches('\n').split('\n').collect::<Vec<_>>());
    if old_lines.len() >= new_lines.len() || new_lines.starts_with(&old_lines) {
        return None;
    }
    // `ends` has the end offset of the header's line, and then of each line of the block.
    let mut ends = vec![find_line_end(text, header.end)];
    for _ in &old_lines {
        let end = *ends.last()?;
        ends.push(find_line_end(text, end + text_after(text, end).find('\n')? + 1));
    }
    let (index, first) = old_lines.iter().enumerate().find(|(_, line)| !line.is_empty())?;
    let indent = line_text_before_offset(text, *ends.get(index + 1)?).strip_suffix(*first)?;
    let newline = line_ending_style_at(text, header.end);
    let mut splices = Vec::new();
    for operation in capture_diff_slices(Algorithm::Myers, &old_lines, &new_lines) {
        let (tag, removed, inserted) = operation.as_tag_tuple();
        if tag != DiffTag::Equal {
            let lines = new_lines.get(inserted)?.iter();
            let lines = lines.flat_map(|line| [newline, if line.is_empty() { "" } else { indent }, *line]);
            splices.push((*ends.get(removed.start)?..*ends.get(removed.end)?, lines.collect()));
        }
    }
    Some(splices)
}

/// Returns the range of `old` that differs from `new`, and its replacement. An insertion is placed directly after a
/// word, not after a space.
fn find_changed_range_and_replacement<'n>(old: &str, new: &'n str) -> (Range<usize>, &'n str) {
    let suffix = byte_length_of_leading_equal_pairs(old.chars().rev().zip(new.chars().rev()));
    let (old, new) = (text_before(old, old.len() - suffix), text_before(new, new.len() - suffix));
    let prefix = byte_length_of_leading_equal_pairs(old.chars().zip(new.chars()));
    (prefix..old.len(), text_after(new, prefix))
}

fn byte_length_of_leading_equal_pairs(pairs: impl Iterator<Item = (char, char)>) -> usize {
    pairs.take_while(|(first, second)| first == second).map(|(letter, _)| letter.len_utf8()).sum()
}

/// A character that is not white space, with its byte range in a scalar's value and in the source text.
struct SourceMappedCharacter {
    value_range: Range<usize>,
    source_range: Range<usize>,
}

struct SourceMappedScalar<'a> {
    text: &'a str,
    node: &'a SourceNode<'a>,
    scalar: &'a Scalar<'a>,
    characters: Vec<SourceMappedCharacter>,
}

impl SourceMappedScalar<'_> {
    /// Converts an offset in the scalar's value to an offset in the source text; `None` unless the offset is next to a
    /// character that is not white space.
    fn to_source_offset(&self, value_offset: usize) -> Option<usize> {
        let letter =
            self.characters.get(self.characters.partition_point(|letter| letter.value_range.end < value_offset))?;
        if letter.value_range.end == value_offset {
            return Some(letter.source_range.end);
        }
        (letter.value_range.start == value_offset).then_some(letter.source_range.start)
    }

    /// Escapes one line of text for the scalar's style; `None` if the style can't represent the text.
    fn escape_for_style(&self, text: &str) -> Option<String> {
        match self.scalar.style {
            ScalarStyle::DoubleQuoted => Some(escape_for_double_quotes(text)),
            _ if text.contains(char::is_control) => None,
            ScalarStyle::SingleQuoted => Some(text.replace('\'', "''")),
            ScalarStyle::Plain => has_only_characters_safe_without_quotes(text).then(|| text.to_owned()),
            ScalarStyle::Literal | ScalarStyle::Folded => Some(text.to_owned()),
        }
    }

    /// Returns the text replacement that appends `lines` after the scalar's last line, which ends at `value_offset`;
    /// `None` if the scalar's style does not allow that.
    fn splice_to_append_lines(&self, value_offset: usize, lines: &[&str]) -> Option<Splice> {
        let (first, last) = (self.characters.first()?, self.characters.last()?);
        let at = if self.scalar.header.is_some() {
            find_line_end(self.text, last.source_range.end)
        } else {
            self.to_source_offset(value_offset)?
        };
        let newline = line_ending_style_at(self.text, at);
        // The last line may be indented further than the block.
        let own_indent = line_indentation(&self.scalar.text, last.value_range.start).len();
        let indent = line_indentation(self.text, last.source_range.start);
        let indent = text_before(indent, indent.len().saturating_sub(own_indent));
        let is_on_one_line = find_line_end(self.text, self.node.range.start) >= last.source_range.end;
        let separator = match self.scalar.style {
            ScalarStyle::DoubleQuoted => "\\n".to_owned(),
            ScalarStyle::Literal => format!("{newline}{indent}"),
            ScalarStyle::Folded if own_indent == 0 && first.value_range.start == 0 => {
                format!("{newline}{newline}{indent}")
            }
            ScalarStyle::SingleQuoted if !is_on_one_line && own_indent == 0 => format!("{newline}{newline}{indent}"),
            _ => return None,
        };
        let mut added = String::new();
        for line in lines {
            added.extend([separator.as_str(), &self.escape_for_style(line)?]);
        }
        Some((at..at, added))
    }
}

fn escape_for_double_quotes(text: &str) -> String {
    let quoted = Value::from(text).to_string();
    quoted.get(1..quoted.len() - 1).unwrap_or_default().to_owned()
}

/// Pairs each non-blank character of a scalar's value with its range in the source text. This works because every
/// scalar style keeps those characters in order, and changes only white space.
fn map_non_blank_characters_to_source(
    text: &str,
    node: &SourceNode,
    scalar: &Scalar,
) -> Option<Vec<SourceMappedCharacter>> {
    let quote = usize::from(matches!(scalar.style, ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted));
    let (mut at, end) = (node.range.start + quote, node.range.end.checked_sub(quote)?);
    let mut in_value = scalar.text.char_indices().filter(|(_, letter)| !letter.is_ascii_whitespace());
    let mut letters = Vec::new();
    while at < end {
        let (length, is_blank) = first_character_length_and_is_blank(text_after(text, at), scalar.style)?;
        if !is_blank {
            let (start, letter) = in_value.next()?;
            letters.push(SourceMappedCharacter {
                value_range: start..start + letter.len_utf8(),
                source_range: at..at + length,
            });
        }
        at += length;
    }
    in_value.next().is_none().then_some(letters)
}

/// Returns the byte length of the first character or escape sequence of `source`, and true if that is white space.
fn first_character_length_and_is_blank(source: &str, style: ScalarStyle) -> Option<(usize, bool)> {
    Some(match (style, source.as_bytes()) {
        (ScalarStyle::SingleQuoted, [b'\'', ..]) => (2, false),
        (ScalarStyle::DoubleQuoted, [b'\\', b'x', ..]) => (4, false),
        // JSON writes a character above U+FFFF as a surrogate pair of two escapes.
        (ScalarStyle::DoubleQuoted, [b'\\', b'u', b'd' | b'D', b'8' | b'9' | b'a' | b'b' | b'A' | b'B', ..]) => {
            (12, false)
        }
        (ScalarStyle::DoubleQuoted, [b'\\', b'u', ..]) => (6, false),
        (ScalarStyle::DoubleQuoted, [b'\\', b'U', ..]) => (10, false),
        (ScalarStyle::DoubleQuoted, [b'\\', escaped, ..]) => (2, b"ntrf \t\r\n".contains(escaped)),
        _ => source.chars().next().map(|letter| (letter.len_utf8(), letter.is_ascii_whitespace()))?,
    })
}
