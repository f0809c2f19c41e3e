//! Runs shell loops. Known iterations run one by one; a loop with an unknown number of iterations runs until the state
//! stops changing.

use super::field::ExpandedField;
use super::interpreter::{Interpreter, JumpTarget};
use super::parameters::read_last_exit_status;
use super::state::{ExitStatus, ShellState, VariableValue};
use crate::needs::Needs;
use crate::shell::syntax::{CommandList, ShellWord};
use crate::shell::text::{PartialText, TextShape, UnknownPiece};

/// The maximum number of loop iterations that are run one by one.
const MAX_ITERATIONS: usize = 256;
/// The number of times that a loop with an unknown number of iterations is rerun in search of a stable state, before
/// the whole state is marked as unknown.
const MAX_JOINS: usize = 3;

const UNKNOWN_ITERATIONS: Needs = Needs::thing("a loop whose rounds are not known");

/// The number of `sleep` calls and the remaining budget at the start of a loop.
#[derive(Clone, Copy)]
struct CountersAtLoopStart {
    sleeps: usize,
    budget: usize,
}

impl Interpreter<'_> {
    fn read_sleep_count_and_remaining_budget(&self) -> CountersAtLoopStart {
        CountersAtLoopStart {
            sleeps: self.sleep_count,
            budget: self.world.budget_meter().remaining_work_and_memory_as_one_number(),
        }
    }

    /// Returns true if a loop has used much of the budget, and sleeps or may have hit a `break`. The remaining
    /// iterations of such a loop are treated as unknown, so that the budget lasts until the server starts.
    fn has_sleeping_or_breaking_loop_used_much_budget(
        &self,
        start: CountersAtLoopStart,
        break_state: Option<&ShellState>,
    ) -> bool {
        (self.sleep_count > start.sleeps || break_state.is_some())
            && self.world.budget_meter().has_used_share_of_one_loop_since(start.budget)
    }

    pub(super) fn run_for_loop(
        &mut self,
        variable_name: &str,
        words: Option<&[ShellWord]>,
        body: &CommandList,
        mut state: ShellState,
    ) -> Option<ShellState> {
        let fields = if let Some(words) = words {
            self.expand_words_to_fields(words, &mut state)?
        } else {
            let mut fields: Vec<ExpandedField> =
                state.parameters.list.iter().cloned().map(ExpandedField::Single).collect();
            fields.extend(state.parameters.unknown_tail.clone().map(ExpandedField::UnknownWords));
            fields
        };
        // The first iteration still sees the `$?` from before the loop. A loop without iterations succeeds.
        let is_certain = fields.iter().all(|field| matches!(field, ExpandedField::Single(_)));
        state.status = match read_last_exit_status(&state, self.dialect) {
            _ if fields.is_empty() => ExitStatus::Success,
            before if is_certain => before,
            before => before.join_with_other_branch(ExitStatus::Success),
        };
        state.substitution_status = None;
        let mut break_state = None;
        let mut current = Some(state);
        let start = self.read_sleep_count_and_remaining_budget();
        for (index, field) in fields.iter().enumerate() {
            let Some(mut state) = current else { break };
            if fields.len() - index > MAX_JOINS + 2
                && self.has_sleeping_or_breaking_loop_used_much_budget(start, break_state.as_ref())
            {
                let value = if fields.iter().all(is_known_alphanumeric_word) {
                    PartialText::from(UnknownPiece::new(TextShape::Word, UNKNOWN_ITERATIONS))
                } else {
                    PartialText::fully_unknown(UNKNOWN_ITERATIONS)
                };
                current = self.run_for_loop_over_unknown_values(variable_name, &value, body, state, &mut break_state);
                break;
            }
            match field {
                ExpandedField::Single(value) => {
                    state.set_variable(variable_name, VariableValue::Text(value.clone()), self.world);
                    current = self.run_loop_iteration(body, state, &mut break_state);
                }
                ExpandedField::Optional(_) | ExpandedField::UnknownWords(_) => {
                    let value = match field {
                        ExpandedField::UnknownWords(unknown) => PartialText::from(unknown.clone()),
                        _ => PartialText::fully_unknown(Needs::thing("the elements of an array")),
                    };
                    current =
                        self.run_for_loop_over_unknown_values(variable_name, &value, body, state, &mut break_state);
                }
            }
        }
        self.join_states(current, break_state)
    }

    fn run_for_loop_over_unknown_values(
        &mut self,
        variable_name: &str,
        unknown_value: &PartialText,
        body: &CommandList,
        state: ShellState,
        break_state: &mut Option<ShellState>,
    ) -> Option<ShellState> {
        self.iterate_until_state_is_stable(state, break_state, |runner, mut state, break_state| {
            state.set_variable(variable_name, VariableValue::Text(unknown_value.clone()), runner.world);
            runner.run_loop_iteration(body, state, break_state)
        })
    }

    /// Runs the loop body once, and returns the state in which the next iteration begins; `None` if no execution path
    /// gets there. The states at a `break` are joined into `break_state`.
    fn run_loop_iteration(
        &mut self,
        body: &CommandList,
        state: ShellState,
        break_state: &mut Option<ShellState>,
    ) -> Option<ShellState> {
        self.frames.push(JumpTarget::Loop { broken: None, continued: None });
        let end = self.run_list(body, state);
        let Some(JumpTarget::Loop { broken, continued }) = self.frames.pop() else { return end };
        *break_state = self.join_states(break_state.take(), broken);
        self.join_states(end, continued)
    }

    pub(super) fn run_while_or_until_loop(
        &mut self,
        is_until: bool,
        condition: &CommandList,
        body: &CommandList,
        state: ShellState,
    ) -> Option<ShellState> {
        let continue_status = if is_until { ExitStatus::Failure } else { ExitStatus::Success };
        let mut break_state = None;
        // The exit status of a loop is that of the last command in its last iteration.
        let mut last_status = ExitStatus::Success;
        let mut current = Some(state);
        let start = self.read_sleep_count_and_remaining_budget();
        for _ in 0..MAX_ITERATIONS {
            let Some(state) = current else { break };
            let before = self.clone_state_and_charge_budget(&state);
            let Some(tested) = self.run_list_as_condition_ignoring_errexit(condition, state) else {
                current = None;
                break;
            };
            if tested.status == ExitStatus::Unknown
                || (tested.status == continue_status
                    && self.has_sleeping_or_breaking_loop_used_much_budget(start, break_state.as_ref()))
            {
                return self.run_while_loop_with_unknown_condition(
                    condition,
                    body,
                    continue_status,
                    tested,
                    break_state,
                );
            }
            if tested.status != continue_status {
                let done = ShellState { status: last_status, ..tested };
                return self.join_states(Some(done), break_state);
            }
            current = self.run_loop_iteration(body, tested, &mut break_state);
            last_status = current.as_ref().map_or(ExitStatus::Unknown, |state| state.status);
            if current.as_ref() == Some(&before) {
                // The iteration changed nothing, so the loop repeats until a concurrent process ends it.
                return self.join_states(
                    current.map(|state| ShellState { status: ExitStatus::Unknown, ..state }),
                    break_state,
                );
            }
        }
        match current {
            // The loop reached the iteration limit. Later iterations may change anything, so the state becomes unknown.
            Some(state) => {
                let mut state = state;
                self.mark_whole_state_unknown(&mut state, &UNKNOWN_ITERATIONS);
                self.run_while_loop_with_unknown_condition(condition, body, continue_status, state, break_state)
            }
            None => break_state,
        }
    }

    fn run_while_loop_with_unknown_condition(
        &mut self,
        condition: &CommandList,
        body: &CommandList,
        continue_status: ExitStatus,
        state_after_condition: ShellState,
        mut break_state: Option<ShellState>,
    ) -> Option<ShellState> {
        let end = self.iterate_until_state_is_stable(
            state_after_condition,
            &mut break_state,
            |runner, state, break_state| {
                let next = runner.run_loop_iteration(body, state, break_state)?;
                let state_after_condition = runner.run_list_as_condition_ignoring_errexit(condition, next)?;
                if state_after_condition.status == ExitStatus::Unknown
                    || state_after_condition.status == continue_status
                {
                    return Some(state_after_condition);
                }
                *break_state = runner.join_states(break_state.take(), Some(state_after_condition));
                None
            },
        );
        let end = end.map(|end| ShellState { status: ExitStatus::Unknown, ..end });
        self.join_states(end, break_state)
    }

    /// Runs a loop with an unknown number of iterations, joining their states until another iteration changes nothing.
    fn iterate_until_state_is_stable(
        &mut self,
        state: ShellState,
        break_state: &mut Option<ShellState>,
        run_iteration: impl Fn(&mut Self, ShellState, &mut Option<ShellState>) -> Option<ShellState>,
    ) -> Option<ShellState> {
        let mut accumulated = state;
        for joins in 0.. {
            let before = self.clone_state_and_charge_budget(&accumulated);
            let next = run_iteration(self, before, break_state);
            let joined = next.map_or_else(
                || accumulated.clone(),
                |next| accumulated.clone().merge_with_other_execution_path(next, self.world),
            );
            if joined == accumulated || self.is_budget_exhausted() {
                return Some(joined);
            }
            accumulated = joined;
            if joins >= MAX_JOINS {
                self.mark_whole_state_unknown(&mut accumulated, &UNKNOWN_ITERATIONS);
                let widened = self.clone_state_and_charge_budget(&accumulated);
                run_iteration(self, widened, break_state);
                self.mark_whole_state_unknown(&mut accumulated, &UNKNOWN_ITERATIONS);
                return Some(accumulated);
            }
        }
        None
    }

    /// Marks everything that a script can change as unknown: files, variables, captured output and the exit status.
    pub(super) fn mark_whole_state_unknown(&mut self, state: &mut ShellState, needs: &Needs) {
        state.files.mark_writable_files_unknown(needs);
        self.record_that_any_file_may_be_written();
        state.mark_variables_functions_args_and_cwd_unknown(needs);
        for text in &mut state.streams.captured {
            *text = PartialText::fully_unknown(needs.clone());
        }
        state.status = ExitStatus::Unknown;
    }

    pub(super) fn run_arithmetic_for_loop(
        &mut self,
        header_expressions: [&ShellWord; 3],
        body: &CommandList,
        state: ShellState,
    ) -> Option<ShellState> {
        let [init, condition, step] = header_expressions;
        let mut state = self.run_arithmetic_command(init, state)?;
        let mut break_state = None;
        let mut last_status = ExitStatus::Success;
        let start = self.read_sleep_count_and_remaining_budget();
        for _ in 0..MAX_ITERATIONS {
            if condition.parts.is_empty()
                || self.has_sleeping_or_breaking_loop_used_much_budget(start, break_state.as_ref())
            {
                break;
            }
            state = self.run_arithmetic_command(condition, state)?;
            match state.status {
                ExitStatus::Failure => {
                    let done = ShellState { status: last_status, ..state };
                    return self.join_states(Some(done), break_state);
                }
                ExitStatus::Unknown => break,
                ExitStatus::Success => {}
            }
            let Some(next) = self.run_loop_iteration(body, state, &mut break_state) else { return break_state };
            last_status = next.status;
            state = self.run_arithmetic_command(step, next)?;
        }
        let end = self.iterate_until_state_is_stable(state, &mut break_state, |runner, state, break_state| {
            let next = runner.run_loop_iteration(body, state, break_state)?;
            runner.run_arithmetic_command(step, next)
        });
        self.join_states(end, break_state)
    }
}

fn is_known_alphanumeric_word(field: &ExpandedField) -> bool {
    let ExpandedField::Single(value) = field else { return false };
    value.as_known_str().is_some_and(|text| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}
