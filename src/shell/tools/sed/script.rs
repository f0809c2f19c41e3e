//! Parses a `sed` script. A script is rejected if GNU and busybox interpret it differently, or if it uses a feature
//! that is not modelled.

use super::command::{SedAddress, SedCommand, SedFunction, SedLineSelector};
use super::substitute::{LiteralWordRegex, ReplacementPart, Substitution};
use crate::shell::text::{PartialText, TextShape, UnknownPiece};
use crate::shell::tools::regex::{Regex, RegexSyntax};
use crate::shell::tools::symbols::{Symbol, join_symbols, split_into_symbols};

/// The maximum length of a `sed` script. Each known character and each unknown piece counts as one.
const MAX_LENGTH: usize = 1 << 15;
/// The maximum number of commands in a `sed` script that is emulated.
const MAX_COMMANDS: usize = 64;
/// The maximum nesting depth of `{ … }` blocks.
const MAX_DEPTH: usize = 8;

/// Parses a `sed` script; `None` if it is unsupported. Returns its commands, and a flag that is true if unknown text in
/// the script may cause a syntax error.
pub(super) fn parse_commands_and_report_if_may_fail(
    script: &PartialText,
    uses_extended_regex: bool,
) -> Option<(Vec<SedCommand>, bool)> {
    let symbols = split_into_symbols(script);
    if symbols.len() > MAX_LENGTH || script.known_prefix().starts_with("#n") {
        return None;
    }
    let syntax = if uses_extended_regex { RegexSyntax::Extended } else { RegexSyntax::Basic };
    let mut parser = SedScriptParser { rest: &symbols, syntax, depth: 0, command_count: 0, may_fail: false };
    let commands = parser.parse_commands()?;
    parser.rest.is_empty().then_some((commands, parser.may_fail))
}

struct SedScriptParser<'s> {
    rest: &'s [Symbol],
    syntax: RegexSyntax,
    depth: usize,
    command_count: usize,
    may_fail: bool,
}

