//! Parses a `sed` script. A script is rejected if GNU and busybox interpret it differently, or if it uses a feature
//! that is not modelled.

use super::command::{Address, Command, Function, Lines};
use super::substitute::{Part, PlainWord, Substitution};
use crate::shell::text::{Shape, Text, Unknown};
use crate::shell::tools::regex::{Regex, Syntax};
use crate::shell::tools::symbols::{Symbol, symbols_of, text_of};

/// The maximum length of a script, in symbols.
const MAX_LENGTH: usize = 1 << 15;
/// The maximum number of commands in a script.
const MAX_COMMANDS: usize = 64;
/// The maximum nesting depth of `{ … }` blocks.
const MAX_DEPTH: usize = 8;

/// Parses a script. Returns its commands, and a flag that is true if an unknown piece may cause a syntax error.
pub(super) fn read(script: &Text, uses_extended_regex: bool) -> Option<(Vec<Command>, bool)> {
    let symbols = symbols_of(script);
    if symbols.len() > MAX_LENGTH || script.known_start().starts_with("#n") {
        return None;
    }
    let syntax = if uses_extended_regex { Syntax::Extended } else { Syntax::Basic };
    let mut parser = Reader { rest: &symbols, syntax, depth: 0, count: 0, may_fail: false };
    let commands = parser.commands()?;
    parser.rest.is_empty().then_some((commands, parser.may_fail))
}

struct Reader<'s> {
    rest: &'s [Symbol],
    syntax: Syntax,
    depth: usize,
    count: usize,
    may_fail: bool,
}

