//! Parses the `case` command.

use super::compound::OpeningToken;
use super::{Parser, Result};
use crate::shell::syntax::{CaseArm, CaseArmEnd, CommandKind, ShellWord};

impl Parser<'_> {
    pub(super) fn parse_case_command(&mut self, opening: OpeningToken) -> Result<CommandKind> {
        self.skip_blanks_and_comment();
        let subject = self.parse_case_subject_or_pattern()?;
        self.skip_blank_lines_and_read_here_documents()?;
        self.expect_reserved_word(opening, "in")?;
        let mut arms = Vec::new();
        loop {
            self.skip_blank_lines_and_read_here_documents()?;
            if self.consume_reserved_word_if_next("esac") {
                return Ok(CommandKind::Case { subject, arms });
            }
            if self.reader.peek_char().is_none() {
                return Err(self.missing_closing_token_error("esac", opening));
            }
            let (arm, is_last) = self.parse_case_arm_and_is_unterminated()?;
            arms.push(arm);
            if is_last {
                self.expect_reserved_word(opening, "esac")?;
                return Ok(CommandKind::Case { subject, arms });
            }
        }
    }

    /// Parses one arm of a `case`. The flag is true if the arm has no terminator such as `;;`, and so must be the last.
    fn parse_case_arm_and_is_unterminated(&mut self) -> Result<(CaseArm, bool)> {
        let patterns = self.parse_case_patterns()?;
        let body = self.parse_command_list()?;
        let (end, is_last) = if self.reader.is_next(";;&") {
            self.mark_current_line_bash_only();
            self.reader.skip_chars(3);
            (CaseArmEnd::TryNext, false)
        } else if self.reader.consume_if_next(";;") {
            (CaseArmEnd::Leave, false)
        } else if self.reader.is_next(";&") {
            self.mark_current_line_bash_only();
            self.reader.skip_chars(2);
            (CaseArmEnd::FallThrough, false)
        } else {
            (CaseArmEnd::Leave, true)
        };
        Ok((CaseArm { patterns, body, end }, is_last))
    }

    /// Parses `pattern | pattern)`, with an optional `(` before it.
    fn parse_case_patterns(&mut self) -> Result<Vec<ShellWord>> {
        self.reader.consume_if_next("(");
        let mut patterns = Vec::new();
        loop {
            self.skip_blanks_and_comment();
            patterns.push(self.parse_case_subject_or_pattern()?);
            self.skip_blanks_and_comment();
            if self.reader.consume_if_next(")") {
                return Ok(patterns);
            }
            if self.reader.is_next("||") || !self.reader.consume_if_next("|") {
                return Err(self.unexpected_parenthesis_error());
            }
        }
    }

    /// Parses the subject or a pattern of a `case`, which may be a reserved word. Bash treats a `}` there as the end of
    /// an enclosing group.
    fn parse_case_subject_or_pattern(&mut self) -> Result<ShellWord> {
        if self.peek_reserved_word() == Some("}") {
            self.mark_bash_only_and_fail_as_unsupported_in_bash("a plain `}` in a `case`")?;
        }
        self.parse_required_word()
    }
}
