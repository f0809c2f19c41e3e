//! Decodes and encodes files in the encodings that kubectl reads: UTF-8, UTF-16 with a byte order mark, and UTF-8 with
//! stray bytes of a Western code page.

use std::fmt;
use std::sync::Arc;

use super::diagnostic::Diagnostic;
use super::span::{Position, Span};

/// The encoding of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encoding {
    Utf8,
    /// UTF-8 after a byte order mark.
    Utf8Bom,
    /// Little-endian UTF-16, which PowerShell's `>` writes.
    Utf16Le,
    Utf16Be,
    /// A file that is not UTF-8 and is read as Windows-1252, with one byte per character.
    Latin1,
    /// UTF-8 with invalid bytes, which are read as U+FFFD. Such a file can't be written back.
    Mixed,
}

/// The reason why the bytes of a file can't be decoded as text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("is UTF-32, which kubectl does not read; save it as UTF-8")]
    Utf32,
    #[error("is UTF-16 without a byte order mark, which kubectl does not read; save it as UTF-8")]
    Utf16WithoutMark,
    #[error("is UTF-16 that is cut off or damaged on line {0}; save it again as UTF-8")]
    BrokenUtf16(usize),
    #[error("is compressed; unpack it first")]
    Compressed,
    #[error("is binary, not UTF-8 or UTF-16 text")]
    Binary,
}

/// The characters of Windows-1252 from 0x80 to 0x9F. The five unused bytes map to private-use characters, because YAML
/// does not allow control characters.
const WINDOWS_1252_CHARACTERS: [char; 32] = [
    '€', '\u{F781}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{F78D}', 'Ž', '\u{F78F}', '\u{F790}',
    '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{F79D}', 'ž', 'Ÿ',
];

/// Decodes a file. A leading byte order mark is not part of the text.
pub(crate) fn decode_file(mut bytes: Vec<u8>) -> Result<(String, Encoding), DecodeError> {
    match bytes.as_slice() {
        [0xFF, 0xFE, 0, 0, ..] | [0, 0, 0xFE, 0xFF, ..] => Err(DecodeError::Utf32),
        [0xFF, 0xFE, rest @ ..] => Ok((decode_utf16(rest, u16::from_le_bytes)?, Encoding::Utf16Le)),
        [0xFE, 0xFF, rest @ ..] => Ok((decode_utf16(rest, u16::from_be_bytes)?, Encoding::Utf16Be)),
        [1..=0x7F, 0, 1..=0x7F, 0, ..] | [0, 1..=0x7F, 0, 1..=0x7F, ..] => Err(DecodeError::Utf16WithoutMark),
        [0x1F, 0x8B, ..] | [b'P', b'K', 3, 4, ..] => Err(DecodeError::Compressed),
        [0xEF, 0xBB, 0xBF, ..] => {
            bytes.drain(..3);
            match String::from_utf8(bytes) {
                Ok(text) => Ok((text, Encoding::Utf8Bom)),
                Err(error) => Ok((String::from_utf8_lossy(error.as_bytes()).into_owned(), Encoding::Mixed)),
            }
        }
        _ => match String::from_utf8(bytes) {
            Ok(text) => Ok((text, Encoding::Utf8)),
            Err(error) => decode_as_windows_1252_or_lossy_utf8(error.as_bytes()),
        },
    }
}

/// Encodes a text in the encoding that [`decode_file`] detected; `None` if the encoding can't represent the text.
pub(crate) fn encode_file(text: &str, encoding: Encoding) -> Option<Vec<u8>> {
    let units = std::iter::once(0xFEFF).chain(text.encode_utf16());
    match encoding {
        Encoding::Utf8 => Some(text.as_bytes().to_vec()),
        Encoding::Utf8Bom => Some(["\u{FEFF}", text].concat().into_bytes()),
        Encoding::Utf16Le => Some(units.flat_map(u16::to_le_bytes).collect()),
        Encoding::Utf16Be => Some(units.flat_map(u16::to_be_bytes).collect()),
        Encoding::Latin1 => text.chars().map(encode_windows_1252_character).collect(),
        Encoding::Mixed => None,
    }
}

