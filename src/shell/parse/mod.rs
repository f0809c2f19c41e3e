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
use super::syntax::{CommandList, ShellWord};
use reader::ScriptCursor;
use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;

/// The length in bytes of the longest script that is parsed.
const MAX_SCRIPT_BYTES: usize = 256 * 1024;
/// The nesting limit for commands, substitutions, quotes, parameters and the words in them.
const MAX_DEPTH: usize = 64;
/// The limit on bytes that are parsed more than once: here-documents, backquotes, and parentheses that could be
/// arithmetic.
const MAX_REREAD_BYTES: usize = 4 * MAX_SCRIPT_BYTES;
/// The estimated bytes that a command, a word and a nested construct take in the syntax tree, without their characters.
const COMMAND_NODE_BYTES: usize = 320;
const WORD_NODE_BYTES: usize = 96;
const NESTED_NODE_BYTES: usize = 256;

/// The syntax tree of a script, up to the first syntax error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ParsedScript {
    /// The commands of all lines before the first syntax error.
    pub(crate) list: CommandList,
    /// The first line that bash, dash and busybox's ash do not all parse alike; `None` if they agree on the whole
    /// script.
    pub(crate) first_bash_only_line: Option<u32>,
    /// The error at which parsing stopped; `None` if the whole script was parsed.
    pub(crate) syntax_error: Option<ShellSyntaxError>,
    /// The estimated memory of the syntax tree, in bytes.
    pub(crate) tree_bytes: usize,
}

/// The reason why a script can't be parsed from some line on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShellSyntaxError {
    /// The line number, from 1.
    pub(crate) line: u32,
    /// The description of the error, without the line number.
    pub(crate) message: String,
    /// True if a real shell is known to reject the line too, and so exits there. If false, a shell may accept the line.
    pub(crate) is_certain: bool,
}

impl fmt::Display for ShellSyntaxError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "line {}: {}", self.line, self.message)
    }
}

type Result<T> = std::result::Result<T, ShellSyntaxError>;

/// Parses a script, and stops with an error once the syntax tree exceeds `max_tree_bytes`. The commands before an error
/// are always returned. The time is linear in the length of the script.
pub(crate) fn parse_with_memory_limit(max_tree_bytes: usize, script: &str, dialect: Dialect) -> ParsedScript {
    let mut parsed = ParsedScript {
        list: CommandList::new(),
        first_bash_only_line: None,
        syntax_error: None,
        tree_bytes: script.len(),
    };
    if script.len() > MAX_SCRIPT_BYTES {
        parsed.syntax_error =
            Some(ShellSyntaxError::unsupported_syntax(1, format!("longer than {} KiB", MAX_SCRIPT_BYTES / 1024)));
        return parsed;
    }
    let mut parser = Parser::new(script, 1, dialect, 0);
    parser.max_tree_bytes = max_tree_bytes;
    parser.tree_bytes = script.len();
    parsed.syntax_error = loop {
        match parser.parse_next_command_line() {
            Ok(Some(line)) => parsed.list.extend(line),
            Ok(None) => break None,
            Err(error) => break Some(error),
        }
    };
    parsed.first_bash_only_line = parser.bash_only;
    parsed.tree_bytes = parser.tree_bytes;
    if let (Dialect::Posix, Some(_), Some(broken)) = (dialect, parsed.first_bash_only_line, &mut parsed.syntax_error) {
        broken.is_certain = false;
    }
    parsed
}

/// Returns the byte range, up to the end of the last word, of each simple command whose words `is_wanted` accepts.
/// Commands in substitutions and here-documents are omitted. Returns `None` if the script can't be parsed to its end.
pub(crate) fn find_byte_ranges_of_matching_commands(
    script: &str,
    dialect: Dialect,
    is_wanted: fn(&[ShellWord]) -> bool,
) -> Option<Vec<Range<usize>>> {
    let mut parser = Parser::new(script, 1, dialect, 0);
    parser.is_wanted = Some(is_wanted);
    while parser.parse_next_command_line().ok()?.is_some() {}
    let mut ranges = parser.wanted_ranges;
    // Parentheses that could be arithmetic are parsed twice, so a command may have been recorded twice.
    ranges.sort_by_key(|command| command.start);
    ranges.dedup();
    Some(ranges)
}

/// Parses a script without a memory limit.
#[cfg(test)]
fn parse(script: &str, dialect: Dialect) -> ParsedScript {
    parse_with_memory_limit(usize::MAX, script, dialect)
}

impl ShellSyntaxError {
    /// Creates an error for syntax that a real shell is known to reject.
    fn invalid_syntax(line: u32, message: impl Into<String>) -> Self {
        Self { line, message: message.into(), is_certain: true }
    }

    /// Creates an error for syntax that this parser does not support, but that a real shell may accept.
    fn unsupported_syntax(line: u32, message: impl Into<String>) -> Self {
        Self { line, message: message.into(), is_certain: false }
    }
}

