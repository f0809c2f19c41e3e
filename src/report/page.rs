//! The destination of a text report: an output stream and the width of its terminal.

use std::io::{self, Write};

use anstyle::Style;

use crate::kubernetes::to_printable_line;

pub(crate) const BOLD: Style = Style::new().bold();
pub(crate) const DIM: Style = Style::new().dimmed();

/// Text is wrapped at this width at most, because longer lines are hard to read even in a wide terminal.
const MAX_WRAP_COLUMNS: usize = 110;
/// Text is never wrapped narrower than this, because that would not make it more readable.
const MIN_WRAP_COLUMNS: usize = 40;

/// An output stream and the width at which text is wrapped.
pub(crate) struct Page<'a> {
    pub(crate) out: &'a mut dyn Write,
    /// The width of the terminal in columns; `None` without a terminal, in which case no line is wrapped.
    pub(crate) width: Option<usize>,
}

impl<'a> Page<'a> {
    /// Creates a page that wraps text at `width` columns, or never if `width` is `None`.
    pub(crate) fn new(out: &'a mut dyn Write, width: Option<usize>) -> Self {
        Self { out, width }
    }

    /// Returns true if `line`, which may contain ANSI styles, is not wider than the terminal.
    pub(crate) fn fits_terminal_width(&self, line: &str) -> bool {
        self.width.is_none_or(|width| textwrap::core::display_width(line) <= width)
    }

    /// Writes `text` indented by `indent` spaces, and wraps it at the width of the terminal.
    pub(crate) fn write_wrapped(&mut self, text: &str, indent: usize) -> io::Result<()> {
        let indentation = " ".repeat(indent);
        let text = to_printable_line(text);
        match self.width {
            Some(width) => writeln!(self.out, "{}", wrap_with_indent(&text, width, &indentation)),
            None => writeln!(self.out, "{indentation}{text}"),
        }
    }
}

/// Wraps `text` into lines that all begin with `indentation`.
pub(crate) fn wrap_with_indent(text: &str, width: usize, indentation: &str) -> String {
    let options = textwrap::Options::new(width.clamp(MIN_WRAP_COLUMNS, MAX_WRAP_COLUMNS))
        .initial_indent(indentation)
        .subsequent_indent(indentation);
    let options = options.break_words(false).word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(text, options)
}

/// Formats a count with its noun in the singular or plural, such as `1 finding` or `2 findings`.
pub(crate) fn format_count_with_noun(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
