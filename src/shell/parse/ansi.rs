//! Parses bash's ANSI-C quoting, `$'…'`.

use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::WordPart;

impl Parser<'_> {
    /// Parses `$'…'`, starting at the `$`, and appends the string to `parts`.
    pub(super) fn parse_ansi_c_string(&mut self, parts: &mut Vec<WordPart>) -> Result<()> {
        self.mark_current_line_bash_only();
        let line = self.reader.line_number();
        self.reader.skip_chars(2);
        let missing = || ShellSyntaxError::invalid_syntax(line, "`$'` without a second quote");
        let mut bytes = Vec::new();
        loop {
            match self.reader.next_char_keeping_line_continuations().ok_or_else(missing)? {
                '\'' => break,
                '\\' => {
                    let escaped = self.reader.next_char_keeping_line_continuations().ok_or_else(missing)?;
                    self.decode_ansi_c_escape(escaped, &mut bytes)?;
                }
                plain => push_utf8(&mut bytes, plain),
            }
        }
        // Bash truncates the string at a NUL byte.
        if let Some(end) = bytes.iter().position(|byte| *byte == 0) {
            bytes.truncate(end);
        }
        let text = String::from_utf8(bytes)
            .map_err(|_| self.unsupported_syntax_error("`$'…'` with bytes that are not UTF-8"))?;
        parts.push(WordPart::AnsiQuoted(text));
        Ok(())
    }

    /// Appends the bytes of the escape sequence that consists of a backslash and `escaped`.
    fn decode_ansi_c_escape(&mut self, escaped: char, bytes: &mut Vec<u8>) -> Result<()> {
        let byte = match escaped {
            'a' => 7,
            'b' => 8,
            'e' | 'E' => 27,
            'f' => 12,
            'n' => b'\n',
            'r' => b'\r',
            't' => b'\t',
            'v' => 11,
            '\\' | '\'' | '"' | '?' => {
                push_utf8(bytes, escaped);
                return Ok(());
            }
            '0'..='7' => self.parse_octal_escape(escaped),
            'x' => return self.parse_hex_escape(bytes),
            'u' => return self.parse_unicode_escape(4, escaped, bytes),
            'U' => return self.parse_unicode_escape(8, escaped, bytes),
            'c' => return Err(self.unsupported_syntax_error("`\\c` in `$'…'`")),
            _ => {
                bytes.push(b'\\');
                push_utf8(bytes, escaped);
                return Ok(());
            }
        };
        bytes.push(byte);
        Ok(())
    }

    /// Parses an escape of up to three octal digits, and returns the lowest eight bits of its value.
    fn parse_octal_escape(&mut self, first_digit: char) -> u8 {
        let more = self.take_digits(8, 2);
        let value = u32::from_str_radix(&format!("{first_digit}{more}"), 8).unwrap_or_default();
        value.to_le_bytes()[0]
    }

    fn parse_hex_escape(&mut self, bytes: &mut Vec<u8>) -> Result<()> {
        if self.reader.remaining_text().starts_with('{') {
            return Err(self.unsupported_syntax_error("`\\x{` in `$'…'`"));
        }
        let digits = self.take_digits(16, 2);
        match u8::from_str_radix(&digits, 16) {
            Ok(byte) => bytes.push(byte),
            Err(_) => bytes.extend(b"\\x"),
        }
        Ok(())
    }

    /// Parses the digits of a `\u` or `\U` escape. Bash encodes the character by the locale, so only ASCII is
    /// supported.
    fn parse_unicode_escape(&mut self, max_digits: usize, escape_letter: char, bytes: &mut Vec<u8>) -> Result<()> {
        let digits = self.take_digits(16, max_digits);
        if digits.is_empty() {
            bytes.push(b'\\');
            push_utf8(bytes, escape_letter);
            return Ok(());
        }
        match u32::from_str_radix(&digits, 16).ok().and_then(char::from_u32) {
            Some(character) if character.is_ascii() => {
                push_utf8(bytes, character);
                Ok(())
            }
            _ => Err(self.unsupported_syntax_error("`\\u` in `$'…'` for a character that depends on the locale")),
        }
    }

    /// Consumes and returns up to `max_digits` digits in base `radix`.
    fn take_digits(&mut self, radix: u32, max_digits: usize) -> String {
        let digits: String =
            self.reader.remaining_text().chars().take(max_digits).take_while(|next| next.is_digit(radix)).collect();
        self.reader.skip_bytes(digits.len());
        digits
    }
}

fn push_utf8(bytes: &mut Vec<u8>, character: char) {
    bytes.extend(character.encode_utf8(&mut [0; 4]).bytes());
}
