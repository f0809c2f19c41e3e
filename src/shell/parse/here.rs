//! Parses here-documents. A body begins after the next line break, so it is attached to its command afterwards.

use super::{Parser, Result};
use crate::shell::syntax::{CommandKind, CommandList, RedirectKind, ShellCommand, ShellWord, WordPart};

/// The most here-documents that bash accepts on one line.
const MAX_HERE_DOCUMENTS_PER_LINE: usize = 16;

/// A here-document whose body has not been read yet.
pub(super) struct PendingHereDocument {
    /// The line that ends the here-document, such as `EOF`.
    delimiter: String,
    is_quoted: bool,
    /// True for `<<-`, which removes the tabs at the start of each line.
    drops_tabs: bool,
}

impl<'a> Parser<'a> {
    /// Parses the delimiter after `<<` or `<<-`, and returns a redirection whose body is attached later.
    pub(super) fn parse_delimiter_and_queue_here_document(
        &mut self,
        strips_leading_tabs: bool,
    ) -> Result<RedirectKind> {
        self.skip_blanks_and_comment();
        if !self.is_at_word() {
            return Err(self.unexpected_token_error());
        }
        let (end, is_quoted) = self.parse_here_document_delimiter_and_is_quoted()?;
        if self.pending_here_documents.len() >= MAX_HERE_DOCUMENTS_PER_LINE {
            return Err(self.unsupported_syntax_error(format!(
                "more than {MAX_HERE_DOCUMENTS_PER_LINE} here-documents on one line"
            )));
        }
        self.pending_here_documents.push(PendingHereDocument {
            delimiter: end,
            is_quoted,
            drops_tabs: strips_leading_tabs,
        });
        Ok(RedirectKind::HereDocument(ShellWord::default()))
    }

    /// Returns the delimiter of a here-document without quotes, and true if it was quoted. The delimiter is not
    /// expanded.
    fn parse_here_document_delimiter_and_is_quoted(&mut self) -> Result<(String, bool)> {
        let mut end = String::new();
        let word = self.parse_word()?;
        let mut is_quoted = false;
        let mut parts = word.parts.iter().collect::<Vec<_>>();
        parts.reverse();
        while let Some(part) = parts.pop() {
            match part {
                WordPart::Bare(text) => end.push_str(text),
                WordPart::Quoted(text) => {
                    is_quoted = true;
                    end.push_str(text);
                }
                WordPart::DoubleQuoted(inner) => {
                    is_quoted = true;
                    parts.extend(inner.iter().rev());
                }
                _ => {
                    return Err(
                        self.unsupported_syntax_error("the end word of a here-document with a dollar or backquote")
                    );
                }
            }
        }
        if end.contains('\n') {
            return Err(self.unsupported_syntax_error("the end word of a here-document over several lines"));
        }
        Ok((end, is_quoted))
    }

    /// Parses the bodies of the here-documents that were started on the line that has just ended.
    pub(super) fn parse_pending_here_documents(&mut self) -> Result<()> {
        for pending in std::mem::take(&mut self.pending_here_documents) {
            let word = self.parse_with_depth_limit(|parser| parser.parse_here_document_body(&pending))?;
            self.here_texts.push_back(word);
        }
        Ok(())
    }

    fn parse_here_document_body(&mut self, pending: &PendingHereDocument) -> Result<ShellWord> {
        let first_line = self.reader.line_number();
        let mut text = String::new();
        loop {
            let line = self.read_here_document_line(pending)?;
            let content = if pending.drops_tabs { line.trim_start_matches('\t') } else { line };
            let after_delimiter = content.strip_prefix(&pending.delimiter);
            let is_end = matches!(after_delimiter, Some("" | "\n"));
            if is_end || line.is_empty() {
                break;
            }
            text.push_str(content);
            if pending.drops_tabs && !pending.is_quoted && content.starts_with("\\\n") {
                self.mark_bash_only_and_fail_as_unsupported_in_bash(
                    "nothing but tabs before a backslash at the end of a line",
                )?;
            }
            if self.is_in_substitution && after_delimiter.is_some_and(|after_delimiter| after_delimiter.contains(')')) {
                self.mark_bash_only_and_fail_as_unsupported_in_bash(
                    "a line that bash takes for the end of a here-document and of its substitution",
                )?;
            }
        }
        if text.is_empty() {
            return Ok(ShellWord::default());
        }
        if pending.is_quoted {
            return Ok(ShellWord { parts: vec![WordPart::Quoted(text)] });
        }
        self.parse_text_with_nested_parser(&text, first_line, |parser| {
            let mut parts = Vec::new();
            while parser.reader.peek_char().is_some() {
                parser.parse_next_word_part(super::quotes::QuotingContext::Here, &mut parts)?;
            }
            Ok(ShellWord { parts })
        })
    }

