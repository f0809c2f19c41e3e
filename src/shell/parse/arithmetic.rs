//! Parses arithmetic: `$((…))`, and bash's `((…))`, `$[…]` and `for ((…))`. The expression is kept as text with
//! expansions; its operators are not parsed here.

use super::compound::Opening;
use super::parts::push_quoted;
use super::quotes::Quoting;
use super::{Parser, Result, SyntaxError};
use crate::shell::syntax::{Part, Word};

impl Parser<'_> {
    /// Parses the expression between `((` or `$((` and `))`. Returns `None` and rewinds if the inner parenthesis is
    /// closed by a single `)`, because the text is then a subshell inside a subshell or substitution.
    pub(super) fn arithmetic(&mut self, opening: &'static str) -> Result<Option<Word>> {
        let start = self.reader.at();
        let bash_only = self.bash_only;
        let opening = Opening { word: opening, line: self.reader.line() };
        self.reader.eat(opening.word);
        let mut parts = Vec::new();
        self.expression(opening, &mut parts, |_| false)?;
        if self.reader.eat("))") {
            return Ok(Some(Word { parts }));
        }
        self.reread(self.reader.since(start).len())?;
        self.reader.go_back(start);
        self.bash_only = bash_only;
        Ok(None)
    }

    /// Returns the offset after the `)` that closes the next `$(`, assuming balanced parentheses. The cursor does not
    /// move.
    pub(super) fn paired_end(&mut self) -> Result<usize> {
        let start = self.reader.at();
        let opening = Opening { word: "$(", line: self.reader.line() };
        self.reader.eat(opening.word);
        self.nested(|parser| parser.expression(opening, &mut Vec::new(), |_| false))?;
        self.reader.next();
        let end = self.reader.at();
        self.reread(end - start)?;
        self.reader.go_back(start);
        Ok(end)
    }

    /// Parses one clause of `for ((…; …; …))`, and consumes its `terminator`.
    pub(super) fn arithmetic_part(&mut self, opening: Opening, terminator: &str) -> Result<Word> {
        let mut parts = Vec::new();
        self.expression(opening, &mut parts, |next| next == ';')?;
        if self.reader.eat(terminator) {
            return Ok(Word { parts });
        }
        Err(self.unexpected())
    }

    /// Parses bash's old arithmetic syntax, `$[…]`.
    pub(super) fn old_arithmetic(&mut self, parts: &mut Vec<Part>) -> Result<()> {
        self.bash_only();
        let start = self.reader.at();
        let opening = Opening { word: "$[", line: self.reader.line() };
        self.reader.eat(opening.word);
        let mut expression = Vec::new();
        let mut open = 0_usize;
        self.nested(|parser| {
            loop {
                match parser.expression_piece(opening)? {
                    ']' if open == 0 => return Ok(()),
                    '[' => open += 1,
                    ']' => open -= 1,
                    _ => {}
                }
                parser.in_expression(&mut expression)?;
            }
        })?;
        if self.reader.since(start).contains("${") {
            return Err(self.unread("`${` inside `$[`"));
        }
        self.reader.next();
        parts.push(Part::Arithmetic(Box::new(Word { parts: expression })));
        Ok(())
    }

    /// Parses the offset or length of `${NAME:offset:length}`, up to a `}` or a `:` that is not part of a `?:`
    /// operator.
    pub(super) fn slice(&mut self, opening: Opening) -> Result<Word> {
        let mut parts = Vec::new();
        let mut conditions = 0_usize;
        self.expression(opening, &mut parts, |next| match next {
            '?' => {
                conditions += 1;
                false
            }
            ':' if conditions > 0 => {
                conditions -= 1;
                false
            }
            next => matches!(next, ':' | '}'),
        })?;
        Ok(Word { parts })
    }

    /// Parses an arithmetic expression up to an unmatched `)`, or up to a character outside parentheses that `is_end`
    /// accepts.
    fn expression(
        &mut self,
        opening: Opening,
        parts: &mut Vec<Part>,
        mut is_end: impl FnMut(char) -> bool,
    ) -> Result<()> {
        let mut open = 0_usize;
        loop {
            let next = self.expression_piece(opening)?;
            if open == 0 && (next == ')' || is_end(next)) {
                return Ok(());
            }
            match next {
                '(' => open += 1,
                ')' => open -= 1,
                _ => {}
            }
            self.in_expression(parts)?;
        }
    }

    fn expression_piece(&mut self, opening: Opening) -> Result<char> {
        self.reader
            .peek()
            .ok_or_else(|| SyntaxError::wrong(opening.line, format!("`{}` that does not end", opening.word)))
    }

    /// Parses the next piece of an arithmetic expression. Bash matches single quotes there, and keeps them in the text.
    fn in_expression(&mut self, parts: &mut Vec<Part>) -> Result<()> {
        if self.reader.peek() != Some('\'') {
            return self.paired_piece(parts);
        }
        self.bash_only();
        let start = self.reader.at();
        let mut skipped = Vec::new();
        self.piece(Quoting::Bare, &mut skipped)?;
        for character in self.reader.since(start).chars() {
            push_quoted(parts, character);
        }
        Ok(())
    }

    /// Parses a piece of an arithmetic expression that is not in single quotes. Bash at first only matches the
    /// parentheses, also inside `${…}`, and parses the piece when it runs the command, so errors are not certain.
    fn paired_piece(&mut self, parts: &mut Vec<Part>) -> Result<()> {
        let start = self.reader.at();
        let result = self.piece(Quoting::Arithmetic, parts);
        result.map_err(|error| SyntaxError { is_certain: false, ..error })?;
        let source = self.reader.since(start);
        let is_escaped = source.starts_with('\\') && matches!(self.reader.peek(), Some('(' | ')'));
        if is_escaped || source.starts_with("${") && !has_pairs(source) {
            self.differs("unbalanced parentheses in arithmetic")?;
        }
        Ok(())
    }
}

fn has_pairs(text: &str) -> bool {
    let mut open = 0_usize;
    for character in text.chars() {
        match character {
            '(' => open += 1,
            ')' if open == 0 => return false,
            ')' => open -= 1,
            _ => {}
        }
    }
    open == 0
}
