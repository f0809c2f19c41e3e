//! Keeps a CI runner from taking printed text for a command.
//!
//! GitHub's runner obeys a line that starts with `::`, also after white space, and `##[` anywhere in a line. Azure
//! Pipelines obeys `##vso[` anywhere, and `TeamCity` `##teamcity[`.

use std::io::{self, Write};

/// How the last character of `::` or `##…[` is written instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Escape {
    /// After a backslash.
    Text,
    /// As an escape of JSON, so that the data stays the same.
    Json,
    /// As a character reference of XML and HTML, so that the data stays the same.
    Markup,
    /// As in text, but `::` stays: each line is a workflow command of Plimsoll's own.
    Github,
}

/// A writer that breaks up the commands of CI runners.
pub(crate) struct LogSafe<W> {
    out: W,
    escape: Escape,
    seen: Seen,
}

/// The start of a command that the line ends in so far.
#[derive(Clone, Copy)]
enum Seen {
    LineStart,
    Colon,
    Hash,
    Hashes,
    HashesAndWord,
    Nothing,
}

impl<W: Write> LogSafe<W> {
    pub(crate) fn new(out: W, escape: Escape) -> Self {
        Self { out, escape, seen: Seen::LineStart }
    }

    /// Takes the next byte, and returns true if it completes a command.
    fn completes_command(&mut self, byte: u8) -> bool {
        let (seen, is_complete) = match (self.seen, byte) {
            (_, b'\n' | b'\r') => (Seen::LineStart, false),
            (Seen::LineStart, b':') => (Seen::Colon, false),
            (Seen::Colon, b':') => (Seen::Nothing, self.escape != Escape::Github),
            (Seen::Hash | Seen::Hashes, b'#') => (Seen::Hashes, false),
            (_, b'#') => (Seen::Hash, false),
            (Seen::Hashes | Seen::HashesAndWord, b'[') => (Seen::Nothing, true),
            (Seen::Hashes | Seen::HashesAndWord, b'a'..=b'z' | b'A'..=b'Z') => (Seen::HashesAndWord, false),
            // A runner may skip any white space, control code or invisible character.
            (Seen::LineStart, b' ') | (_, ..b' ' | 0x7f..) => (self.seen, false),
            _ => (Seen::Nothing, false),
        };
        self.seen = seen;
        is_complete
    }
}

impl<W: Write> Write for LogSafe<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut start = 0;
        for (at, byte) in bytes.iter().enumerate() {
            if self.completes_command(*byte) {
                self.out.write_all(&bytes[start..at])?;
                match self.escape {
                    Escape::Text | Escape::Github => self.out.write_all(&[b'\\', *byte])?,
                    Escape::Json => write!(self.out, "\\u{byte:04x}")?,
                    Escape::Markup => write!(self.out, "&#{byte};")?,
                }
                start = at + 1;
            }
        }
        self.out.write_all(&bytes[start..])?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Returns true if a CI runner could take a part of `text` for a command.
pub(crate) fn holds_ci_command(text: &str) -> bool {
    let mut log = LogSafe::new(io::sink(), Escape::Text);
    text.bytes().any(|byte| log.completes_command(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write_bytewise(text: &str, escape: Escape) -> String {
        let mut log = LogSafe::new(Vec::new(), escape);
        for byte in text.bytes() {
            log.write_all(&[byte]).unwrap();
        }
        String::from_utf8(log.out).unwrap()
    }

    #[test]
    fn breaks_up_commands() {
        for (text, written) in [
            ("::error::a", ":\\:error::a"),
            ("a\n \t::error::b\r\u{a0}\u{200b}::c", "a\n \t:\\:error::b\r\u{a0}\u{200b}:\\:c"),
            ("a ###[error]b ##vso[task.complete]", "a ###\\[error]b ##vso\\[task.complete]"),
        ] {
            assert_eq!(write_bytewise(text, Escape::Text), written);
            assert!(holds_ci_command(text) && !holds_ci_command(written));
        }
        assert!(!holds_ci_command("bind ::1\n## [a](b)\n#[a]\n: :"));
    }

    #[test]
    fn keeps_data_and_own_commands() {
        assert_eq!(write_bytewise("\"##vso[a]\"", Escape::Json), "\"##vso\\u005ba]\"");
        assert_eq!(write_bytewise("::a ##[b]", Escape::Markup), ":&#58;a ##&#91;b]");
        assert_eq!(write_bytewise("::error::##[b]", Escape::Github), "::error::##\\[b]");
    }
}
