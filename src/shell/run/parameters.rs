//! Expands shell parameters: `$NAME` and `${…}`.

use super::arrays::{self, ArrayElement};
use super::interpreter::Interpreter;
use super::splitting::WordFragment;
use super::state::{ExitStatus, ShellState, VariableValue};
use super::world::ContainerAtStartup;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{ArrayIndex, ParameterExpansion, ParameterOperation, ShellWord};
use crate::shell::text::{PartialText, TextShape, UnknownPiece};
use crate::shell::tools::pattern::{self, Pattern};

impl ParameterExpansion {
    /// Returns true if the parameter expands to several words even in quotes, like `"$@"` and `"${LIST[@]}"`.
    pub(super) fn expands_to_separate_words_in_quotes(&self) -> bool {
        self.name == "@" || self.index == Some(ArrayIndex::Each)
    }
}

/// The value of a parameter before the operation in `${…}` is applied.
enum ParameterValue {
    Scalar(Option<PartialText>),
    /// The values of `$@`, `$*` or a whole array, each of which is one word when quoted. `rest` describes unknown
    /// values that may follow; `None` if none follow.
    List {
        list: Vec<PartialText>,
        rest: Option<UnknownPiece>,
    },
    /// The elements of an array, some of which exist on only one branch of the script.
    OptionalElements(Vec<ArrayElement>),
}