/// Returns a warning for the first byte outside a comment that is not UTF-8, because kubectl silently replaces it;
/// `None` if there is no such byte.
pub(crate) fn warn_about_invalid_utf8_outside_comments(
    file: &str,
    text: &str,
    encoding: Encoding,
) -> Option<Diagnostic> {
    if !matches!(encoding, Encoding::Latin1 | Encoding::Mixed) {
        return None;
    }
    let mut start = Position::START;
    for line in text.split_inclusive('\n') {
        let code = if line.starts_with('#') { "" } else { line.split(" #").next().unwrap_or_default() };
        let invalid_offset =
            code.find(|letter: char| letter == '\u{FFFD}' || (encoding == Encoding::Latin1 && !letter.is_ascii()));
        if let Some(before) = invalid_offset.and_then(|at| code.get(..at)) {
            let note = Diagnostic::of_file(file, "this character is not UTF-8, so kubectl replaces it with U+FFFD");
            let span = Span::empty_at(start.advanced_past(before));
            return Some(note.with_help("save the file as UTF-8").with_location(&Arc::from(file), span));
        }
        start = start.advanced_past(line);
    }
    None
}

fn decode_utf16(bytes: &[u8], to_code_unit: fn([u8; 2]) -> u16) -> Result<String, DecodeError> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    for character in char::decode_utf16(pairs.iter().copied().map(to_code_unit)) {
        match character {
            Ok(character) => text.push(character),
            Err(_) => return Err(DecodeError::BrokenUtf16(text.split('\n').count())),
        }
    }
    if rest.is_empty() { Ok(text) } else { Err(DecodeError::BrokenUtf16(text.split('\n').count())) }
}

fn decode_as_windows_1252_or_lossy_utf8(bytes: &[u8]) -> Result<(String, Encoding), DecodeError> {
    if bytes.contains(&0) {
        return Err(DecodeError::Binary);
    }
    if bytes.utf8_chunks().all(|chunk| chunk.valid().is_ascii()) {
        return Ok((bytes.iter().copied().map(decode_windows_1252_byte).collect(), Encoding::Latin1));
    }
    Ok((String::from_utf8_lossy(bytes).into_owned(), Encoding::Mixed))
}

fn decode_windows_1252_byte(byte: u8) -> char {
    let special = byte.checked_sub(0x80).and_then(|index| WINDOWS_1252_CHARACTERS.get(usize::from(index)));
    special.copied().unwrap_or(char::from(byte))
}

fn encode_windows_1252_character(character: char) -> Option<u8> {
    match u8::try_from(character) {
        Ok(0x80..=0x9F) => None,
        Ok(byte) => Some(byte),
        Err(_) => (0x80..=0x9F).find(|byte| decode_windows_1252_byte(*byte) == character),
    }
}

impl fmt::Display for Encoding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Utf8 | Self::Utf8Bom => "UTF-8",
            Self::Utf16Le | Self::Utf16Be => "UTF-16",
            Self::Latin1 => "Latin-1",
            Self::Mixed => "UTF-8 with invalid bytes",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_every_encoding() {
        let text = "# Größe – 1 €\r\na: b\n";
        for encoding in [Encoding::Utf8, Encoding::Utf8Bom, Encoding::Utf16Le, Encoding::Utf16Be, Encoding::Latin1] {
            let bytes = encode_file(text, encoding).unwrap();
            assert_eq!(decode_file(bytes), Ok((text.to_owned(), encoding)));
        }
        let all: Vec<u8> = (1..=255).flat_map(|byte| [byte, b' ']).collect();
        let (text, encoding) = decode_file(all.clone()).unwrap();
        assert_eq!(encode_file(&text, encoding), Some(all));
        assert_eq!(encode_file("→", Encoding::Latin1), None);
    }

    #[test]
    fn invalid_bytes_beside_utf8_are_replaced_and_never_written_back() {
        assert_eq!(decode_file(b"\xC3\xA9 \xE9".to_vec()), Ok(("é \u{FFFD}".to_owned(), Encoding::Mixed)));
        assert_eq!(encode_file("a", Encoding::Mixed), None);
    }

    #[test]
    fn reports_unsupported_encodings() {
        assert_eq!(decode_file(b"a\0:\0".to_vec()), Err(DecodeError::Utf16WithoutMark));
        assert_eq!(decode_file(b"\xFF\xFE\0\0a\0\0\0".to_vec()), Err(DecodeError::Utf32));
        assert_eq!(decode_file(b"\xFF\xFEa\0\n\0b".to_vec()), Err(DecodeError::BrokenUtf16(2)));
        assert_eq!(decode_file(b"\x89PNG\0".to_vec()), Err(DecodeError::Binary));
    }
}
