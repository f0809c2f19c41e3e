//! Finds the position in the file of a character inside a YAML string, in any scalar style.

use serde_saphyr::granit_parser::ScalarStyle;

use super::span::Position;

/// Returns the position in `text` that follows `value_prefix`, a prefix of the value of the scalar at `start`.
///
/// Block scalars and multi-line scalars change white space but keep all other characters, so only those are counted.
pub(crate) fn find_source_position_after_value_prefix(
    text: &str,
    start: Position,
    style: ScalarStyle,
    value_prefix: &str,
) -> Option<Position> {
    let quote = match style {
        ScalarStyle::SingleQuoted => Some('\''),
        ScalarStyle::DoubleQuoted => Some('"'),
        _ => None,
    };
    let written = text.get(start.byte..)?;
    let mut letters = written.char_indices().skip(usize::from(quote.is_some())).peekable();
    let mut remaining = value_prefix.chars().filter(|letter| !letter.is_whitespace()).count();
    while let Some((at, letter)) = letters.next() {
        let letter = match (quote, letter) {
            (Some('"'), '\\') => space_if_white_space_escape_letter(letters.next()?.1),
            // Inside single quotes, `''` stands for one quote.
            (Some('\''), '\'') if letters.next_if(|(_, next)| *next == '\'').is_some() => '\'',
            (Some(quote), letter) if letter == quote => return Some(start.advanced_past(written.get(..at)?)),
            (_, letter) => letter,
        };
        if letter.is_whitespace() {
            continue;
        }
        if remaining == 0 {
            return Some(start.advanced_past(written.get(..at)?));
        }
        remaining -= 1;
    }
    None
}

/// Returns a space for the escapes `n`, `t` and `r`, which stand for white space, and any other character unchanged.
fn space_if_white_space_escape_letter(escaped: char) -> char {
    if matches!(escaped, 'n' | 't' | 'r') { ' ' } else { escaped }
}
