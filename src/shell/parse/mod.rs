//! Parses shell scripts: POSIX `sh`, and the features of bash that start scripts use.
//!
//! A shell parses a script line by line, and exits at the first line with a syntax error after it has run the earlier
//! lines. So a script is never rejected as a whole: the commands before the error are returned together with the error.
//!
//! Syntax that only bash accepts, or that bash parses differently from dash and busybox's ash, is parsed as in bash,
//! and the first such line is recorded. An error is *certain* if a shell is known to reject the text. It is not certain
//! if only this parser lacks support (`coproc`, `select`, a function name with an expansion, more than 64 nested
//! constructs …).
//!
//! Sources: POSIX.1-2017, Shell Command Language, and the behaviour of bash 5.2, dash 0.5.12 and busybox 1.35, with
//! which the tests compare this parser.

mod ansi;
mod arithmetic;
mod array;
mod case;
mod compound;
mod condition;
mod dollar;
mod function;
mod here;
mod list;
mod loops;
mod name;
mod parameter;
mod parts;
mod quotes;
mod reader;
mod redirect;
mod simple;
#[cfg(test)]
mod tests;
mod word;

use super::dialect::Dialect;
use super::syntax::{List, Word};
use reader::Reader;
use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;

/// The length in bytes of the longest script that is parsed.
const MAX_TEXT: usize = 256 * 1024;
/// The nesting limit for commands, substitutions, quotes, parameters and the words in them.
const MAX_DEPTH: usize = 64;
/// The limit on bytes that are parsed more than once: here-documents, backquotes, and parentheses that could be
/// arithmetic.
const MAX_REREAD: usize = 4 * MAX_TEXT;
/// The estimated bytes that a command, a word and a nested construct take in the syntax tree, without their characters.
const COMMAND: usize = 320;
const WORD: usize = 96;
const CONSTRUCT: usize = 256;

/// The syntax tree of a script, up to the first syntax error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Parsed {
    /// The commands of all lines before the first syntax error.
    pub(crate) list: List,
    /// The first line that bash, dash and busybox's ash do not all parse alike.
    pub(crate) bash_only: Option<u32>,
    /// The error at which parsing stopped; `None` if the whole script was parsed.
    pub(crate) broken: Option<SyntaxError>,
    /// The estimated memory of the syntax tree, in bytes.
    pub(crate) size: usize,
}

/// The reason why a script can't be parsed from some line on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SyntaxError {
    /// The line number, from 1.
    pub(crate) line: u32,
    /// The description of the error, without the line number.
    pub(crate) message: String,
    /// True if a real shell is known to reject the line too, and so exits there. If false, a shell may accept the line.
    pub(crate) is_certain: bool,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "line {}: {}", self.line, self.message)
    }
}

type Result<T> = std::result::Result<T, SyntaxError>;

/// Parses a script, and stops with an error once the syntax tree exceeds `max_tree_bytes`. The commands before an error
/// are always returned. The time is linear in the length of the script.
pub(crate) fn parse_within(max_tree_bytes: usize, script: &str, dialect: Dialect) -> Parsed {
    let mut parsed = Parsed { list: List::new(), bash_only: None, broken: None, size: script.len() };
    if script.len() > MAX_TEXT {
        parsed.broken = Some(SyntaxError::unread(1, format!("longer than {} KiB", MAX_TEXT / 1024)));
        return parsed;
    }
    let mut parser = Parser::new(script, 1, dialect, 0);
    parser.room = max_tree_bytes;
    parser.size = script.len();
    parsed.broken = loop {
        match parser.line_of_commands() {
            Ok(Some(line)) => parsed.list.extend(line),
            Ok(None) => break None,
            Err(error) => break Some(error),
        }
    };
    parsed.bash_only = parser.bash_only;
    parsed.size = parser.size;
    if let (Dialect::Posix, Some(_), Some(broken)) = (dialect, parsed.bash_only, &mut parsed.broken) {
        broken.is_certain = false;
    }
    parsed
}

/// Returns the byte range, up to the end of the last word, of each simple command whose words `is_wanted` accepts.
/// Commands in substitutions and here-documents are omitted. Returns `None` if the script can't be parsed to its end.
pub(crate) fn find_commands(
    script: &str,
    dialect: Dialect,
    is_wanted: fn(&[Word]) -> bool,
) -> Option<Vec<Range<usize>>> {
    let mut parser = Parser::new(script, 1, dialect, 0);
    parser.is_wanted = Some(is_wanted);
    while parser.line_of_commands().ok()?.is_some() {}
    let mut ranges = parser.wanted;
    // Parentheses that could be arithmetic are parsed twice, so a command may have been recorded twice.
    ranges.sort_by_key(|command| command.start);
    ranges.dedup();
    Some(ranges)
}

/// Parses a script without a memory limit.
#[cfg(test)]
fn parse(script: &str, dialect: Dialect) -> Parsed {
    parse_within(usize::MAX, script, dialect)
}