impl Interpreter<'_> {
    /// Expands a parameter and appends the result to `fragments`; `None` if the execution path ends.
    pub(super) fn expand_parameter(
        &mut self,
        parameter: &ParameterExpansion,
        is_quoted: bool,
        state: &mut ShellState,
        fragments: &mut Vec<WordFragment>,
    ) -> Option<()> {
        let is_joined = parameter.name == "*" || parameter.index == Some(ArrayIndex::Joined);
        if self.dialect == Dialect::Posix && parameter.uses_bash_extension() {
            self.record_that_child_shell_may_exit_with_failure(state); // dash exits with "Bad substitution".
        }
        let stored = self.read_parameter_value(parameter, state)?;
        let value = match stored {
            ParameterValue::List { list, rest } => {
                return self.expand_positional_parameters_or_whole_array(
                    parameter,
                    ListValuesAndQuoting { list, rest, is_quoted, is_joined },
                    state,
                    fragments,
                );
            }
            ParameterValue::OptionalElements(elements) => {
                Self::expand_array_with_branch_dependent_elements(
                    parameter,
                    elements,
                    is_joined || !is_quoted,
                    fragments,
                );
                return Some(());
            }
            ParameterValue::Scalar(value) => value,
        };
        match &parameter.operation {
            ParameterOperation::Default { .. } | ParameterOperation::Alternative { .. } => {
                fragments.extend(self.expand_default_or_alternative(value, &parameter.operation, is_quoted, state)?);
                return Some(());
            }
            ParameterOperation::Assign { .. } | ParameterOperation::Require { .. } => {}
            _ => self.exit_if_nounset_applies(value.as_ref(), state)?,
        }
        let text = self.apply_parameter_operation(parameter, value, state)?;
        if parameter.operation != ParameterOperation::Value {
            self.world.budget_meter().keep(text.size_in_bytes()).then_some(())?;
        }
        fragments.push(make_fragment_splittable_unless_quoted(text, is_quoted));
        Some(())
    }

    /// Applies `set -u`, under which the shell exits on an unset variable. Returns `None` if the shell certainly exits.
    fn exit_if_nounset_applies(&mut self, value: Option<&PartialText>, state: &ShellState) -> Option<()> {
        if state.options.nounset == Some(false) || counts_as_set(value, false) == Some(true) {
            return Some(());
        }
        if value.is_none() && state.options.nounset == Some(true) {
            let ended = self.clone_state_and_charge_budget(state);
            self.exit_current_shell(ShellState { status: ExitStatus::Failure, ..ended })?;
            return None;
        }
        self.record_that_child_shell_may_exit_with_failure(state);
        Some(())
    }

    /// Returns the value of a parameter before the operation in `${…}` is applied; `None` if the execution path ends.
    fn read_parameter_value(
        &mut self,
        parameter: &ParameterExpansion,
        state: &mut ShellState,
    ) -> Option<ParameterValue> {
        let name = parameter.name.as_str();
        if matches!(name, "@" | "*") {
            self.world.budget_meter().keep(state.parameters.clone_size_in_bytes()).then_some(())?;
            let list = state.parameters.list.clone();
            return Some(ParameterValue::List { list, rest: state.parameters.unknown_tail.clone() });
        }
        let value = match read_special_or_positional_parameter(name, state, self.dialect) {
            Some(text) => return Some(ParameterValue::Scalar(text)),
            None if is_variable_known_or_assumed_unset(parameter, state, self.world) => VariableValue::Unset,
            None => state.read_variable(name, self.world),
        };
        self.world.budget_meter().keep(value.clone_size_in_bytes()).then_some(())?;
        let stored = match (value, &parameter.index) {
            (VariableValue::Unset, Some(ArrayIndex::Each | ArrayIndex::Joined)) => {
                ParameterValue::List { list: Vec::new(), rest: None }
            }
            (VariableValue::Unset, _) => ParameterValue::Scalar(None),
            (VariableValue::Text(text), None) => ParameterValue::Scalar(Some(text)),
            (VariableValue::Text(text), Some(ArrayIndex::Each | ArrayIndex::Joined)) => match text.as_known_str() {
                // A variable with unknown text may be unset and so have no element. Only a known text is certainly one
                // element.
                Some(_) => ParameterValue::List { list: vec![text], rest: None },
                None => ParameterValue::List {
                    list: Vec::new(),
                    rest: Some(UnknownPiece::new(TextShape::Any, text.missing_input_of_first_unknown_piece())),
                },
            },
            (VariableValue::Array(list), Some(ArrayIndex::Each | ArrayIndex::Joined)) => {
                match arrays::list_values_if_no_element_is_optional(&list) {
                    Some(list) => ParameterValue::List { list, rest: None },
                    None => ParameterValue::OptionalElements(list),
                }
            }
            (VariableValue::UnknownArray(needs), Some(ArrayIndex::Each | ArrayIndex::Joined)) => {
                ParameterValue::List { list: Vec::new(), rest: Some(UnknownPiece::new(TextShape::Any, needs)) }
            }
            (VariableValue::Array(list), None) => ParameterValue::Scalar(read_array_element(&list, Some(0), name)),
            (VariableValue::UnknownArray(needs), _) => {
                ParameterValue::Scalar(Some(make_unknown_array_element(needs, name, self)))
            }
            (VariableValue::Array(list), Some(ArrayIndex::At(index))) => {
                let index = self.evaluate_array_index(index, list.len(), state)?;
                ParameterValue::Scalar(read_array_element(&list, index, name))
            }
            (VariableValue::Text(text), Some(ArrayIndex::At(index))) => {
                match self.evaluate_array_index(index, 1, state)? {
                    Some(0) => ParameterValue::Scalar(Some(text)),
                    Some(_) => ParameterValue::Scalar(None),
                    None => ParameterValue::Scalar(Some(PartialText::fully_unknown(
                        Needs::thing("an element of {}").with(name),
                    ))),
                }
            }
        };
        Some(stored)
    }

    /// Evaluates an array subscript; a negative subscript counts from the end. Returns `Some(None)` if the index is
    /// unknown or lies before the start, and `None` if the execution path ends.
    pub(super) fn evaluate_array_index(
        &mut self,
        subscript: &ShellWord,
        array_length: usize,
        state: &mut ShellState,
    ) -> Option<Option<usize>> {
        let text = self.expand_word_without_splitting(subscript, state)?;
        let Some(number) = self.evaluate_arithmetic(&text, state) else { return Some(None) };
        let array_length = i64::try_from(array_length).unwrap_or(i64::MAX);
        let number = if number < 0 { number + array_length } else { number };
        Some(usize::try_from(number).ok())
    }

    /// Expands `"${LIST[@]}"` into `fragments`, for an array in which some elements exist on only one branch of the
    /// script.
    fn expand_array_with_branch_dependent_elements(
        parameter: &ParameterExpansion,
        elements: Vec<ArrayElement>,
        is_joined_or_unquoted: bool,
        fragments: &mut Vec<WordFragment>,
    ) {
        if is_joined_or_unquoted || parameter.operation != ParameterOperation::Value {
            fragments.push(WordFragment::UnknownWords(UnknownPiece::new(
                TextShape::Any,
                Needs::thing("the elements of {}").with(&parameter.name),
            )));
            return;
        }
        for (index, element) in elements.into_iter().enumerate() {
            if index > 0 {
                fragments.push(WordFragment::WordBoundary);
            }
            fragments.push(match element {
                ArrayElement::Certain(text) => WordFragment::Unsplit { text, is_quoted: true },
                ArrayElement::Optional(words) => WordFragment::Optional(words),
            });
        }
    }

    fn expand_positional_parameters_or_whole_array(
        &mut self,
        parameter: &ParameterExpansion,
        expansion: ListValuesAndQuoting,
        state: &mut ShellState,
        fragments: &mut Vec<WordFragment>,
    ) -> Option<()> {
        let ListValuesAndQuoting { list, rest, is_quoted, is_joined } = expansion;
        let (list, rest) = match &parameter.operation {
            ParameterOperation::Value => (list, rest),
            ParameterOperation::Length => {
                let count = match rest {
                    None => PartialText::from(list.len().to_string()),
                    Some(unknown) => UnknownPiece::new(TextShape::Word, unknown.needs).into(),
                };
                fragments.push(make_fragment_splittable_unless_quoted(count, is_quoted));
                return Some(());
            }
            ParameterOperation::Substring { offset, length } if rest.is_none() => {
                match self.slice_positional_parameters_or_array(parameter, &list, offset, length.as_ref(), state)? {
                    Some(list) => (list, None),
                    None => (Vec::new(), Some(UnknownPiece::new(TextShape::Any, Needs::thing("a part of a list")))),
                }
            }
            ParameterOperation::Default { .. } if list.is_empty() && rest.is_none() => {
                fragments.extend(self.expand_default_or_alternative(None, &parameter.operation, is_quoted, state)?);
                return Some(());
            }
            ParameterOperation::Alternative { with_colon: false, .. } if rest.is_none() => {
                let value = list.first().cloned();
                fragments.extend(self.expand_default_or_alternative(value, &parameter.operation, is_quoted, state)?);
                return Some(());
            }
            ParameterOperation::Default { .. }
                if rest.is_none() && list.iter().any(PartialText::is_certainly_non_empty) =>
            {
                (list, None)
            }
            _ => (Vec::new(), Some(UnknownPiece::new(TextShape::Any, Needs::answer("what braces make of a list")))),
        };
        if is_joined && is_quoted {
            fragments.push(WordFragment::Unsplit {
                text: self.join_values_with_spaces(&list, rest.as_ref())?,
                is_quoted: true,
            });
            return Some(());
        }
        let has_words = !list.is_empty();
        for (index, text) in list.into_iter().enumerate() {
            if index > 0 {
                fragments.push(WordFragment::WordBoundary);
            }
            fragments.push(make_fragment_splittable_unless_quoted(text, is_quoted));
        }
        if let Some(rest) = rest {
            // The unknown values after the known ones start a new word.
            fragments.extend(has_words.then_some(WordFragment::WordBoundary));
            fragments.push(WordFragment::UnknownWords(rest));
        }
        Some(())
    }

    /// Joins values with spaces, as `"$*"` does; `None` if the budget is exhausted.
    fn join_values_with_spaces(
        &self,
        values: &[PartialText],
        unknown_tail: Option<&UnknownPiece>,
    ) -> Option<PartialText> {
        let mut whole = PartialText::default();
        for (index, text) in values.iter().enumerate() {
            if index > 0 {
                whole.push_str(" ");
            }
            self.append_within_budget(&mut whole, text).then_some(())?;
        }
        if let Some(unknown) = unknown_tail {
            whole.push_text(&UnknownPiece::new(unknown.shape.max(TextShape::Line), unknown.needs.clone()).into());
        }
        Some(whole)
    }

    /// Expands `${LIST[@]:offset:length}`. Returns `Some(None)` if a bound is unknown, and `None` if the execution path
    /// ends.
    fn slice_positional_parameters_or_array(
        &mut self,
        parameter: &ParameterExpansion,
        list: &[PartialText],
        offset: &ShellWord,
        length: Option<&ShellWord>,
        state: &mut ShellState,
    ) -> Option<Option<Vec<PartialText>>> {
        let mut whole = list.to_vec();
        if parameter.name == "@" || parameter.name == "*" {
            whole.insert(0, state.parameters.zero.clone());
        }
        let Some(start) = self.evaluate_array_index(offset, whole.len(), state)? else { return Some(None) };
        let count = match length {
            None => whole.len(),
            Some(length) => {
                let text = self.expand_word_without_splitting(length, state)?;
                match self.evaluate_arithmetic(&text, state).and_then(|count| usize::try_from(count).ok()) {
                    Some(count) => count,
                    None => return Some(None),
                }
            }
        };
        Some(Some(whole.into_iter().skip(start).take(count).collect()))
    }

    /// Expands `word` to a glob pattern, and charges the budget for matching the pattern anywhere in `subject`; `None`
    /// if the execution path ends or the budget is exhausted.
    pub(super) fn expand_glob_and_charge_budget_for_matching(
        &mut self,
        subject: &PartialText,
        word: &ShellWord,
        state: &mut ShellState,
    ) -> Option<Pattern> {
        let pattern = self.expand_to_glob_pattern(word, state)?;
        let is_within_budget = self.try_charge_budget_for_scanning_texts([subject])
            && self.world.budget_meter().work(pattern.estimate_match_work(subject));
        is_within_budget.then_some(pattern)
    }

    /// Expands `word` to a glob pattern; `None` if the execution path ends.
    pub(super) fn expand_to_glob_pattern(&mut self, word: &ShellWord, state: &mut ShellState) -> Option<Pattern> {
        Some(Pattern::new(&self.expand_to_glob_pattern_parts(word, state)?, self.dialect))
    }

    /// Expands `word` to the parts of a glob pattern, without field splitting or pathname expansion; `None` if the
    /// execution path ends.
    pub(super) fn expand_to_glob_pattern_parts(
        &mut self,
        word: &ShellWord,
        state: &mut ShellState,
    ) -> Option<Vec<pattern::ExpandedWordPart>> {
        let mut parts = Vec::new();
        for fragment in self.expand_parts_to_fragments(&word.parts, state)? {
            parts.push(match fragment {
                WordFragment::Unsplit { text, is_quoted: true } => pattern::ExpandedWordPart::from_quoted_text(text),
                WordFragment::Unsplit { text, is_quoted: false } => {
                    pattern::ExpandedWordPart::from_unquoted_literal(text)
                }
                WordFragment::Splittable(text) => pattern::ExpandedWordPart::from_unquoted_expansion(text),
                WordFragment::WordBoundary => pattern::ExpandedWordPart::from_quoted_text(" "),
                WordFragment::Optional(_) => pattern::ExpandedWordPart::from_unquoted_expansion(
                    PartialText::fully_unknown(Needs::thing("the elements of an array")),
                ),
                WordFragment::UnknownWords(unknown) => {
                    pattern::ExpandedWordPart::from_unquoted_expansion(PartialText::fully_unknown(unknown.needs))
                }
            });
        }
        Some(parts)
    }
}