/// The state of parsing one shell script: the cursor, the pending here-documents, and the counters for the limits.
struct Parser<'a> {
    reader: ScriptCursor<'a>,
    dialect: Dialect,
    /// The number of nested constructs that are open.
    depth: usize,
    bash_only: Option<u32>,
    /// The here-documents whose bodies begin after the next line break.
    pending_here_documents: Vec<here::PendingHereDocument>,
    /// The parsed bodies of here-documents, in order, until they are attached to their commands.
    here_texts: VecDeque<ShellWord>,
    /// The number of bytes that were parsed more than once.
    reread: usize,
    /// The estimated memory of the syntax tree so far, in bytes.
    tree_bytes: usize,
    max_tree_bytes: usize,
    /// True if an earlier line has `shopt -s extglob`.
    has_extended_patterns: bool,
    is_in_substitution: bool,
    /// True in an array inside `$(…)`, where bash 5.2 loses backslashes because it serializes the array again
    /// incorrectly.
    loses_backslashes: bool,
    /// The predicate that selects the commands whose byte ranges are recorded; `None` if no ranges are recorded.
    is_wanted: Option<fn(&[ShellWord]) -> bool>,
    wanted_ranges: Vec<Range<usize>>,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str, first_line: u32, dialect: Dialect, depth: usize) -> Self {
        Self {
            reader: ScriptCursor::new(text, first_line),
            dialect,
            depth,
            bash_only: None,
            pending_here_documents: Vec::new(),
            here_texts: VecDeque::new(),
            reread: 0,
            tree_bytes: 0,
            max_tree_bytes: usize::MAX,
            has_extended_patterns: false,
            is_in_substitution: false,
            loses_backslashes: false,
            is_wanted: None,
            wanted_ranges: Vec::new(),
        }
    }

    /// Parses an embedded text, such as the body of a here-document, with a new parser. An error in the text may not
    /// end the real script: bash parses the text only when it runs the command, and continues after an error.
    fn parse_text_with_nested_parser<T>(
        &mut self,
        text: &str,
        first_line: u32,
        parse_inner: impl FnOnce(&mut Parser<'_>) -> Result<T>,
    ) -> Result<T> {
        self.charge_bytes_to_reparse_limit(text.len())?;
        let mut inner_parser = Parser::new(text, first_line, self.dialect, self.depth);
        inner_parser.has_extended_patterns = self.has_extended_patterns;
        (inner_parser.reread, inner_parser.tree_bytes, inner_parser.max_tree_bytes) =
            (self.reread, self.tree_bytes, self.max_tree_bytes);
        let result = inner_parser.parse_with_depth_limit(parse_inner);
        (self.reread, self.tree_bytes) = (inner_parser.reread, inner_parser.tree_bytes);
        if let Some(line) = inner_parser.bash_only {
            self.mark_line_bash_only(line);
        }
        result.map_err(|error| ShellSyntaxError { is_certain: false, ..error })
    }

    /// Counts bytes that are parsed again, and fails above the limit. Without a limit, nested texts could take
    /// unbounded time.
    fn charge_bytes_to_reparse_limit(&mut self, bytes: usize) -> Result<()> {
        self.reread += bytes;
        if self.reread > MAX_REREAD_BYTES {
            return Err(self.unsupported_syntax_error("holds too many texts inside texts"));
        }
        Ok(())
    }

    /// Runs `parse_inner` one nesting level deeper. Fails if the depth limit or the memory limit is exceeded.
    fn parse_with_depth_limit<T>(&mut self, parse_inner: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth >= MAX_DEPTH {
            return Err(self.unsupported_syntax_error(format!("nested deeper than {MAX_DEPTH}")));
        }
        self.charge_bytes_to_syntax_tree_limit(NESTED_NODE_BYTES)?;
        self.depth += 1;
        let result = parse_inner(self);
        self.depth -= 1;
        result
    }

    /// Adds `bytes` to the estimated memory of the syntax tree, and fails above the limit.
    fn charge_bytes_to_syntax_tree_limit(&mut self, bytes: usize) -> Result<()> {
        self.tree_bytes += bytes;
        if self.tree_bytes > self.max_tree_bytes {
            Err(self.unsupported_syntax_error("longer than what is read"))
        } else {
            Ok(())
        }
    }

    /// Records that bash, dash and busybox do not all parse the current line alike.
    fn mark_current_line_bash_only(&mut self) {
        let line = self.reader.line_number();
        self.mark_line_bash_only(line);
    }

    fn mark_line_bash_only(&mut self, line: u32) {
        self.bash_only = Some(self.bash_only.map_or(line, |first| first.min(line)));
    }

    /// Records a construct on which the shells differ, and for which this parser does not implement bash's behaviour.
    /// Returns an error if the script is run by bash.
    fn mark_bash_only_and_fail_as_unsupported_in_bash(&mut self, construct_description: &str) -> Result<()> {
        self.mark_current_line_bash_only();
        match self.dialect {
            Dialect::Posix => Ok(()),
            Dialect::Bash => Err(self.unsupported_syntax_error(construct_description)),
        }
    }

    /// Returns an error at the current line for syntax that a real shell rejects.
    fn invalid_syntax_error(&self, message: impl Into<String>) -> ShellSyntaxError {
        ShellSyntaxError::invalid_syntax(self.reader.line_number(), message)
    }

    /// Returns an error at the current line for syntax that this parser does not support.
    fn unsupported_syntax_error(&self, message: impl Into<String>) -> ShellSyntaxError {
        ShellSyntaxError::unsupported_syntax(self.reader.line_number(), message)
    }
}
