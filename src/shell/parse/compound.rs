//! Parses a command of any kind, and the compound commands `{ … }`, `( … )` and `if`.

use super::{Parser, Result, SyntaxError};
use crate::shell::syntax::{Command, CommandKind, List};

/// The token that opens a construct, with its line, for the error message if the construct is not closed.
#[derive(Clone, Copy)]
pub(super) struct Opening {
    pub(super) word: &'static str,
    pub(super) line: u32,
}

impl Parser<'_> {
    /// Parses one command with its redirections.
    pub(super) fn command(&mut self) -> Result<Command> {
        self.blanks();
        let line = self.reader.line();
        if self.reader.peek() == Some('(') {
            return self.nested(|parser| parser.parentheses(line));
        }
        let Some(word) = self.reserved() else {
            return self.simple(line);
        };
        let opening = Opening { word, line };
        if matches!(word, "[[" | "function" | "coproc" | "select") {
            self.bash_only();
        }
        match word {
            "{" => self.compound(opening, Self::group),
            "if" => self.compound(opening, Self::branches),
            "while" | "until" => self.compound(opening, Self::while_loop),
            "for" => self.compound(opening, Self::for_loop),
            "case" => self.compound(opening, Self::case),
            "[[" => self.compound(opening, Self::condition),
            "function" => self.nested(|parser| parser.function_keyword(line)),
            "coproc" | "select" => Err(self.unread(format!("`{word}` of bash"))),
            _ => Err(self.unexpected()),
        }
    }

    /// Parses a command that begins with a reserved word, and the redirections after it.
    fn compound(
        &mut self,
        opening: Opening,
        parse_body: impl FnOnce(&mut Self, Opening) -> Result<CommandKind>,
    ) -> Result<Command> {
        self.reader.eat(opening.word);
        let kind = self.nested(|parser| parse_body(parser, opening))?;
        self.redirected(kind, opening.line)
    }

    /// Parses the redirections after a compound command. No word may follow them, not even a reserved word.
    fn redirected(&mut self, kind: CommandKind, line: u32) -> Result<Command> {
        let mut redirects = Vec::new();
        loop {
            self.blanks();
            match self.redirect()? {
                Some(redirect) => redirects.push(redirect),
                None => break,
            }
        }
        let is_ended = self.reader.peek().is_none_or(super::name::ends_word);
        if !redirects.is_empty() && !is_ended {
            return Err(self.unexpected());
        }
        Ok(Command { kind, redirects, line })
    }

    /// Parses a subshell `( … )`, or bash's arithmetic command `(( … ))`.
    fn parentheses(&mut self, line: u32) -> Result<Command> {
        if self.reader.is_at("((")
            && let Some(expression) = self.arithmetic("((")?
        {
            self.mark_bash_only(line);
            return self.redirected(CommandKind::Arithmetic(expression), line);
        }
        self.reader.eat("(");
        let list = self.filled_list()?;
        if !self.reader.eat(")") {
            return Err(self.missing(")", Opening { word: "(", line }));
        }
        self.redirected(CommandKind::Subshell(list), line)
    }

    fn group(&mut self, opening: Opening) -> Result<CommandKind> {
        Ok(CommandKind::Group(self.list_until("}", opening)?))
    }

    fn branches(&mut self, opening: Opening) -> Result<CommandKind> {
        let mut branches = Vec::new();
        loop {
            let condition = self.list_until("then", opening)?;
            let body = self.filled_list()?;
            branches.push((condition, body));
            if !self.eat_reserved("elif") {
                break;
            }
        }
        let otherwise = if self.eat_reserved("else") { Some(self.filled_list()?) } else { None };
        self.end(opening, "fi")?;
        Ok(CommandKind::If { branches, otherwise })
    }

    /// Parses at least one command, and then consumes the reserved word `closing_word`.
    pub(super) fn list_until(&mut self, closing_word: &str, opening: Opening) -> Result<List> {
        let list = self.filled_list()?;
        self.end(opening, closing_word)?;
        Ok(list)
    }

    /// Consumes the reserved word `expected`, or returns an error if it does not come next.
    pub(super) fn end(&mut self, opening: Opening, expected: &str) -> Result<()> {
        if self.eat_reserved(expected) {
            return Ok(());
        }
        Err(self.missing(expected, opening))
    }

    /// Returns the error for a construct whose closing token `expected` does not come next.
    pub(super) fn missing(&mut self, expected: &str, opening: Opening) -> SyntaxError {
        if self.reader.peek().is_some() {
            return self.unexpected();
        }
        SyntaxError::wrong(opening.line, format!("`{}` without `{expected}`", opening.word))
    }
}
