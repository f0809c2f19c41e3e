//! Parses command lines, command lists and pipelines.

use super::{Parser, Result, ShellSyntaxError};
use crate::shell::syntax::{
    AndOrList, CommandKind, CommandList, Connector, Pipeline, Redirect, RedirectKind, ShellCommand, ShellWord, WordPart,
};

impl Parser<'_> {
    /// Parses the commands that a shell reads before it runs any of them, up to the line break that ends the last
    /// command. Returns `None` at the end of the script.
    pub(super) fn parse_next_command_line(&mut self) -> Result<Option<CommandList>> {
        self.skip_blank_lines_and_read_here_documents()?;
        if self.reader.peek_char().is_none() {
            return Ok(None);
        }
        let mut list = CommandList::with_capacity(1);
        loop {
            let (item, is_separated) = self.parse_and_or_list_and_has_separator()?;
            list.push(item);
            self.skip_blanks_and_comment();
            match self.reader.peek_char() {
                None | Some('\n') => break,
                Some(_) if is_separated => {}
                Some(_) => return Err(self.unexpected_token_error()),
            }
        }
        self.reader.next_char();
        self.parse_pending_here_documents()?;
        self.attach_here_document_bodies_to_list(&mut list);
        self.has_extended_patterns |= list.iter().any(is_shopt_enabling_extglob);
        Ok(Some(list))
    }

    /// Parses commands up to a token that can't begin a command: a closing reserved word, `)`, `;;` or the end of the
    /// script. The list may be empty.
    pub(super) fn parse_command_list(&mut self) -> Result<CommandList> {
        let mut list = CommandList::new();
        loop {
            self.skip_blank_lines_and_read_here_documents()?;
            if self.is_at_end_of_command_list() {
                return Ok(list);
            }
            let (item, is_separated) = self.parse_and_or_list_and_has_separator()?;
            list.push(item);
            self.skip_blanks_and_comment();
            if !is_separated && self.reader.peek_char() != Some('\n') {
                return Ok(list);
            }
        }
    }

    /// Parses a list of commands, and returns an error if the list is empty.
    pub(super) fn parse_non_empty_command_list(&mut self) -> Result<CommandList> {
        let list = self.parse_command_list()?;
        if list.is_empty() {
            return Err(self.unexpected_token_error());
        }
        Ok(list)
    }

    fn is_at_end_of_command_list(&mut self) -> bool {
        match self.reader.peek_char() {
            None | Some(')' | ';') => true,
            Some(_) => matches!(
                self.peek_reserved_word(),
                Some("then" | "else" | "elif" | "fi" | "do" | "done" | "esac" | "}" | "in" | "]]")
            ),
        }
    }

    /// Parses pipelines that are joined by `&&` and `||`. The flag is true if `;` or `&` follows them.
    fn parse_and_or_list_and_has_separator(&mut self) -> Result<(AndOrList, bool)> {
        let first = self.parse_pipeline()?;
        let mut rest = Vec::new();
        loop {
            self.skip_blanks_and_comment();
            let connector = if self.reader.consume_if_next("&&") {
                Connector::And
            } else if self.reader.consume_if_next("||") {
                Connector::Or
            } else {
                break;
            };
            self.skip_blank_lines_and_read_here_documents()?;
            rest.push((connector, self.parse_pipeline()?));
        }
        let is_background = self.reader.consume_if_next("&");
        let is_separated = is_background || self.consume_semicolon_if_next();
        Ok((AndOrList { first, rest, is_background }, is_separated))
    }

    /// Consumes a `;` that is not part of `;;` or `;&`, and returns true if it did.
    fn consume_semicolon_if_next(&mut self) -> bool {
        !matches!(self.reader.peek_nth_char(1), Some(';' | '&')) && self.reader.consume_if_next(";")
    }

    fn parse_pipeline(&mut self) -> Result<Pipeline> {
        let mut pipeline = Pipeline { is_negated: false, is_timed: false, commands: Vec::with_capacity(1) };
        self.parse_negation_and_time_prefixes(&mut pipeline)?;
        if !pipeline.commands.is_empty() {
            return Ok(pipeline);
        }
        loop {
            let mut command = self.parse_command()?;
            self.skip_blanks_and_comment();
            if self.reader.is_next("||") {
                pipeline.commands.push(command);
                return Ok(pipeline);
            }
            if self.reader.is_next("|&") {
                self.mark_current_line_bash_only();
                self.reader.skip_chars(2);
                command.redirects.push(make_stderr_to_stdout_redirect());
            } else if !self.reader.consume_if_next("|") {
                pipeline.commands.push(command);
                return Ok(pipeline);
            }
            pipeline.commands.push(command);
            self.skip_blank_lines_and_read_here_documents()?;
        }
    }

    /// Parses `!` and `time` before a pipeline. Bash accepts them without a following command.
    fn parse_negation_and_time_prefixes(&mut self, pipeline: &mut Pipeline) -> Result<()> {
        let mut count = 0;
        loop {
            self.skip_blanks_and_comment();
            let line = self.reader.line_number();
            if self.consume_reserved_word_if_next("!") {
                if self.has_extended_patterns && self.reader.peek_char() == Some('(') {
                    return Err(self.unsupported_syntax_error("`!(` where a command begins"));
                }
                pipeline.is_negated = !pipeline.is_negated;
            } else if self.peek_reserved_word() == Some("time") {
                self.mark_current_line_bash_only();
                self.consume_reserved_word_if_next("time");
                pipeline.is_timed = true;
                self.skip_p_option_of_time_keyword();
            } else {
                return Ok(());
            }
            count += 1;
            self.skip_blanks_and_comment();
            if matches!(self.reader.peek_char(), None | Some('\n' | ';')) {
                self.mark_line_bash_only(line);
                let kind = CommandKind::Simple { assignments: Vec::new(), words: Vec::new() };
                pipeline.commands.push(ShellCommand { kind, redirects: Vec::new(), line });
                return Ok(());
            }
            if count > 1 {
                self.mark_current_line_bash_only();
            }
        }
    }

    fn skip_p_option_of_time_keyword(&mut self) {
        self.skip_blanks_and_comment();
        let mut ahead = self.reader.lookahead().skip(2);
        if self.reader.is_next("-p") && ahead.next().is_none_or(super::name::is_word_delimiter) {
            self.reader.skip_chars(2);
        }
    }

    /// Skips spaces, tabs and a comment, up to the next token or line break.
    pub(super) fn skip_blanks_and_comment(&mut self) {
        while let Some(next) = self.reader.peek_char() {
            match next {
                ' ' | '\t' => self.reader.skip_chars(1),
                '#' => {
                    let rest = self.reader.remaining_text();
                    self.reader.skip_bytes(rest.find('\n').unwrap_or(rest.len()));
                    return;
                }
                _ => return,
            }
        }
    }

    /// Skips line breaks, blanks and comments before a command. Pending here-documents are read after the first line
    /// break.
    pub(super) fn skip_blank_lines_and_read_here_documents(&mut self) -> Result<()> {
        loop {
            self.skip_blanks_and_comment();
            if self.reader.peek_char() != Some('\n') {
                return Ok(());
            }
            self.reader.next_char();
            self.parse_pending_here_documents()?;
        }
    }

    /// Returns the error for a next token that is not allowed. The message never quotes an ordinary word, which may be
    /// a secret.
    pub(super) fn unexpected_token_error(&self) -> ShellSyntaxError {
        if let Some(reserved) = self.peek_reserved_word() {
            let is_certain = reserved != "]]" || self.is_bash_dialect();
            return ShellSyntaxError { is_certain, ..self.invalid_syntax_error(format!("unexpected `{reserved}`")) };
        }
        let operators = [";;&", ";;", ";&", "&&", "||", "|&", ";", "&", "|", "<", ">", "(", ")"];
        if self.reader.is_next(";&>") || self.reader.is_next(";;&>") {
            return self.unsupported_syntax_error("`;&>`, in which busybox takes `&>` for a redirection");
        }
        if let Some(operator) = operators.into_iter().find(|operator| self.reader.is_next(operator)) {
            return self.invalid_syntax_error(format!("unexpected `{operator}`"));
        }
        match self.reader.peek_nth_char(0) {
            None => self.invalid_syntax_error("the script ends inside a command"),
            Some('\n') => self.invalid_syntax_error("the line ends inside a command"),
            Some(_) => self.invalid_syntax_error("unexpected word"),
        }
    }

    /// Returns true if the script is known to be run by bash.
    pub(super) fn is_bash_dialect(&self) -> bool {
        self.dialect == crate::shell::dialect::Dialect::Bash
    }
}

/// Returns the redirection `2>&1`, which bash's `|&` implies.
fn make_stderr_to_stdout_redirect() -> Redirect {
    Redirect {
        descriptor: Some(2),
        kind: RedirectKind::Duplicate(ShellWord { parts: vec![WordPart::Bare("1".to_owned())] }),
    }
}

/// Returns true if the command is `shopt -s extglob`.
fn is_shopt_enabling_extglob(item: &AndOrList) -> bool {
    let [ShellCommand { kind: CommandKind::Simple { words, .. }, .. }] = item.first.commands.as_slice() else {
        return false;
    };
    let mut bare = words.iter().filter_map(ShellWord::as_unquoted_literal);
    bare.next() == Some("shopt") && bare.next() == Some("-s") && bare.any(|word| word == "extglob")
}
