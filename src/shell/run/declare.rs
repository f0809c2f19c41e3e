//! Runs the builtins that declare variables: `local`, `export`, `readonly`, `declare` and `typeset`.

use super::field::ExpandedField;
use super::interpreter::Interpreter;
use super::state::{ExitStatus, ShellState, VariableValue};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{AssignedValue, DeclareArgument, VariableAssignment};
use crate::shell::text::{PartialText, TextShape};

/// The attributes that a command such as `export` or `local` gives its variables, from its name and its options so far.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "independent options of a command")]
struct VariableAttributes {
    is_local: bool,
    is_exported: bool,
    /// True after `export -n` or `declare +x`, which remove a variable from the environment.
    is_unexported: bool,
    is_read_only: bool,
}

impl VariableAttributes {
    fn apply_declaration_option(&mut self, program: &str, option: &str) {
        self.is_exported |= option.starts_with('-') && option.contains('x');
        self.is_unexported |= option.starts_with('+') && option.contains('x');
        if program == "export" && option.contains('n') {
            self.is_exported = false;
            self.is_unexported = true;
        }
        self.is_read_only |= program != "export" && option.starts_with('-') && option.contains('r');
        self.is_local &= !option.contains('g');
    }
}

impl Interpreter<'_> {
    pub(super) fn run_declaration_builtin(
        &mut self,
        program: &str,
        arguments: &[DeclareArgument],
        mut state: ShellState,
    ) -> Option<ShellState> {
        if program == "local" && state.shadowed.is_empty() {
            // Outside a function, `local` sets no variable, and dash exits.
            state.status = ExitStatus::Failure;
            if self.dialect == Dialect::Posix {
                self.record_that_child_shell_may_exit_with_failure(&state);
            }
            return Some(state);
        }
        state.status = ExitStatus::Success;
        let mut attributes = VariableAttributes {
            is_local: program != "export" && program != "readonly" && !state.shadowed.is_empty(),
            is_exported: program == "export",
            is_unexported: false,
            is_read_only: program == "readonly",
        };
        for argument in arguments {
            match argument {
                DeclareArgument::Assignment(assignment) => {
                    if attributes.is_local {
                        state.make_variable_local(&assignment.name);
                    }
                    self.assign_declared_variable(assignment, &mut state)?;
                    self.export_variable_if(&assignment.name, attributes.is_exported, &mut state);
                    if attributes.is_read_only {
                        self.mark_variable_read_only(&assignment.name, &mut state);
                    }
                }
                DeclareArgument::Word(word) => {
                    for field in self.expand_words_to_fields(std::slice::from_ref(word), &mut state)? {
                        let ExpandedField::Single(text) = field else {
                            state.mark_variables_functions_args_and_cwd_unknown(&Needs::thing(
                                "a declaration that is not known",
                            ));
                            continue;
                        };
                        match text.as_known_str() {
                            Some(option) if option.starts_with(['-', '+']) => {
                                attributes.apply_declaration_option(program, option);
                                if option_changes_meaning_of_later_assignments(program, option) {
                                    state.mark_variables_functions_args_and_cwd_unknown(&Needs::thing(
                                        "a declaration with options",
                                    ));
                                }
                            }
                            Some(word) => self.declare_variable_from_known_argument(word, attributes, &mut state),
                            None => self.mark_variables_of_unknown_declaration_unknown(&text, &mut state),
                        }
                    }
                }
            }
        }
        Some(state)
    }

    /// Assigns the value in a command such as `export NAME=value`; `None` if the execution path ends. dash applies
    /// field splitting to the value; bash does not.
    fn assign_declared_variable(&mut self, assignment: &VariableAssignment, state: &mut ShellState) -> Option<()> {
        if self.dialect == Dialect::Posix
            && let AssignedValue::Word(word) = &assignment.value
        {
            let mut scratch_state = self.clone_state_and_charge_budget(state);
            let fields = self.expand_words_to_fields(std::slice::from_ref(word), &mut scratch_state)?;
            let text = self.expand_word_without_splitting(word, &mut scratch_state)?;
            if splits_into_at_most_one_field(&fields, &text) {
                return self.run_assignment(assignment, state);
            }
            let needs = Needs::thing("the value of {}, which `sh` may split").with(&assignment.name);
            state.set_variable(&assignment.name, VariableValue::Text(PartialText::fully_unknown(needs)), self.world);
            return Some(());
        }
        self.run_assignment(assignment, state)
    }

    fn declare_variable_from_known_argument(
        &mut self,
        name_or_assignment: &str,
        attributes: VariableAttributes,
        state: &mut ShellState,
    ) {
        let (name, value) =
            name_or_assignment.split_once('=').map_or((name_or_assignment, None), |(name, value)| (name, Some(value)));
        if self.dialect == Dialect::Posix && !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
            self.record_that_child_shell_may_exit_with_failure(state); // dash exits on an invalid name.
        }
        if attributes.is_local {
            state.make_variable_local(name);
            if value.is_none() {
                // After `local NAME`, dash keeps the outer value, while bash leaves the variable unset.
                let unset = if self.dialect == Dialect::Bash {
                    VariableValue::Unset
                } else {
                    VariableValue::Text(PartialText::fully_unknown(Needs::variable(name)))
                };
                state.set_variable(name, unset, self.world);
            }
        }
        if let Some(value) = value {
            state.set_variable(name, VariableValue::Text(PartialText::from(value)), self.world);
        }
        self.export_variable_if(name, attributes.is_exported, state);
        if attributes.is_unexported {
            self.unexport_variable(name_or_assignment, state);
        }
        if attributes.is_read_only {
            self.mark_variable_read_only(name_or_assignment, state);
        }
    }

    fn mark_variables_of_unknown_declaration_unknown(&mut self, argument: &PartialText, state: &mut ShellState) {
        match argument.known_prefix().split_once('=') {
            Some((name, _)) => state.set_variable(
                name,
                VariableValue::Text(PartialText::fully_unknown(Needs::variable(name))),
                self.world,
            ),
            None => {
                state.mark_variables_functions_args_and_cwd_unknown(&Needs::thing("a declaration that is not known"));
            }
        }
    }

    /// Removes a variable from the environment of child processes, as `export -n` and `declare +x` do.
    fn unexport_variable(&self, name_or_assignment: &str, state: &mut ShellState) {
        let name = name_or_assignment.split_once('=').map_or(name_or_assignment, |(name, _)| name);
        let value = state.read_variable(name, self.world);
        state.set_variable(name, value, self.world);
        if let Some(variable) = state.variables.get_mut(name) {
            variable.is_exported = false;
        }
    }

    fn mark_variable_read_only(&self, name_or_assignment: &str, state: &mut ShellState) {
        let name = name_or_assignment.split_once('=').map_or(name_or_assignment, |(name, _)| name);
        if !state.variables.contains_key(name) {
            let value = state.read_variable(name, self.world);
            state.set_variable(name, value, self.world);
        }
        if let Some(variable) = state.variables.get_mut(name) {
            variable.is_read_only = true;
        }
    }

    fn export_variable_if(&self, name: &str, should_export: bool, state: &mut ShellState) {
        if !should_export {
            return;
        }
        if !state.variables.contains_key(name) {
            let value = state.read_variable(name, self.world);
            state.set_variable(name, value, self.world);
        }
        if let Some(variable) = state.variables.get_mut(name) {
            variable.is_exported = true;
        }
    }
}

/// Returns true if an option changes the meaning of later assignments: a name reference, an integer, an associative
/// array or a case conversion.
fn option_changes_meaning_of_later_assignments(program: &str, option: &str) -> bool {
    option.contains(['n', 'i', 'A', 'u', 'l']) && program != "export" && program != "readonly"
}

/// Returns true if field splitting leaves a value as at most one word.
fn splits_into_at_most_one_field(fields: &[ExpandedField], unsplit_text: &PartialText) -> bool {
    matches!(fields, [] | [ExpandedField::Single(_)]) || unsplit_text.overall_shape() <= TextShape::Field
}
