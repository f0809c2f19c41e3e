//! Formats a syntax tree as shell text, in one of the many equivalent forms.

use super::print_word::WordPrintContext;
use crate::shell::syntax::{
    AndOrList, AssignedValue, CaseArm, CaseArmEnd, CommandKind, Connector, DeclareArgument, Pipeline, Redirect,
    RedirectKind, ShellCommand, ShellWord, VariableAssignment, WordPart,
};

/// Formats a command list as shell text.
pub(super) fn format_script(list: &[AndOrList]) -> String {
    let mut printer = ScriptPrinter::default();
    printer.write_list(list);
    printer.text
}

#[derive(Default)]
pub(super) struct ScriptPrinter {
    text: String,
    /// The bodies of the here-documents that must be written after the next line break.
    pending_here_documents: Vec<String>,
    here_document_count: usize,
}

impl ScriptPrinter {
    pub(super) fn write_text(&mut self, text: &str) {
        self.text.push_str(text);
    }

    pub(super) fn ends_in_dollar(&self) -> bool {
        self.text.ends_with('$')
    }

    fn write_line_break(&mut self) {
        self.write_text("\n");
        for text in std::mem::take(&mut self.pending_here_documents) {
            self.write_text(&text);
        }
    }

    fn write_list(&mut self, list: &[AndOrList]) {
        for item in list {
            self.write_pipeline(&item.first);
            for (connector, pipeline) in &item.rest {
                self.write_text(if *connector == Connector::And { " && " } else { " || " });
                self.write_pipeline(pipeline);
            }
            if item.is_background {
                self.write_text(" &");
            }
            self.write_line_break();
        }
    }

    pub(super) fn write_substitution(&mut self, opening: &str, list: &[AndOrList]) {
        let pending = std::mem::take(&mut self.pending_here_documents);
        self.write_text(opening);
        self.write_text(" ");
        self.write_list(list);
        self.write_text(")");
        self.pending_here_documents = pending;
    }

    fn write_pipeline(&mut self, pipeline: &Pipeline) {
        if pipeline.is_timed {
            self.write_text("time ");
        }
        if pipeline.is_negated {
            self.write_text("! ");
        }
        for (number, command) in pipeline.commands.iter().enumerate() {
            if number > 0 {
                self.write_text(" | ");
            }
            self.write_command(command);
        }
    }

    fn write_command(&mut self, command: &ShellCommand) {
        match &command.kind {
            CommandKind::Simple { assignments, words } => {
                self.write_assignments(assignments);
                self.write_words(words);
            }
            CommandKind::Declare { assignments, program, arguments } => {
                self.write_assignments(assignments);
                self.write_text(program);
                self.write_arguments(arguments);
            }
            CommandKind::Group(list) => self.write_block("{", list, "}"),
            CommandKind::Subshell(list) => self.write_block("(", list, ")"),
            CommandKind::If { branches, otherwise } => self.write_if_branches(branches, otherwise.as_deref()),
            CommandKind::Loop { is_until, condition, body } => {
                self.write_block(if *is_until { "until" } else { "while" }, condition, "");
                self.write_block("do", body, "done");
            }
            CommandKind::For { name, words, body } => {
                self.write_text(&format!("for {name}"));
                if let Some(words) = words {
                    self.write_text(" in ");
                    self.write_words(words);
                }
                self.write_line_break();
                self.write_block("do", body, "done");
            }
            CommandKind::ArithmeticFor { init, condition, step, body } => {
                self.write_text("for ((");
                for (number, part) in [init, condition, step].into_iter().enumerate() {
                    self.write_text(if number > 0 { ";" } else { "" });
                    self.write_word(part, WordPrintContext::Arithmetic);
                }
                self.write_text("))");
                self.write_line_break();
                self.write_block("do", body, "done");
            }
            CommandKind::Case { subject, arms } => self.write_case(subject, arms),
            CommandKind::Function { name, body, is_keyword } => {
                self.write_text(&if *is_keyword { format!("function {name} ") } else { format!("{name}() ") });
                self.write_command(body);
            }
            CommandKind::Condition(words) => {
                self.write_text("[[ ");
                self.write_words(words);
                self.write_text("]]");
            }
            CommandKind::Arithmetic(expression) => {
                self.write_text("((");
                self.write_word(expression, WordPrintContext::Arithmetic);
                self.write_text("))");
            }
        }
        for redirect in &command.redirects {
            self.write_redirect(redirect);
        }
    }