impl Reader<'_> {
    /// Parses commands up to the end of the script or the `}` that closes the current block.
    fn commands(&mut self) -> Option<Vec<Command>> {
        let mut commands = Vec::new();
        loop {
            self.skip(&[' ', '\t', '\n', ';']);
            match self.peek() {
                None if self.rest.is_empty() => return Some(commands),
                Some('}') => return Some(commands),
                Some('#') => {
                    self.line()?;
                }
                _ if self.count >= MAX_COMMANDS => return None,
                _ => commands.push(self.command()?),
            }
        }
    }

    fn command(&mut self) -> Option<Command> {
        let lines = self.lines()?;
        self.skip(&[' ', '\t']);
        let is_negated = self.take('!');
        self.skip(&[' ', '\t']);
        let number = self.count;
        self.count += 1;
        let is_range = matches!(lines, Lines::Range(..));
        let function = match self.next()? {
            's' => Function::Substitute(self.substitution()?),
            'd' => Function::Delete,
            'p' => Function::Print,
            'q' if !is_range => Function::Quit,
            'a' if !is_range => Function::Append(self.text()?),
            'i' if !is_range => Function::Insert(self.text()?),
            'c' if !is_range && !is_negated => Function::Change(self.text()?),
            '{' => self.group()?,
            _ => return None,
        };
        let is_text = matches!(function, Function::Append(_) | Function::Insert(_) | Function::Change(_));
        if !is_text {
            self.end_of_command()?;
        }
        Some(Command::new(lines, is_negated, function, number))
    }

    /// Returns `Some` if the command ends here: at a semicolon, a line break, a comment, or the end of the block or
    /// script.
    fn end_of_command(&mut self) -> Option<()> {
        self.skip(&[' ', '\t']);
        (self.rest.is_empty() || matches!(self.peek()?, ';' | '\n' | '}' | '#')).then_some(())
    }

    fn group(&mut self) -> Option<Function> {
        if self.depth >= MAX_DEPTH {
            return None;
        }
        self.depth += 1;
        let commands = self.commands()?;
        self.depth -= 1;
        self.take('}').then_some(Function::Group(commands))
    }

    fn lines(&mut self) -> Option<Lines> {
        if !self.peek().is_some_and(|character| matches!(character, '$' | '/' | '\\' | '0'..='9')) {
            return Some(Lines::All);
        }
        let first = self.address()?;
        if !self.take(',') {
            return Some(Lines::At(first));
        }
        self.skip(&[' ', '\t']);
        Some(Lines::Range(first, self.address()?))
    }

    fn address(&mut self) -> Option<Address> {
        match self.peek()? {
            '$' => {
                self.next()?;
                Some(Address::Last)
            }
            '0'..='9' => self.number(),
            '/' => {
                self.next()?;
                self.match_address('/')
            }
            '\\' => {
                self.next()?;
                let delimiter = self.next().filter(|character| !matches!(character, '\n' | '\\'))?;
                self.match_address(delimiter)
            }
            _ => None,
        }
    }

    fn number(&mut self) -> Option<Address> {
        let mut number = 0_usize;
        while let Some(digit) = self.peek().and_then(|character| character.to_digit(10)) {
            self.next()?;
            number = number.checked_mul(10)?.checked_add(usize::try_from(digit).ok()?)?;
        }
        // The addresses `0,/regex/` and `1~2` are GNU extensions, so they are rejected.
        (number > 0 && self.peek() != Some('~')).then_some(Address::Number(number))
    }

    fn match_address(&mut self, delimiter: char) -> Option<Address> {
        let expression = self.expression(delimiter)?;
        let regex = if self.take('I') {
            Regex::ignoring_case(&expression, self.syntax)
        } else {
            Regex::new(&expression, self.syntax)
        };
        Some(Address::Match(regex?))
    }

    /// Reads the text of a regular expression up to `delimiter`.
    fn expression(&mut self, delimiter: char) -> Option<String> {
        let mut expression = String::new();
        let mut bracket = Bracket::default();
        loop {
            let character = self.next()?;
            if bracket.is_inside(character, expression.chars().next_back()) {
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
                '\\' => self.push_escaped(&mut expression, delimiter)?,
                character => expression.push(character),
            }
        }
    }

    fn push_escaped(&mut self, expression: &mut String, delimiter: char) -> Option<()> {
        match self.next()? {
            character if character == delimiter => {
                if !is_literal_delimiter(character) {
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

    fn substitution(&mut self) -> Option<Substitution> {
        let delimiter = self.next().filter(|character| !matches!(character, '\n' | '\\'))?;
        let expression = self.expression(delimiter)?;
        let replacement = self.replacement(delimiter)?;
        let (mut is_global, mut which, mut prints, mut ignores_case) = (false, None, false, false);
        loop {
            match self.peek() {
                Some('g') if !is_global => is_global = true,
                Some('p') if !prints => prints = true,
                Some('i' | 'I') if !ignores_case => ignores_case = true,
                Some(digit @ '1'..='9') if which.is_none() => which = Some(usize::try_from(digit.to_digit(10)?).ok()?),
                Some('0'..='9' | 'g' | 'p' | 'i' | 'I') => return None,
                _ => break,
            }
            self.next()?;
        }
        let build = if ignores_case { Regex::ignoring_case } else { Regex::new };
        let regex = build(&expression, self.syntax)?;
        let groups = regex.groups();
        let lacks_group = replacement.iter().any(|part| matches!(part, Part::Group(number) if *number > groups));
        // A numeric flag, as in `s/a/b/2`, is not portable in three cases. With `g`, GNU replaces from that match on.
        // Implementations count empty matches differently. Busybox does not count matches if the expression has `^`.
        let is_count_portable = match which {
            Some(_) if is_global => false,
            None | Some(1) => true,
            Some(_) => !regex.holds_start() && regex.is_match(&Text::default()) == Some(false),
        };
        let is_supported = !lacks_group && is_count_portable;
        let which = which.unwrap_or(1);
        let word = if ignores_case { None } else { PlainWord::of(&expression) };
        is_supported.then_some(Substitution { regex, replacement, is_global, which, prints, literal_word: word })
    }

    fn replacement(&mut self, delimiter: char) -> Option<Vec<Part>> {
        let mut parts = Vec::new();
        let mut known = String::new();
        loop {
            let (symbol, rest) = self.rest.split_first()?;
            self.rest = rest;
            let part = match symbol {
                Symbol::Run(unknown) => Part::Unknown(self.unknown(unknown, delimiter)?),
                Symbol::Char('\n') => return None,
                Symbol::Char(character) if *character == delimiter => break,
                Symbol::Char('&') => Part::Whole,
                Symbol::Char('\\') => match self.next()? {
                    character if character == delimiter => {
                        known.push(Some(character).filter(|character| is_literal_delimiter(*character))?);
                        continue;
                    }
                    '0' => Part::Whole,
                    digit @ '1'..='9' => Part::Group(usize::try_from(digit.to_digit(10)?).ok()?),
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
                parts.push(Part::Known(std::mem::take(&mut known)));
            }
            parts.push(part);
        }
        if !known.is_empty() {
            parts.push(Part::Known(known));
        }
        Some(parts)
    }

    /// Accepts an unknown piece in the replacement of an `s` command; `None` if the piece may contain a line break.
    ///
    /// The only special character that a `Shape::Word` can contain is the delimiter. That would be a syntax error,
    /// because the real delimiter follows too. Any other single-line piece is assumed to have no special characters,
    /// because otherwise `sed` would not write a working password or address.
    fn unknown(&mut self, unknown: &Unknown, delimiter: char) -> Option<Unknown> {
        if unknown.shape.may_break() {
            return None;
        }
        self.may_fail |= unknown.shape == Shape::Word && unknown.shape.may_hold(delimiter);
        Some(unknown.clone())
    }

    /// Parses the text argument of the commands `a`, `i` and `c`, which is the rest of the line or the next line.
    fn text(&mut self) -> Option<Text> {
        self.skip(&[' ', '\t']);
        if self.take('\\') {
            let before = self.rest;
            self.skip(&[' ', '\t']);
            if !self.take('\n') {
                self.rest = before;
            }
        }
        let text = self.line()?;
        (text.is_filled() && !text.may_hold('\\')).then_some(text)
    }

    /// Consumes the script up to the next line break; `None` if an unknown piece of that text may contain a line break.
    fn line(&mut self) -> Option<Text> {
        let end = self.rest.iter().position(|symbol| *symbol == Symbol::Char('\n')).unwrap_or(self.rest.len());
        let (line, rest) = self.rest.split_at_checked(end)?;
        self.rest = rest;
        let line = text_of(line);
        (!line.may_hold('\n')).then_some(line)
    }

    fn peek(&self) -> Option<char> {
        self.rest.first().and_then(Symbol::letter)
    }

    fn next(&mut self) -> Option<char> {
        let character = self.peek()?;
        self.rest = self.rest.get(1..)?;
        Some(character)
    }

    fn take(&mut self, character: char) -> bool {
        let is_there = self.peek() == Some(character);
        if is_there {
            self.rest = self.rest.get(1..).unwrap_or_default();
        }
        is_there
    }

    fn skip(&mut self, characters: &[char]) {
        while let Some(character) = self.peek().filter(|character| characters.contains(character)) {
            self.take(character);
        }
    }
}

/// Returns true if every `sed` treats this delimiter as a literal character when it is escaped with a backslash.
fn is_literal_delimiter(character: char) -> bool {
    matches!(character, '/' | ',' | '#' | '@' | ':' | '%' | '~' | '!' | ';' | '"' | '\'' | '_' | '=')
}

/// Tracks if the parser is inside a bracket expression (`[…]`) of a regular expression.
#[derive(Default)]
struct Bracket {
    /// The number of characters read after the `[`, not counting a leading `^`; `None` outside brackets.
    read: Option<usize>,
    is_named: bool,
    is_escaped: bool,
}

impl Bracket {
    /// Consumes `character`, and returns true if it is inside a bracket expression. `previous` is the character before
    /// it.
    fn is_inside(&mut self, character: char, previous: Option<char>) -> bool {
        let Some(read_count) = self.read else {
            if character == '[' && !self.is_escaped {
                self.read = Some(0);
                self.is_named = false;
            }
            self.is_escaped = false;
            return false;
        };
        match character {
            '^' if read_count == 0 && previous == Some('[') => return true,
            ':' if previous == Some('[') && read_count > 0 => self.is_named = true,
            ']' if self.is_named => self.is_named = previous != Some(':'),
            ']' if read_count > 0 => self.read = None,
            _ => {}
        }
        if self.read.is_some() {
            self.read = Some(read_count + 1);
        }
        true
    }
}