impl SedScriptParser<'_> {
    /// Parses commands up to the end of the script or the `}` that closes the current block.
    fn parse_commands(&mut self) -> Option<Vec<SedCommand>> {
        let mut commands = Vec::new();
        loop {
            self.skip_chars(&[' ', '\t', '\n', ';']);
            match self.peek_char() {
                None if self.rest.is_empty() => return Some(commands),
                Some('}') => return Some(commands),
                Some('#') => {
                    self.consume_rest_of_line()?;
                }
                _ if self.command_count >= MAX_COMMANDS => return None,
                _ => commands.push(self.parse_command()?),
            }
        }
    }

    fn parse_command(&mut self) -> Option<SedCommand> {
        let lines = self.parse_line_selector()?;
        self.skip_chars(&[' ', '\t']);
        let is_negated = self.consume_char('!');
        self.skip_chars(&[' ', '\t']);
        let number = self.command_count;
        self.command_count += 1;
        let is_range = matches!(lines, SedLineSelector::Range(..));
        let function = match self.next_char()? {
            's' => SedFunction::Substitute(self.parse_substitution()?),
            'd' => SedFunction::Delete,
            'p' => SedFunction::Print,
            'q' if !is_range => SedFunction::Quit,
            'a' if !is_range => SedFunction::Append(self.parse_text_of_append_insert_or_change()?),
            'i' if !is_range => SedFunction::Insert(self.parse_text_of_append_insert_or_change()?),
            'c' if !is_range && !is_negated => SedFunction::Change(self.parse_text_of_append_insert_or_change()?),
            '{' => self.parse_block()?,
            _ => return None,
        };
        let is_text = matches!(function, SedFunction::Append(_) | SedFunction::Insert(_) | SedFunction::Change(_));
        if !is_text {
            self.expect_end_of_command()?;
        }
        Some(SedCommand::new(lines, is_negated, function, number))
    }

    /// Returns `Some` if the command ends here: at a semicolon, a line break, a comment, or the end of the block or
    /// script.
    fn expect_end_of_command(&mut self) -> Option<()> {
        self.skip_chars(&[' ', '\t']);
        (self.rest.is_empty() || matches!(self.peek_char()?, ';' | '\n' | '}' | '#')).then_some(())
    }

    fn parse_block(&mut self) -> Option<SedFunction> {
        if self.depth >= MAX_DEPTH {
            return None;
        }
        self.depth += 1;
        let commands = self.parse_commands()?;
        self.depth -= 1;
        self.consume_char('}').then_some(SedFunction::Group(commands))
    }

    fn parse_line_selector(&mut self) -> Option<SedLineSelector> {
        if !self.peek_char().is_some_and(|character| matches!(character, '$' | '/' | '\\' | '0'..='9')) {
            return Some(SedLineSelector::All);
        }
        let first = self.parse_address()?;
        if !self.consume_char(',') {
            return Some(SedLineSelector::At(first));
        }
        self.skip_chars(&[' ', '\t']);
        Some(SedLineSelector::Range(first, self.parse_address()?))
    }

    fn parse_address(&mut self) -> Option<SedAddress> {
        match self.peek_char()? {
            '$' => {
                self.next_char()?;
                Some(SedAddress::Last)
            }
            '0'..='9' => self.parse_line_number(),
            '/' => {
                self.next_char()?;
                self.parse_regex_address('/')
            }
            '\\' => {
                self.next_char()?;
                let delimiter = self.next_char().filter(|character| !matches!(character, '\n' | '\\'))?;
                self.parse_regex_address(delimiter)
            }
            _ => None,
        }
    }

    fn parse_line_number(&mut self) -> Option<SedAddress> {
        let mut number = 0_usize;
        while let Some(digit) = self.peek_char().and_then(|character| character.to_digit(10)) {
            self.next_char()?;
            number = number.checked_mul(10)?.checked_add(usize::try_from(digit).ok()?)?;
        }
        // The addresses `0,/regex/` and `1~2` are GNU extensions, so they are rejected.
        (number > 0 && self.peek_char() != Some('~')).then_some(SedAddress::Number(number))
    }

    fn parse_regex_address(&mut self, delimiter: char) -> Option<SedAddress> {
        let expression = self.read_regex_until(delimiter)?;
        let regex = if self.consume_char('I') {
            Regex::new_ignoring_case(&expression, self.syntax)
        } else {
            Regex::new(&expression, self.syntax)
        };
        Some(SedAddress::Match(regex?))
    }

    /// Consumes a regular expression and its closing `delimiter`, and returns the expression's text; `None` if it is
    /// unterminated, partly unknown or not portable.
    fn read_regex_until(&mut self, delimiter: char) -> Option<String> {
        let mut expression = String::new();
        let mut bracket = BracketTracker::default();
        loop {
            let character = self.next_char()?;
            if bracket.advance_and_check_inside_brackets(character, expression.chars().next_back()) {
                // Implementations of `sed` disagree about a backslash inside `[…]`.
                if character == '\n' || character == '\\' {
                    return None;
                }
                expression.push(character);
                continue;
            }
            match character {
                '\n' => return None,
                character if character == delimiter => return Some(expression),
                '\\' => self.consume_escaped_char_into_regex(&mut expression, delimiter)?,
                character => expression.push(character),
            }
        }
    }

    fn consume_escaped_char_into_regex(&mut self, expression: &mut String, delimiter: char) -> Option<()> {
        match self.next_char()? {
            character if character == delimiter => {
                if !is_delimiter_literal_when_escaped(character) {
                    return None;
                }
                expression.push(character);
            }
            'n' => expression.push('\n'),
            't' => expression.push('\t'),
            '\n' => return None,
            character => {
                expression.push('\\');
                expression.push(character);
            }
        }
        Some(())
    }

    fn parse_substitution(&mut self) -> Option<Substitution> {
        let delimiter = self.next_char().filter(|character| !matches!(character, '\n' | '\\'))?;
        let expression = self.read_regex_until(delimiter)?;
        let replacement = self.parse_replacement(delimiter)?;
        let (mut is_global, mut which, mut prints, mut ignores_case) = (false, None, false, false);
        loop {
            match self.peek_char() {
                Some('g') if !is_global => is_global = true,
                Some('p') if !prints => prints = true,
                Some('i' | 'I') if !ignores_case => ignores_case = true,
                Some(digit @ '1'..='9') if which.is_none() => which = Some(usize::try_from(digit.to_digit(10)?).ok()?),
                Some('0'..='9' | 'g' | 'p' | 'i' | 'I') => return None,
                _ => break,
            }
            self.next_char()?;
        }
        let build = if ignores_case { Regex::new_ignoring_case } else { Regex::new };
        let regex = build(&expression, self.syntax)?;
        let groups = regex.group_count();
        let lacks_group =
            replacement.iter().any(|part| matches!(part, ReplacementPart::Group(number) if *number > groups));
        // A numeric flag, as in `s/a/b/2`, is not portable in three cases. With `g`, GNU replaces from that match on.
        // Implementations count empty matches differently. Busybox does not count matches if the expression has `^`.
        let is_count_portable = match which {
            Some(_) if is_global => false,
            None | Some(1) => true,
            Some(_) => !regex.has_start_anchor() && regex.is_match(&PartialText::default()) == Some(false),
        };
        let is_supported = !lacks_group && is_count_portable;
        let which = which.unwrap_or(1);
        let word = if ignores_case { None } else { LiteralWordRegex::parse_if_long_literal_word(&expression) };
        is_supported.then_some(Substitution {
            regex,
            replacement,
            is_global,
            match_number: which,
            prints_line: prints,
            literal_word: word,
        })
    }

    fn parse_replacement(&mut self, delimiter: char) -> Option<Vec<ReplacementPart>> {
        let mut parts = Vec::new();
        let mut known = String::new();
        loop {
            let (symbol, rest) = self.rest.split_first()?;
            self.rest = rest;
            let part = match symbol {
                Symbol::UnknownText(unknown) => {
                    ReplacementPart::Unknown(self.accept_unknown_replacement_if_single_line(unknown, delimiter)?)
                }
                Symbol::Char('\n') => return None,
                Symbol::Char(character) if *character == delimiter => break,
                Symbol::Char('&') => ReplacementPart::WholeMatch,
                Symbol::Char('\\') => match self.next_char()? {
                    character if character == delimiter => {
                        known.push(Some(character).filter(|character| is_delimiter_literal_when_escaped(*character))?);
                        continue;
                    }
                    '0' => ReplacementPart::WholeMatch,
                    digit @ '1'..='9' => ReplacementPart::Group(usize::try_from(digit.to_digit(10)?).ok()?),
                    'n' => {
                        known.push('\n');
                        continue;
                    }
                    't' => {
                        known.push('\t');
                        continue;
                    }
                    character => {
                        known.push(Some(character).filter(|character| !character.is_alphanumeric())?);
                        continue;
                    }
                },
                Symbol::Char(character) => {
                    known.push(*character);
                    continue;
                }
            };
            if !known.is_empty() {
                parts.push(ReplacementPart::Known(std::mem::take(&mut known)));
            }
            parts.push(part);
        }
        if !known.is_empty() {
            parts.push(ReplacementPart::Known(known));
        }
        Some(parts)
    }

    /// Accepts an unknown piece in the replacement of an `s` command; `None` if the piece may contain a line break.
    ///
    /// The only character special to `sed` that a `TextShape::Word` can contain is the delimiter, which would be a
    /// syntax error, because the real delimiter follows too. Any other single-line piece is assumed to have no special
    /// characters, because otherwise `sed` would not write a working password or address.
    fn accept_unknown_replacement_if_single_line(
        &mut self,
        unknown: &UnknownPiece,
        delimiter: char,
    ) -> Option<UnknownPiece> {
        if unknown.shape.may_contain_line_break() {
            return None;
        }
        self.may_fail |= unknown.shape == TextShape::Word && unknown.shape.may_contain(delimiter);
        Some(unknown.clone())
    }

    /// Parses the text argument of the `sed` commands `a`, `i` and `c`, which is the rest of the line or the next line;
    /// `None` if that text may be empty or contain a backslash.
    fn parse_text_of_append_insert_or_change(&mut self) -> Option<PartialText> {
        self.skip_chars(&[' ', '\t']);
        if self.consume_char('\\') {
            let before = self.rest;
            self.skip_chars(&[' ', '\t']);
            if !self.consume_char('\n') {
                self.rest = before;
            }
        }
        let text = self.consume_rest_of_line()?;
        (text.is_certainly_non_empty() && !text.may_contain('\\')).then_some(text)
    }

    /// Consumes the script up to the next line break; `None` if an unknown piece of that text may contain a line break.
    fn consume_rest_of_line(&mut self) -> Option<PartialText> {
        let end = self.rest.iter().position(|symbol| *symbol == Symbol::Char('\n')).unwrap_or(self.rest.len());
        let (line, rest) = self.rest.split_at_checked(end)?;
        self.rest = rest;
        let line = join_symbols(line);
        (!line.may_contain('\n')).then_some(line)
    }

    fn peek_char(&self) -> Option<char> {
        self.rest.first().and_then(Symbol::known_char)
    }

    fn next_char(&mut self) -> Option<char> {
        let character = self.peek_char()?;
        self.rest = self.rest.get(1..)?;
        Some(character)
    }

    fn consume_char(&mut self, character: char) -> bool {
        let is_there = self.peek_char() == Some(character);
        if is_there {
            self.rest = self.rest.get(1..).unwrap_or_default();
        }
        is_there
    }

    fn skip_chars(&mut self, characters: &[char]) {
        while let Some(character) = self.peek_char().filter(|character| characters.contains(character)) {
            self.consume_char(character);
        }
    }
}

