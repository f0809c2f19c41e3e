//! Texts of objects where people read them: names in manifests may hold anything, escape sequences included.

/// Whether a character does something beside being shown: it controls a terminal, ends a line, or turns the direction of what
/// follows, so that a text reads as another (`Bidi_Control` of Unicode).
pub(crate) fn is_unprintable(letter: char) -> bool {
    let turns =
        matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    turns || letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}')
}

/// A text on one line, with blanks for such characters.
pub(crate) fn printable(text: &str) -> String {
    replace(text, is_unprintable)
}

/// The same with the lines that it has.
pub(crate) fn printable_lines(text: &str) -> String {
    replace(text, |letter| letter != '\n' && is_unprintable(letter))
}

/// Quotes an argument of a command that a message suggests, so that a shell takes it as one word.
pub(crate) fn shell_word(text: &str) -> String {
    // Only NUL can't be quoted, and that is not printable.
    shlex::try_quote(&printable(text)).unwrap_or_default().into_owned()
}

fn replace(text: &str, is_replaced: impl Fn(char) -> bool) -> String {
    text.chars().map(|letter| if is_replaced(letter) { ' ' } else { letter }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_done_to_who_reads_it() {
        assert_eq!(printable("a\u{1b}[31m\nb\u{202e}c\u{9b}d\u{2066}"), "a [31m b c d ");
        assert_eq!(printable_lines("a\r\nb\u{85}ü"), "a \nb ü");
    }
}