impl SyntaxError {
    /// Creates an error for syntax that a real shell is known to reject.
    fn wrong(line: u32, message: impl Into<String>) -> Self {
        Self { line, message: message.into(), is_certain: true }
    }

    /// Creates an error for syntax that this parser does not support, but that a real shell may accept.
    fn unread(line: u32, message: impl Into<String>) -> Self {
        Self { line, message: message.into(), is_certain: false }
    }
}

/// The parser's position and state.
struct Parser<'a> {
    reader: Reader<'a>,
    dialect: Dialect,
    /// The number of nested constructs that are open.
    depth: usize,
    bash_only: Option<u32>,
    /// The here-documents whose bodies begin after the next line break.
    pending: Vec<here::Pending>,
    /// The parsed bodies of here-documents, in order, until they are attached to their commands.
    here_texts: VecDeque<Word>,
    /// The number of bytes that were parsed more than once.
    reread: usize,
    /// The estimated memory of the syntax tree so far, in bytes.
    size: usize,
    room: usize,
    /// True if an earlier line has `shopt -s extglob`.
    has_extended_patterns: bool,
    is_in_substitution: bool,
    /// True in an array inside `$(…)`, where bash 5.2 loses backslashes because it serializes the array again
    /// incorrectly.
    loses_backslashes: bool,
    /// The predicate that selects the commands for [`find_command_ranges`].
    is_wanted: Option<fn(&[Word]) -> bool>,
    wanted: Vec<Range<usize>>,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str, first_line: u32, dialect: Dialect, depth: usize) -> Self {
        Self {
            reader: Reader::new(text, first_line),
            dialect,
            depth,
            bash_only: None,
            pending: Vec::new(),
            here_texts: VecDeque::new(),
            reread: 0,
            size: 0,
            room: usize::MAX,
            has_extended_patterns: false,
            is_in_substitution: false,
            loses_backslashes: false,
            is_wanted: None,
            wanted: Vec::new(),
        }
    }

    /// Parses an embedded text, such as the body of a here-document, with a new parser. Errors in the text are not
    /// certain to end the script: bash parses the text only when it runs the command, and continues after an error.
    fn read_apart<T>(
        &mut self,
        text: &str,
        first_line: u32,
        parse_inner: impl FnOnce(&mut Parser<'_>) -> Result<T>,
    ) -> Result<T> {
        self.reread(text.len())?;
        let mut inner_parser = Parser::new(text, first_line, self.dialect, self.depth);
        inner_parser.has_extended_patterns = self.has_extended_patterns;
        (inner_parser.reread, inner_parser.size, inner_parser.room) = (self.reread, self.size, self.room);
        let result = inner_parser.nested(parse_inner);
        (self.reread, self.size) = (inner_parser.reread, inner_parser.size);
        if let Some(line) = inner_parser.bash_only {
            self.mark_bash_only(line);
        }
        result.map_err(|error| SyntaxError { is_certain: false, ..error })
    }

    /// Counts bytes that are parsed again, and fails above the limit. Without a limit, nested texts could take
    /// unbounded time.
    fn reread(&mut self, bytes: usize) -> Result<()> {
        self.reread += bytes;
        if self.reread > MAX_REREAD {
            return Err(self.unread("holds too many texts inside texts"));
        }
        Ok(())
    }

    /// Runs `parse_inner` one nesting level deeper. Fails if the depth limit or the memory limit is exceeded.
    fn nested<T>(&mut self, parse_inner: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth >= MAX_DEPTH {
            return Err(self.unread(format!("nested deeper than {MAX_DEPTH}")));
        }
        self.grow(CONSTRUCT)?;
        self.depth += 1;
        let result = parse_inner(self);
        self.depth -= 1;
        result
    }

    /// Adds `bytes` to the estimated memory of the syntax tree, and fails above the limit.
    fn grow(&mut self, bytes: usize) -> Result<()> {
        self.size += bytes;
        if self.size > self.room { Err(self.unread("longer than what is read")) } else { Ok(()) }
    }

    /// Records that bash, dash and busybox do not all parse the current line alike.
    fn bash_only(&mut self) {
        let line = self.reader.line();
        self.mark_bash_only(line);
    }

    fn mark_bash_only(&mut self, line: u32) {
        self.bash_only = Some(self.bash_only.map_or(line, |first| first.min(line)));
    }

    /// Records a construct on which the shells differ, and for which this parser does not implement bash's behaviour.
    /// Returns an error if the script is run by bash.
    fn differs(&mut self, message: &str) -> Result<()> {
        self.bash_only();
        match self.dialect {
            Dialect::Posix => Ok(()),
            Dialect::Bash => Err(self.unread(message)),
        }
    }

    /// Returns an error at the current line for syntax that a real shell rejects.
    fn wrong(&self, message: impl Into<String>) -> SyntaxError {
        SyntaxError::wrong(self.reader.line(), message)
    }

    /// Returns an error at the current line for syntax that this parser does not support.
    fn unread(&self, message: impl Into<String>) -> SyntaxError {
        SyntaxError::unread(self.reader.line(), message)
    }
}
