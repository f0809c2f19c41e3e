//! Prints to standard output, with colours and wrapping only on a terminal. A closed pipe is not an error.

use std::io::{self, BufWriter, ErrorKind, IsTerminal as _, Write};

use anstream::AutoStream;
use serde::Serialize;

use super::failure::CliError;
use crate::report::{self, Format, Page, ToJson, ToText};

/// Prints a report to standard output in a format. `NO_COLOR` and pipes get no colours.
pub(crate) fn print_report<R: ToText + ToJson + ?Sized>(format: Format, report: &R) -> Result<(), CliError> {
    print_to_stdout(|page| report::write(format, report, page))
}

/// Prints a report that has only a human-readable format.
pub(crate) fn print_text(report: &impl ToText) -> Result<(), CliError> {
    print_to_stdout(|page| report.write_text(page))
}

/// Prints bytes that are not a report, such as a script.
pub(crate) fn print_bytes(bytes: &[u8]) -> Result<(), CliError> {
    let mut out = io::stdout().lock();
    ignore_broken_pipe(out.write_all(bytes).and_then(|()| out.flush()))
}

/// Writes one YAML document with its separator to standard output.
pub(crate) fn print_yaml_document(document: &impl Serialize) -> Result<(), CliError> {
    print_bytes(format!("---\n{}", format_yaml(document)?).as_bytes())
}

/// Serializes `document` as YAML that ends in one newline.
fn format_yaml(document: &impl Serialize) -> Result<String, CliError> {
    let text = serde_saphyr::to_string(document).map_err(|error| CliError::Run(error.to_string()))?;
    Ok(format!("{}\n", text.trim_end()))
}

/// Calls `write` with a `Page` on standard output. Colours are stripped under `NO_COLOR` and for pipes.
pub(crate) fn print_to_stdout(write: impl FnOnce(&mut Page<'_>) -> io::Result<()>) -> Result<(), CliError> {
    let width = io::stdout().is_terminal().then(textwrap::termwidth);
    // `AutoStream` strips colours with many small writes, so it gets a large buffer in front of the line-buffered
    // stdout.
    let (colours, buffered) = (AutoStream::choice(&io::stdout()), BufWriter::with_capacity(64 << 10, io::stdout()));
    let mut out = BufWriter::new(AutoStream::new(Box::new(buffered) as Box<dyn Write>, colours));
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