    /// Reads the next line of a here-document, with its line break. If the delimiter is unquoted, a final backslash
    /// joins the following line.
    fn read_here_document_line(&mut self, pending: &PendingHereDocument) -> Result<&'a str> {
        let start = self.reader.offset();
        let mut is_joined = false;
        loop {
            let rest = self.reader.remaining_text();
            let line = rest.split_inclusive('\n').next().unwrap_or_default();
            self.reader.skip_bytes(line.len());
            let content = line.strip_suffix('\n').unwrap_or(line);
            let backslashes = content.len() - content.trim_end_matches('\\').len();
            if pending.is_quoted || backslashes.is_multiple_of(2) || content.len() == line.len() {
                break;
            }
            is_joined = true;
        }
        if is_joined && is_delimiter_after_joining_lines(self.reader.text_since(start), pending) {
            self.mark_bash_only_and_fail_as_unsupported_in_bash("the end of a here-document over several lines")?;
        }
        Ok(self.reader.text_since(start))
    }

    /// Attaches the parsed here-document bodies to the redirections in `list`, which are in the same order.
    pub(super) fn attach_here_document_bodies_to_list(&mut self, list: &mut CommandList) {
        if self.here_texts.is_empty() {
            return;
        }
        for item in list {
            let rest = item.rest.iter_mut().map(|(_, pipeline)| pipeline);
            for pipeline in std::iter::once(&mut item.first).chain(rest) {
                for command in &mut pipeline.commands {
                    self.attach_here_document_bodies_to_command(command);
                }
            }
        }
    }

    fn attach_here_document_bodies_to_command(&mut self, command: &mut ShellCommand) {
        match &mut command.kind {
            CommandKind::Simple { .. }
            | CommandKind::Declare { .. }
            | CommandKind::Condition(_)
            | CommandKind::Arithmetic(_) => {}
            CommandKind::Group(list) | CommandKind::Subshell(list) => self.attach_here_document_bodies_to_list(list),
            CommandKind::If { branches, otherwise } => {
                for (condition, body) in branches {
                    self.attach_here_document_bodies_to_list(condition);
                    self.attach_here_document_bodies_to_list(body);
                }
                self.attach_here_document_bodies_to_list(otherwise.as_mut().unwrap_or(&mut CommandList::new()));
            }
            CommandKind::Loop { condition, body, .. } => {
                self.attach_here_document_bodies_to_list(condition);
                self.attach_here_document_bodies_to_list(body);
            }
            CommandKind::For { body, .. } | CommandKind::ArithmeticFor { body, .. } => {
                self.attach_here_document_bodies_to_list(body);
            }
            CommandKind::Case { arms, .. } => {
                for arm in arms {
                    self.attach_here_document_bodies_to_list(&mut arm.body);
                }
            }
            CommandKind::Function { body, .. } => {
                if let Some(body) = std::sync::Arc::get_mut(body) {
                    self.attach_here_document_bodies_to_command(body);
                }
            }
        }
        for redirect in &mut command.redirects {
            if let RedirectKind::HereDocument(word) = &mut redirect.kind {
                *word = self.here_texts.pop_front().unwrap_or_default();
            }
        }
    }
}

/// Returns true if `lines`, without their line continuations, are the delimiter of the here-document.
fn is_delimiter_after_joining_lines(lines: &str, pending: &PendingHereDocument) -> bool {
    let joined = lines.replace("\\\n", "");
    let joined = if pending.drops_tabs { joined.trim_start_matches('\t') } else { &joined };
    joined.strip_suffix('\n').unwrap_or(joined) == pending.delimiter
}