/// Returns true if neither the script nor the container sets a variable. If the expansion has no default, the script
/// may rely on a value from outside the manifest, so the variable counts as unset only by an assumption.
fn is_variable_known_or_assumed_unset(
    parameter: &ParameterExpansion,
    state: &ShellState,
    container: &dyn ContainerAtStartup,
) -> bool {
    let name = parameter.name.as_str();
    let is_inherited = !state.variables.contains_key(name) && state.unknown_variables_reason.is_none();
    is_inherited
        && ((is_default_assign_or_alternative_operation(&parameter.operation)
            && container.is_variable_certainly_unset(name))
            || container.assumes_variable_is_unset(name))
}

/// Returns true if the operation in `${…}` defines the result for an unset variable, like `:-`, `:=` and `:+`.
fn is_default_assign_or_alternative_operation(operation: &ParameterOperation) -> bool {
    matches!(
        operation,
        ParameterOperation::Default { .. } | ParameterOperation::Assign { .. } | ParameterOperation::Alternative { .. }
    )
}

/// The values of `$@`, `$*` or an array, with the quoting that decides how they become words.
struct ListValuesAndQuoting {
    list: Vec<PartialText>,
    rest: Option<UnknownPiece>,
    is_quoted: bool,
    is_joined: bool,
}

