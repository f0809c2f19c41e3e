//! Decodes files as kubectl does: as UTF-8, unless a byte order mark says UTF-16, with U+FFFD for invalid bytes.

use std::borrow::Cow;
use std::sync::Arc;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use super::diagnostic::Diagnostic;
use super::span::{Position, Span};

/// The text of a file, and what is needed to write it back.
pub(crate) struct DecodedFile<'a> {
    /// The text, without a leading byte order mark.
    pub(crate) text: Cow<'a, str>,
    encoding: &'static Encoding,
    has_mark: bool,
    has_invalid_bytes: bool,
}

/// The error for a file that is binary, damaged, or in an encoding that kubectl does not read.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not UTF-8 text on line {line}, nor intact UTF-16 with a byte order mark; unpack it, or save it as UTF-8")]
pub(crate) struct NotText {
    line: usize,
}

/// The error for a file whose text can't be written back.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} has bytes that are not {encoding}, which an edit would lose; save the file as UTF-8")]
pub(crate) struct InvalidBytes {
    line: usize,
    encoding: &'static str,
}

pub(crate) fn decode_file(bytes: &[u8]) -> DecodedFile<'_> {
    let (text, encoding, has_invalid_bytes) = UTF_8.decode(bytes);
    DecodedFile { text, encoding, has_mark: Encoding::for_bom(bytes).is_some(), has_invalid_bytes }
}

impl DecodedFile<'_> {
    /// Fails if the text may hide what the file holds: it has a NUL, which neither YAML nor JSON allows, or is damaged
    /// UTF-16, in which one lost byte garbles all that follows.
    pub(crate) fn require_text(&self) -> Result<(), NotText> {
        if self.text.contains('\0') {
            Err(NotText { line: self.line_of_first('\0') })
        } else if self.has_invalid_bytes && self.encoding != UTF_8 {
            Err(NotText { line: self.line_of_first(char::REPLACEMENT_CHARACTER) })
        } else {
            Ok(())
        }
    }

    /// Fails if the text has lost bytes of the file.
    pub(crate) fn require_lossless(&self) -> Result<(), InvalidBytes> {
        if self.has_invalid_bytes {
            let line = self.line_of_first(char::REPLACEMENT_CHARACTER);
            return Err(InvalidBytes { line, encoding: self.encoding.name() });
        }
        Ok(())
    }

    /// Encodes an edited text as the file was encoded, with its byte order mark.
    pub(crate) fn encode(&self, edited: &str) -> Result<Vec<u8>, InvalidBytes> {
        self.require_lossless()?;
        let text = [if self.has_mark { "\u{FEFF}" } else { "" }, edited].concat();
        // `encoding_rs` has no encoder for UTF-16.
        if self.encoding == UTF_16LE {
            Ok(text.encode_utf16().flat_map(u16::to_le_bytes).collect())
        } else if self.encoding == UTF_16BE {
            Ok(text.encode_utf16().flat_map(u16::to_be_bytes).collect())
        } else {
            Ok(text.into_bytes())
        }
    }

    /// Returns a warning for the first invalid byte outside a comment, because kubectl silently replaces it.
    pub(crate) fn warn_about_invalid_bytes_outside_comments(&self, file: &str) -> Option<Diagnostic> {
        if !self.has_invalid_bytes {
            return None;
        }
        let mut start = Position::START;
        for line in self.text.split_inclusive('\n') {
            let code = if line.starts_with('#') { "" } else { line.split(" #").next().unwrap_or_default() };
            if let Some((before, _)) = code.split_once(char::REPLACEMENT_CHARACTER) {
                let encoding = self.encoding.name();
                let message = format!("this character is not {encoding}, so kubectl replaces it with U+FFFD");
                let note = Diagnostic::of_file(file, message).with_help("save the file as UTF-8");
                return Some(note.with_location(&Arc::from(file), Span::empty_at(start.advanced_past(before))));
            }
            start = start.advanced_past(line);
        }
        None
    }

    fn line_of_first(&self, character: char) -> usize {
        self.text.split(character).next().unwrap_or_default().split('\n').count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_back_each_encoding_with_its_mark() {
        let text = "# Größe \u{FFFD} \u{1F600}\r\na: b\n";
        let marked = format!("\u{FEFF}{text}");
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [text.as_bytes(), marked.as_bytes(), little.as_slice(), big.as_slice()] {
            let decoded = decode_file(bytes);
            assert_eq!(decoded.text, text);
            assert_eq!(decoded.require_text(), Ok(()));
            assert_eq!(decoded.encode(text).unwrap(), bytes);
        }
    }

    #[test]
    fn invalid_bytes_are_replaced_and_never_written_back() {
        let decoded = decode_file(b"\xC3\xA9\n\xE9");
        assert_eq!(decoded.text, "é\n\u{FFFD}");
        assert_eq!(decoded.require_text(), Ok(()));
        assert_eq!(decoded.encode("a"), Err(InvalidBytes { line: 2, encoding: "UTF-8" }));
        assert_eq!(decode_file(b"\xFF\xFE\0\xD8").encode("a"), Err(InvalidBytes { line: 1, encoding: "UTF-16LE" }));
    }

    #[test]
    fn other_encodings_and_binary_files_are_not_text() {
        assert_eq!(decode_file(b"a\0:\0").require_text(), Err(NotText { line: 1 }));
        assert_eq!(decode_file(b"\xFF\xFE\0\0a\0\0\0").require_text(), Err(NotText { line: 1 }));
        assert_eq!(decode_file(b"\xFF\xFEa\0\n\0b").require_text(), Err(NotText { line: 2 }));
        assert_eq!(decode_file(b"\x89PNG\r\n\0").require_text(), Err(NotText { line: 2 }));
    }
}
