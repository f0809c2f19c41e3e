//! Splits one line of redis.conf into words. The syntax has quotes and escapes, but no inline comments and no line
//! continuation.

/// The error for an unclosed quote, or for text directly after a closing quote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("unbalanced quotes")]
pub(crate) struct Unbalanced;

/// The rule on whether text may directly follow a closing quote in redis.conf, as in `"a"b`. It differs between
/// releases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QuoteSyntax {
    /// A closing quote must be followed by whitespace or the end of the line.
    Closed,
    /// The word may continue after a closing quote, as in Valkey 9.0 and later.
    Open,
}

/// Splits a line into words, as redis-server's `sdssplitargs` does. Double quotes support the escapes `\xHH`, `\n`,
/// `\r`, `\t`, `\b`, `\a` and `\<c>`, and single quotes only `\'`. A quote may open in the middle of a word, and a
/// closing quote must be followed by whitespace or the end of the line.
///
/// # Errors
/// Fails on unbalanced quotes, for which redis-server refuses the line.
pub(crate) fn split_line(line: &[u8]) -> Result<Vec<Vec<u8>>, Unbalanced> {
    split_line_with_quote_syntax(line, QuoteSyntax::Closed)
}

/// Splits a line into words. `quotes` decides whether a word may continue after a closing quote.
pub(crate) fn split_line_with_quote_syntax(line: &[u8], quotes: QuoteSyntax) -> Result<Vec<Vec<u8>>, Unbalanced> {
    // Redis treats the line as a C string, so it ignores everything from the first NUL byte on.
    let line = line.split(|byte| *byte == 0).next().unwrap_or_default();
    let mut words = Vec::with_capacity(4);
    let mut rest = line;
    loop {
        let blanks = rest.iter().take_while(|byte| is_c_whitespace(**byte)).count();
        rest = rest.get(blanks..).unwrap_or_default();
        if rest.is_empty() {
            return Ok(words);
        }
        let (word, after) = split_off_first_word_and_unquote(rest, quotes)?;
        words.push(word);
        rest = after;
    }
}

/// Splits a line of an ACL file. The server splits it only at spaces, and takes quotes as plain text.
pub(super) fn split_acl_file_line(line: &[u8]) -> Vec<Vec<u8>> {
    line.trim_ascii().split(|byte| *byte == b' ').filter(|word| !word.is_empty()).map(<[u8]>::to_vec).collect()
}

/// Returns true for the bytes of C's `isspace`, which include vertical tab and form feed.
fn is_c_whitespace(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\r' | 0x0b | 0x0c)
}

/// Returns true if `byte` ends an unquoted word. Unlike in C's `isspace`, this excludes vertical tab and form feed.
fn ends_unquoted_word(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\r')
}

fn split_off_first_word_and_unquote(text: &[u8], quotes: QuoteSyntax) -> Result<(Vec<u8>, &[u8]), Unbalanced> {
    let mut word = Vec::new();
    let mut rest = text;
    loop {
        match rest {
            [] => return Ok((word, rest)),
            [b'"', after @ ..] => {
                rest = append_double_quoted_and_return_rest(&mut word, after)?;
                if word_ends_after_quote(rest, quotes)? {
                    return Ok((word, rest));
                }
            }
            [b'\'', after @ ..] => {
                rest = append_single_quoted_and_return_rest(&mut word, after)?;
                if word_ends_after_quote(rest, quotes)? {
                    return Ok((word, rest));
                }
            }
            [byte, ..] if ends_unquoted_word(*byte) => return Ok((word, rest)),
            _ => {
                let end = rest.iter().position(|byte| ends_unquoted_word(*byte) || matches!(byte, b'"' | b'\''));
                let (plain, after) = rest.split_at(end.unwrap_or(rest.len()));
                word.extend_from_slice(plain);
                rest = after;
            }
        }
    }
}

fn append_double_quoted_and_return_rest<'a>(
    word: &mut Vec<u8>,
    text_after_opening_quote: &'a [u8],
) -> Result<&'a [u8], Unbalanced> {
    let mut rest = text_after_opening_quote;
    loop {
        rest = match rest {
            [] => return Err(Unbalanced),
            [b'\\', b'x', high, low, after @ ..] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => {
                word.push(hex_digit_value(*high) << 4 | hex_digit_value(*low));
                after
            }
            [b'\\', letter, after @ ..] => {
                word.push(match letter {
                    b'n' => b'\n',
                    b'r' => b'\r',
                    b't' => b'\t',
                    b'b' => 0x08,
                    b'a' => 0x07,
                    other => *other,
                });
                after
            }
            [b'"', after @ ..] => return Ok(after),
            [byte, after @ ..] => {
                word.push(*byte);
                after
            }
        };
    }
}

