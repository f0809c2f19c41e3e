//! The operations of `${…}` on a single value, such as defaults, substrings and pattern replacement.

use super::interpreter::Interpreter;
use super::parameters::{
    counts_as_set, make_fragment_splittable_unless_quoted, read_array_element, read_special_or_positional_parameter,
};
use super::splitting::WordFragment;
use super::state::{ExitStatus, ShellState, VariableValue};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{ParameterExpansion, ParameterOperation, ReplaceScope, ShellWord};
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};
use crate::shell::tools::pattern::{Pattern, RemovalSide, ShortestOrLongest};
use crate::shell::tools::unseen::MAX_OUTPUT;

impl Interpreter<'_> {
    /// Expands `${NAME:-word}` or `${NAME:+word}`. `value` is `None` if the variable is unset. Returns `None` if the
    /// execution path ends.
    pub(super) fn expand_default_or_alternative(
        &mut self,
        value: Option<PartialText>,
        operation: &ParameterOperation,
        is_quoted: bool,
        state: &mut ShellState,
    ) -> Option<Vec<WordFragment>> {
        let (word, with_colon, is_alternative) = match operation {
            ParameterOperation::Default { word, with_colon } => (word, *with_colon, false),
            ParameterOperation::Alternative { word, with_colon } => (word, *with_colon, true),
            _ => return Some(vec![make_fragment_splittable_unless_quoted(value.unwrap_or_default(), is_quoted)]),
        };
        let is_given = counts_as_set(value.as_ref(), with_colon);
        let mut fragments = Vec::new();
        if is_given == Some(is_alternative) {
            self.expand_default_or_alternative_word_into(word, is_quoted, state, &mut fragments)?;
            return Some(fragments);
        }
        let value = value.unwrap_or_default();
        let needs = value.missing_input_of_first_unknown_piece();
        let mut text = if is_alternative { PartialText::default() } else { value };
        if is_given.is_none() {
            let mut other = self.clone_state_and_charge_budget(state);
            let word = self.expand_parts_to_fragments(&word.parts, &mut other)?;
            // A command substitution in the word may or may not run, so both states are joined.
            *state = state.clone().merge_with_other_execution_path(other, self.world);
            if !is_quoted && word.iter().any(WordFragment::may_keep_whitespace_after_field_splitting) {
                return Some(vec![WordFragment::UnknownWords(UnknownPiece::new(TextShape::Any, needs))]);
            }
            text = text.merge_keeping_common_prefix_and_suffix(&self.concatenate_fragments(word)?, &needs);
        }
        fragments.push(make_fragment_splittable_unless_quoted(text, is_quoted));
        Some(fragments)
    }

    /// Expands the word after `:-` or `:+`, which is split and quoted as if it stood outside the braces.
    pub(super) fn expand_default_or_alternative_word_into(
        &mut self,
        word: &ShellWord,
        is_quoted: bool,
        state: &mut ShellState,
        fragments: &mut Vec<WordFragment>,
    ) -> Option<()> {
        if is_quoted {
            let text = self.expand_word_without_splitting(word, state)?;
            fragments.push(WordFragment::Unsplit { text, is_quoted: true });
            return Some(());
        }
        for fragment in self.expand_parts_to_fragments(&word.parts, state)? {
            // Unquoted characters of the word undergo field splitting, like the result of an expansion.
            fragments.push(match fragment {
                WordFragment::Unsplit { text, is_quoted: false } => WordFragment::Splittable(text),
                other => other,
            });
        }
        Some(())
    }

    /// Applies the operation in `${…}` to a value; `None` if the execution path ends.
    pub(super) fn apply_parameter_operation(
        &mut self,
        parameter: &ParameterExpansion,
        value: Option<PartialText>,
        state: &mut ShellState,
    ) -> Option<PartialText> {
        let is_bash = self.dialect == Dialect::Bash;
        match &parameter.operation {
            ParameterOperation::Value => Some(value.unwrap_or_default()),
            ParameterOperation::Length => Some(match value.unwrap_or_default() {
                text if text.as_known_str().is_some_and(str::is_ascii) => {
                    PartialText::from(text.size_in_bytes().to_string())
                }
                _ => UnknownPiece::new(TextShape::Word, Needs::thing("the length of {}").with(&parameter.name)).into(),
            }),
            ParameterOperation::Assign { with_colon, word } => {
                self.assign_default_if_unset(&parameter.name, value, *with_colon, word, state)
            }
            ParameterOperation::Require { with_colon, .. } => match counts_as_set(value.as_ref(), *with_colon) {
                Some(false) => {
                    let ended = self.clone_state_and_charge_budget(state);
                    self.exit_current_shell(ShellState { status: ExitStatus::Failure, ..ended })?;
                    None
                }
                is_given => {
                    if is_given.is_none() {
                        self.record_that_child_shell_may_exit_with_failure(state);
                    }
                    Some(value.unwrap_or_default())
                }
            },
            ParameterOperation::RemovePrefix { pattern, is_longest } => {
                let value = value.unwrap_or_default();
                let pattern = self.expand_glob_and_charge_budget_for_matching(&value, pattern, state)?;
                Some(pattern.remove_prefix_or_suffix(&value, RemovalSide::Prefix, to_match_length(*is_longest)))
            }
            ParameterOperation::RemoveSuffix { pattern, is_longest } => {
                let value = value.unwrap_or_default();
                let pattern = self.expand_glob_and_charge_budget_for_matching(&value, pattern, state)?;
                Some(pattern.remove_prefix_or_suffix(&value, RemovalSide::Suffix, to_match_length(*is_longest)))
            }
            ParameterOperation::Replace { place, pattern, with } if is_bash => {
                let value = value.unwrap_or_default();
                let pattern = self.expand_glob_and_charge_budget_for_matching(&value, pattern, state)?;
                let with = self.expand_word_without_splitting(with, state)?;
                self.world
                    .budget_meter()
                    .lend((value.size_in_bytes() * (1 + with.size_in_bytes())).min(MAX_OUTPUT))
                    .then_some(())?;
                Some(replace_pattern_in_partly_unknown_value(&pattern, &value, *place, &with))
            }
            ParameterOperation::Substring { offset, length } if is_bash => {
                self.expand_substring(&parameter.name, value.unwrap_or_default(), offset, length.as_ref(), state)
            }
            ParameterOperation::Case { is_upper, is_all } if is_bash => {
                Some(change_case(&parameter.name, &value.unwrap_or_default(), *is_upper, *is_all))
            }
            ParameterOperation::Indirect if is_bash => {
                Some(self.expand_indirect_variable(&parameter.name, &value.unwrap_or_default(), state))
            }
            _ => Some(PartialText::fully_unknown(Needs::answer("what braces make of {}").with(&parameter.name))),
        }
    }

    /// Expands `${!NAME}`. `target_name` is the value of `NAME`, which names the variable to read.
    fn expand_indirect_variable(
        &self,
        parameter_name: &str,
        target_name: &PartialText,
        state: &ShellState,
    ) -> PartialText {
        let Some(name) = target_name.as_known_str().filter(|name| !name.is_empty()) else {
            let needs = Needs::thing("the variable that {} names").with(parameter_name);
            return UnknownPiece::new(value_shape_if_service_variable_else_any(target_name), needs).into();
        };
        if let Some(text) = read_special_or_positional_parameter(name, state, self.dialect) {
            return text.unwrap_or_default();
        }
        match state.read_variable(name, self.world) {
            VariableValue::Text(text) => text,
            VariableValue::Unset => PartialText::default(),
            VariableValue::Array(list) => read_array_element(&list, Some(0), name).unwrap_or_default(),
            VariableValue::UnknownArray(needs) => PartialText::fully_unknown(needs),
        }
    }

    pub(super) fn assign_default_if_unset(
        &mut self,
        name: &str,
        value: Option<PartialText>,
        replaces_empty: bool,
        default_word: &ShellWord,
        state: &mut ShellState,
    ) -> Option<PartialText> {
        let text = match counts_as_set(value.as_ref(), replaces_empty) {
            Some(true) => return Some(value.unwrap_or_default()),
            Some(false) => self.expand_word_without_splitting(default_word, state)?,
            None => {
                let value = value.unwrap_or_default();
                let default = self.expand_word_without_splitting(default_word, state)?;
                value.merge_keeping_common_prefix_and_suffix(&default, &value.missing_input_of_first_unknown_piece())
            }
        };
        state.set_variable(name, VariableValue::Text(text.clone()), self.world);
        Some(text)
    }

    pub(super) fn expand_substring(
        &mut self,
        name: &str,
        value: PartialText,
        offset: &ShellWord,
        length: Option<&ShellWord>,
        state: &mut ShellState,
    ) -> Option<PartialText> {
        let offset = self.expand_word_without_splitting(offset, state)?;
        let offset = self.evaluate_arithmetic(&offset, state);
        let length = match length {
            Some(word) => {
                let text = self.expand_word_without_splitting(word, state)?;
                Some(self.evaluate_arithmetic(&text, state))
            }
            None => None,
        };
        Some(edit_value_if_known(name, Some(value), |text| take_bash_substring_if_ascii(text, offset?, length)))
    }
}

