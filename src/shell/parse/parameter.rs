//! Parses parameter expansions in braces, `${…}`.

use super::compound::Opening;
use super::dollar::is_special;
use super::name::begins_name;
use super::quotes::Quoting;
use super::{Parser, Result, SyntaxError};
use crate::shell::syntax::{Index, Operation, Parameter, Part, ReplacePlace, Word};

impl Parser<'_> {
    /// Parses `${…}`, starting at the `$`.
    pub(super) fn braces(&mut self, quoting: Quoting) -> Result<Parameter> {
        let opening = Opening { word: "${", line: self.reader.line() };
        self.reader.eat("${");
        let parameter = self.in_braces(opening, quoting)?;
        self.reader.next();
        Ok(parameter)
    }

    fn in_braces(&mut self, opening: Opening, quoting: Quoting) -> Result<Parameter> {
        let is_length = self.reader.peek() == Some('#') && self.is_length();
        if is_length {
            self.reader.next();
        }
        let is_indirect = self.reader.peek() == Some('!') && self.is_indirect();
        if is_indirect {
            self.bash_only();
            self.reader.next();
        }
        let name = self.parameter_name();
        let index = if self.reader.peek() == Some('[') && name.starts_with(begins_name) {
            self.bash_only();
            self.reader.next();
            Some(self.parameter_index()?)
        } else {
            None
        };
        if name.is_empty() {
            return Err(self.no_operation(opening));
        }
        let operation = if is_length {
            if matches!(name.as_str(), "@" | "*") {
                self.bash_only();
            }
            Operation::Length
        } else if is_indirect {
            self.indirect(index.as_ref())
        } else {
            let is_all_arguments = matches!(name.as_str(), "@" | "*");
            self.operation(opening, quoting, is_all_arguments)?
        };
        let operation = if self.reader.peek() == Some('}') { operation } else { Operation::Other };
        if operation == Operation::Other {
            self.bash_only();
            self.word_in_braces(opening, quoting.of_word(), None)?;
        }
        Ok(Parameter { name, index, operation })
    }

    /// Returns true if the `#` after `${` is the length operator, as in `${#NAME}`, and not the parameter `#`.
    fn is_length(&self) -> bool {
        match self.reader.look(1) {
            Some(next) if begins_name(next) || next.is_ascii_digit() => true,
            Some(next) => is_special(next) && self.reader.look(2) == Some('}'),
            None => false,
        }
    }

    /// Returns true if the `!` after `${` precedes a name, as in `${!NAME}`, and is not the parameter `!`.
    fn is_indirect(&self) -> bool {
        match self.reader.look(1) {
            Some(next) if begins_name(next) || next.is_ascii_digit() => true,
            Some(next) => matches!(next, '@' | '*' | '#' | '?') && self.reader.look(2) == Some('}'),
            None => false,
        }
    }

    /// Parses a variable name, a number or a special parameter; an empty string if none of them comes next.
    fn parameter_name(&mut self) -> String {
        let mut name = self.name();
        if !name.is_empty() {
            return name;
        }
        while let Some(digit) = self.reader.peek().filter(char::is_ascii_digit) {
            name.push(digit);
            self.reader.next();
        }
        if name.is_empty()
            && let Some(special) = self.reader.peek().filter(|next| is_special(*next))
        {
            name.push(special);
            self.reader.next();
        }
        name
    }

    fn parameter_index(&mut self) -> Result<Index> {
        for (text, index) in [("@]", Index::Each), ("*]", Index::Joined)] {
            if self.reader.eat(text) {
                return Ok(index);
            }
        }
        // Bash at first looks only for the closing brace, and parses the index at run time, so an error is not certain.
        let index = self.index().map_err(|error| SyntaxError { is_certain: false, ..error })?;
        if index.parts.iter().any(|part| matches!(part, Part::Bare(text) if text.contains('}'))) {
            return Err(self.unread("`}` in the index of an array"));
        }
        Ok(Index::At(index))
    }

    /// Parses an array index, starting after the `[`, and consumes the closing `]`.
    pub(super) fn index(&mut self) -> Result<Word> {
        let line = self.reader.line();
        self.nested(|parser| {
            let mut parts = Vec::new();
            let mut open = 0_usize;
            loop {
                match parser.reader.peek() {
                    None => return Err(SyntaxError::unread(line, "`[` of an index without `]`")),
                    Some('[') => open += 1,
                    Some(']') if open == 0 => break,
                    Some(']') => open -= 1,
                    Some(_) => {}
                }
                parser.piece(Quoting::Bare, &mut parts)?;
            }
            parser.reader.next();
            Ok(Word { parts })
        })
    }

    /// Parses the operation after `${!NAME`: the keys of an array, the names with a prefix, or an indirect expansion.
    fn indirect(&mut self, index: Option<&Index>) -> Operation {
        match index {
            Some(Index::Each | Index::Joined) => Operation::Keys,
            None if self.reader.is_at("*}") || self.reader.is_at("@}") => {
                self.reader.next();
                Operation::Names
            }
            Some(Index::At(_)) | None => Operation::Indirect,
        }
    }

    /// Parses the operator and the operands after the name in `${NAME…}`, such as `:-default`.
    fn operation(&mut self, opening: Opening, quoting: Quoting, is_all_arguments: bool) -> Result<Operation> {
        let with_colon = self.reader.peek() == Some(':');
        let operator = self.reader.look(usize::from(with_colon));
        if matches!(operator, Some('-' | '=' | '?' | '+')) {
            self.reader.skip(1 + usize::from(with_colon));
            let word = self.word_in_braces(opening, quoting.of_word(), None)?;
            return Ok(match operator {
                Some('-') => Operation::Default { with_colon, word },
                Some('=') => Operation::Assign { with_colon, word },
                Some('?') => Operation::Require { with_colon, word },
                _ => Operation::Alternative { with_colon, word },
            });
        }
        match self.reader.peek() {
            Some('}') => Ok(Operation::Value),
            Some(':') => self.substring(opening),
            Some(operator @ ('#' | '%')) => {
                if is_all_arguments {
                    self.bash_only();
                }
                self.reader.next();
                let is_longest = self.reader.peek() == Some(operator);
                self.reader.skip(usize::from(is_longest));
                let pattern = self.word_in_braces(opening, quoting.of_pattern(), None)?;
                Ok(if operator == '#' {
                    Operation::RemovePrefix { is_longest, pattern }
                } else {
                    Operation::RemoveSuffix { is_longest, pattern }
                })
            }
            Some('/') => self.replacement(opening, quoting),
            Some(operator @ ('^' | ',')) => {
                self.bash_only();
                self.reader.next();
                let is_all = self.reader.peek() == Some(operator);
                self.reader.skip(usize::from(is_all));
                Ok(Operation::Case { is_upper: operator == '^', is_all })
            }
            Some('@') => Ok(Operation::Other),
            _ => Err(self.no_operation(opening)),
        }
    }

    /// Returns the error for a `${` without a valid name or operator. If a `}` follows, the error is not certain,
    /// because bash detects it only at run time.
    fn no_operation(&self, opening: Opening) -> SyntaxError {
        if self.reader.rest().contains('}') {
            return self.unread("`${` without a name, or without an operator after the name");
        }
        SyntaxError::wrong(opening.line, "`${` without `}`")
    }

    /// Parses bash's `${NAME:offset:length}`, starting at the first `:`.
    fn substring(&mut self, opening: Opening) -> Result<Operation> {
        self.bash_only();
        self.reader.next();
        let offset = self.slice(opening)?;
        let length = if self.reader.eat(":") { Some(self.slice(opening)?) } else { None };
        Ok(Operation::Substring { offset, length })
    }

    /// Parses bash's `${NAME/pattern/with}`, starting at the first `/`.
    fn replacement(&mut self, opening: Opening, quoting: Quoting) -> Result<Operation> {
        self.bash_only();
        self.reader.next();
        let place = match self.reader.peek() {
            Some('/') => ReplacePlace::All,
            Some('#') => ReplacePlace::Start,
            Some('%') => ReplacePlace::End,
            _ => ReplacePlace::First,
        };
        self.reader.skip(usize::from(place != ReplacePlace::First));
        let pattern = self.word_in_braces(opening, quoting.of_pattern(), Some('/'))?;
        let with = if self.reader.eat("/") {
            self.word_in_braces(opening, quoting.of_pattern(), None)?
        } else {
            Word::default()
        };
        Ok(Operation::Replace { place, pattern, with })
    }

    /// Parses a word inside `${…}`, up to the closing `}` or the `terminator`, neither of which is consumed.
    fn word_in_braces(&mut self, opening: Opening, quoting: Quoting, terminator: Option<char>) -> Result<Word> {
        let start = self.reader.at();
        let word = self.paired_word(opening, quoting, terminator)?;
        if quoting == Quoting::HerePattern && self.reader.since(start).contains(['(', '`']) {
            self.differs("a substitution in a pattern in a here-document, at which bash fails")?;
        }
        Ok(word)
    }

    fn paired_word(&mut self, opening: Opening, quoting: Quoting, terminator: Option<char>) -> Result<Word> {
        let mut parts = Vec::new();
        let mut is_paired = true;
        loop {
            let next = self.reader.peek();
            if !is_paired && matches!(next, Some('}' | '"')) {
                self.differs("a single quote inside double quotes that bash pairs and other shells don't")?;
            }
            match next {
                None => return Err(SyntaxError::wrong(opening.line, "`${` without `}`")),
                Some('}') => return Ok(Word { parts }),
                Some(next) if Some(next) == terminator => return Ok(Word { parts }),
                Some('<' | '>') if quoting.is_bare() && self.is_at_word() => self.process(&mut parts)?,
                Some(next) => {
                    let start = self.reader.at();
                    // After an unmatched single quote an error is not certain, because bash may treat this text as
                    // quoted.
                    let result = self.piece(quoting, &mut parts);
                    result.map_err(|error| SyntaxError { is_certain: error.is_certain && is_paired, ..error })?;
                    if next == '\'' && !quoting.is_bare() {
                        is_paired = !is_paired;
                    } else if !is_paired && self.reader.since(start).contains('\'') {
                        self.differs("single quotes inside double quotes that bash pairs in another way")?;
                    }
                }
            }
        }
    }
}
