//! Simple commands: assignments, words and redirections in any order.

use super::name::{can_start_variable_name, is_variable_name_char};
use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::{
    AssignedValue, CommandKind, DeclareArgument, Redirect, ShellCommand, ShellWord, VariableAssignment, WordPart,
};

/// The commands whose arguments may be assignments.
const DECLARATION_BUILTINS: [&str; 5] = ["declare", "export", "local", "readonly", "typeset"];

/// The parts of a simple command that have been parsed so far.
#[derive(Default)]
struct SimpleCommandParts {
    assignments: Vec<VariableAssignment>,
    words: Vec<ShellWord>,
    /// The arguments of a builtin that declares variables, such as `export`.
    arguments: Vec<DeclareArgument>,
    redirects: Vec<Redirect>,
    /// True if a redirection comes after the command's name, so that an array assignment may no longer follow.
    is_redirected: bool,
}

impl SimpleCommandParts {
    /// Returns the command's name if it is a builtin that declares variables, such as `export`.
    fn declaration_builtin_name(&self) -> Option<&str> {
        self.words.first()?.as_unquoted_literal().filter(|program| DECLARATION_BUILTINS.contains(program))
    }

    fn into_command(self, line: u32) -> ShellCommand {
        let kind = match self.declaration_builtin_name() {
            Some(program) => CommandKind::Declare {
                program: program.to_owned(),
                assignments: self.assignments,
                arguments: self.arguments,
            },
            None => CommandKind::Simple { assignments: self.assignments, words: self.words },
        };
        ShellCommand { kind, redirects: self.redirects, line }
    }
}

