//! Changes words of a string where they are written, in any style: the rest keeps its escapes and line breaks.

use std::ops::Range;

use serde_json::Value;
use serde_saphyr::granit_parser::ScalarStyle;
use similar::{Algorithm, DiffTag, capture_diff_slices};

use super::layout::{has_plain_letters, is_plain};
use super::lines::{Splice, after, before, indentation, line_before, line_end, newline_at};
use super::node::{Node, Scalar};

/// Returns the splices that make a scalar read `new`; `None` if it has to be written anew.
pub(super) fn splice_string(text: &str, node: &Node, scalar: &Scalar, new: &str) -> Option<Vec<Splice>> {
    let old = &*scalar.text;
    let written = Written { text, node, scalar, letters: align_letters(text, node, scalar)? };
    if scalar.style == ScalarStyle::Plain && !(new.contains(' ') && old.contains(' ') || is_plain(new)) {
        return None;
    }
    let (old_lines, new_lines): (Vec<&str>, Vec<&str>) = (old.split('\n').collect(), new.split('\n').collect());
    let last = old_lines.iter().rposition(|line| !line.trim_ascii().is_empty())?;
    let added = new_lines.get(last + 1..last + 1 + new_lines.len().checked_sub(old_lines.len())?)?;
    if old_lines.get(last + 1..) != new_lines.get(last + 1 + added.len()..) {
        return None;
    }
    let (mut splices, mut start) = (Vec::new(), 0);
    for (old, new) in old_lines.iter().zip(&new_lines).take(last + 1) {
        if old != new {
            let (range, words) = find_difference(old, new);
            splices.push((
                written.offset(start + range.start)?..written.offset(start + range.end)?,
                written.encode(words)?,
            ));
        }
        start += old.len() + 1;
    }
    if !added.is_empty() {
        splices.push(written.add_lines(start - 1, added)?);
    }
    Some(splices)
}

/// Returns the splices that insert lines into a literal block; `None` for any other scalar, and if all lines are appended.
pub(super) fn splice_lines(text: &str, scalar: &Scalar, new: &str) -> Option<Vec<Splice>> {
    let header = scalar.header.as_ref().filter(|_| scalar.style == ScalarStyle::Literal)?;
    let old = &*scalar.text;
    let [old_lines, new_lines] = [old, new].map(|text| text.trim_end_matches('\n').split('\n').collect::<Vec<_>>());
    if old_lines.len() >= new_lines.len() || new_lines.starts_with(&old_lines) {
        return None;
    }
    // The end of the header's line, and of each line of the block.
    let mut ends = vec![line_end(text, header.end)];
    for _ in &old_lines {
        let end = *ends.last()?;
        ends.push(line_end(text, end + after(text, end).find('\n')? + 1));
    }
    let (index, first) = old_lines.iter().enumerate().find(|(_, line)| !line.is_empty())?;
    let indent = line_before(text, *ends.get(index + 1)?).strip_suffix(*first)?;
    let newline = newline_at(text, header.end);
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

/// Returns the range of `old` that differs, and its new text. An insertion comes right after a word, not after a space.
fn find_difference<'n>(old: &str, new: &'n str) -> (Range<usize>, &'n str) {
    let suffix = common_length(old.chars().rev().zip(new.chars().rev()));
    let (old, new) = (before(old, old.len() - suffix), before(new, new.len() - suffix));
    let prefix = common_length(old.chars().zip(new.chars()));
    (prefix..old.len(), after(new, prefix))
}

fn common_length(pairs: impl Iterator<Item = (char, char)>) -> usize {
    pairs.take_while(|(one, other)| one == other).map(|(letter, _)| letter.len_utf8()).sum()
}

/// A character that is not white space.
struct Letter {
    in_value: Range<usize>,
    in_text: Range<usize>,
}

struct Written<'a> {
    text: &'a str,
    node: &'a Node<'a>,
    scalar: &'a Scalar<'a>,
    letters: Vec<Letter>,
}

