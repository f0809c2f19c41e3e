//! Runs simple commands: expands their words, applies their assignments, and calls a function, builtin or program.

use std::sync::Arc;

use super::arrays::{self, ArrayElement};
use super::call::ExpandedCommand;
use super::field::ExpandedField;
use super::interpreter::{Interpreter, JumpTarget};
use super::state::{ExitStatus, PositionalParameters, ShellState, ShellVariable, VariableValue};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{
    AssignedValue, CommandKind, Redirect, RedirectKind, ShellCommand, ShellWord, VariableAssignment, WordPart,
};
use crate::shell::text::PartialText;

impl Interpreter<'_> {
    pub(super) fn run_simple_command(&mut self, command: &ShellCommand, mut state: ShellState) -> Option<ShellState> {
        let CommandKind::Simple { assignments, words } = &command.kind else { return Some(state) };
        let fields = self.expand_words_to_fields(words, &mut state)?;
        let call = ExpandedCommand::new(fields);
        let appends = self.dialect == Dialect::Posix && assignments.iter().any(|assignment| assignment.is_append);
        if appends && !call.words.is_empty() {
            // dash does not support `NAME+=value`, and treats it as the name of a command.
            self.outcome.record_code_that_cannot_be_simulated(
                Needs::thing("a command without a `+=` before it")
                    .with_custom_reason_for_unknown_fact("the start script has a `+=` before a command"),
            );
        }
        if call.words.is_empty() && call.unknown_tail.is_none() {
            return self.run_assignments_without_command(command, assignments, state);
        }
        if call.known_word_at(0) == Some("exec") && call.words.len() == 1 && call.unknown_tail.is_none() {
            return self.apply_redirects_for_rest_of_script(&command.redirects, state);
        }
        state.substitution_status = None;
        let is_builtin = call.known_word_at(0).is_some_and(is_special_builtin);
        let is_special = is_builtin && self.dialect == Dialect::Posix;
        let before = self.apply_prefix_assignments_returning_old_values(assignments, &mut state)?;
        self.mark_substitutions_racing_with_redirects_unknown(command, assignments, &mut state);
        state.substitution_status = None;
        let state = self.mark_run_incomplete_if_read_only_was_assigned(state);
        let run = |runner: &mut Self, state| runner.run_expanded_command(call, state);
        let end = if is_builtin {
            self.run_with_redirects(&command.redirects, state, Self::handle_failed_redirect_of_special_builtin, run)
        } else {
            self.run_with_redirects(&command.redirects, state, |_, state| Some(state), run)
        };
        let mut end = end?;
        for (name, variable) in before {
            if is_special {
                // After a special builtin, dash keeps the assigned value, while bash restores the old one.
                let needs = Needs::thing("the value of {}, which `sh` keeps or not").with(&name);
                end.set_variable(&name, VariableValue::Text(PartialText::fully_unknown(needs)), self.world);
                continue;
            }
            match variable {
                Some(variable) => drop(end.variables.insert(name, variable)),
                None => drop(end.variables.remove(&name)),
            }
        }
        Some(end)
    }

    /// Marks assigned values as unknown if they contain a command substitution and a redirection may write a file. bash
    /// runs the substitution before the redirection, and dash runs it afterwards.
    fn mark_substitutions_racing_with_redirects_unknown(
        &self,
        command: &ShellCommand,
        assignments: &[VariableAssignment],
        state: &mut ShellState,
    ) {
        let is_late = self.dialect == Dialect::Posix && command.redirects.iter().any(redirect_may_write_file);
        if !is_late || state.substitution_status.is_none() {
            return;
        }
        for assignment in assignments {
            let needs =
                Needs::thing("the value of {}, which is read before a redirection or after it").with(&assignment.name);
            state.set_variable(&assignment.name, VariableValue::Text(PartialText::fully_unknown(needs)), self.world);
        }
    }

    /// Runs assignments without a command. The variables persist, as do the files that the redirections create. The
    /// exit status is that of the last command substitution.
    fn run_assignments_without_command(
        &mut self,
        command: &ShellCommand,
        assignments: &[VariableAssignment],
        mut state: ShellState,
    ) -> Option<ShellState> {
        for assignment in assignments {
            self.run_assignment(assignment, &mut state)?;
        }
        self.mark_substitutions_racing_with_redirects_unknown(command, assignments, &mut state);
        state.status = state.substitution_status.take().unwrap_or(ExitStatus::Success);
        if self.dialect == Dialect::Posix && assignments.iter().any(|assignment| assignment.is_append) {
            state.status = ExitStatus::Unknown;
        }
        let mut state =
            self.run_with_redirects(&command.redirects, state, |_, state| Some(state), |_, state| Some(state))?;
        state.substitution_status = None;
        if self.dialect == Dialect::Posix && !command.redirects.is_empty() && state.status != ExitStatus::Success {
            for assignment in assignments {
                // If the redirection fails, bash sets the variable and dash does not.
                state.set_variable(
                    &assignment.name,
                    VariableValue::Text(PartialText::fully_unknown(Needs::variable(&assignment.name))),
                    self.world,
                );
            }
        }
        self.exit_if_errexit_applies(state)
    }

    /// Applies the assignments in `NAME=value command`. Returns each name with its previous variable (`None` if the
    /// script had not set it), to be restored after the command; `None` if the execution path ends.
    fn apply_prefix_assignments_returning_old_values(
        &mut self,
        assignments: &[VariableAssignment],
        state: &mut ShellState,
    ) -> Option<Vec<(String, Option<ShellVariable>)>> {
        let mut before = Vec::new();
        for assignment in assignments {
            before.push((assignment.name.clone(), state.variables.get(&assignment.name).cloned()));
            self.run_assignment(assignment, state)?;
            if let Some(variable) = state.variables.get_mut(&assignment.name) {
                variable.is_exported = true;
            }
        }
        before.reverse();
        Some(before)
    }

    /// Runs one variable assignment; `None` if the execution path ends.
    pub(super) fn run_assignment(&mut self, assignment: &VariableAssignment, state: &mut ShellState) -> Option<()> {
        let name = &assignment.name;
        let value = match &assignment.value {
            AssignedValue::Array(elements) => self.build_assigned_array(name, elements, assignment.is_append, state)?,
            AssignedValue::Word(word) => {
                let text = self.expand_word_without_splitting(word, state)?;
                match &assignment.index {
                    Some(index) => self.build_array_with_element_set(name, index, text, state)?,
                    None if assignment.is_append && self.dialect == Dialect::Posix => {
                        let needs = Needs::thing("the value of {}, to which only bash appends by `+=`").with(name);
                        VariableValue::Text(PartialText::fully_unknown(needs))
                    }
                    None if assignment.is_append => {
                        self.append_to_value(state.read_variable(name, self.world), &text)?
                    }
                    None => VariableValue::Text(text),
                }
            }
        };
        if !self.world.budget_meter().keep(name.len() + value.clone_size_in_bytes()) {
            return None;
        }
        state.set_variable(name, value, self.world);
        Some(())
    }

    fn build_assigned_array(
        &mut self,
        name: &str,
        elements: &[(Option<ShellWord>, ShellWord)],
        is_append: bool,
        state: &mut ShellState,
    ) -> Option<VariableValue> {
        let mut unknown_reason: Option<Needs> = None;
        let mut list = match (is_append, state.read_variable(name, self.world)) {
            (false, _) | (true, VariableValue::Unset) => Vec::new(),
            (true, VariableValue::Array(list)) => list,
            (true, VariableValue::Text(text)) if text.as_known_str().is_some() => vec![ArrayElement::Certain(text)],
            (true, VariableValue::Text(_) | VariableValue::UnknownArray(_)) => {
                unknown_reason = Some(Needs::thing("the elements of {}").with(name));
                Vec::new()
            }
        };
        for (index, word) in elements {
            if index.is_some() {
                unknown_reason = Some(Needs::thing("the elements of {}").with(name));
            }
            // Each word is expanded even if the array is unknown, because command substitutions have side effects.
            for field in self.expand_words_to_fields(std::slice::from_ref(word), state)? {
                match field {
                    ExpandedField::Single(text) => list.push(ArrayElement::Certain(text)),
                    ExpandedField::Optional(texts) => list.push(ArrayElement::Optional(texts)),
                    ExpandedField::UnknownWords(unknown) => unknown_reason = Some(unknown.needs),
                }
            }
        }
        Some(unknown_reason.map_or(VariableValue::Array(list), VariableValue::UnknownArray))
    }

    /// Returns `value` with `suffix` appended, as `NAME+=suffix` does; `None` if the budget is exhausted.
    fn append_to_value(&self, value: VariableValue, suffix: &PartialText) -> Option<VariableValue> {
        Some(match value {
            VariableValue::Text(mut before) => {
                self.append_within_budget(&mut before, suffix).then_some(())?;
                VariableValue::Text(before)
            }
            VariableValue::Unset => VariableValue::Text(suffix.clone()),
            VariableValue::Array(mut list) => {
                let Some(ArrayElement::Certain(first)) = list.first_mut() else {
                    return Some(VariableValue::UnknownArray(Needs::thing("the elements of an array")));
                };
                self.append_within_budget(first, suffix).then_some(())?;
                VariableValue::Array(list)
            }
            value @ VariableValue::UnknownArray(_) => value,
        })
    }

    /// Returns the value of the array `name` after the assignment `name[index]=text`; `None` if the execution path
    /// ends.
    fn build_array_with_element_set(
        &mut self,
        name: &str,
        index: &ShellWord,
        text: PartialText,
        state: &mut ShellState,
    ) -> Option<VariableValue> {
        let mut list = match state.read_variable(name, self.world) {
            VariableValue::Array(list) => list,
            VariableValue::Unset => Vec::new(),
            VariableValue::Text(_) | VariableValue::UnknownArray(_) => {
                return Some(VariableValue::UnknownArray(Needs::thing("the elements of {}").with(name)));
            }
        };
        match self.evaluate_array_index(index, list.len(), state)? {
            Some(position) if position < arrays::list_values_before_first_optional_element(&list).len() => {
                if let Some(element) = list.get_mut(position) {
                    *element = ArrayElement::Certain(text);
                }
            }
            Some(position)
                if position == list.len() && arrays::list_values_if_no_element_is_optional(&list).is_some() =>
            {
                list.push(ArrayElement::Certain(text));
            }
            _ => return Some(VariableValue::UnknownArray(Needs::thing("the elements of {}").with(name))),
        }
        Some(VariableValue::Array(list))
    }

    /// Runs a command that another command invokes. The nesting is limited, because `command command …` adds a level
    /// for each word.
    pub(super) fn run_expanded_command_within_depth_limit(
        &mut self,
        call: ExpandedCommand,
        state: ShellState,
    ) -> Option<ShellState> {
        self.run_within_depth_limit(|runner| runner.run_expanded_command(call, state))
    }

    /// Runs an expanded command as a function, a builtin or a program.
    pub(super) fn run_expanded_command(&mut self, call: ExpandedCommand, state: ShellState) -> Option<ShellState> {
        self.try_charge_budget_for_scanning_texts(&call.words).then_some(())?;
        let Some(first) = call.words.first() else {
            // The command has only an unknown number of unknown words, so it may be any program, or no command at all.
            let needs = call.unknown_tail.clone().map_or_else(|| Needs::thing("its name"), |rest| rest.needs);
            return self.run_unknown_program(&call, &needs, state);
        };
        let may_take_optional =
            first.as_known_str().is_some_and(super::programs::are_branch_dependent_arguments_tracked_for);
        let call = if may_take_optional { call } else { call.with_unknown_tail_from_first_optional_word() };
        let Some(first) = call.words.first() else { return Some(state) };
        let Some(name) = first.as_known_str().map(str::to_owned) else {
            let needs = first.missing_input_of_first_unknown_piece();
            return self.run_unknown_program(&call, &needs, state);
        };
        if !call.skips_functions && !name.contains('/') {
            match state.functions.get(&name).cloned() {
                Some(Some(body)) if self.world.find_known_image_command(&name, call.arguments()).is_none() => {
                    return self.call_shell_function(&body, &call, state);
                }
                Some(None) => {
                    let mut state = state;
                    self.outcome
                        .record_code_that_cannot_be_simulated(Needs::thing("the body of function {}").with(name));
                    self.mark_whole_state_unknown(&mut state, &Needs::thing("a function whose body is not known"));
                    return Some(state);
                }
                _ => {}
            }
        }
        if let Some(known) = self.world.find_known_image_command(&name, call.arguments()) {
            return self.run_known_image_command(&known, call, state);
        }
        match self.run_builtin_that_shell_may_lack(&name, call, state) {
            Ok(end) => end,
            Err(not_builtin) => {
                let (call, state) = *not_builtin;
                self.run_external_program(&name, call, state)
            }
        }
    }

    fn call_shell_function(
        &mut self,
        body: &Arc<ShellCommand>,
        call: &ExpandedCommand,
        mut state: ShellState,
    ) -> Option<ShellState> {
        self.world.budget_meter().work(state.parameters.clone_size_in_bytes() + call.clone_size_in_bytes());
        let before = state.parameters.clone();
        state.parameters = PositionalParameters {
            zero: before.zero.clone(),
            list: call.arguments().to_vec(),
            unknown_tail: call.unknown_tail.clone(),
        };
        state.shadowed.push(std::collections::BTreeMap::new());
        let depth = state.shadowed.len();
        self.frames.push(JumpTarget::Function(None));
        let end = self.run_within_depth_limit(|runner| runner.run_command(body, state));
        let Some(JumpTarget::Function(returned)) = self.frames.pop() else { return end };
        let mut end = self.join_states(end, returned)?;
        while end.shadowed.len() >= depth {
            end.restore_variables_shadowed_by_innermost_function();
        }
        end.parameters = before;
        Some(end)
    }

    /// Parses and runs `script` in the current shell, as `eval` and `source` do.
    pub(super) fn run_script_in_current_shell(&mut self, script: &str, state: ShellState) -> Option<ShellState> {
        self.parse_script_and_run(script, |runner, parsed| {
            if let Some(broken) = parsed.syntax_error {
                runner.outcome.record_code_that_cannot_be_simulated(
                    Needs::thing("a script without a syntax error ({})")
                        .with_custom_reason_for_unknown_fact("a script has a syntax error ({})")
                        .with(&broken.message),
                );
                return None;
            }
            runner.run_within_depth_limit(|runner| runner.run_list(&parsed.list, state))
        })
    }
}

/// Returns true for a special builtin, after which a POSIX shell keeps the assignments that precede the command.
fn is_special_builtin(name: &str) -> bool {
    matches!(
        name,
        ":" | "." | "eval" | "exec" | "export" | "readonly" | "return" | "set" | "shift" | "times" | "trap" | "unset"
    )
}

/// Returns true if a redirection may change a file.
fn redirect_may_write_file(redirect: &Redirect) -> bool {
    match &redirect.kind {
        RedirectKind::HereDocument(_)
        | RedirectKind::HereString(_)
        | RedirectKind::Read(_)
        | RedirectKind::Duplicate(_) => false,
        RedirectKind::ReadWrite(word)
        | RedirectKind::Write(word)
        | RedirectKind::Append(word)
        | RedirectKind::WriteBoth(word)
        | RedirectKind::AppendBoth(word) => !matches!(
            word.parts.as_slice(),
            [WordPart::Bare(path) | WordPart::Quoted(path)] if path.starts_with("/dev/")
        ),
    }
}
