//! Parses command lines, command lists and pipelines.

use super::{Parser, Result, SyntaxError};
use crate::shell::syntax::{Command, CommandKind, Connector, Item, List, Part, Pipeline, Redirect, RedirectKind, Word};

impl Parser<'_> {
    /// Parses the commands that a shell reads before it runs any of them, up to the line break that ends the last
    /// command. Returns `None` at the end of the script.
    pub(super) fn line_of_commands(&mut self) -> Result<Option<List>> {
        self.newlines()?;
        if self.reader.peek().is_none() {
            return Ok(None);
        }
        let mut list = List::with_capacity(1);
        loop {
            let (item, is_separated) = self.item()?;
            list.push(item);
            self.blanks();
            match self.reader.peek() {
                None | Some('\n') => break,
                Some(_) if is_separated => {}
                Some(_) => return Err(self.unexpected()),
            }
        }
        self.reader.next();
        self.here_documents()?;
        self.place_here_documents(&mut list);
        self.has_extended_patterns |= list.iter().any(turns_extended_patterns_on);
        Ok(Some(list))
    }

    /// Parses commands up to a token that can't begin a command: a closing reserved word, `)`, `;;` or the end of the
    /// script. The list may be empty.
    pub(super) fn list(&mut self) -> Result<List> {
        let mut list = List::new();
        loop {
            self.newlines()?;
            if self.is_at_end_of_list() {
                return Ok(list);
            }
            let (item, is_separated) = self.item()?;
            list.push(item);
            self.blanks();
            if !is_separated && self.reader.peek() != Some('\n') {
                return Ok(list);
            }
        }
    }

    /// Parses a list of commands, and returns an error if the list is empty.
    pub(super) fn filled_list(&mut self) -> Result<List> {
        let list = self.list()?;
        if list.is_empty() {
            return Err(self.unexpected());
        }
        Ok(list)
    }

    fn is_at_end_of_list(&mut self) -> bool {
        match self.reader.peek() {
            None | Some(')' | ';') => true,
            Some(_) => matches!(
                self.reserved(),
                Some("then" | "else" | "elif" | "fi" | "do" | "done" | "esac" | "}" | "in" | "]]")
            ),
        }
    }

    /// Parses pipelines that are joined by `&&` and `||`. The flag is true if `;` or `&` follows them.
    fn item(&mut self) -> Result<(Item, bool)> {
        let first = self.pipeline()?;
        let mut rest = Vec::new();
        loop {
            self.blanks();
            let connector = if self.reader.eat("&&") {
                Connector::And
            } else if self.reader.eat("||") {
                Connector::Or
            } else {
                break;
            };
            self.newlines()?;
            rest.push((connector, self.pipeline()?));
        }
        let is_background = self.reader.eat("&");
        let is_separated = is_background || self.eat_semicolon();
        Ok((Item { first, rest, is_background }, is_separated))
    }

    /// Consumes a `;` that is not part of `;;` or `;&`, and returns true if it did.
    fn eat_semicolon(&mut self) -> bool {
        !matches!(self.reader.look(1), Some(';' | '&')) && self.reader.eat(";")
    }

    fn pipeline(&mut self) -> Result<Pipeline> {
        let mut pipeline = Pipeline { is_negated: false, is_timed: false, commands: Vec::with_capacity(1) };
        self.prefixes(&mut pipeline)?;
        if !pipeline.commands.is_empty() {
            return Ok(pipeline);
        }
        loop {
            let mut command = self.command()?;
            self.blanks();
            if self.reader.is_at("||") {
                pipeline.commands.push(command);
                return Ok(pipeline);
            }
            if self.reader.is_at("|&") {
                self.bash_only();
                self.reader.skip(2);
                command.redirects.push(errors_too());
            } else if !self.reader.eat("|") {
                pipeline.commands.push(command);
                return Ok(pipeline);
            }
            pipeline.commands.push(command);
            self.newlines()?;
        }
    }

    /// Parses `!` and `time` before a pipeline. Bash accepts them without a following command.
    fn prefixes(&mut self, pipeline: &mut Pipeline) -> Result<()> {
        let mut count = 0;
        loop {
            self.blanks();
            let line = self.reader.line();
            if self.eat_reserved("!") {
                if self.has_extended_patterns && self.reader.peek() == Some('(') {
                    return Err(self.unread("`!(` where a command begins"));
                }
                pipeline.is_negated = !pipeline.is_negated;
            } else if self.reserved() == Some("time") {
                self.bash_only();
                self.eat_reserved("time");
                pipeline.is_timed = true;
                self.time_option();
            } else {
                return Ok(());
            }
            count += 1;
            self.blanks();
            if matches!(self.reader.peek(), None | Some('\n' | ';')) {
                self.mark_bash_only(line);
                let kind = CommandKind::Simple { assignments: Vec::new(), words: Vec::new() };
                pipeline.commands.push(Command { kind, redirects: Vec::new(), line });
                return Ok(());
            }
            if count > 1 {
                self.bash_only();
            }
        }
    }

    fn time_option(&mut self) {
        self.blanks();
        let mut ahead = self.reader.ahead().skip(2);
        if self.reader.is_at("-p") && ahead.next().is_none_or(super::name::ends_word) {
            self.reader.skip(2);
        }
    }

    /// Skips spaces, tabs and a comment, up to the next token or line break.
    pub(super) fn blanks(&mut self) {
        while let Some(next) = self.reader.peek() {
            match next {
                ' ' | '\t' => self.reader.skip(1),
                '#' => {
                    let rest = self.reader.rest();
                    self.reader.skip_raw(rest.find('\n').unwrap_or(rest.len()));
                    return;
                }
                _ => return,
            }
        }
    }

    /// Skips line breaks, blanks and comments before a command. Pending here-documents are read after the first line
    /// break.
    pub(super) fn newlines(&mut self) -> Result<()> {
        loop {
            self.blanks();
            if self.reader.peek() != Some('\n') {
                return Ok(());
            }
            self.reader.next();
            self.here_documents()?;
        }
    }

    /// Returns the error for a next token that is not allowed. The message never quotes an ordinary word, which may be
    /// a secret.
    pub(super) fn unexpected(&self) -> SyntaxError {
        if let Some(reserved) = self.reserved() {
            let is_certain = reserved != "]]" || self.is_bash();
            return SyntaxError { is_certain, ..self.wrong(format!("unexpected `{reserved}`")) };
        }
        let operators = [";;&", ";;", ";&", "&&", "||", "|&", ";", "&", "|", "<", ">", "(", ")"];
        if self.reader.is_at(";&>") || self.reader.is_at(";;&>") {
            return self.unread("`;&>`, in which busybox takes `&>` for a redirection");
        }
        if let Some(operator) = operators.into_iter().find(|operator| self.reader.is_at(operator)) {
            return self.wrong(format!("unexpected `{operator}`"));
        }
        match self.reader.look(0) {
            None => self.wrong("the script ends inside a command"),
            Some('\n') => self.wrong("the line ends inside a command"),
            Some(_) => self.wrong("unexpected word"),
        }
    }

    /// Returns true if the script is known to be run by bash.
    pub(super) fn is_bash(&self) -> bool {
        self.dialect == crate::shell::dialect::Dialect::Bash
    }
}

/// Returns the redirection `2>&1`, which bash's `|&` implies.
fn errors_too() -> Redirect {
    Redirect { descriptor: Some(2), kind: RedirectKind::Duplicate(Word { parts: vec![Part::Bare("1".to_owned())] }) }
}

/// Returns true if the command is `shopt -s extglob`.
fn turns_extended_patterns_on(item: &Item) -> bool {
    let [Command { kind: CommandKind::Simple { words, .. }, .. }] = item.first.commands.as_slice() else {
        return false;
    };
    let mut bare = words.iter().filter_map(Word::bare);
    bare.next() == Some("shopt") && bare.next() == Some("-s") && bare.any(|word| word == "extglob")
}