pub(super) fn make_fragment_splittable_unless_quoted(text: PartialText, is_quoted: bool) -> WordFragment {
    if is_quoted { WordFragment::Unsplit { text, is_quoted: true } } else { WordFragment::Splittable(text) }
}

/// Returns the value of a special or positional parameter such as `$?` or `$1`. Returns `Some(None)` if the parameter
/// is unset, and `None` if `name` is an ordinary variable.
pub(super) fn read_special_or_positional_parameter(
    name: &str,
    state: &ShellState,
    dialect: Dialect,
) -> Option<Option<PartialText>> {
    let number = |needs: Needs| Some(Some(UnknownPiece::new(TextShape::Word, needs).into()));
    match name {
        "0" => Some(Some(state.parameters.zero.clone())),
        "#" if state.parameters.unknown_tail.is_none() => {
            Some(Some(PartialText::from(state.parameters.list.len().to_string())))
        }
        "#" => number(Needs::thing("the number of words that the start script was given")),
        "?" if read_last_exit_status(state, dialect) == ExitStatus::Success => Some(Some(PartialText::from("0"))),
        "?" | "$" | "PPID" => number(Needs::thing("a number")),
        "-" | "!" => Some(Some(PartialText::fully_unknown(Needs::answer("what the shell knows of itself")))),
        _ if name.bytes().all(|byte| byte.is_ascii_digit()) => {
            let index = name.parse::<usize>().ok()?.checked_sub(1)?;
            Some(match (state.parameters.list.get(index), &state.parameters.unknown_tail) {
                (Some(text), _) => Some(text.clone()),
                (None, None) => None,
                (None, Some(unknown)) => Some(PartialText::from(unknown.clone())),
            })
        }
        _ => None,
    }
}

