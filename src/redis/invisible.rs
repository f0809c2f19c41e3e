//! Detects invisible and confusable characters, which get into redis.conf when text is pasted from a web page or a word
//! processor.

/// Returns the start of a refused directive's name, which is safe to show in a message. The rest is cut off, because a
/// password may follow a `=` or a character that only looks like a space.
pub(super) fn truncate_directive_name_before_possible_password(name: &str) -> String {
    let letters = name.trim_start_matches(is_invisible_or_lookalike_character).chars();
    let shown: String =
        letters.take_while(|letter| !is_invisible_or_lookalike_character(*letter) && *letter != '=').take(64).collect();
    if shown.is_empty() { "a line".to_owned() } else { shown }
}

/// Describes the first character of `line` that is invisible or only looks like a space, dash or quote; `None` if there
/// is none.
pub(super) fn describe_first_invisible_or_lookalike_character(line: &[u8]) -> Option<String> {
    String::from_utf8_lossy(line).chars().find_map(|letter| {
        describe_invisible_or_lookalike_character(letter).map(|name| format!("{name} (U+{:04X})", u32::from(letter)))
    })
}

pub(super) fn is_invisible_or_lookalike_character(letter: char) -> bool {
    describe_invisible_or_lookalike_character(letter).is_some()
}

fn describe_invisible_or_lookalike_character(letter: char) -> Option<&'static str> {
    Some(match letter {
        '\u{A0}' => "a no-break space",
        '\u{202F}' => "a narrow no-break space",
        '\u{200B}' => "a zero-width space",
        '\u{FEFF}' => "a byte order mark",
        '\u{AD}' => "a soft hyphen",
        '\u{200C}' | '\u{200D}' | '\u{2060}' => "a zero-width character",
        '\u{200E}' | '\u{200F}' | '\u{202A}'..='\u{202E}' | '\u{2066}'..='\u{2069}' => "a text direction mark",
        '\u{85}' | '\u{2028}' | '\u{2029}' => "a Unicode line break",
        '\u{2010}'..='\u{2015}' | '\u{2212}' => "a typographic dash",
        '\u{2018}'..='\u{201F}' => "a typographic quote",
        '\u{FFFD}' => "a byte that is not UTF-8",
        _ if letter.is_whitespace() && !letter.is_ascii() => "a Unicode space",
        _ if letter.is_control() && !letter.is_whitespace() => "a control character",
        _ => return None,
    })
}
