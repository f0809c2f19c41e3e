//! Wraps text for the output of `plimsoll try`.

use std::io;

use anstyle::Style;

use crate::kubernetes::to_printable_line;
use crate::report::page::Page;

/// The maximum page width, also used when the output is not a terminal.
const WIDEST: usize = 100;
/// The minimum page width. Wrapping to fewer columns does not make the text more readable.
const NARROWEST: usize = 60;
/// Returns the width to which `plimsoll try` wraps its text: the terminal's width, within `NARROWEST` and `WIDEST`.
pub(super) fn page_width(page: &Page<'_>) -> usize {
    page.width.map_or(WIDEST, |width| width.clamp(NARROWEST, WIDEST))
}

/// Writes `text` as wrapped, indented lines, all in `style`.
pub(super) fn write_wrapped(page: &mut Page<'_>, indent: usize, style: Style, text: &str) -> io::Result<()> {
    for line in wrap_lines(text, indent, page_width(page)) {
        let words = line.trim_start();
        let blank = line.len() - words.len();
        writeln!(page.out, "{:blank$}{style}{words}{style:#}", "")?;
    }
    Ok(())
}

/// Wraps `text` into lines. If `indent` is not zero, the lines after the first are indented by two more columns.
pub(super) fn wrap_lines(text: &str, indent: usize, width: usize) -> Vec<String> {
    let text = to_printable_line(text);
    let words: Vec<&str> = text.split_whitespace().collect();
    let (first, further) = (" ".repeat(indent), " ".repeat(if indent == 0 { 0 } else { indent + 2 }));
    let options = textwrap::Options::new(width).initial_indent(&first).subsequent_indent(&further);
    let options = options.break_words(false).word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::wrap(&words.join(" "), options).into_iter().map(std::borrow::Cow::into_owned).collect()
}
