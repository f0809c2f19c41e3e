//! The output formats text and JSON, and the traits through which a report is written in them.

use std::io::{self, Write};

use clap::ValueEnum;
use serde::Serialize;
use serde_json::Value;

use super::log_safe::{Escape, LogSafe};
use super::page::Page;
use crate::kubernetes::is_control_or_line_break_or_bidi_char;

/// How a report is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// For people.
    Text,
    /// For programs.
    Json,
}

/// A report that can be written as text for people.
pub(crate) trait ToText {
    /// Writes the report to `page`.
    ///
    /// # Errors
    /// Fails if writing to `page` fails.
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()>;
}

/// A report that can be converted to JSON. The JSON formats are stable, and have schemas in `docs/schemas/`.
pub(crate) trait ToJson {
    /// Returns the report as JSON.
    fn to_json(&self) -> Value;
}

/// Writes a report in a format.
///
/// # Errors
/// Fails if writing to `page` fails.
pub(crate) fn write<R: ToText + ToJson + ?Sized>(format: Format, report: &R, page: &mut Page<'_>) -> io::Result<()> {
    match format {
        Format::Text => report.write_text(page),
        Format::Json => write_terminal_safe_json(page.out, &report.to_json()),
    }
}

/// Writes `value` as JSON, and escapes every character that a terminal or a CI runner could take for a command.
pub(crate) fn write_terminal_safe_json(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut JsonEscapingWriter { out: &mut LogSafe::new(&mut *out, Escape::Json) }, value)?;
    writeln!(out)
}

/// A writer that escapes the unprintable characters in JSON. They occur only in strings, and `serde_json` has already
/// escaped all ASCII control characters except DEL.
struct JsonEscapingWriter<'a> {
    out: &'a mut dyn Write,
}

impl Write for JsonEscapingWriter<'_> {
    /// Expects `bytes` to consist of whole UTF-8 characters, which is how `serde_json` writes them.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.iter().all(|byte| *byte < 0x7f) {
            return self.out.write(bytes);
        }
        for letter in str::from_utf8(bytes).map_err(io::Error::other)?.chars() {
            if letter >= '\u{7f}' && is_control_or_line_break_or_bidi_char(letter) {
                write!(self.out, "\\u{:04x}", u32::from(letter))?;
            } else {
                write!(self.out, "{letter}")?;
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