fn append_single_quoted_and_return_rest<'a>(
    word: &mut Vec<u8>,
    text_after_opening_quote: &'a [u8],
) -> Result<&'a [u8], Unbalanced> {
    let mut rest = text_after_opening_quote;
    loop {
        rest = match rest {
            [] => return Err(Unbalanced),
            [b'\\', b'\'', after @ ..] => {
                word.push(b'\'');
                after
            }
            [b'\'', after @ ..] => return Ok(after),
            [byte, after @ ..] => {
                word.push(*byte);
                after
            }
        };
    }
}

/// Returns true if the word ends at the closing quote that precedes `text_after_quote`. Fails if text follows directly
/// and `quotes` forbids that.
fn word_ends_after_quote(text_after_quote: &[u8], quotes: QuoteSyntax) -> Result<bool, Unbalanced> {
    match (text_after_quote.first(), quotes) {
        (None, _) => Ok(true),
        (Some(byte), QuoteSyntax::Closed) if is_c_whitespace(*byte) => Ok(true),
        (Some(_), QuoteSyntax::Closed) => Err(Unbalanced),
        (Some(_), QuoteSyntax::Open) => Ok(false),
    }
}

fn hex_digit_value(digit: u8) -> u8 {
    match digit {
        b'0'..=b'9' => digit - b'0',
        b'a'..=b'f' => digit - b'a' + 10,
        _ => digit.saturating_sub(b'A') + 10,
    }
}

/// Quotes `value` as redis-server quotes its own arguments, so that [`split_line`] reads it back as one word.
pub(crate) fn double_quote_and_escape_word(value: &[u8]) -> Vec<u8> {
    let mut text = vec![b'"'];
    for byte in value {
        match byte {
            b'\\' | b'"' => text.extend([b'\\', *byte]),
            b'\n' => text.extend(b"\\n"),
            b'\r' => text.extend(b"\\r"),
            b'\t' => text.extend(b"\\t"),
            0x07 => text.extend(b"\\a"),
            0x08 => text.extend(b"\\b"),
            0x20..=0x7e => text.push(*byte),
            other => text.extend(format!("\\x{other:02x}").into_bytes()),
        }
    }
    text.push(b'"');
    text
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[track_caller]
    fn assert_splits_into(line: &str, words: &[&str]) {
        let actual = split_line(line.as_bytes()).unwrap();
        let actual: Vec<String> = actual.into_iter().map(|word| String::from_utf8(word).unwrap()).collect();
        assert_eq!(actual, words, "{line}");
    }

    #[test]
    fn parses_quotes_and_escapes() {
        assert_splits_into(r#"requirepass a"b c""#, &["requirepass", "ab c"]);
        assert_splits_into(r#"x "\x41\x4z\q" 'it\'s' ''"#, &["x", "Ax4zq", "it's", ""]);
        for refused in ["requirepass it's", r#"a "b"c"#, r#"a ""b"#, "\"", r#""\"#] {
            assert_eq!(split_line(refused.as_bytes()), Err(Unbalanced), "{refused}");
        }
    }

    #[test]
    fn open_syntax_allows_text_after_a_closing_quote() {
        let words = split_line_with_quote_syntax(br#"a "b"c 'd'"e"f "g" "#, QuoteSyntax::Open).unwrap();
        assert_eq!(words, [&b"a"[..], b"bc", b"def", b"g"]);
        assert_eq!(split_line_with_quote_syntax(b"a \"b", QuoteSyntax::Open), Err(Unbalanced));
    }

    proptest! {
        #[test]
        fn never_panics(line: Vec<u8>) {
            let _ = (split_line(&line), split_line_with_quote_syntax(&line, QuoteSyntax::Open));
        }

        #[test]
        fn a_quoted_value_parses_back_to_itself(value: Vec<u8>) {
            prop_assert_eq!(split_line(&double_quote_and_escape_word(&value)), Ok(vec![value]));
        }
    }
}