impl Parser<'_> {
    pub(super) fn parse_simple_command(&mut self, line: u32) -> Result<ShellCommand> {
        self.charge_bytes_to_syntax_tree_limit(super::COMMAND_NODE_BYTES)?;
        let mut simple = SimpleCommandParts::default();
        let mut range = self.reader.offset()..self.reader.offset();
        loop {
            self.skip_blanks_and_comment();
            if let Some(redirect) = self.try_parse_redirect()? {
                simple.redirects.push(redirect);
                simple.is_redirected = !simple.words.is_empty();
                continue;
            }
            if self.is_at_word() {
                self.parse_next_word_into(&mut simple)?;
                range.end = self.reader.offset();
                continue;
            }
            if self.reader.peek_char() == Some('(') {
                let is_first = simple.assignments.is_empty() && simple.redirects.is_empty();
                let ([name], true) = (simple.words.as_slice(), is_first) else {
                    return Err(self.unexpected_parenthesis_error());
                };
                return self.parse_with_depth_limit(|parser| parser.parse_function_definition(name, line));
            }
            break;
        }
        if simple.words.is_empty() && simple.assignments.is_empty() && simple.redirects.is_empty() {
            return Err(self.unexpected_token_error());
        }
        self.mark_if_builtin_is_bash_only(&simple, line);
        if !self.is_in_substitution && self.is_wanted.is_some_and(|is_wanted| is_wanted(&simple.words)) {
            self.wanted_ranges.push(range);
        }
        Ok(simple.into_command(line))
    }

    /// Parses the next word or assignment, and adds it to `command`.
    fn parse_next_word_into(&mut self, command: &mut SimpleCommandParts) -> Result<()> {
        let is_declaring = command.declaration_builtin_name().is_some();
        if !command.words.is_empty() && !is_declaring {
            command.words.push(self.parse_word_subject_to_splitting()?);
            return Ok(());
        }
        let start = self.reader.offset();
        let argument = self.parse_assignment_or_word()?;
        match argument {
            DeclareArgument::Assignment(VariableAssignment { value: AssignedValue::Array(_), .. })
                if command.is_redirected =>
            {
                return Err(self.invalid_syntax_error("unexpected `(`"));
            }
            DeclareArgument::Assignment(assignment) if is_declaring => {
                let argument = self.convert_declared_assignment_to_argument(assignment);
                if let DeclareArgument::Word(word) = &argument {
                    self.mark_or_reject_word_that_bash_splits_differently(word, start)?;
                }
                command.arguments.push(argument);
            }
            DeclareArgument::Assignment(assignment) => command.assignments.push(assignment),
            DeclareArgument::Word(word) => {
                self.mark_or_reject_word_that_bash_splits_differently(&word, start)?;
                if is_declaring {
                    command.arguments.push(DeclareArgument::Word(word));
                } else {
                    command.words.push(word);
                }
            }
        }
        Ok(())
    }

    /// Converts an assignment after a builtin such as `export` to an argument. An assignment with braces becomes a
    /// plain word, because bash expands the braces first.
    fn convert_declared_assignment_to_argument(&mut self, assignment: VariableAssignment) -> DeclareArgument {
        match &assignment {
            VariableAssignment { name, index: None, is_append, value: AssignedValue::Word(value) }
                if super::word::may_have_brace_expansion(value) =>
            {
                self.mark_current_line_bash_only();
                let operator = if *is_append { "+=" } else { "=" };
                let mut word = ShellWord { parts: vec![WordPart::Bare(format!("{name}{operator}"))] };
                for part in &value.parts {
                    super::parts::push_merging_literals(&mut word.parts, part.clone());
                }
                DeclareArgument::Word(word)
            }
            _ => DeclareArgument::Assignment(assignment),
        }
    }

    /// Marks the line as bash-only if it runs `declare` or `typeset`, which dash and busybox lack, or `alias` or
    /// `unalias`, which change how those shells parse later lines.
    fn mark_if_builtin_is_bash_only(&mut self, command: &SimpleCommandParts, line: u32) {
        let program = command.words.first().and_then(ShellWord::as_unquoted_literal);
        if matches!(program, Some("alias" | "unalias" | "declare" | "typeset")) {
            self.mark_line_bash_only(line);
        }
    }

    /// Parses an assignment if one comes next, or else a word.
    fn parse_assignment_or_word(&mut self) -> Result<DeclareArgument> {
        let mut ahead = self.reader.lookahead();
        let mut length = 0;
        let after_name = loop {
            match ahead.next() {
                Some(next) if length == 0 && !can_start_variable_name(next) => break None,
                Some(next) if is_variable_name_char(next) => length += 1,
                after_name => break after_name,
            }
        };
        match (after_name, ahead.next()) {
            (Some('='), _) | (Some('+'), Some('=')) => {
                let name = self.parse_variable_name();
                Ok(DeclareArgument::Assignment(self.parse_assignment_after_name(name, None)?))
            }
            (Some('['), _) => self.parse_indexed_assignment_or_word(),
            _ => Ok(DeclareArgument::Word(self.parse_word()?)),
        }
    }

    /// Parses bash's `NAME[index]=value`, or an ordinary word that begins with `NAME[`.
    fn parse_indexed_assignment_or_word(&mut self) -> Result<DeclareArgument> {
        let start = self.reader.offset();
        let name = self.parse_variable_name();
        self.reader.consume_if_next("[");
        let index = self.parse_array_index()?;
        if self.reader.peek_char() == Some('=') || self.reader.is_next("+=") {
            self.mark_current_line_bash_only();
            return Ok(DeclareArgument::Assignment(self.parse_assignment_after_name(name, Some(index))?));
        }
        if self.reader.text_since(start).contains(super::name::is_word_delimiter) {
            self.mark_bash_only_and_fail_as_unsupported_in_bash("a word with blanks or operators in brackets")?;
        }
        Ok(DeclareArgument::Word(self.parse_rest_of_word_after_subscript(&format!("{name}["), index)?))
    }

    /// Parses the `=` or `+=` and the value of an assignment whose name has been read.
    fn parse_assignment_after_name(&mut self, name: String, index: Option<ShellWord>) -> Result<VariableAssignment> {
        let is_append = self.reader.is_next("+=");
        if is_append {
            self.mark_current_line_bash_only();
        }
        self.reader.skip_chars(if is_append { 2 } else { 1 });
        let value = if self.reader.peek_char() == Some('(') {
            self.mark_current_line_bash_only();
            if index.is_some() {
                return Err(self.unsupported_syntax_error("a list for one element of an array"));
            }
            let outer_loses_backslashes = std::mem::replace(&mut self.loses_backslashes, self.is_in_substitution);
            let elements = self.parse_with_depth_limit(Self::parse_array_literal)?;
            self.loses_backslashes = outer_loses_backslashes;
            AssignedValue::Array(elements)
        } else {
            AssignedValue::Word(self.parse_word()?)
        };
        Ok(VariableAssignment { name, index, is_append, value })
    }

    /// Returns the error for an unexpected `(`. After `?`, `*`, `+`, `@` or `!` the error counts as unsupported rather
    /// than invalid syntax, because `extglob` may have been enabled outside the script.
    pub(super) fn unexpected_parenthesis_error(&self) -> ShellSyntaxError {
        let is_pattern = self.reader.is_preceded_by(['?', '*', '+', '@', '!']);
        if is_pattern && self.reader.is_next("(") {
            return self
                .unsupported_syntax_error("a pattern with parentheses and no `shopt -s extglob` on a line before");
        }
        self.unexpected_token_error()
    }
}
