//! Simple commands: assignments, words and redirections in any order.

use super::name::{begins_name, is_of_name};
use super::{Parser, Result, SyntaxError};
use crate::shell::syntax::{Argument, AssignedValue, Assignment, Command, CommandKind, Part, Redirect, Word};

/// The commands whose arguments may be assignments.
const DECLARING: [&str; 5] = ["declare", "export", "local", "readonly", "typeset"];

/// The parts of a simple command that have been parsed so far.
#[derive(Default)]
struct Simple {
    assignments: Vec<Assignment>,
    words: Vec<Word>,
    /// The arguments of a builtin that declares variables, such as `export`.
    arguments: Vec<Argument>,
    redirects: Vec<Redirect>,
    /// True if a redirection follows the first word.
    is_redirected: bool,
}

impl Simple {
    /// Returns the command's name if it is a builtin that declares variables, such as `export`.
    fn declaring(&self) -> Option<&str> {
        self.words.first()?.bare().filter(|program| DECLARING.contains(program))
    }

    fn into_command(self, line: u32) -> Command {
        let kind = match self.declaring() {
            Some(program) => CommandKind::Declare {
                program: program.to_owned(),
                assignments: self.assignments,
                arguments: self.arguments,
            },
            None => CommandKind::Simple { assignments: self.assignments, words: self.words },
        };
        Command { kind, redirects: self.redirects, line }
    }
}

impl Parser<'_> {
    pub(super) fn simple(&mut self, line: u32) -> Result<Command> {
        self.grow(super::COMMAND)?;
        let mut simple = Simple::default();
        let mut range = self.reader.at()..self.reader.at();
        loop {
            self.blanks();
            if let Some(redirect) = self.redirect()? {
                simple.redirects.push(redirect);
                simple.is_redirected = !simple.words.is_empty();
                continue;
            }
            if self.is_at_word() {
                self.word_of(&mut simple)?;
                range.end = self.reader.at();
                continue;
            }
            if self.reader.peek() == Some('(') {
                let is_first = simple.assignments.is_empty() && simple.redirects.is_empty();
                let ([name], true) = (simple.words.as_slice(), is_first) else {
                    return Err(self.unexpected_parenthesis());
                };
                return self.nested(|parser| parser.function(name, line));
            }
            break;
        }
        if simple.words.is_empty() && simple.assignments.is_empty() && simple.redirects.is_empty() {
            return Err(self.unexpected());
        }
        self.mark_programs(&simple, line);
        if !self.is_in_substitution && self.is_wanted.is_some_and(|is_wanted| is_wanted(&simple.words)) {
            self.wanted.push(range);
        }
        Ok(simple.into_command(line))
    }

    /// Parses the next word or assignment, and adds it to `command`.
    fn word_of(&mut self, command: &mut Simple) -> Result<()> {
        let is_declaring = command.declaring().is_some();
        if !command.words.is_empty() && !is_declaring {
            command.words.push(self.split_word()?);
            return Ok(());
        }
        let start = self.reader.at();
        let argument = self.argument()?;
        match argument {
            Argument::Assignment(Assignment { value: AssignedValue::Array(_), .. }) if command.is_redirected => {
                return Err(self.wrong("unexpected `(`"));
            }
            Argument::Assignment(assignment) if is_declaring => {
                let argument = self.declared(assignment);
                if let Argument::Word(word) = &argument {
                    self.check_fields(word, start)?;
                }
                command.arguments.push(argument);
            }
            Argument::Assignment(assignment) => command.assignments.push(assignment),
            Argument::Word(word) => {
                self.check_fields(&word, start)?;
                if is_declaring {
                    command.arguments.push(Argument::Word(word));
                } else {
                    command.words.push(word);
                }
            }
        }
        Ok(())
    }

    /// Converts an assignment after a builtin such as `export` to an argument. An assignment with braces becomes a
    /// plain word, because bash expands the braces first.
    fn declared(&mut self, assignment: Assignment) -> Argument {
        match &assignment {
            Assignment { name, index: None, is_append, value: AssignedValue::Word(value) }
                if super::word::has_braces(value) =>
            {
                self.bash_only();
                let operator = if *is_append { "+=" } else { "=" };
                let mut word = Word { parts: vec![Part::Bare(format!("{name}{operator}"))] };
                for part in &value.parts {
                    super::parts::push(&mut word.parts, part.clone());
                }
                Argument::Word(word)
            }
            _ => Argument::Assignment(assignment),
        }
    }

    /// Marks the line as bash-only if it runs `declare` or `typeset`, which dash and busybox lack, or `alias` or
    /// `unalias`, which change how those shells parse later lines.
    fn mark_programs(&mut self, command: &Simple, line: u32) {
        let program = command.words.first().and_then(Word::bare);
        if matches!(program, Some("alias" | "unalias" | "declare" | "typeset")) {
            self.mark_bash_only(line);
        }
    }

    /// Parses an assignment if one comes next, or else a word.
    fn argument(&mut self) -> Result<Argument> {
        let mut ahead = self.reader.ahead();
        let mut length = 0;
        let after_name = loop {
            match ahead.next() {
                Some(next) if length == 0 && !begins_name(next) => break None,
                Some(next) if is_of_name(next) => length += 1,
                after_name => break after_name,
            }
        };
        match (after_name, ahead.next()) {
            (Some('='), _) | (Some('+'), Some('=')) => {
                let name = self.name();
                Ok(Argument::Assignment(self.assigned(name, None)?))
            }
            (Some('['), _) => self.indexed_argument(),
            _ => Ok(Argument::Word(self.word()?)),
        }
    }

    /// Parses bash's `NAME[index]=value`, or an ordinary word that begins with `NAME[`.
    fn indexed_argument(&mut self) -> Result<Argument> {
        let start = self.reader.at();
        let name = self.name();
        self.reader.eat("[");
        let index = self.index()?;
        if self.reader.peek() == Some('=') || self.reader.is_at("+=") {
            self.bash_only();
            return Ok(Argument::Assignment(self.assigned(name, Some(index))?));
        }
        if self.reader.since(start).contains(super::name::ends_word) {
            self.differs("a word with blanks or operators in brackets")?;
        }
        Ok(Argument::Word(self.word_behind_brackets(&format!("{name}["), index)?))
    }

    /// Parses the `=` or `+=` and the value of an assignment whose name has been read.
    fn assigned(&mut self, name: String, index: Option<Word>) -> Result<Assignment> {
        let is_append = self.reader.is_at("+=");
        if is_append {
            self.bash_only();
        }
        self.reader.skip(if is_append { 2 } else { 1 });
        let value = if self.reader.peek() == Some('(') {
            self.bash_only();
            if index.is_some() {
                return Err(self.unread("a list for one element of an array"));
            }
            let outer_loses_backslashes = std::mem::replace(&mut self.loses_backslashes, self.is_in_substitution);
            let elements = self.nested(Self::array)?;
            self.loses_backslashes = outer_loses_backslashes;
            AssignedValue::Array(elements)
        } else {
            AssignedValue::Word(self.word()?)
        };
        Ok(Assignment { name, index, is_append, value })
    }

    /// Returns the error for an unexpected `(`. After `?`, `*`, `+`, `@` or `!` the error is not certain, because
    /// `extglob` may have been enabled outside the script.
    pub(super) fn unexpected_parenthesis(&self) -> SyntaxError {
        let is_pattern = self.reader.is_behind(['?', '*', '+', '@', '!']);
        if is_pattern && self.reader.is_at("(") {
            return self.unread("a pattern with parentheses and no `shopt -s extglob` on a line before");
        }
        self.unexpected()
    }
}
