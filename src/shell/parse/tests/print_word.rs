//! Formats words as shell text, in one of the many equivalent forms.

use super::print::ScriptPrinter;
use crate::shell::syntax::{ArrayIndex, ParameterExpansion, ParameterOperation, ReplaceScope, ShellWord, WordPart};

/// The context of a word, which decides how its quoted characters are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WordPrintContext {
    Bare,
    /// The pattern in a quoted expansion, as in `"${NAME#pattern}"`.
    Pattern,
    Double,
    /// The word in a quoted expansion, as in `"${NAME:-word}"`.
    DoubleWord,
    Inner,
    Here,
    HereWord,
    Arithmetic,
}

impl WordPrintContext {
    fn context_of_default_word(self) -> Self {
        match self {
            Self::Bare | Self::Pattern => self,
            Self::Here | Self::HereWord => Self::HereWord,
            _ => Self::DoubleWord,
        }
    }

    fn context_of_pattern(self) -> Self {
        if self == Self::Bare { Self::Bare } else { Self::Pattern }
    }
}

impl ScriptPrinter {
    pub(super) fn write_word(&mut self, word: &ShellWord, place: WordPrintContext) {
        for part in &word.parts {
            self.write_word_part(part, place);
        }
    }

    fn write_word_part(&mut self, part: &WordPart, place: WordPrintContext) {
        match part {
            WordPart::Bare(text) => self.write_text(text),
            WordPart::Quoted(text) => self.write_quoted_text(text, place),
            WordPart::AnsiQuoted(text) => {
                let escaped: String = text.bytes().map(|byte| format!("\\x{byte:02x}")).collect();
                self.write_text(&format!("$'{escaped}'"));
            }
            WordPart::DoubleQuoted(parts) => {
                let inner = if matches!(place, WordPrintContext::DoubleWord | WordPrintContext::HereWord) {
                    WordPrintContext::Inner
                } else {
                    WordPrintContext::Double
                };
                self.write_text("\"");
                for part in parts {
                    self.write_word_part(part, inner);
                }
                self.write_text("\"");
            }
            WordPart::Parameter(parameter) => self.write_parameter(parameter, place),
            WordPart::Substitution(list) => self.write_substitution("$(", list),
            WordPart::Process(list) => self.write_substitution("<(", list),
            WordPart::Arithmetic(expression) => {
                self.write_text("$((");
                self.write_word(expression, WordPrintContext::Arithmetic);
                self.write_text("))");
            }
        }
    }

    fn write_quoted_text(&mut self, text: &str, place: WordPrintContext) {
        match place {
            WordPrintContext::Bare | WordPrintContext::Pattern => {
                let mut text = text;
                if let (true, Some(first)) = (self.ends_in_dollar(), text.chars().next()) {
                    self.write_text(&format!("\\{first}"));
                    text = &text[first.len_utf8()..];
                }
                self.write_text(&format!("'{}'", text.replace('\'', r"'\''")));
            }
            WordPrintContext::DoubleWord | WordPrintContext::HereWord => {
                self.write_text("\"");
                self.write_escaped_text(text, "$`\\\"");
                self.write_text("\"");
            }
            WordPrintContext::Double | WordPrintContext::Inner => self.write_escaped_text(text, "$`\\\""),
            WordPrintContext::Here | WordPrintContext::Arithmetic => self.write_escaped_text(text, "$`\\"),
        }
    }

    fn write_escaped_text(&mut self, text: &str, special_characters: &str) {
        for character in text.chars() {
            if special_characters.contains(character) {
                self.write_text("\\");
            }
            self.write_text(character.encode_utf8(&mut [0; 4]));
        }
    }

    fn write_parameter(&mut self, parameter: &ParameterExpansion, place: WordPrintContext) {
        let is_special = !parameter.name.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_');
        if is_special && parameter.operation == ParameterOperation::Value {
            // A special parameter is written without braces, because bash splits `${*}$` differently from `$*$`.
            return self.write_text(&format!("${}", parameter.name));
        }
        self.write_text("${");
        match parameter.operation {
            ParameterOperation::Length => self.write_text("#"),
            ParameterOperation::Indirect | ParameterOperation::Keys | ParameterOperation::Names => self.write_text("!"),
            _ => {}
        }
        self.write_text(&parameter.name);
        match &parameter.index {
            None => {}
            Some(ArrayIndex::Each) => self.write_text("[@]"),
            Some(ArrayIndex::Joined) => self.write_text("[*]"),
            Some(ArrayIndex::At(index)) => self.write_subscript(index),
        }
        self.write_parameter_operation(&parameter.operation, place);
        self.write_text("}");
    }

    pub(super) fn write_subscript(&mut self, index: &ShellWord) {
        self.write_text("[");
        self.write_word(index, WordPrintContext::Bare);
        self.write_text("]");
    }

    fn write_parameter_operation(&mut self, operation: &ParameterOperation, place: WordPrintContext) {
        let mut with_word = |operator: String, word: &ShellWord, place: WordPrintContext| {
            self.write_text(&operator);
            self.write_word(word, place);
        };
        let colon = |with_colon: bool| if with_colon { ":" } else { "" };
        match operation {
            ParameterOperation::Value
            | ParameterOperation::Length
            | ParameterOperation::Indirect
            | ParameterOperation::Keys => {}
            ParameterOperation::Names => self.write_text("*"),
            ParameterOperation::Default { with_colon, word } => {
                with_word(format!("{}-", colon(*with_colon)), word, place.context_of_default_word());
            }
            ParameterOperation::Assign { with_colon, word } => {
                with_word(format!("{}=", colon(*with_colon)), word, place.context_of_default_word());
            }
            ParameterOperation::Require { with_colon, word } => {
                with_word(format!("{}?", colon(*with_colon)), word, place.context_of_default_word());
            }
            ParameterOperation::Alternative { with_colon, word } => {
                with_word(format!("{}+", colon(*with_colon)), word, place.context_of_default_word());
            }
            ParameterOperation::RemovePrefix { is_longest, pattern } => {
                with_word("#".repeat(1 + usize::from(*is_longest)), pattern, place.context_of_pattern());
            }
            ParameterOperation::RemoveSuffix { is_longest, pattern } => {
                with_word("%".repeat(1 + usize::from(*is_longest)), pattern, place.context_of_pattern());
            }
            ParameterOperation::Replace { place: ReplaceScope::First, pattern, .. } if pattern.parts.is_empty() => {
                self.write_text("/");
            }
            ParameterOperation::Replace { place: replaced, pattern, with } => {
                let operator = match replaced {
                    ReplaceScope::First => "/",
                    ReplaceScope::All => "//",
                    ReplaceScope::Start => "/#",
                    ReplaceScope::End => "/%",
                };
                with_word(operator.to_owned(), pattern, place.context_of_pattern());
                with_word("/".to_owned(), with, place.context_of_pattern());
            }
            ParameterOperation::Substring { offset, length } => {
                with_word(":".to_owned(), offset, WordPrintContext::Arithmetic);
                if let Some(length) = length {
                    with_word(":".to_owned(), length, WordPrintContext::Arithmetic);
                }
            }
            ParameterOperation::Case { is_upper, is_all } => {
                self.write_text(&if *is_upper { "^" } else { "," }.repeat(1 + usize::from(*is_all)));
            }
            ParameterOperation::Other => self.write_text("@other"),
        }
    }
}
