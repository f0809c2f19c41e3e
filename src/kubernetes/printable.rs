//! Makes text from objects safe to display. Names in manifests may contain anything, including escape sequences.

/// Returns true if a character controls a terminal, ends a line, or changes the text direction (Unicode's
/// `Bidi_Control`), which can disguise a text.
pub(crate) fn is_control_or_line_break_or_bidi_char(character: char) -> bool {
    let is_bidi_control =
        matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    is_bidi_control || character.is_control() || matches!(character, '\u{2028}' | '\u{2029}')
}

/// Replaces control characters and line breaks with spaces, so that the text is safe to print on one line.
pub(crate) fn to_printable_line(text: &str) -> String {
    replace_chars_with_spaces(text, is_control_or_line_break_or_bidi_char)
}

/// Replaces control characters with spaces, but keeps line feeds.
pub(crate) fn to_printable_text_keeping_line_feeds(text: &str) -> String {
    replace_chars_with_spaces(text, |letter| letter != '\n' && is_control_or_line_break_or_bidi_char(letter))
}

/// Quotes an argument of a command that a message suggests, so that a shell takes it as one word.
pub(crate) fn quote_for_shell(text: &str) -> String {
    // `try_quote` fails only for a NUL character, which `to_printable_line` has already replaced.
    shlex::try_quote(&to_printable_line(text)).unwrap_or_default().into_owned()
}

fn replace_chars_with_spaces(text: &str, is_replaced: impl Fn(char) -> bool) -> String {
    text.chars().map(|letter| if is_replaced(letter) { ' ' } else { letter }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaces_control_and_bidi_characters_with_spaces() {
        assert_eq!(to_printable_line("a\u{1b}[31m\nb\u{202e}c\u{9b}d\u{2066}"), "a [31m b c d ");
        assert_eq!(to_printable_text_keeping_line_feeds("a\r\nb\u{85}ü"), "a \nb ü");
    }
}