    fn write_if_branches(&mut self, branches: &[(Vec<AndOrList>, Vec<AndOrList>)], otherwise: Option<&[AndOrList]>) {
        for (number, (condition, body)) in branches.iter().enumerate() {
            self.write_block(if number == 0 { "if" } else { "elif" }, condition, "then");
            self.write_block("", body, "");
        }
        if let Some(otherwise) = otherwise {
            self.write_block("else", otherwise, "");
        }
        self.write_text("fi");
    }

    fn write_arguments(&mut self, arguments: &[DeclareArgument]) {
        for argument in arguments {
            self.write_text(" ");
            match argument {
                DeclareArgument::Word(word) => self.write_word(word, WordPrintContext::Bare),
                DeclareArgument::Assignment(assignment) => self.write_assignment(assignment),
            }
        }
    }

    fn write_block(&mut self, opening: &str, list: &[AndOrList], closing: &str) {
        self.write_text(opening);
        self.write_line_break();
        self.write_list(list);
        self.write_text(closing);
    }

    fn write_case(&mut self, subject: &ShellWord, arms: &[CaseArm]) {
        self.write_text("case ");
        self.write_word(subject, WordPrintContext::Bare);
        self.write_text(" in");
        self.write_line_break();
        for arm in arms {
            for (number, pattern) in arm.patterns.iter().enumerate() {
                self.write_text(if number > 0 { " | " } else { "(" });
                self.write_word(pattern, WordPrintContext::Bare);
            }
            self.write_text(")");
            self.write_line_break();
            self.write_list(&arm.body);
            self.write_text(match arm.end {
                CaseArmEnd::Leave => ";;",
                CaseArmEnd::FallThrough => ";&",
                CaseArmEnd::TryNext => ";;&",
            });
            self.write_line_break();
        }
        self.write_text("esac");
    }

    fn write_words(&mut self, words: &[ShellWord]) {
        for word in words {
            self.write_word(word, WordPrintContext::Bare);
            self.write_text(" ");
        }
    }

    fn write_assignments(&mut self, assignments: &[VariableAssignment]) {
        for assignment in assignments {
            self.write_assignment(assignment);
            self.write_text(" ");
        }
    }

    fn write_assignment(&mut self, assignment: &VariableAssignment) {
        self.write_text(&assignment.name);
        if let Some(index) = &assignment.index {
            self.write_subscript(index);
        }
        self.write_text(if assignment.is_append { "+=" } else { "=" });
        match &assignment.value {
            AssignedValue::Word(word) => self.write_word(word, WordPrintContext::Bare),
            AssignedValue::Array(elements) => {
                self.write_text("(");
                for (index, word) in elements {
                    if let Some(index) = index {
                        self.write_subscript(index);
                        self.write_text("=");
                    }
                    self.write_word(word, WordPrintContext::Bare);
                    self.write_text(" ");
                }
                self.write_text(")");
            }
        }
    }

    fn write_redirect(&mut self, redirect: &Redirect) {
        self.write_text(" ");
        if let Some(descriptor) = redirect.descriptor {
            self.write_text(&descriptor.to_string());
        }
        let (operator, word) = match &redirect.kind {
            RedirectKind::Read(word) => ("<", word),
            RedirectKind::Write(word) => (">", word),
            RedirectKind::Append(word) => (">>", word),
            RedirectKind::ReadWrite(word) => ("<>", word),
            RedirectKind::Duplicate(word) => (">&", word),
            RedirectKind::WriteBoth(word) => ("&>", word),
            RedirectKind::AppendBoth(word) => ("&>>", word),
            RedirectKind::HereString(word) => ("<<<", word),
            RedirectKind::HereDocument(word) => return self.write_here_document(word),
        };
        self.write_text(operator);
        self.write_text(" ");
        self.write_word(word, WordPrintContext::Bare);
    }

    fn write_here_document(&mut self, word: &ShellWord) {
        self.here_document_count += 1;
        let end = format!("END{}", self.here_document_count);
        let mut body = ScriptPrinter { here_document_count: self.here_document_count, ..ScriptPrinter::default() };
        if let [WordPart::Quoted(text)] = word.parts.as_slice() {
            self.write_text(&format!("<<'{end}'"));
            body.write_text(text);
        } else {
            self.write_text(&format!("<<{end}"));
            body.write_word(word, WordPrintContext::Here);
        }
        self.here_document_count = body.here_document_count;
        let line_break = if body.text.is_empty() || body.text.ends_with('\n') { "" } else { "\n" };
        self.pending_here_documents.push(format!("{}{line_break}{end}\n", body.text));
    }
}
