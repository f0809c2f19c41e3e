//! Prints to standard output, with colours and wrapping only on a terminal. A closed pipe is not an error.
//!
//! All text, also on standard error, passes through [`LogSafe`], so that a CI runner finds no command in it.

use std::io::{self, BufWriter, ErrorKind, IsTerminal as _, Write};

use anstream::AutoStream;
use serde::Serialize;

use super::failure::CliError;
use crate::report::{self, Escape, Format, LogSafe, Page, ToJson, ToText, holds_ci_command};

/// Prints a report to standard output in a format. `NO_COLOR` and pipes get no colours.
pub(crate) fn print_report<R: ToText + ToJson + ?Sized>(format: Format, report: &R) -> Result<(), CliError> {
    print_to_stdout(|page| report::write(format, report, page))
}

/// Prints a report that has only a human-readable format.
pub(crate) fn print_text(report: &impl ToText) -> Result<(), CliError> {
    print_to_stdout(|page| report.write_text(page))
}

/// Prints text that is not a report.
pub(crate) fn print_bytes(bytes: &[u8]) -> Result<(), CliError> {
    print_escaped(Escape::Text, |page| page.out.write_all(bytes))
}

/// Prints bytes exactly as they are, because another program needs them so.
pub(crate) fn print_data(bytes: &[u8]) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    ignore_broken_pipe(out.write_all(bytes).and_then(|()| out.flush()))
}

/// Prints a value as JSON.
pub(crate) fn print_json(value: &impl Serialize) -> Result<(), CliError> {
    print_to_stdout(|page| report::write_terminal_safe_json(page.out, value))
}

/// Writes one YAML document with its separator to standard output.
pub(crate) fn print_yaml_document(document: &impl Serialize) -> Result<(), CliError> {
    let text = format_yaml(document)?;
    if holds_ci_command(&text) {
        // JSON is YAML too, and can escape any character without changing the data.
        return print_bytes(b"---\n").and_then(|()| print_json(document));
    }
    print_data(format!("---\n{text}").as_bytes())
}

/// Returns standard error.
pub(crate) fn stderr() -> LogSafe<io::Stderr> {
    LogSafe::new(io::stderr(), Escape::Text)
}

/// Returns standard error for text with colours, which are stripped as on standard output.
pub(crate) fn styled_stderr() -> AutoStream<Box<dyn Write>> {
    AutoStream::new(Box::new(stderr()) as Box<dyn Write>, AutoStream::choice(&io::stderr()))
}

/// Serializes `document` as YAML that ends in one newline.
fn format_yaml(document: &impl Serialize) -> Result<String, CliError> {
    let text = serde_saphyr::to_string(document).map_err(|error| CliError::Run(error.to_string()))?;
    Ok(format!("{}\n", text.trim_end()))
}

/// Calls `write` with a `Page` on standard output. Colours are stripped under `NO_COLOR` and for pipes.
pub(crate) fn print_to_stdout(write: impl FnOnce(&mut Page<'_>) -> io::Result<()>) -> Result<(), CliError> {
    print_escaped(Escape::Text, write)
}

/// Like [`print_to_stdout`], for a format that needs another escape.
pub(crate) fn print_escaped(
    escape: Escape,
    write: impl FnOnce(&mut Page<'_>) -> io::Result<()>,
) -> Result<(), CliError> {
    let width = io::stdout().is_terminal().then(textwrap::termwidth);
    // `AutoStream` strips colours with many small writes, so it gets a large buffer in front of the line-buffered
    // stdout.
    let (colours, buffered) = (AutoStream::choice(&io::stdout()), BufWriter::with_capacity(64 << 10, io::stdout()));
    let mut out = BufWriter::new(AutoStream::new(Box::new(LogSafe::new(buffered, escape)) as Box<dyn Write>, colours));
    let written = write(&mut Page::new(&mut out, width));
    ignore_broken_pipe(written.and_then(|()| out.flush()))
}

/// Converts a write error into a command error, but ignores a broken pipe, so that `plimsoll check | head` does not
/// fail.
fn ignore_broken_pipe(result: io::Result<()>) -> Result<(), CliError> {
    match result {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(CliError::Run(format!("can't print: {error}"))),
        _ => Ok(()),
    }
}