/// Returns true if every `sed` treats this delimiter as a literal character when it is escaped with a backslash.
fn is_delimiter_literal_when_escaped(character: char) -> bool {
    matches!(character, '/' | ',' | '#' | '@' | ':' | '%' | '~' | '!' | ';' | '"' | '\'' | '_' | '=')
}

/// Tracks if the parser is inside a bracket expression (`[…]`) of a regular expression.
#[derive(Default)]
struct BracketTracker {
    /// The number of characters read after the `[`, not counting a leading `^`; `None` outside brackets.
    chars_read: Option<usize>,
    is_in_named_class: bool,
    is_escaped: bool,
}

impl BracketTracker {
    /// Consumes `character`, and returns true if it is inside a bracket expression. `previous` is the character before
    /// it.
    fn advance_and_check_inside_brackets(&mut self, character: char, previous: Option<char>) -> bool {
        let Some(read_count) = self.chars_read else {
            if character == '[' && !self.is_escaped {
                self.chars_read = Some(0);
                self.is_in_named_class = false;
            }
            self.is_escaped = false;
            return false;
        };
        match character {
            '^' if read_count == 0 && previous == Some('[') => return true,
            ':' if previous == Some('[') && read_count > 0 => self.is_in_named_class = true,
            ']' if self.is_in_named_class => self.is_in_named_class = previous != Some(':'),
            ']' if read_count > 0 => self.chars_read = None,
            _ => {}
        }
        if self.chars_read.is_some() {
            self.chars_read = Some(read_count + 1);
        }
        true
    }
}