/// Expands `${NAME/pattern/replacement}`. A single character that cannot occur in the unknown pieces of `value` is
/// replaced in the known pieces only.
fn replace_pattern_in_partly_unknown_value(
    pattern: &Pattern,
    value: &PartialText,
    scope: ReplaceScope,
    replacement: &PartialText,
) -> PartialText {
    let character = pattern.to_literal_string().filter(|literal| literal.chars().count() == 1);
    let Some(character) = character.and_then(|literal| literal.chars().next()) else {
        return pattern.replace_matches(value, scope, replacement);
    };
    let may_outgrow = value.size_in_bytes().saturating_mul(replacement.size_in_bytes()) > MAX_OUTPUT;
    if may_outgrow
        || scope != ReplaceScope::All
        || value.pieces().iter().any(|piece| unknown_piece_may_contain(piece, character))
    {
        return pattern.replace_matches(value, scope, replacement);
    }
    let mut replaced = PartialText::default();
    for piece in value.pieces() {
        match piece {
            TextPiece::Known(known) if known.contains(character) => {
                replaced.push_text(&pattern.replace_matches(&PartialText::from(known.as_str()), scope, replacement));
            }
            piece => replaced.push_piece(piece),
        }
    }
    replaced
}

fn unknown_piece_may_contain(piece: &TextPiece, character: char) -> bool {
    matches!(piece, TextPiece::Unknown(unknown) if unknown.shape.may_contain(character))
}