/// Returns the status that `$?` expands to. Earlier command substitutions in the same command set `$?` in bash, but not
/// in dash.
pub(super) fn read_last_exit_status(state: &ShellState, dialect: Dialect) -> ExitStatus {
    match (state.substitution_status, dialect) {
        (Some(substituted), Dialect::Bash) => substituted,
        (Some(substituted), Dialect::Posix) if substituted != state.status => ExitStatus::Unknown,
        _ => state.status,
    }
}

/// Returns `Some(true)` if a value is set, and also non-empty if `must_be_non_empty`; `None` if that is unknown.
pub(super) fn counts_as_set(value: Option<&PartialText>, must_be_non_empty: bool) -> Option<bool> {
    let Some(text) = value else { return Some(false) };
    if text.as_known_str().is_some() {
        return Some(!must_be_non_empty || !text.is_empty());
    }
    text.is_certainly_non_empty().then_some(true)
}

/// Returns the array element at `index`; `None` if the element is unset. The text is unknown if the index is unknown
/// (`None`), or if an earlier element exists on only one branch of the script.
pub(super) fn read_array_element(
    array: &[ArrayElement],
    index: Option<usize>,
    array_name: &str,
) -> Option<PartialText> {
    let leading = arrays::list_values_before_first_optional_element(array);
    match index {
        Some(index) if index < leading.len() => leading.into_iter().nth(index),
        Some(_) if leading.len() == array.len() => None,
        _ => Some(PartialText::fully_unknown(Needs::thing("an element of {}").with(array_name))),
    }
}

fn make_unknown_array_element(needs: Needs, array_name: &str, interpreter: &Interpreter) -> PartialText {
    PartialText::from(UnknownPiece::new(TextShape::Any, needs))
        .replace_with_unknown_if_wider_than_shape(interpreter.world.shape_implied_by_variable_name(array_name))
}