impl Written<'_> {
    /// Translates an offset in the value that touches a letter.
    fn offset(&self, in_value: usize) -> Option<usize> {
        let letter = self.letters.get(self.letters.partition_point(|letter| letter.in_value.end < in_value))?;
        if letter.in_value.end == in_value {
            return Some(letter.in_text.end);
        }
        (letter.in_value.start == in_value).then_some(letter.in_text.start)
    }

    /// Escapes text without a line feed.
    fn encode(&self, words: &str) -> Option<String> {
        match self.scalar.style {
            ScalarStyle::DoubleQuoted => Some(escape(words)),
            _ if words.contains(char::is_control) => None,
            ScalarStyle::SingleQuoted => Some(words.replace('\'', "''")),
            ScalarStyle::Plain => has_plain_letters(words).then(|| words.to_owned()),
            ScalarStyle::Literal | ScalarStyle::Folded => Some(words.to_owned()),
        }
    }

    /// Adds lines after the last one, which ends at this offset of the value.
    fn add_lines(&self, in_value: usize, lines: &[&str]) -> Option<Splice> {
        let (first, last) = (self.letters.first()?, self.letters.last()?);
        let at =
            if self.scalar.header.is_some() { line_end(self.text, last.in_text.end) } else { self.offset(in_value)? };
        let newline = newline_at(self.text, at);
        // The last line may be indented further than the block.
        let own_indent = indentation(&self.scalar.text, last.in_value.start).len();
        let indent = indentation(self.text, last.in_text.start);
        let indent = before(indent, indent.len().saturating_sub(own_indent));
        let is_on_one_line = line_end(self.text, self.node.range.start) >= last.in_text.end;
        let separator = match self.scalar.style {
            ScalarStyle::DoubleQuoted => "\\n".to_owned(),
            ScalarStyle::Literal => format!("{newline}{indent}"),
            ScalarStyle::Folded if own_indent == 0 && first.in_value.start == 0 => {
                format!("{newline}{newline}{indent}")
            }
            ScalarStyle::SingleQuoted if !is_on_one_line && own_indent == 0 => format!("{newline}{newline}{indent}"),
            _ => return None,
        };
        let mut added = String::new();
        for line in lines {
            added.extend([separator.as_str(), &self.encode(line)?]);
        }
        Some((at..at, added))
    }
}

fn escape(words: &str) -> String {
    let quoted = Value::from(words).to_string();
    quoted.get(1..quoted.len() - 1).unwrap_or_default().to_owned()
}

/// Pairs the letters of a value with those of its text. Every style keeps them in order, and changes only white space.
fn align_letters(text: &str, node: &Node, scalar: &Scalar) -> Option<Vec<Letter>> {
    let quote = usize::from(matches!(scalar.style, ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted));
    let (mut at, end) = (node.range.start + quote, node.range.end.checked_sub(quote)?);
    let mut in_value = scalar.text.char_indices().filter(|(_, letter)| !letter.is_ascii_whitespace());
    let mut letters = Vec::new();
    while at < end {
        let (length, is_blank) = measure_letter(after(text, at), scalar.style)?;
        if !is_blank {
            let (start, letter) = in_value.next()?;
            letters.push(Letter { in_value: start..start + letter.len_utf8(), in_text: at..at + length });
        }
        at += length;
    }
    in_value.next().is_none().then_some(letters)
}

/// Returns the length of the first character or escape of a text, and whether it is white space.
fn measure_letter(written: &str, style: ScalarStyle) -> Option<(usize, bool)> {
    Some(match (style, written.as_bytes()) {
        (ScalarStyle::SingleQuoted, [b'\'', ..]) => (2, false),
        (ScalarStyle::DoubleQuoted, [b'\\', b'x', ..]) => (4, false),
        // A surrogate pair of JSON.
        (ScalarStyle::DoubleQuoted, [b'\\', b'u', b'd' | b'D', b'8' | b'9' | b'a' | b'b' | b'A' | b'B', ..]) => {
            (12, false)
        }
        (ScalarStyle::DoubleQuoted, [b'\\', b'u', ..]) => (6, false),
        (ScalarStyle::DoubleQuoted, [b'\\', b'U', ..]) => (10, false),
        (ScalarStyle::DoubleQuoted, [b'\\', escaped, ..]) => (2, b"ntrf \t\r\n".contains(escaped)),
        _ => written.chars().next().map(|letter| (letter.len_utf8(), letter.is_ascii_whitespace()))?,
    })
}
