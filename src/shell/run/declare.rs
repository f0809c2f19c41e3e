//! `local`, `export`, `readonly`, `declare` and `typeset`.

use super::field::Field;
use super::interpreter::Interpreter;
use super::state::{State, Status, Value};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{Argument, AssignedValue, Assignment};
use crate::shell::text::{Shape, Text};

/// The attributes that a command such as `export` or `local` gives its variables, from its name and its options so far.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "independent options of a command")]
struct Attributes {
    is_local: bool,
    is_exported: bool,
    /// True after `export -n` or `declare +x`, which remove a variable from the environment.
    is_unexported: bool,
    is_read_only: bool,
}

impl Attributes {
    fn read_option(&mut self, program: &str, option: &str) {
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
    pub(super) fn run_declare(&mut self, program: &str, arguments: &[Argument], mut state: State) -> Option<State> {
        if program == "local" && state.shadowed.is_empty() {
            // Outside a function, `local` sets no variable, and dash exits.
            state.status = Status::Failure;
            if self.dialect == Dialect::Posix {
                self.may_fail(&state);
            }
            return Some(state);
        }
        state.status = Status::Success;
        let mut attributes = Attributes {
            is_local: program != "export" && program != "readonly" && !state.shadowed.is_empty(),
            is_exported: program == "export",
            is_unexported: false,
            is_read_only: program == "readonly",
        };
        for argument in arguments {
            match argument {
                Argument::Assignment(assignment) => {
                    if attributes.is_local {
                        state.make_local(&assignment.name);
                    }
                    self.assign_argument(assignment, &mut state)?;
                    self.mark_exported(&assignment.name, attributes.is_exported, &mut state);
                    if attributes.is_read_only {
                        self.mark_read_only(&assignment.name, &mut state);
                    }
                }
                Argument::Word(word) => {
                    for field in self.expand_words(std::slice::from_ref(word), &mut state)? {
                        let Field::One(text) = field else {
                            state.hide_variables(&Needs::thing("a declaration that is not known"));
                            continue;
                        };
                        match text.known() {
                            Some(option) if option.starts_with(['-', '+']) => {
                                attributes.read_option(program, option);
                                if changes_values(program, option) {
                                    state.hide_variables(&Needs::thing("a declaration with options"));
                                }
                            }
                            Some(word) => self.declare_word(word, attributes, &mut state),
                            None => self.declare_unknown(&text, &mut state),
                        }
                    }
                }
            }
        }
        Some(state)
    }

    /// Assigns the value in a command such as `export NAME=value`. dash applies field splitting to the value; bash does
    /// not.
    fn assign_argument(&mut self, assignment: &Assignment, state: &mut State) -> Option<()> {
        if self.dialect == Dialect::Posix
            && let AssignedValue::Word(word) = &assignment.value
        {
            let mut scratch_state = self.fork(state);
            let fields = self.expand_words(std::slice::from_ref(word), &mut scratch_state)?;
            let text = self.expand_text(word, &mut scratch_state)?;
            if is_split_alike(&fields, &text) {
                return self.assign(assignment, state);
            }
            let needs = Needs::thing("the value of {}, which `sh` may split").with(&assignment.name);
            state.set(&assignment.name, Value::Text(Text::any(needs)), self.world);
            return Some(());
        }
        self.assign(assignment, state)
    }

    fn declare_word(&mut self, word: &str, attributes: Attributes, state: &mut State) {
        let (name, value) = word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)));
        if self.dialect == Dialect::Posix && !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
            self.may_fail(state); // dash exits on an invalid name.
        }
        if attributes.is_local {
            state.make_local(name);
            if value.is_none() {
                // After `local NAME`, dash keeps the outer value, while bash leaves the variable unset.
                let unset = if self.dialect == Dialect::Bash {
                    Value::Unset
                } else {
                    Value::Text(Text::any(Needs::variable(name)))
                };
                state.set(name, unset, self.world);
            }
        }
        if let Some(value) = value {
            state.set(name, Value::Text(Text::from(value)), self.world);
        }
        self.mark_exported(name, attributes.is_exported, state);
        if attributes.is_unexported {
            self.keep_from_programs(word, state);
        }
        if attributes.is_read_only {
            self.mark_read_only(word, state);
        }
    }

    fn declare_unknown(&mut self, text: &Text, state: &mut State) {
        match text.known_start().split_once('=') {
            Some((name, _)) => state.set(name, Value::Text(Text::any(Needs::variable(name))), self.world),
            None => state.hide_variables(&Needs::thing("a declaration that is not known")),
        }
    }

    /// Removes a variable from the environment of child processes, as `export -n` and `declare +x` do.
    fn keep_from_programs(&self, name_or_assignment: &str, state: &mut State) {
        let name = name_or_assignment.split_once('=').map_or(name_or_assignment, |(name, _)| name);
        let value = state.value(name, self.world);
        state.set(name, value, self.world);
        if let Some(variable) = state.variables.get_mut(name) {
            variable.is_exported = false;
        }
    }

    fn mark_read_only(&self, name_or_assignment: &str, state: &mut State) {
        let name = name_or_assignment.split_once('=').map_or(name_or_assignment, |(name, _)| name);
        if !state.variables.contains_key(name) {
            let value = state.value(name, self.world);
            state.set(name, value, self.world);
        }
        if let Some(variable) = state.variables.get_mut(name) {
            variable.is_read_only = true;
        }
    }

    fn mark_exported(&self, name: &str, should_export: bool, state: &mut State) {
        if !should_export {
            return;
        }
        if !state.variables.contains_key(name) {
            let value = state.value(name, self.world);
            state.set(name, value, self.world);
        }
        if let Some(variable) = state.variables.get_mut(name) {
            variable.is_exported = true;
        }
    }
}

/// Returns true if an option changes the meaning of later assignments: a name reference, an integer, an associative
/// array or a case conversion.
fn changes_values(program: &str, option: &str) -> bool {
    option.contains(['n', 'i', 'A', 'u', 'l']) && program != "export" && program != "readonly"
}

/// Returns true if field splitting leaves a value as at most one word.
fn is_split_alike(fields: &[Field], text: &Text) -> bool {
    matches!(fields, [] | [Field::One(_)]) || text.shape() <= Shape::Field
}