fn to_match_length(is_longest: bool) -> ShortestOrLongest {
    if is_longest { ShortestOrLongest::Longest } else { ShortestOrLongest::Shortest }
}

/// Returns the characters that the value of a variable with a partly known name may contain. A Service's host or port
/// variable has no white space, because the kubelet sets it. Any other variable may contain anything.
fn value_shape_if_service_variable_else_any(name: &PartialText) -> TextShape {
    if name.pieces().iter().any(contains_service_host_or_port_suffix) { TextShape::Field } else { TextShape::Any }
}

fn contains_service_host_or_port_suffix(piece: &TextPiece) -> bool {
    matches!(piece, TextPiece::Known(known) if known.contains("_SERVICE_PORT") || known.contains("_SERVICE_HOST"))
}

/// Applies `edit` to a variable's value. The result is unknown if the value is unknown or `edit` returns `None`.
fn edit_value_if_known(
    variable_name: &str,
    value: Option<PartialText>,
    edit: impl Fn(&str) -> Option<String>,
) -> PartialText {
    let value = value.unwrap_or_default();
    if let Some(edited) = value.as_known_str().and_then(edit) {
        return PartialText::from(edited);
    }
    let shape = value.overall_shape().max(TextShape::Line);
    UnknownPiece::new(shape, Needs::thing("a part of the value of {}").with(variable_name)).into()
}

fn take_bash_substring_if_ascii(
    text: &str,
    offset: i64,
    length_if_given_and_known: Option<Option<i64>>,
) -> Option<String> {
    if !text.is_ascii() {
        return None;
    }
    let size = i64::try_from(text.len()).ok()?;
    let start = if offset < 0 { size + offset } else { offset };
    if start < 0 || start > size {
        return Some(String::new());
    }
    let end = match length_if_given_and_known {
        None => size,
        Some(None) => return None,
        Some(Some(length)) if length < 0 => size + length,
        Some(Some(length)) => start.saturating_add(length).min(size),
    };
    if end < start {
        return None;
    }
    let range = usize::try_from(start).ok()?..usize::try_from(end).ok()?;
    text.get(range).map(str::to_owned)
}

fn change_case(variable_name: &str, value: &PartialText, to_uppercase: bool, all_characters: bool) -> PartialText {
    match value.as_known_str() {
        Some(text) if text.is_ascii() => {
            let mut text = text.to_owned();
            let end = if all_characters { text.len() } else { text.len().min(1) };
            if let Some(part) = text.get_mut(..end) {
                if to_uppercase { part.make_ascii_uppercase() } else { part.make_ascii_lowercase() }
            }
            PartialText::from(text)
        }
        _ => UnknownPiece::new(
            value.overall_shape(),
            Needs::thing("the value of {} in another case").with(variable_name),
        )
        .into(),
    }
}
