//! The formats that a report can be written in. A report is data; each format is a function of it.

use std::io::{self, Write};

use clap::ValueEnum;
use serde::Serialize;
use serde_json::Value;

use super::page::Page;
use crate::kubernetes::is_unprintable;

/// How a report is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// For people.
    Text,
    /// For programs.
    Json,
}

/// A report for people.
pub trait ToText {
    /// Writes it.
    ///
    /// # Errors
    /// When the page can't be written to.
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()>;
}

/// A report for programs. The shapes are contracts, with schemas in `docs/schemas/`.
pub trait ToJson {
    /// Its JSON.
    fn to_json(&self) -> Value;
}

/// Writes a report in a format.
///
/// # Errors
/// When the page can't be written to.
pub fn write<R: ToText + ToJson + ?Sized>(format: Format, report: &R, page: &mut Page<'_>) -> io::Result<()> {
    match format {
        Format::Text => report.write_text(page),
        Format::Json => write_json(page.out, &report.to_json()),
    }
}

/// Writes JSON in which every character that could do something to a terminal is escaped.
pub(super) fn write_json(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut Escaping { out }, value)?;
    writeln!(out)
}

/// Escapes JSON output. Such characters occur only in strings, and all ASCII ones but one are already escaped.
struct Escaping<'a> {
    out: &'a mut dyn Write,
}

impl Write for Escaping<'_> {
    /// Takes whole characters, as `serde_json` writes them.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.iter().all(|byte| *byte < 0x7f) {
            return self.out.write(bytes);
        }
        for letter in str::from_utf8(bytes).map_err(io::Error::other)?.chars() {
            if letter >= '\u{7f}' && is_unprintable(letter) {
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
